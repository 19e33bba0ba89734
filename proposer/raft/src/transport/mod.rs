//! How members reach each other. The protocol above needs only ordered streams of bytes.

pub(crate) mod certificates;
pub(crate) mod failure;
pub(crate) mod identity;
pub(crate) mod in_process;
pub(crate) mod renewal;
pub(crate) mod tcp;
pub(crate) mod tls;

use std::fmt;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::time::SystemTime;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, empty, join, sink, split};

/// The size of a roll call: a length and a kind. Every greeting is longer.
const ROLL_CALL_BYTES: u64 = 5;

/// A future that a [`Transport`] returns.
pub type TransportFuture<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Connects the members of a cluster.
///
/// [`Tls`](crate::Tls) does so over a network, [`InProcess`](crate::InProcess) within a process. Implement this trait to let members
/// share a port or a connection with another protocol.
///
/// # Correctness
/// - A connection delivers all bytes in order, or fails.
/// - Only members of the cluster can connect, because a connection can change the state.
/// - The methods are called in the context of a tokio runtime, and may be cancelled.
pub trait Transport: Send + Sync + 'static {
    /// Returns the address at which the other members reach this one.
    fn address(&self) -> String;

    /// Connects to the member at an address.
    ///
    /// If the other end answers, but one of them refuses the handshake, fail with an `InvalidData` or a `PermissionDenied` that is no
    /// error of the operating system. Such a member may still work, so it counts for the quorum before a
    /// [force](crate::RaftBuilder::force_new_cluster_from).
    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection>;

    /// Waits for a connection from another member. Returns a future that completes its handshake, so that a slow one delays no
    /// others.
    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>>;

    /// Returns when the certificate for new connections expires, for a metric and a warning. Must not block. The default is `None`.
    fn certificate_expiry(&self) -> Option<SystemTime> {
        None
    }
}

/// An ordered stream of bytes to and from another member.
pub struct Connection(Box<dyn Stream>);

trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for S {}

impl Connection {
    /// Wraps a stream.
    pub fn new(stream: impl AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static) -> Self {
        Self(Box::new(stream))
    }

    /// For `stated`: limits an accepted connection to the roll call of a force, which changes nothing. Even a member that is no longer
    /// trusted must learn that its cluster has a successor.
    #[doc(hidden)]
    #[must_use]
    pub fn only_for_roll_call(self) -> Self {
        let (reads, writes) = split(self.0);
        Self::new(join(reads.take(ROLL_CALL_BYTES), writes))
    }

    /// Returns a half that only reads, and one that only writes.
    pub(crate) fn split(self) -> (Self, Self) {
        let (reads, writes) = split(self.0);
        (
            Self::new(join(reads, sink())),
            Self::new(join(empty(), writes)),
        )
    }

    pub(crate) fn stream(&mut self) -> &mut (impl AsyncRead + AsyncWrite + Unpin + use<>) {
        &mut self.0
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").finish_non_exhaustive()
    }
}
