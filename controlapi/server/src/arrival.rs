//! What only the manager that accepts a node's connection knows about its session: where the node comes from, and what it has dialled.

use std::sync::{Arc, Once, OnceLock};

use controlapi_manager::cluster::Cluster;
use controlapi_manager::peer::{Peer, REACHED_HEADER};
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Request};

use super::caller::Caller;

const SESSION: &str = "/docker.swarmkit.v1.Dispatcher/Session";

pub(super) struct Arrivals {
    cluster: Cluster,
    warning: Once,
}

impl Arrivals {
    pub(super) const fn new(cluster: Cluster) -> Self {
        Self {
            cluster,
            warning: Once::new(),
        }
    }

    /// Completes a node's request for a session. Returns the caller that the leader should see, if that is another one.
    pub(super) fn note(&self, request: &mut Request<Body>, caller: &Caller) -> Option<Caller> {
        let (Caller::Remote(peer), SESSION) = (caller, request.uri().path()) else {
            return None;
        };
        let (peer, own) = (peer.get()?.as_deref()?, self.cluster.member()?.advertised());
        if !own.listen.ip().is_unspecified() || self.is_member(peer) {
            return None;
        }
        if peer.address.is_loopback() {
            // Constraints and other machines need the address of the machine.
            let peer = Peer {
                address: own.ip(),
                ..peer.clone()
            };
            return Some(Caller::Remote(Arc::new(OnceLock::from(Some(Arc::new(
                peer,
            ))))));
        }
        let dialled = peer.dialled?;
        if own.is_detected && dialled.ip() != own.ip() {
            self.warning.call_once(|| {
                tracing::warn!(
                    "a node has reached this manager at {dialled}, and not at the detected address {}; if other machines cannot reach that one, overlay networks and further managers need --advertise {dialled}",
                    own.address
                );
            });
            let value = HeaderValue::try_from(format!("{}@{dialled}", self.cluster.node())).ok()?;
            request.headers_mut().insert(REACHED_HEADER, value);
        }
        None
    }

    /// Whether a client is another manager, which forwards the request of a node.
    fn is_member(&self, peer: &Peer) -> bool {
        let mut members = self.cluster.members().into_iter();
        members.any(|member| member.node == peer.identity.node)
    }
}
