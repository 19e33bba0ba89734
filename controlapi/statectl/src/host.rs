//! Where the server is: a unix socket, or a remote port with TLS.

use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, io};

use controlapi_rpc::SocketAddress;
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

/// The scheme of a remote port.
const REMOTE: &str = "tcp://";
/// The name in the certificates of all managers.
const SERVER: &str = "swarm-manager";
/// The first line of a certificate in PEM.
const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";

/// Where the server is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Host {
    Socket(SocketAddress),
    /// `HOST:PORT`.
    Remote(String),
}

impl Host {
    /// Returns the address as the gRPC library needs it.
    pub(super) fn uri(&self) -> String {
        match self {
            Self::Socket(socket) => socket.to_string(),
            Self::Remote(address) => format!("https://{address}"),
        }
    }
}

/// Parses an address that a user wrote.
impl FromStr for Host {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.strip_prefix(REMOTE) {
            Some(address) if !address.is_empty() => Ok(Self::Remote(address.to_owned())),
            _ => text
                .parse()
                .map(Self::Socket)
                .map_err(|error| format!("{error}, or as {REMOTE}HOST:PORT")),
        }
    }
}

impl From<SocketAddress> for Host {
    fn from(socket: SocketAddress) -> Self {
        Self::Socket(socket)
    }
}

impl From<PathBuf> for Host {
    fn from(path: PathBuf) -> Self {
        Self::Socket(path.into())
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(socket) => socket.path().display().fmt(f),
            Self::Remote(address) => f.write_str(address),
        }
    }
}

/// Returns the settings for TLS from a text in PEM: a key, its certificates, and last the cluster's root certificate.
pub(super) fn tls(text: &str) -> io::Result<ClientTlsConfig> {
    let invalid = |text| io::Error::new(io::ErrorKind::InvalidData, text);
    let root = text
        .rfind(CERTIFICATE)
        .filter(|root| text[..*root].contains(CERTIFICATE) && text.contains("PRIVATE KEY"));
    let root =
        root.ok_or_else(|| invalid("it must have a key, its certificate and the cluster's"))?;
    let (own, root) = text.split_at(root);
    Ok(ClientTlsConfig::new()
        .ca_certificate(Certificate::from_pem(root))
        .identity(Identity::from_pem(own, own))
        .domain_name(SERVER))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_socket_or_a_remote_port() {
        let remote = "tcp://example.com:2377".parse::<Host>().unwrap();
        assert_eq!(remote, Host::Remote("example.com:2377".to_owned()));
        assert_eq!(remote.uri(), "https://example.com:2377");
        let socket = "unix:///run/s".parse::<Host>().unwrap();
        assert_eq!(
            (socket.uri().as_str(), socket.to_string().as_str()),
            ("unix:///run/s", "/run/s")
        );
        assert!("tcp://".parse::<Host>().is_err());
        assert!("http://example.com".parse::<Host>().is_err());
    }

    #[test]
    fn an_incomplete_certificate_file_is_an_error() {
        let key = "-----BEGIN PRIVATE KEY-----\n-----END PRIVATE KEY-----\n";
        let certificate = format!("{CERTIFICATE}\n-----END CERTIFICATE-----\n");
        for text in [
            "",
            key,
            &certificate,
            &format!("{key}{certificate}"),
            &format!("{certificate}{certificate}"),
        ] {
            assert!(tls(text).is_err(), "{text}");
        }
        assert!(tls(&format!("{key}{certificate}{certificate}")).is_ok());
    }
}
