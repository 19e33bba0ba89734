//! Members on several machines: TCP with mutual TLS.

use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::time::Duration;

use rustix::net::sockopt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::OnceCell;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::transport::{Connection, Transport, TransportFuture};

/// Interval of probes on an idle connection. After nine without an answer, which is the usual limit, it is closed.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// The certificates of a member, as PEM text.
///
/// Both ends of a connection present one. So every certificate signed by the authority gives access to the cluster. Use an authority
/// that signs nothing else.
#[derive(Clone)]
pub struct Identity {
    /// The member's certificate, followed by intermediate ones. It must be valid for the server and for the client side.
    pub certificate: Vec<u8>,
    /// Its private key.
    pub key: Vec<u8>,
    /// The certificates of the authority that signs those of all members.
    pub authority: Vec<u8>,
    /// The name that the certificates of all members contain. If `None`, each contains the host of its member's address.
    pub name: Option<String>,
}

/// Connects members over TCP with TLS.
pub struct Tls {
    address: String,
    listener: StdListener,
    /// The listener once a runtime uses it.
    accepting: OnceCell<TcpListener>,
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    name: Option<String>,
}

impl Tls {
    /// Listens at a local address. The other members reach this one at `advertised`, or at the local address if there is none.
    ///
    /// # Errors
    /// If the address is in use, or a certificate or the key is invalid.
    pub fn bind(
        local: SocketAddr,
        advertised: Option<String>,
        identity: &Identity,
    ) -> io::Result<Self> {
        let (client, server) = configure(identity)?;
        let listener = StdListener::bind(local)?;
        listener.set_nonblocking(true)?;
        let address = match advertised {
            Some(address) => address,
            None => listener.local_addr()?.to_string(),
        };
        Ok(Self {
            address,
            listener,
            accepting: OnceCell::new(),
            acceptor: TlsAcceptor::from(Arc::new(server)),
            connector: TlsConnector::from(Arc::new(client)),
            name: identity.name.clone(),
        })
    }

    fn name_of(&self, address: &str) -> io::Result<ServerName<'static>> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let name = self.name.as_deref().unwrap_or(host);
        ServerName::try_from(name.to_owned()).map_err(invalid)
    }
}

#[expect(
    deprecated,
    reason = "the provider with post-quantum algorithms needs a C compiler and cmake"
)]
fn configure(identity: &Identity) -> io::Result<(ClientConfig, ServerConfig)> {
    let certificates = |pem: &[u8]| -> io::Result<Vec<_>> {
        let certificates = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
        certificates.map_err(invalid)
    };
    let own = certificates(&identity.certificate)?;
    let key = PrivateKeyDer::from_pem_slice(&identity.key).map_err(invalid)?;
    let mut authority = RootCertStore::empty();
    for certificate in certificates(&identity.authority)? {
        authority.add(certificate).map_err(invalid)?;
    }
    let authority = Arc::new(authority);
    let provider = Arc::new(tokio_rustls::rustls::crypto::ring::default_provider());
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&authority), Arc::clone(&provider));
    let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(invalid)?
        .with_client_cert_verifier(verifier.build().map_err(invalid)?)
        .with_single_cert(own.clone(), key.clone_key())
        .map_err(invalid)?;
    let client = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(invalid)?
        .with_root_certificates(authority)
        .with_client_auth_cert(own, key)
        .map_err(invalid)?;
    Ok((client, server))
}

fn set_options(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    // A machine that loses power closes no connection.
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, KEEPALIVE_INTERVAL)?;
    Ok(sockopt::set_tcp_keepintvl(stream, KEEPALIVE_INTERVAL)?)
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, error)
}

impl Transport for Tls {
    fn address(&self) -> String {
        self.address.clone()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async move {
            let name = self.name_of(address)?;
            let stream = TcpStream::connect(address).await?;
            set_options(&stream)?;
            Ok(Connection::new(self.connector.connect(name, stream).await?))
        })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        Box::pin(async move {
            let listen = || async { TcpListener::from_std(self.listener.try_clone()?) };
            let listener = self.accepting.get_or_try_init(listen).await?;
            let (stream, _) = listener.accept().await?;
            set_options(&stream)?;
            let acceptor = self.acceptor.clone();
            let handshake: TransportFuture<'static, _> =
                Box::pin(async move { Ok(Connection::new(acceptor.accept(stream).await?)) });
            Ok(handshake)
        })
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

/// Shows no key.
impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}
