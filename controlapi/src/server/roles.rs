//! Which role may call which method.
//!
//! The owner of the local socket may call everything. Clients of the remote port have the roles in their certificates. If another member
//! of the log forwards a request, the roles of its client count.
//!
//! A demoted manager refuses all its clients, and the others refuse its certificate. Streams that are open then end, too.

use std::mem::replace;
use std::sync::Arc;
use std::task::{Context, Poll};

use control_authority::MANAGER;
use http_body::Frame;
use store_core::{Read as _, Store};
use store_objects::pairing::is_manager_process;
use store_objects::wire::Node;
use store_objects::{Id, Orchestration};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tower::{Layer, Service, ServiceExt as _};

use super::caller::{Caller, Forwarded, Origin};
use super::forward::take_caller;
use super::requests::is_stream;
use super::revocable::Revocable;
use crate::manager::bootstrap::cluster_object;
use crate::manager::cluster::{Cluster, Leader};
use crate::manager::demotion::{Demotion, is_demoted};
use crate::manager::peer::Peer;
use crate::manager::revocations::is_revoked;
use crate::refusal::{NodeRefusal, Refusal, RoleProblem};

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

/// The methods whose responses are streams. Other responses must arrive even if their own request has
/// demoted the client.
const RESPONSE_STREAMS: [&str; 8] = [
    "/docker.swarmkit.v1.Dispatcher/Assignments",
    "/docker.swarmkit.v1.Dispatcher/Session",
    "/docker.swarmkit.v1.Dispatcher/Tasks",
    "/docker.swarmkit.v1.LogBroker/ListenSubscriptions",
    "/docker.swarmkit.v1.Logs/SubscribeLogs",
    "/docker.swarmkit.v1.Watch/Watch",
    "/statehouse.v1.Store/Digest",
    "/statehouse.v1.Store/Save",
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

/// Wraps services in [`CheckedRoles`].
#[derive(Clone)]
pub(super) struct CheckRoles {
    store: Store<Orchestration>,
    cluster: Cluster,
    demotion: Demotion,
}

impl CheckRoles {
    /// Returns a layer that accepts the nodes of a store's cluster.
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

    /// Checks a request, and passes it on.
    async fn handle<S>(
        self,
        mut request: Request<Body>,
        inner: S,
    ) -> Result<Response<Body>, S::Error>
    where
        S: Service<Request<Body>, Response = Response<Body>>,
    {
        let uri = request.uri().clone();
        let path = uri.path();
        if path != QUESTION {
            self.demotion.asked().await;
        }
        let client = take_caller(request.headers_mut());
        let origin = request.extensions_mut().get_mut::<Origin>();
        let origin = origin.expect("an origin because every connection has one");
        let forwarder = client
            .filter(|_| self.is_member(&origin.caller))
            .map(|client| replace(&mut origin.caller, client));
        let client = origin.caller.clone();
        if forwarder.is_some() {
            request.extensions_mut().insert(Forwarded);
        }
        let checked = self.check(path, &client).and_then(|peer| {
            self.check_own_role(forwarder.is_some())?;
            Ok(peer)
        });
        match checked {
            Ok(Some(peer)) => _ = request.extensions_mut().insert(peer),
            Ok(None) => {}
            Err(refusal) => return Ok(Status::from(refusal).into_http()),
        }
        let (sends_stream, gets_stream) = (is_stream(path), RESPONSE_STREAMS.contains(&path));
        let demotion = self.demotion.clone();
        let revoked = move || self.revoked(uri.path(), &client, forwarder.as_ref());
        if gets_stream {
            let end = move || {
                let mut trailers = HeaderMap::new();
                let added = revoked()?.add_header(&mut trailers);
                Some(added.map(|()| Frame::trailers(trailers)))
            };
            let response = inner.oneshot(request).await?;
            return Ok(response.map(|body| Revocable::wrap(body, &demotion, end)));
        }
        if sends_stream {
            request =
                request.map(|body| Revocable::wrap(body, &demotion, move || revoked().map(Err)));
        }
        inner.oneshot(request).await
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
        let (view, node) = (self.store.view(), &peer.identity.node);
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

impl<S> Layer<S> for CheckRoles {
    type Service = CheckedRoles<S>;

    fn layer(&self, inner: S) -> CheckedRoles<S> {
        CheckedRoles {
            inner,
            roles: self.clone(),
        }
    }
}

/// A service that rejects requests of clients without the right role. Handlers find the node that
/// calls with [`Peer::of`].
#[derive(Clone)]
pub(super) struct CheckedRoles<S> {
    inner: S,
    roles: CheckRoles,
}

impl<S> Service<Request<Body>> for CheckedRoles<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Error: Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<Response<Body>, S::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.roles.clone().handle(request, self.inner.clone()))
    }
}
