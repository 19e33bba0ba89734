//! Which role may call which method.
//!
//! The owner of the local socket may call everything. Clients of the remote port have the roles in their certificates. If another member
//! of the log forwards a request, the roles of its client count.

use std::sync::Arc;
use std::task::{Context, Poll};

use control_authority::{Identity, MANAGER};
use store_core::Store;
use store_objects::Orchestration;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{Request, Response};
use tower::{Layer, Service};

use super::caller::{Caller, Forwarded, Origin};
use super::forward::take_caller;
use crate::manager::bootstrap::cluster_object;
use crate::manager::cluster::Cluster;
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

/// Returns what is wrong with an identity that no longer belongs to the cluster, or never did.
type CheckNode = dyn Fn(&Identity) -> Result<(), Refusal> + Send + Sync;

/// Wraps services in [`CheckedRoles`].
#[derive(Clone)]
pub(super) struct CheckRoles {
    check_node: Arc<CheckNode>,
    cluster: Cluster,
}

impl CheckRoles {
    /// Returns a layer that accepts the nodes of a store's cluster.
    pub(super) fn new(store: Store<Orchestration>, cluster: Cluster) -> Self {
        Self {
            check_node: Arc::new(move |identity| {
                let view = store.view();
                let cluster = cluster_object(&view)?;
                if identity.cluster != cluster.id {
                    let cluster = cluster.id.clone();
                    return Err(NodeRefusal::Role(RoleProblem::Cluster { cluster }).into());
                }
                if is_revoked(&view, &identity.node) {
                    let node = identity.node.clone();
                    return Err(NodeRefusal::Role(RoleProblem::Removed { node }).into());
                }
                Ok(())
            }),
            cluster,
        }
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
        (self.check_node)(&peer.identity)?;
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
    S: Service<Request<Body>, Response = Response<Body>>,
    S::Error: Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<Response<Body>, S::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let client = take_caller(request.headers_mut());
        let origin = request.extensions_mut().get_mut::<Origin>();
        let origin = origin.expect("an origin because every connection has one");
        let mut is_forwarded = false;
        if let Some(client) = client
            && self.roles.is_member(&origin.caller)
        {
            origin.caller = client;
            is_forwarded = true;
        }
        let caller = origin.caller.clone();
        if is_forwarded {
            request.extensions_mut().insert(Forwarded);
        }
        match self.roles.check(request.uri().path(), &caller) {
            Ok(peer) => {
                if let Some(peer) = peer {
                    request.extensions_mut().insert(peer);
                }
                Box::pin(self.inner.call(request))
            }
            Err(refusal) => {
                let status = Status::from(refusal);
                Box::pin(async { Ok(status.into_http()) })
            }
        }
    }
}
