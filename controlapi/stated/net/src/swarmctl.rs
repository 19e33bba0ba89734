//! TLS on the local socket, for SwarmKit's `swarmctl`.
//!
//! `swarmctl` always speaks TLS there, and does not check the certificate. As the server name, it sends the path of the socket. Released
//! versions of rustls reject that, so this module uses a preview of the next one. It protects nothing: the socket belongs to one user.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};

use futures_util::FutureExt as _;
use rcgen::{CertificateParams, KeyPair};
use rustix::net::{RecvFlags, recv};
use rustls_next::crypto::{Credentials, Identity, SingleCredential};
use rustls_next::enums::ApplicationProtocol;
use rustls_next::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls_next::server::InvalidSniPolicy;
use rustls_next::{Connection, ServerConfig, VecInput};
use rustls_ring::DEFAULT_PROVIDER;
use tokio::io::{
    AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream, Interest, ReadBuf,
    duplex, split,
};
use tokio::net::UnixStream;

use super::caller::{Caller, FromCaller};

/// The first byte of a TLS connection. HTTP/2 without TLS begins with `P`.
const HANDSHAKE: u8 = 0x16;
/// Size of the buffers between TLS and HTTP/2, in bytes. The largest record of TLS has 16 KiB.
const BUFFER_BYTES: usize = 16 << 10;

/// A connection to the local socket. Its first read or write waits for the first byte, which tells whether the client speaks TLS.
pub(super) enum LocalStream {
    Unknown(Option<UnixStream>),
    Plain(UnixStream),
    /// The other end is a task that encrypts and decrypts.
    Tls(DuplexStream),
}

impl From<UnixStream> for LocalStream {
    fn from(stream: UnixStream) -> Self {
        Self::Unknown(Some(stream))
    }
}

impl LocalStream {
    fn poll_known(&mut self, context: &mut Context<'_>) -> Poll<io::Result<&mut Self>> {
        if let Self::Unknown(unknown) = self {
            let stream = unknown.as_ref().ok_or(io::ErrorKind::NotConnected)?;
            let mut first = [0];
            loop {
                ready!(stream.poll_read_ready(context))?;
                let peek = || Ok(recv(stream, &mut first, RecvFlags::PEEK)?);
                match stream.try_io(Interest::READABLE, peek) {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    peeked => {
                        peeked?;
                        break;
                    }
                }
            }
            let stream = unknown.take().ok_or(io::ErrorKind::NotConnected)?;
            *self = if first == [HANDSHAKE] {
                let (plain, other_end) = duplex(BUFFER_BYTES);
                // The client sees an error itself.
                tokio::spawn(relay(stream, other_end).map(drop).boxed());
                Self::Tls(plain)
            } else {
                Self::Plain(stream)
            };
        }
        Poll::Ready(Ok(self))
    }
}

/// Decrypts what a client sends, and encrypts what the server answers, until one of them disconnects.
async fn relay(client: UnixStream, server: DuplexStream) -> io::Result<()> {
    let config = SETTINGS
        .as_ref()
        .map_err(|error| io::Error::other(error.clone()))?;
    let mut tls = Connection::new(Arc::clone(config)).map_err(io::Error::other)?;
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = split(server);
    let (mut received, mut answered) = (vec![0; BUFFER_BYTES], vec![0; BUFFER_BYTES]);
    let (mut records, mut encrypted, mut decrypted) = (VecInput::default(), Vec::new(), Vec::new());
    // Each direction reads on once its last part was written, and does not wait for the other one.
    loop {
        tokio::select! {
            bytes = from_client.read(&mut received), if decrypted.is_empty() => {
                let mut received = &received[..bytes?];
                if received.is_empty() {
                    return Ok(());
                }
                while !received.is_empty() {
                    records.read(&mut received)?;
                    let handled = tls.read_tls(&mut records, &mut encrypted).handle_all(&mut decrypted);
                    if let Err(error) = handled {
                        // Tells the client what is wrong.
                        to_client.write_all(&encrypted).await?;
                        return Err(io::Error::other(error));
                    }
                }
            }
            bytes = from_server.read(&mut answered), if encrypted.is_empty() && !tls.is_handshaking() => {
                let answered = &answered[..bytes?];
                if answered.is_empty() {
                    tls.send_close_notify(&mut encrypted).map_err(io::Error::other)?;
                    return to_client.write_all(&encrypted).await;
                }
                tls.write(answered.into(), &mut encrypted).map_err(io::Error::other)?;
            }
            bytes = to_client.write(&encrypted), if !encrypted.is_empty() => drop(encrypted.drain(..bytes?)),
            bytes = to_server.write(&decrypted), if !decrypted.is_empty() => drop(decrypted.drain(..bytes?)),
        }
    }
}

/// The settings for all connections, with a certificate that nobody checks.
static SETTINGS: LazyLock<Result<Arc<ServerConfig>, String>> =
    LazyLock::new(|| settings().map(Arc::new).map_err(|error| error.to_string()));

fn settings() -> Result<ServerConfig, Box<dyn std::error::Error>> {
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::default().self_signed(&key)?;
    let chain = vec![CertificateDer::from(certificate.der().to_vec())];
    let identity = Arc::new(Identity::from_cert_chain(chain)?);
    let key = PrivatePkcs8KeyDer::from(key.serialize_der()).into();
    let key = DEFAULT_PROVIDER.key_provider.load_private_key(key)?;
    let credentials = SingleCredential::from(Credentials::new_unchecked(identity, key));
    let mut settings = ServerConfig::builder(Arc::new(DEFAULT_PROVIDER))
        .with_no_client_auth()
        .with_server_credential_resolver(Arc::new(credentials))?;
    settings.alpn_protocols = vec![ApplicationProtocol::Http2];
    settings.invalid_sni_policy = InvalidSniPolicy::IgnoreAll;
    Ok(settings)
}

impl FromCaller for LocalStream {
    fn caller(&self) -> Caller {
        Caller::Local
    }
}

/// Calls a method of the stream, as soon as it is known.
macro_rules! forward {
    ($self:expr, $context:expr, $method:ident($($argument:expr),*)) => {
        match ready!($self.get_mut().poll_known($context))? {
            Self::Unknown(_) => Poll::Pending,
            Self::Plain(stream) => Pin::new(stream).$method($context $(, $argument)*),
            Self::Tls(stream) => Pin::new(stream).$method($context $(, $argument)*),
        }
    };
}

impl AsyncRead for LocalStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        forward!(self, context, poll_read(buffer))
    }
}

impl AsyncWrite for LocalStream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        forward!(self, context, poll_write(bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        forward!(self, context, poll_write_vectored(slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        forward!(self, context, poll_flush())
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            // Dropping the stream closes the connection.
            Self::Unknown(_) => Poll::Ready(Ok(())),
            Self::Plain(stream) => Pin::new(stream).poll_shutdown(context),
            Self::Tls(stream) => Pin::new(stream).poll_shutdown(context),
        }
    }
}

#[cfg(test)]
mod tests {
    use rustls::ClientConfig;
    use rustls::pki_types::ServerName;
    use stated_manager::join::Untrusted;
    use stated_manager::tls::provider;
    use tokio_rustls::TlsConnector;

    use super::*;

    /// More than fits into all buffers together, in both directions at once.
    #[tokio::test]
    async fn both_directions_carry_more_than_the_buffers_hold() {
        let (client, server) = UnixStream::pair().unwrap();
        let mut server = LocalStream::from(server);
        let echo = async {
            let mut bytes = vec![0; 4 << 20];
            for part in bytes.chunks_mut(1 << 20) {
                server.read_exact(part).await.unwrap();
                server.write_all(part).await.unwrap();
            }
            server.shutdown().await.unwrap();
        };
        let send = async {
            let config = ClientConfig::builder_with_provider(Arc::new(provider()));
            let config = config.with_safe_default_protocol_versions().unwrap();
            let config = config
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(Untrusted));
            let connector = TlsConnector::from(Arc::new(config.with_no_client_auth()));
            let name = ServerName::try_from("stated.sock").unwrap();
            let (mut reader, mut writer) = split(connector.connect(name, client).await.unwrap());
            let sent: Vec<_> = (0..4_u32 << 20)
                .map(|number| number.to_le_bytes()[1])
                .collect();
            let mut received = Vec::new();
            let sending = async {
                writer.write_all(&sent).await.unwrap();
                writer.flush().await.unwrap();
            };
            let (read, ()) = tokio::join!(reader.read_to_end(&mut received), sending);
            read.unwrap();
            assert!(received == sent);
        };
        tokio::join!(echo, send);
    }
}
