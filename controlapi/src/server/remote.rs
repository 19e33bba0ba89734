//! The remote port: TCP with TLS, for nodes, and for managers' clients on other machines.
//!
//! Clients may connect without a certificate, because a joining node has none yet. An invalid one fails the handshake.
//! `roles.rs` decides what each client may call.
//!
//! Other members of the log use the same port with a protocol of their own, which they name in the handshake. Their connections leave
//! the server here, and go to the log (`transport.rs`).

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use control_authority::Identity;
use store_core::Store;
use store_objects::{IdSource, Orchestration};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

use super::caller::{Caller, FromCaller};
use crate::manager::cluster::Cluster;
use crate::manager::peer::Peer;
use crate::manager::tls::{self, MEMBERS, Tls, TlsError};
use crate::manager::transport;

/// Timeout for the handshake of a member's connection.
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);
/// Connections that may wait to be accepted. All workers of a lost manager come at once, and a dropped one retries only after a second.
const BACKLOG: i32 = 4_096;
/// Pause after a failed accept.
const RETRY_AFTER: Duration = Duration::from_millis(300);
/// Any address outside of this machine (RFC 5737). Nothing is sent there.
const ELSEWHERE: &str = "192.0.2.1:9";

/// The listener of the remote port.
#[derive(Debug)]
pub struct Remote {
    pub(crate) listener: TcpListener,
    pub(super) address: String,
}

impl Remote {
    /// Listens on an address (`HOST:PORT`; port 0 selects a free one).
    ///
    /// `advertise` is the address (`HOST:PORT`) that other machines use. By default, it is the one listened on; if that means all
    /// of the machine's addresses, the one of the default route.
    ///
    /// # Errors
    /// If the address cannot be used, or the address for other machines is unknown.
    pub fn bind(listen: &str, advertise: Option<&str>) -> Result<Self, RemoteError> {
        let failed = |source| RemoteError::Listen {
            address: listen.to_owned(),
            source,
        };
        let listener = TcpListener::bind(listen).map_err(failed)?;
        rustix::net::listen(&listener, BACKLOG).map_err(|error| failed(error.into()))?;
        listener.set_nonblocking(true).map_err(failed)?;
        let local = listener.local_addr().map_err(failed)?;
        let address = match advertise {
            Some(address) if is_reachable(address) => address.to_owned(),
            Some(address) => {
                return Err(RemoteError::Advertise {
                    address: address.to_owned(),
                });
            }
            None if local.ip().is_unspecified() => {
                let route = default_route(local).ok_or(RemoteError::Unknown)?;
                route.to_string()
            }
            None => local.to_string(),
        };
        Ok(Self { listener, address })
    }

    /// Returns the listener, the managers and the settings for TLS. A server that shares no log gets a new certificate.
    pub(super) fn secure(
        self,
        store: &Store<Orchestration>,
        cluster: &Cluster,
    ) -> Result<(TcpListener, Cluster, Tls), TlsError> {
        if let Some(member) = cluster.member() {
            let tls = member.tls.clone();
            return Ok((self.listener, cluster.clone(), tls));
        }
        let node = IdSource::new().next();
        let tls = Tls::new(tls::issue_own(&store.view(), &node)?, None, None)?;
        Ok((self.listener, Cluster::alone(node, self.address), tls))
    }

    /// Returns the address that nodes use, as `HOST:PORT`.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }
}

/// Accepts only the connections of other members. The handshake gives them to the log; others are closed.
pub(crate) async fn accept_members(listener: TcpListener, tls: Tls) {
    let Ok(listener) = tokio::net::TcpListener::from_std(listener) else {
        return;
    };
    let mut handshakes = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                let mut stream = RemoteStream::new(stream, &tls);
                handshakes.spawn(async move {
                    let _ = timeout(HANDSHAKE_MAX, stream.read_u8()).await;
                });
            }
            Err(_) => sleep(RETRY_AFTER).await,
        }
        while handshakes.try_join_next().is_some() {}
    }
}

/// Whether an address can be one that other machines use: `HOST:PORT`, neither of them empty or "any".
fn is_reachable(address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':') else {
        return false;
    };
    let is_any = || {
        let address = address.parse::<SocketAddr>();
        address.is_ok_and(|address| address.ip().is_unspecified())
    };
    !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0) && !is_any()
}

/// Returns the address from which this machine would reach others, with the port of `local`.
fn default_route(local: SocketAddr) -> Option<SocketAddr> {
    let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
    // Connecting a UDP socket selects a route, and sends nothing.
    socket.connect(ELSEWHERE).ok()?;
    let ip = socket.local_addr().ok()?.ip();
    (!ip.is_unspecified()).then(|| SocketAddr::new(ip, local.port()))
}

/// Why the remote port cannot be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RemoteError {
    /// The address cannot be used.
    #[error("cannot listen on {address}: {source}; choose another address with --listen-remote")]
    Listen {
        /// The address.
        address: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The address for metrics cannot be used.
    #[error("cannot listen on {address}: {source}; choose another address with --listen-metrics")]
    Metrics {
        /// The address.
        address: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The address for the page cannot be used.
    #[error("cannot listen on {address}: {source}; choose another address with --listen-inspect")]
    Inspect {
        /// The address.
        address: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The address for other machines is invalid.
    #[error("{address:?} is not an address that nodes can connect to; write --advertise HOST:PORT")]
    Advertise {
        /// The address.
        address: String,
    },
    /// The server listens on all addresses, and the machine has no default route.
    #[error(
        "nodes need an address of this machine, and it has no default route; name one with --advertise HOST:PORT"
    )]
    Unknown,
}

/// A connection to the remote port. Its first read or write waits for TLS.
pub(super) struct RemoteStream {
    state: State,
    tls: Tls,
    address: IpAddr,
    peer: Arc<OnceLock<Option<Arc<Peer>>>>,
}

enum State {
    Starting(Box<Accept<TcpStream>>),
    Started(Box<TlsStream<TcpStream>>),
    /// The log has taken the connection, or it was rejected.
    Left,
}

impl RemoteStream {
    pub(super) fn new(stream: TcpStream, tls: &Tls) -> Self {
        let address = stream
            .peer_addr()
            .map(|address| address.ip().to_canonical());
        // Fails only for a closed connection.
        let _ = stream.set_nodelay(true);
        let accept = TlsAcceptor::from(Arc::clone(&tls.current().server)).accept(stream);
        Self {
            state: State::Starting(Box::new(accept)),
            tls: tls.clone(),
            address: address.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
            peer: Arc::default(),
        }
    }

    /// Waits until TLS has started, and returns the stream.
    fn poll_started(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<Pin<&mut TlsStream<TcpStream>>>> {
        if let State::Starting(accept) = &mut self.state {
            let stream = ready!(Pin::new(accept).poll(context))?;
            let session = stream.get_ref().1;
            let certificates = session.peer_certificates();
            let identity = certificates.and_then(|all| Identity::of(all.first()?));
            if session.alpn_protocol() == Some(MEMBERS) {
                self.state = State::Left;
                transport::accepted(&self.tls, stream, identity.as_ref())?;
                return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
            }
            let peer = identity.map(|identity| Peer {
                identity,
                address: self.address,
            });
            // Not set before: the state changes only here.
            let _ = self.peer.set(peer.map(Arc::new));
            self.state = State::Started(Box::new(stream));
        }
        match &mut self.state {
            State::Started(stream) => Poll::Ready(Ok(Pin::new(stream))),
            State::Starting(_) => Poll::Pending,
            State::Left => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
        }
    }
}

impl FromCaller for RemoteStream {
    fn caller(&self) -> Caller {
        Caller::Remote(Arc::clone(&self.peer))
    }
}

impl AsyncRead for RemoteStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_started(context))?.poll_read(context, buffer)
    }
}

impl AsyncWrite for RemoteStream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.get_mut().poll_started(context))?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.get_mut().poll_started(context))?.poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_started(context))?.poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().state {
            State::Started(stream) => Pin::new(stream).poll_shutdown(context),
            // Dropping the stream closes the connection.
            State::Starting(_) | State::Left => Poll::Ready(Ok(())),
        }
    }
}
