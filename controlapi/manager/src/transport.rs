//! How the members of the log reach each other: over the remote port, with the certificates of managers.

use std::io;
use std::os::fd::AsFd as _;
use std::sync::Arc;

use control_authority::{Identity, MANAGER};
use control_core::{NodeRefusal, RoleProblem};
use proposer_raft::{Connection, Connector, Transport, TransportFuture};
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
        }
    }
}

/// Returns the identity in the certificate of a client.
pub fn identity(stream: &TlsStream<TcpStream>) -> Option<Identity> {
    Identity::of(stream.get_ref().1.peer_certificates()?.first()?)
}

/// Gives a connection of the remote port to the log, once `admit` has counted it.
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
    check(&tls.current(), identity(&stream).as_ref())?;
    Connector::set_options(stream.get_ref().0)?;
    let members = tls.members().ok_or(io::ErrorKind::Unsupported)?;
    let mut stream = admit(stream);
    let sent = members.try_send(Box::pin(async move {
        // A socket belongs to the runtime that has opened it. Without a new one, each message would wake a thread of the server first.
        let (socket, _) = stream.as_mut().get_mut();
        *socket = TcpStream::from_std(socket.as_fd().try_clone_to_owned()?.into())?;
        Ok(Connection::new(stream))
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
    let stream = tcp.connect(address).await?;
    let name = ServerName::try_from(MANAGER).map_err(io::Error::other)?;
    let connector = TlsConnector::from(Arc::clone(&settings.client));
    let stream = connector.connect(name, stream).await?;
    let certificates = stream.get_ref().1.peer_certificates();
    let peer = certificates.and_then(|all| Identity::of(all.first()?));
    check(settings, peer.as_ref())?;
    if peer.is_some_and(|peer| peer.node != node) {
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
            let settings = self.tls.current();
            match (
                connect(&self.tcp, &settings, address).await,
                &settings.former,
            ) {
                // The handshake has failed. The log brings such a member up to date, and with it its certificate.
                (Err(error), Some(former)) if error.kind() == io::ErrorKind::InvalidData => {
                    connect(&self.tcp, former, address).await.map_err(|_| error)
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
