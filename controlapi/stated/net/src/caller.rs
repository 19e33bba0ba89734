//! Who has sent a request: the owner of the local socket, or a client of the remote port with or without a certificate.

use std::sync::{Arc, OnceLock};

use stated_grpc::clients::{Client, Clients};
use stated_manager::peer::Peer;
use tokio::net::UnixStream;

/// The other end of a connection.
#[derive(Clone, Debug)]
pub(super) enum Caller {
    /// The owner of the server's socket.
    Local,
    /// A client of the remote port. Set when TLS has started, which is before the first request: the client, if it has presented
    /// a certificate.
    Remote(Arc<OnceLock<Option<Arc<Peer>>>>),
}

impl Caller {
    /// Whether this is a client of the remote port that has presented no certificate.
    pub(super) fn is_anonymous(&self) -> bool {
        matches!(self, Self::Remote(peer) if peer.get().is_none_or(Option::is_none))
    }
}

/// A connection as requests see it.
#[derive(Clone, Debug)]
pub(super) struct Origin {
    /// All clients of the same listener.
    pub(super) clients: Clients,
    pub(super) client: Client,
    pub(super) caller: Caller,
}

/// The sender of a request whose role has been checked.
#[derive(Debug)]
pub(super) struct Sender {
    /// The client, also if another member has forwarded its request.
    pub(super) caller: Caller,
    /// The node that calls. `None` for the owner of the local socket, and for clients without a valid certificate.
    pub(super) peer: Option<Arc<Peer>>,
    pub(super) is_forwarded: bool,
}

/// A stream that knows its other end.
pub(super) trait FromCaller {
    /// Returns the other end.
    fn caller(&self) -> Caller;
}

impl FromCaller for UnixStream {
    fn caller(&self) -> Caller {
        Caller::Local
    }
}

/// A connection of `docker.rs`, whose socket has the same owner.
impl FromCaller for tokio::io::DuplexStream {
    fn caller(&self) -> Caller {
        Caller::Local
    }
}
