//! How the members of the log reach each other: over the remote port, with the certificates of managers.

use std::io;
use std::os::fd::AsFd as _;
use std::sync::Arc;

use controlapi::{NodeRefusal, RoleProblem};
use controlapi_authority::{Identity, MANAGER};
use proposer_raft::internal::Connector;
use proposer_raft::{Connection, Transport, TransportFuture};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc};
use tokio_rustls::TlsConnector;
use tokio_rustls::server::TlsStream;

use super::member_name::{full_address, parts};
use super::tls::{Handover, Settings, Tls};

/// Connections that may wait for the log. Each member opens a few.
pub const WAITING_MAX: usize = 64;

/// Connects this member of the log to the others.
pub struct MemberTransport {
    /// The full address of this member.
    address: String,
    tls: Tls,
    tcp: Connector,
    accepted: Mutex<mpsc::Receiver<Handover>>,
    /// Whether it connects to whichever manager is at an address.
    reaches_any: bool,
}

impl MemberTransport {
    /// Returns the transport of the manager with this certificate. `accepted` gets the connections that [`accepted`] sends.
    pub fn new(address: &str, tls: Tls, accepted: mpsc::Receiver<Handover>) -> Self {
        let node = &tls.current().credentials.identity.node;
        Self {
            address: full_address(node, address),
            tls,
            tcp: Connector::default(),
            accepted: Mutex::new(accepted),
            reaches_any: false,
        }
    }

    /// Returns the transport for a force. It also reaches a manager that has replaced the expected one, because that manager may belong to
    /// a cluster that has succeeded this one.
    pub fn for_force(tls: Tls, accepted: mpsc::Receiver<Handover>) -> Self {
        Self {
            reaches_any: true,
            ..Self::new("", tls, accepted)
        }
    }
}

/// Returns the identity in the certificate of a client.
pub fn identity(stream: &TlsStream<TcpStream>) -> Option<Identity> {
    Identity::of(stream.get_ref().1.peer_certificates()?.first()?)
}

/// Whether a client is a manager that this cluster has removed.
pub fn is_removed(tls: &Tls, stream: &TlsStream<TcpStream>) -> bool {
    let refusal = identity(stream).and_then(|peer| tls.current().check_manager(&peer).err());
    matches!(
        refusal,
        Some(NodeRefusal::Role(RoleProblem::Removed { .. }))
    )
}

/// Gives a connection of the remote port to the log, once `admit` has counted it. A manager that was removed can only make the roll call of
/// a force.
///
/// # Errors
/// If the other end is not a manager of this cluster, or this server is not a member.
pub fn accepted<S>(
    tls: &Tls,
    stream: TlsStream<TcpStream>,
    admit: impl FnOnce(TlsStream<TcpStream>) -> S,
) -> io::Result<()>
where
    S: AsMut<TlsStream<TcpStream>> + AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static,
{
    let is_removed = is_removed(tls, &stream);
    if !is_removed {
        check(&tls.current(), identity(&stream).as_ref())?;
    }
    Connector::set_options(stream.get_ref().0)?;
    let members = tls.members().ok_or(io::ErrorKind::Unsupported)?;
    let mut stream = admit(stream);
    let sent = members.try_send(Box::pin(async move {
        // A socket belongs to the runtime that has opened it. Without a new one, each message would wake a thread of the server first.
        let (socket, _) = stream.as_mut().get_mut();
        *socket = TcpStream::from_std(socket.as_fd().try_clone_to_owned()?.into())?;
        let connection = Connection::new(stream);
        Ok(if is_removed {
            connection.only_for_roll_call()
        } else {
            connection
        })
    }));
    sent.map_err(|error| io::Error::other(error.to_string()))
}

/// Connects to the member with this full address.
///
/// # Errors
/// If it cannot be reached, or is not that manager of this cluster.
pub(crate) async fn connect(
    tcp: &Connector,
    settings: &Settings,
    full_address: &str,
) -> io::Result<Connection> {
    let (node, address) = parts(full_address);
    connect_to(tcp, settings, Some(node), address).await
}

/// Without a `node`, connects to any manager of this cluster.
async fn connect_to(
    tcp: &Connector,
    settings: &Settings,
    node: Option<&str>,
    address: &str,
) -> io::Result<Connection> {
    let stream = tcp.connect(address).await?;
    let name = ServerName::try_from(MANAGER).map_err(io::Error::other)?;
    let connector = TlsConnector::from(Arc::clone(&settings.client));
    let stream = connector.connect(name, stream).await?;
    let certificates = stream.get_ref().1.peer_certificates();
    let peer = certificates.and_then(|all| Identity::of(all.first()?));
    check(settings, peer.as_ref())?;
    if let Some(node) = node
        && peer.is_some_and(|peer| peer.node != node)
    {
        return Err(io::Error::other(format!(
            "the manager at {address} is not {node}"
        )));
    }
    Ok(Connection::new(stream))
}

fn check(settings: &Settings, peer: Option<&Identity>) -> io::Result<()> {
    let peer = peer.ok_or(NodeRefusal::Role(RoleProblem::NoCertificate));
    let checked = peer.and_then(|peer| settings.check_manager(peer));
    checked.map_err(|refusal| io::Error::new(io::ErrorKind::PermissionDenied, refusal))
}

impl Transport for MemberTransport {
    fn address(&self) -> String {
        self.address.clone()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async move {
            let (settings, (node, address)) = (self.tls.current(), parts(address));
            let node = (!self.reaches_any).then_some(node);
            match (
                connect_to(&self.tcp, &settings, node, address).await,
                &settings.former,
            ) {
                // The handshake has failed. The log brings such a member up to date, and with it its certificate.
                (Err(error), Some(former)) if error.kind() == io::ErrorKind::InvalidData => {
                    let connected = connect_to(&self.tcp, former, node, address).await;
                    connected.map_err(|_| error)
                }
                (connected, _) => connected,
            }
        })
    }

    fn accept(&self) -> TransportFuture<'_, Handover> {
        Box::pin(async move {
            let connection = self.accepted.lock().await.recv().await;
            Ok(connection.ok_or(io::ErrorKind::NotConnected)?)
        })
    }
}
