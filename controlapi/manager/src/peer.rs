//! The other end of a connection to the remote port.

use std::net::IpAddr;
use std::sync::Arc;

use control_authority::Identity;
use control_core::NodeRefusal;
use tonic::Request;

/// A node of this cluster that has proved its identity. Requests carry it as an extension.
#[derive(Clone, Debug)]
pub struct Peer {
    pub identity: Identity,
    /// The address that the connection comes from.
    pub address: IpAddr,
}

impl Peer {
    /// Returns the node that has sent a request.
    ///
    /// # Errors
    /// If the request comes from the local socket.
    pub fn of<T>(request: &Request<T>) -> Result<Arc<Self>, NodeRefusal> {
        let peer = request.extensions().get::<Arc<Self>>();
        peer.cloned().ok_or(NodeRefusal::NotANode)
    }
}
