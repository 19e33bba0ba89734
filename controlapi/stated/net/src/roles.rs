//! Which role may call which method.
//!
//! The owner of the local socket may call everything. Clients of the remote port have the roles in their certificates. If another member
//! of the log forwards a request, the roles of its client count.
//!
//! A demoted manager refuses all its clients, and the others refuse its certificate. Streams that are open then end, too.

use std::mem::take;
use std::sync::Arc;

use controlapi::internal::{cluster_object, is_demoted, is_revoked};
use controlapi::{NodeRefusal, Refusal, RoleProblem};
use controlapi_authority::MANAGER;
use http_body::Frame;
use stated_manager::cluster::{Cluster, Leader};
use stated_manager::demotion::Demotion;
use stated_manager::peer::Peer;
use store_core::{Read as _, Store};
use store_objects::pairing::is_manager_process;
use store_objects::wire::Node;
use store_objects::{Id, Orchestration};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request, Uri};

use super::caller::{Caller, Sender};
use super::forward::take_caller;
use super::requests::{has_response_stream, is_stream};
use super::revocable::Revocable;

/// Methods that need no certificate, because nodes call them to get one.
const WITHOUT_CERTIFICATE: [&str; 3] = [
    "/docker.swarmkit.v1.CA/GetRootCACertificate",
    "/docker.swarmkit.v1.NodeCA/IssueNodeCertificate",
    "/docker.swarmkit.v1.NodeCA/NodeCertificateStatus",
];

/// Services for workers. Managers run tasks as well, so they may call them, too. All other methods are for managers only.
const FOR_WORKERS: [&str; 3] = [
    "/docker.swarmkit.v1.Dispatcher/",
    "/docker.swarmkit.v1.LogBroker/",
    "/docker.swarmkit.v1.ResourceAllocator/",
];

/// The method with which a manager asks the others whether it is demoted. They may be asking, too, so it does not wait for that.
const QUESTION: &str = "/docker.swarmkit.v1.Health/Check";

/// The roles of all nodes.
const NODES: &str = "swarm-manager swarm-worker";

/// Returns the roles that may call a method, separated by blanks. `None` if it needs no certificate.
fn allowed(path: &str) -> Option<&'static str> {
    if WITHOUT_CERTIFICATE.contains(&path) {
        None
    } else if FOR_WORKERS.iter().any(|service| path.starts_with(service)) {
        Some(NODES)
    } else {
        Some(MANAGER)
    }
}

/// Checks the roles of clients.
pub(super) struct Roles {
    store: Store<Orchestration>,
    cluster: Cluster,
    demotion: Demotion,
}

impl Roles {
    /// Returns a check that accepts the nodes of a store's cluster.
    pub(super) const fn new(
        store: Store<Orchestration>,
        cluster: Cluster,
        demotion: Demotion,
    ) -> Self {
        Self {
            store,
            cluster,
            demotion,
        }
    }

    /// Fails if this manager is demoted. Until it has handed the leadership over, it still works for the clients of the others.
    fn check_own_role(&self, is_forwarded: bool) -> Result<(), Refusal> {
        match self.demotion.check() {
            Err(_) if is_forwarded && self.cluster.leader() == Leader::Here => Ok(()),
            checked => Ok(checked?),
        }
    }

    /// Returns why a stream that was permitted must end. `forwarder` is the manager that has forwarded the request, if one has.
    fn revoked(&self, path: &str, client: &Caller, forwarder: Option<&Caller>) -> Option<Status> {
        let lost_power = |caller: &Caller, allowed| {
            let Caller::Remote(peer) = caller else {
                return None;
            };
            let refusal = self.node(peer.get()?.as_ref(), allowed).err();
            refusal.filter(|refusal| match refusal {
                Refusal::Node(NodeRefusal::Role(RoleProblem::Demoted { .. })) => true,
                // A removed worker keeps its streams, so that it learns to stop its tasks.
                Refusal::Node(NodeRefusal::Role(RoleProblem::Removed { .. })) => allowed == MANAGER,
                _ => false,
            })
        };
        lost_power(client, allowed(path)?)
            .or_else(|| lost_power(forwarder?, MANAGER))
            .or_else(|| self.check_own_role(forwarder.is_some()).err())
            .map(Status::from)
    }

    /// Returns a future that a call of this method must await before it is checked, if this manager may not know of its demotion yet.
    pub(super) fn obstacle(&self, path: &str) -> Option<impl Future<Output = ()> + use<>> {
        let demotion =
            (!self.demotion.has_asked() && path != QUESTION).then(|| self.demotion.clone())?;
        Some(async move { demotion.asked().await })
    }

    /// Checks a request that has come over a connection to `caller`. Handlers then find the node that calls with [`Peer::of`].
    ///
    /// Also returns the revocation that the response needs, if it is a stream.
    pub(super) fn admit(
        self: &Arc<Self>,
        request: &mut Request<Body>,
        caller: &Caller,
    ) -> Result<(Sender, Option<Box<Revocation>>), Refusal> {
        let named = take_caller(request.headers_mut()).filter(|_| self.is_member(caller));
        let forwarder = named.is_some().then_some(caller);
        let client = named.unwrap_or_else(|| caller.clone());
        let path = request.uri().path();
        let peer = self.check(path, &client)?;
        self.check_own_role(forwarder.is_some())?;

        let revocation = || Revocation {
            roles: Arc::clone(self),
            uri: request.uri().clone(),
            client: client.clone(),
            forwarder: forwarder.cloned(),
        };
        // Other responses must arrive even if their own request has demoted the client.
        let of_response = has_response_stream(path).then(|| Box::new(revocation()));
        if of_response.is_none() && is_stream(path) {
            let revocation = revocation();
            *request.body_mut() = revocation.of_request(take(request.body_mut()));
        }
        if let Some(peer) = &peer {
            request.extensions_mut().insert(Arc::clone(peer));
        }
        let sender = Sender {
            caller: client,
            peer,
            is_forwarded: forwarder.is_some(),
        };
        Ok((sender, of_response))
    }

    /// Returns the node that calls a method, if it may do so. `None` for the owner of the local socket, and for clients without a
    /// valid certificate if the method needs none.
    fn check(&self, path: &str, caller: &Caller) -> Result<Option<Arc<Peer>>, Refusal> {
        let Caller::Remote(peer) = caller else {
            return Ok(None);
        };
        let peer = peer.get().and_then(Option::as_ref);
        let allowed = allowed(path);
        match self.node(peer, allowed.unwrap_or(NODES)) {
            Err(Refusal::Node(_)) if allowed.is_none() => Ok(None),
            node => node.map(Some),
        }
    }

    /// Whether the other end of a connection is another member of the log. Only those may forward the requests of others.
    fn is_member(&self, caller: &Caller) -> bool {
        let Caller::Remote(peer) = caller else {
            return false;
        };
        let peer = self.node(peer.get().and_then(Option::as_ref), MANAGER);
        peer.is_ok_and(|peer| {
            let mut members = self.cluster.members().into_iter();
            members.any(|member| member.node == peer.identity.node)
        })
    }

    /// Returns a client if it is a node of this cluster with one of the allowed roles.
    fn node(&self, peer: Option<&Arc<Peer>>, allowed: &'static str) -> Result<Arc<Peer>, Refusal> {
        let peer = peer.ok_or(NodeRefusal::Role(RoleProblem::NoCertificate))?;
        let mut roles = peer.identity.roles.iter();
        if !roles.any(|role| allowed.split(' ').any(|allowed| allowed == role)) {
            return Err(NodeRefusal::Role(RoleProblem::Role { allowed }).into());
        }
        let (view, node) = (self.store.partial_view(), &peer.identity.node);
        let cluster = &cluster_object(&view)?.id;
        if peer.identity.cluster != *cluster {
            let cluster = cluster.clone();
            return Err(NodeRefusal::Role(RoleProblem::Cluster { cluster }).into());
        }
        if is_revoked(&view, node) {
            let node = node.clone();
            return Err(NodeRefusal::Role(RoleProblem::Removed { node }).into());
        }
        // A demoted engine goes on as a worker. A `stated` cannot.
        let needs_power = allowed == MANAGER
            || view
                .get::<Node>(Id::new(node))
                .is_some_and(|node| is_manager_process(node));
        if needs_power && is_demoted(&view, node) {
            let (node, version) = (node.clone(), view.version().get());
            return Err(NodeRefusal::Role(RoleProblem::Demoted { node, version }).into());
        }
        Ok(Arc::clone(peer))
    }
}

/// Ends a stream when its client loses the permission.
pub(super) struct Revocation {
    roles: Arc<Roles>,
    uri: Uri,
    client: Caller,
    /// The manager that has forwarded the request, if one has.
    forwarder: Option<Caller>,
}

impl Revocation {
    fn reason(&self) -> Option<Status> {
        self.roles
            .revoked(self.uri.path(), &self.client, self.forwarder.as_ref())
    }

    /// Returns a response that ends with the reason as its status.
    pub(super) fn of_response(self, body: Body) -> Body {
        Revocable::wrap(body, &self.roles.demotion.clone(), move || {
            let mut trailers = HeaderMap::new();
            let added = self.reason()?.add_header(&mut trailers);
            Some(added.map(|()| Frame::trailers(trailers)))
        })
    }

    fn of_request(self, body: Body) -> Body {
        Revocable::wrap(body, &self.roles.demotion.clone(), move || {
            self.reason().map(Err)
        })
    }
}
