//! Members on several machines: TCP with mutual TLS.

use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use tokio::net::TcpListener;
use tokio::sync::OnceCell;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::base::sync::lock;
use crate::transport::identity::{Identity, Settings, check_name, invalid};
use crate::transport::renewal::{Current, Renewal};
use crate::transport::tcp::Connector;
use crate::transport::{Connection, Transport, TransportFuture};

/// Connects members over TCP with TLS.
pub struct Tls {
    address: String,
    listener: StdListener,
    /// The listener once a runtime uses it.
    accepting: OnceCell<TcpListener>,
    tcp: Connector,
    settings: Current,
    names: Names,
}

/// The names that the certificates of other members must contain.
enum Names {
    /// A member that is called has this name, or else the host of its address. Any caller is accepted.
    OfCalled(Option<String>),
    /// Both ends of a connection have this name.
    OfBoth(ServerName<'static>),
}

impl Tls {
    /// Listens at a local address. The other members reach this one at `advertised`, or at the local address if there is none.
    ///
    /// The certificates at both ends of a connection must contain [`Identity::name`]. So the authority may also sign for other programs.
    ///
    /// # Errors
    /// If the identity has no name, the address is in use, or a certificate or the key is invalid.
    pub fn bind(
        local: SocketAddr,
        advertised: Option<String>,
        identity: &Identity,
    ) -> io::Result<Self> {
        let name = identity.name.as_ref().ok_or_else(|| {
            invalid(
                "the identity has no name, so every certificate of its authority could act as a member; set `Identity::name` to a name \
                 that only the members' certificates contain. If the authority signs for nobody else, call `Tls::bind_admitting_all`",
            )
        })?;
        let name = ServerName::try_from(name.clone())
            .map_err(|_| invalid(format!("`Identity::name`: `{name}` is not a DNS name")))?;
        Self::listen(
            local,
            advertised,
            Settings::of(identity)?,
            Names::OfBoth(name),
        )
    }

    /// Like [`bind`](Self::bind), but admits every caller that has a certificate of the authority. Use it if the authority signs only for
    /// the members of this cluster, and their certificates have no name in common.
    ///
    /// The certificate of a called member must contain [`Identity::name`], or the host of its address if there is no name.
    ///
    /// # Errors
    /// If the address is in use, or a certificate or the key is invalid.
    pub fn bind_admitting_all(
        local: SocketAddr,
        advertised: Option<String>,
        identity: &Identity,
    ) -> io::Result<Self> {
        let names = Names::OfCalled(identity.name.clone());
        Self::listen(local, advertised, Settings::of(identity)?, names)
    }

    /// Like [`bind`](Self::bind), with certificates that are renewed in their files.
    pub(crate) fn bind_renewed(
        local: SocketAddr,
        advertised: Option<String>,
        (renewal, settings): (Renewal, Settings),
    ) -> io::Result<Self> {
        let tls = Self::listen(
            local,
            advertised,
            settings,
            Names::OfBoth(renewal.name.clone()),
        )?;
        renewal.follow(&tls.settings)?;
        Ok(tls)
    }

    fn listen(
        local: SocketAddr,
        advertised: Option<String>,
        settings: Settings,
        names: Names,
    ) -> io::Result<Self> {
        let listener = proposer::internal::listen::listen(local)?;
        let address = match advertised {
            Some(address) => address,
            None => listener.local_addr()?.to_string(),
        };
        Ok(Self {
            address,
            listener,
            accepting: OnceCell::new(),
            tcp: Connector::default(),
            settings: Arc::new(Mutex::new(Arc::new(settings))),
            names,
        })
    }

    fn name_of(&self, address: &str) -> io::Result<ServerName<'static>> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        match &self.names {
            Names::OfBoth(name) => Ok(name.clone()),
            Names::OfCalled(name) => {
                ServerName::try_from(name.as_deref().unwrap_or(host).to_owned()).map_err(invalid)
            }
        }
    }
}

impl Transport for Tls {
    fn address(&self) -> String {
        self.address.clone()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async move {
            let name = self.name_of(address)?;
            let stream = self.tcp.connect(address).await?;
            let connector = TlsConnector::from(Arc::clone(&lock(&self.settings).client));
            Ok(Connection::new(connector.connect(name, stream).await?))
        })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        Box::pin(async move {
            let listen = || async { TcpListener::from_std(self.listener.try_clone()?) };
            let listener = self.accepting.get_or_try_init(listen).await?;
            let (stream, _) = listener.accept().await?;
            Connector::set_options(&stream)?;
            let acceptor = TlsAcceptor::from(Arc::clone(&lock(&self.settings).server));
            let name = match &self.names {
                Names::OfBoth(name) => Some(name.clone()),
                Names::OfCalled(_) => None,
            };
            let handshake: TransportFuture<'static, _> = Box::pin(async move {
                let stream = acceptor.accept(stream).await?;
                if let Some(name) = name {
                    check_name(stream.get_ref().1.peer_certificates(), &name)?;
                }
                Ok(Connection::new(stream))
            });
            Ok(handshake)
        })
    }

    fn certificate_expiry(&self) -> Option<SystemTime> {
        lock(&self.settings).expiry
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio_rustls::rustls::HandshakeKind;
    use tokio_rustls::rustls::client::Resumption;
    use tokio_rustls::rustls::server::ServerSessionMemoryCache;

    use super::*;
    use crate::transport::renewal::IdentityFiles;

    /// A resumed session checks no certificate, so an expired one kept opening connections for a day.
    #[tokio::test]
    async fn no_session_is_resumed() {
        let dir = tempfile::tempdir().unwrap();
        let authority = crate::Authority::open(dir.path().join("key")).unwrap();
        authority.certify(&dir).unwrap();
        let own = Settings::of(&Identity::read(&dir).unwrap()).unwrap();
        // Ends that offer resumption.
        let (mut client, mut server) = ((*own.client).clone(), (*own.server).clone());
        client.resumption = Resumption::default();
        (server.session_storage, server.send_tls13_tickets) =
            (ServerSessionMemoryCache::new(16), 2);
        let (client, server) = (Arc::new(client), Arc::new(server));
        for (client, server, resumes) in [
            (&client, &own.server, false),
            (&own.client, &server, false),
            (&client, &server, true),
        ] {
            let mut kind = None;
            for _ in 0..2 {
                let (near, far) = tokio::io::duplex(1 << 16);
                let connecting = TlsConnector::from(Arc::clone(client));
                let (near, far) = tokio::join!(
                    connecting.connect("member".try_into().unwrap(), near),
                    TlsAcceptor::from(Arc::clone(server)).accept(far)
                );
                let (mut near, mut far) = (near.unwrap(), far.unwrap());
                // The tickets precede this byte.
                far.write_all(b"x").await.unwrap();
                near.read_u8().await.unwrap();
                kind = near.get_ref().1.handshake_kind();
            }
            assert_eq!(kind == Some(HandshakeKind::Resumed), resumes);
        }
    }

    /// Each program of a company could join a cluster whose certificates came from the company's issuer.
    #[tokio::test]
    async fn a_member_checks_the_name_of_a_caller_unless_it_admits_all() {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let [member, stranger] = ["member", "stranger"].map(|name| {
            let (params, key) = (
                CertificateParams::new([name.to_owned()]).unwrap(),
                KeyPair::generate().unwrap(),
            );
            Identity {
                certificate: params.signed_by(&key, &issuer).unwrap().pem().into(),
                key: key.serialize_pem().into(),
                authority: issuer.pem().into(),
                name: Some("member".to_owned()),
            }
        });
        let dir = tempfile::tempdir().unwrap();
        let [certificate, key, authority] = [
            ("1", &member.certificate),
            ("2", &member.key),
            ("3", &member.authority),
        ]
        .map(|(name, content)| {
            fs::write(dir.path().join(name), content).unwrap();
            dir.path().join(name)
        });
        let files = IdentityFiles {
            certificate,
            key,
            authority,
            name: "member".to_owned(),
        };

        let local = SocketAddr::from(([127, 0, 0, 1], 0));
        let checking = Tls::bind_renewed(local, None, Renewal::begin(&files).unwrap()).unwrap();
        let bound = Tls::bind(local, None, &member).unwrap();
        let trusting = Tls::bind_admitting_all(local, None, &member).unwrap();
        for name in [None, Some("no name".to_owned())] {
            let identity = Identity {
                name,
                ..member.clone()
            };
            let error = Tls::bind(local, None, &identity).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
        }
        for (called, caller, is_admitted) in [
            (&checking, &member, true),
            (&checking, &stranger, false),
            (&bound, &member, true),
            (&bound, &stranger, false),
            (&trusting, &stranger, true),
        ] {
            let (caller, address) = (Tls::bind(local, None, caller).unwrap(), called.address());
            let (_connection, accepted) = tokio::join!(caller.connect(&address), async {
                called.accept().await?.await
            });
            assert_eq!(accepted.is_ok(), is_admitted, "{accepted:?}");
        }
    }
}
