//! What only the manager that accepts a node's connection knows about its session: where the node comes from, and what it has dialled.

use std::net::SocketAddr;
use std::sync::{Arc, Once, OnceLock};

use stated_manager::addresses::Advertised;
use stated_manager::cluster::Cluster;
use stated_manager::peer::{DIALLED_HEADER, Peer, REACHED_HEADER};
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
        if self.is_member(peer) {
            return None;
        }
        self.keep_dialled(request, peer, &own);
        if !own.listen.ip().is_unspecified() {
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

    /// Lets a node keep the address that it has dialled, if no other manager could have confirmed the one that the operator chose.
    fn keep_dialled(
        &self,
        request: &mut Request<Body>,
        peer: &Peer,
        own: &Advertised,
    ) -> Option<()> {
        let (node, members) = (self.cluster.node(), self.cluster.members());
        if own.is_detected || members.iter().any(|it| it.is_voter && it.node != node) {
            return None;
        }
        // Behind NAT, only the request names that address. Some clients put the name in the certificate there.
        let named = request.uri().authority().filter(|it| it.port().is_some());
        let dialled = named.map_or(peer.dialled?.to_string(), ToString::to_string);
        let is_other = |ip: SocketAddr| dialled != ip.to_string() && !peer.address.is_loopback();
        if own.address.parse().is_ok_and(is_other) && peer.address != own.own {
            self.warning.call_once(|| {
                tracing::warn!(
                    "a node has reached this manager at {dialled:?}, and not at the advertised address {}; it gets both addresses. Correct --advertise if other machines cannot reach that one",
                    own.address
                );
            });
        }
        let value = HeaderValue::try_from(format!("{node}@{dialled}")).ok()?;
        request.headers_mut().insert(DIALLED_HEADER, value);
        Some(())
    }

    /// Whether a client is another manager, which forwards the request of a node.
    fn is_member(&self, peer: &Peer) -> bool {
        let mut members = self.cluster.members().into_iter();
        members.any(|member| member.node == peer.identity.node)
    }
}
