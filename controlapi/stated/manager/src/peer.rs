//! The other end of a connection to the remote port.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use controlapi::NodeRefusal;
use controlapi_authority::Identity;
use tonic::Request;

/// A node of this cluster that has proved its identity. Requests carry it as an extension.
#[derive(Clone, Debug)]
pub struct Peer {
    pub identity: Identity,
    /// The address that the connection comes from.
    pub address: IpAddr,
    /// The address of this machine that the connection leads to. `None` if another manager has forwarded the request.
    pub dialled: Option<SocketAddr>,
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

/// The header of a request for a session that says where its node has reached a manager, as `NODE@IP:PORT`.
///
/// That manager adds it. A node that sends the header itself changes only its own list of managers.
pub const REACHED_HEADER: &str = "statehouse-reached";

/// An address at which a node has reached a manager, in place of the one that this manager has detected.
#[derive(Clone, Debug)]
pub struct Reached {
    pub manager: String,
    pub address: SocketAddr,
}

impl Reached {
    pub fn of<T>(request: &Request<T>) -> Option<Self> {
        let Dialled { manager, address } = Dialled::read(request, REACHED_HEADER)?;
        let address = address.parse().ok()?;
        Some(Self { manager, address })
    }
}

/// Like [`REACHED_HEADER`], for [`Dialled`]. The host may be a name.
pub const DIALLED_HEADER: &str = "statehouse-dialled";

/// The address at which a node has reached the only manager. No other manager can confirm the advertised one, so the node gets both.
#[derive(Clone, Debug)]
pub struct Dialled {
    pub manager: String,
    pub address: String,
}

impl Dialled {
    pub fn of<T>(request: &Request<T>) -> Option<Self> {
        Self::read(request, DIALLED_HEADER)
    }

    fn read<T>(request: &Request<T>, header: &str) -> Option<Self> {
        let text = request.metadata().get(header)?.to_str().ok()?;
        let (manager, address) = text.split_once('@')?;
        Some(Self {
            manager: manager.to_owned(),
            address: address.to_owned(),
        })
    }
}
