//! What the server listens on: the local socket, and the remote port if there is one.

use std::io;
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::pin::Pin;
use std::task::{Context, Poll};

use stated_grpc::clients::Capacity;
use stated_manager::tls::Tls;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use tokio::sync::mpsc;
use tokio_stream::wrappers::{ReceiverStream, UnixListenerStream};
use tokio_stream::{Stream, StreamExt as _};

use super::caller::{Caller, FromCaller};
use super::connection::Connection;
use super::incoming::incoming;
use super::limits::Limits;
use super::monitoring::MonitoringPort;
use super::remote::{self, Remote, RemoteStream};
#[cfg(feature = "swarmctl")]
use super::swarmctl::LocalStream;

#[cfg(not(feature = "swarmctl"))]
type LocalStream = tokio::net::UnixStream;

/// The listeners of a server.
#[derive(Debug)]
pub struct Listeners {
    /// Serves the owner of the server.
    pub local: UnixListener,
    /// Serves everybody with a certificate of the cluster.
    pub remote: Option<Remote>,
    /// Serves metrics and health.
    pub monitoring: Option<MonitoringPort>,
}

impl From<UnixListener> for Listeners {
    fn from(local: UnixListener) -> Self {
        Self {
            local,
            remote: None,
            monitoring: None,
        }
    }
}

/// Returns the connections of all listeners. Each listener has its own limit, so that clients of the remote port do not lock out
/// the owner of the server.
pub(super) fn connections(
    local: UnixListener,
    remote: Option<(TcpListener, Tls, Capacity)>,
    docker: Option<mpsc::Receiver<DuplexStream>>,
    limits: &Limits,
) -> io::Result<impl Stream<Item = Connection<ClientStream>> + use<>> {
    let local = UnixListenerStream::new(tokio::net::UnixListener::from_std(local)?);
    let local = local.map(|stream| stream.map(|stream| ClientStream::Local(stream.into())));
    let local = incoming(local, limits);
    let remote: Pin<Box<dyn Stream<Item = _> + Send>> = match remote {
        Some((listener, tls, capacity)) => {
            let listener = tokio::net::TcpListener::from_std(listener)?;
            let streams = remote::accept(listener, tls, limits, capacity);
            Box::pin(
                streams.map(|(stream, permit)| (ClientStream::Remote(Box::new(stream)), permit)),
            )
        }
        None => Box::pin(tokio_stream::empty()),
    };
    let docker: Pin<Box<dyn Stream<Item = _> + Send>> = match docker {
        Some(streams) => {
            let streams =
                ReceiverStream::new(streams).map(|stream| Ok(ClientStream::Docker(stream)));
            // One for each client of the Docker socket, and one for its events.
            let limits = Limits {
                connections_max: limits.connections_max + 1,
                ..*limits
            };
            Box::pin(incoming(streams, &limits))
        }
        None => Box::pin(tokio_stream::empty()),
    };
    let (all, greeting) = (local.merge(remote).merge(docker), limits.greeting());
    Ok(all.map(move |(stream, permit)| Connection::new(stream, permit, greeting)))
}

/// A connection to any of the listeners.
pub(super) enum ClientStream {
    Local(LocalStream),
    Remote(Box<RemoteStream>),
    Docker(DuplexStream),
}

impl FromCaller for ClientStream {
    fn caller(&self) -> Caller {
        match self {
            Self::Local(stream) => stream.caller(),
            Self::Remote(stream) => stream.caller(),
            Self::Docker(stream) => stream.caller(),
        }
    }
}

/// Calls a method of the stream, whichever it is.
macro_rules! forward {
    ($self:expr, $method:ident($($argument:expr),*)) => {
        match $self.get_mut() {
            Self::Local(stream) => Pin::new(stream).$method($($argument),*),
            Self::Remote(stream) => Pin::new(stream).$method($($argument),*),
            Self::Docker(stream) => Pin::new(stream).$method($($argument),*),
        }
    };
}

impl AsyncRead for ClientStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        forward!(self, poll_read(context, buffer))
    }
}

impl AsyncWrite for ClientStream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        forward!(self, poll_write(context, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        forward!(self, poll_write_vectored(context, slices))
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Self::Local(stream) => stream.is_write_vectored(),
            Self::Remote(stream) => stream.is_write_vectored(),
            Self::Docker(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        forward!(self, poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        forward!(self, poll_shutdown(context))
    }
}
