//! The remote port: TCP with TLS, for nodes, and for managers' clients on other machines.
//!
//! Clients may connect without a certificate, because a joining node has none yet. An invalid one fails the handshake.
//! `roles.rs` decides what each client may call.
//!
//! Other members of the log use the same port with a protocol of their own, which they name in the handshake. Their connections go to
//! the log (`transport.rs`), but keep their permits on the port.

use std::future::ready;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::{Arc, OnceLock};

use controlapi_rpc::split_host_port;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use stated_grpc::clients::{Capacity, Class};
use stated_manager::addresses::of_default_route;
use stated_manager::cluster::Cluster;
use stated_manager::peer::Peer;
use stated_manager::tls::{self, MEMBERS, Tls, TlsError};
use stated_manager::transport::{self, identity};
use store_core::Store;
use store_objects::{IdSource, Orchestration};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::caller::{Caller, FromCaller};
use super::connection::Connection;
use super::connection_permit::ConnectionPermit;
use super::incoming::{first_byte, incoming_tcp};
use super::limits::Limits;
use super::open_files::spare_connections;

/// Connections that may wait to be accepted. All workers of a lost manager come at once, and a dropped one retries only after a second.
const BACKLOG: i32 = 4_096;

/// The listener of the remote port.
#[derive(Debug)]
pub struct Remote {
    #[doc(hidden)]
    pub listener: TcpListener,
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
                let ip = of_default_route(local.ip()).ok_or(RemoteError::Unknown)?;
                SocketAddr::new(ip, local.port()).to_string()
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
        let tls = Tls::new(tls::issue_own(store, &node)?, None, None)?;
        Ok((self.listener, Cluster::alone(node, self.address), tls))
    }

    /// Returns the address that nodes use, as `HOST:PORT`.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }
}

/// Accepts only the connections of other members. The handshake gives them to the log; others are closed.
pub async fn accept_members(listener: TcpListener, tls: Tls) {
    let Ok(listener) = tokio::net::TcpListener::from_std(listener) else {
        return;
    };
    let capacity = Capacity {
        workers_max: 0,
        spare: spare_connections(),
    };
    let others = accept(listener, tls, &Limits::default(), capacity);
    others.for_each(|_| ready(())).await;
}

/// Whether an address can be one that other machines use: `HOST:PORT`, neither of them empty or "any".
#[must_use]
pub fn is_reachable(address: &str) -> bool {
    let Some((host, port)) = split_host_port(address) else {
        return false;
    };
    let is_any = || {
        let address = address.parse::<SocketAddr>();
        address.is_ok_and(|address| address.ip().is_unspecified())
    };
    !host.is_empty() && port > 0 && !is_any()
}

/// Why the remote port cannot be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RemoteError {
    /// The address cannot be used.
    #[error(
        "cannot listen on {address}: {source}; choose another address with --listen-remote HOST:PORT"
    )]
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

/// A connection to the remote port, after the handshake.
pub(super) type RemoteStream = TlsStream<TcpStream>;

impl FromCaller for RemoteStream {
    fn caller(&self) -> Caller {
        let address = self.get_ref().0.peer_addr();
        let address = address.map_or(Ipv4Addr::UNSPECIFIED.into(), |address| address.ip());
        let dialled = self.get_ref().0.local_addr().ok();
        let peer = identity(self).map(|identity| Peer {
            identity,
            address: address.to_canonical(),
            dialled: dialled.map(|own| SocketAddr::new(own.ip().to_canonical(), own.port())),
        });
        Caller::Remote(Arc::new(OnceLock::from(peer.map(Arc::new))))
    }
}

/// Returns the connections of gRPC clients. Gives the connections of members to the log.
pub(super) fn accept(
    listener: tokio::net::TcpListener,
    tls: Tls,
    limits: &Limits,
    capacity: Capacity,
) -> impl Stream<Item = (RemoteStream, ConnectionPermit)> + Send + use<> {
    let name = "the remote port (--workers-max)";
    let greeting = limits.greeting();
    incoming_tcp(listener, name, limits.send_bytes(), capacity)
        // A task for each, because handshakes take processor time. The permits limit their number.
        .map(move |(stream, permit)| {
            let starting = timeout(greeting, start(stream, permit, tls.clone()));
            tokio::spawn(starting.boxed())
        })
        .buffer_unordered(usize::MAX)
        .filter_map(|started| ready(started.ok().and_then(Result::ok).flatten()))
}

/// Makes the handshake. Returns `None` if it fails, or if the connection is one of a member. The client sees an error itself.
async fn start(
    stream: TcpStream,
    mut permit: ConnectionPermit,
    tls: Tls,
) -> Option<(RemoteStream, ConnectionPermit)> {
    let client = permit.client.clone();
    let handshake = async {
        stream.set_nodelay(true)?;
        first_byte(&stream, &client).await;
        let acceptor = TlsAcceptor::from(Arc::clone(&tls.current().server));
        acceptor.accept(stream).await
    };
    let stream = permit.while_kept(handshake).await?.ok()?;
    if stream.get_ref().1.alpn_protocol() != Some(MEMBERS) {
        return Some((stream, permit));
    }
    let _ = transport::accepted(&tls, stream, |stream| {
        // Otherwise a removed manager could take the connections that are reserved for members.
        if !transport::is_removed(&tls, &stream) {
            permit.busy = Some(client.begin());
            permit.clients.admit(&client, Class::Member);
        }
        Connection::unfiltered(stream, permit)
    });
    None
}
