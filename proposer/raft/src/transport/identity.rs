//! A member's certificate, key and authority, and the settings of TLS that they give.

use std::sync::Arc;
use std::time::SystemTime;
use std::{fmt, io};

use proposer::internal::pem::without_marks;
use tokio_rustls::rustls::client::danger::ServerCertVerifier as _;
use tokio_rustls::rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::server::{
    NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier,
};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};
use yasna::ASN1Result;
use yasna::tags::TAG_UTCTIME;

/// The certificates of a member, as PEM text.
///
/// Both ends of a connection present one. A certificate gives access to the cluster if the authority has signed it, and it contains the
/// [name](Self::name).
#[derive(Clone)]
pub struct Identity {
    /// The member's certificate, followed by intermediate ones. It must be valid for the server and for the client side.
    pub certificate: Vec<u8>,
    /// Its private key.
    pub key: Vec<u8>,
    /// The certificates of the authority that signs those of all members.
    pub authority: Vec<u8>,
    /// A DNS name that the certificates of all members contain, and no others of the authority. It need not resolve.
    ///
    /// Only [`Tls::bind_admitting_all`](crate::Tls::bind_admitting_all) accepts `None`.
    pub name: Option<String>,
}

/// A part of an [`Identity`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Part {
    Certificate,
    Key,
    Authority,
}

/// Why an identity is unusable, with the part to look at.
#[derive(Debug)]
pub(super) struct Flaw(pub(super) Part, pub(super) io::Error);

impl From<Flaw> for io::Error {
    fn from(Flaw(_, error): Flaw) -> Self {
        error
    }
}

/// The settings for both ends of a connection.
pub(crate) struct Settings {
    pub(super) client: Arc<ClientConfig>,
    pub(super) server: Arc<ServerConfig>,
    /// The end of the first certificate in the member's chain to expire.
    pub(super) expiry: Option<SystemTime>,
    own: Arc<CertifiedKey>,
    of_servers: Arc<WebPkiServerVerifier>,
    of_clients: Arc<dyn ClientCertVerifier>,
}

impl Settings {
    /// Parses an identity. Fails if a part is malformed, or the key does not belong to the certificate.
    #[expect(
        deprecated,
        reason = "the provider with post-quantum algorithms needs a C compiler and cmake"
    )]
    pub(super) fn of(identity: &Identity) -> Result<Self, Flaw> {
        let of_authority = "the authority is unusable";
        let of_certificate = "the certificate is unusable";
        let provider = Arc::new(tokio_rustls::rustls::crypto::ring::default_provider());
        let chain = certificates(&identity.certificate)
            .map_err(about(Part::Certificate, of_certificate))?;
        let key = PrivateKeyDer::from_pem_slice(&without_marks(&identity.key))
            .map_err(about(Part::Key, "the key is not an unencrypted key in PEM"))?;
        let key = provider.key_provider.load_private_key(key);
        let key = key.map_err(about(
            Part::Key,
            "the key is not supported; use P-256, P-384, Ed25519, or RSA with 2 048 to 4 096 bits",
        ))?;
        let own = Arc::new(CertifiedKey::new(chain, key));
        own.keys_match().map_err(about(
            Part::Key,
            "the key does not belong to the certificate",
        ))?;

        let mut roots = RootCertStore::empty();
        for root in
            certificates(&identity.authority).map_err(about(Part::Authority, of_authority))?
        {
            roots
                .add(root)
                .map_err(about(Part::Authority, of_authority))?;
        }
        let roots = Arc::new(roots);
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let of_servers = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider));
        let (of_clients, of_servers) = (
            of_clients
                .build()
                .map_err(about(Part::Authority, of_authority))?,
            of_servers
                .build()
                .map_err(about(Part::Authority, of_authority))?,
        );

        let resolver = Arc::new(SingleCertAndKey::from(CertifiedKey::clone(&own)));
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(about(Part::Certificate, of_certificate))?
            .with_client_cert_verifier(Arc::clone(&of_clients))
            .with_cert_resolver(resolver.clone());
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(about(Part::Certificate, of_certificate))?
            .with_webpki_verifier(Arc::clone(&of_servers))
            .with_client_cert_resolver(resolver);
        // A resumed session would skip the check whether the certificates are still valid.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        client.resumption = Resumption::disabled();
        Ok(Self {
            client: Arc::new(client),
            server: Arc::new(server),
            expiry: own.cert.iter().filter_map(|it| expiry(it).ok()).min(),
            own,
            of_servers,
            of_clients,
        })
    }

    /// Checks that members with the same authority and name accept this member now, at both ends of a connection.
    pub(super) fn check_own(&self, name: &ServerName<'_>) -> Result<(), Flaw> {
        let (first, rest, now) = (&self.own.cert[0], &self.own.cert[1..], UnixTime::now());
        let as_server = self
            .of_servers
            .verify_server_cert(first, rest, name, &[], now);
        let as_both = as_server.and_then(|_| self.of_clients.verify_client_cert(first, rest, now));
        as_both.map(drop).map_err(about(
            Part::Certificate,
            "the other members would refuse the certificate",
        ))
    }
}

/// Checks that the first certificate of a verified chain contains a name.
pub(super) fn check_name(
    chain: Option<&[CertificateDer<'_>]>,
    name: &ServerName<'_>,
) -> io::Result<()> {
    let first = chain
        .and_then(<[_]>::first)
        .ok_or(io::ErrorKind::PermissionDenied)?;
    let checked =
        ParsedCertificate::try_from(first).and_then(|first| verify_server_name(&first, name));
    checked.map_err(|error| io::Error::new(io::ErrorKind::PermissionDenied, error))
}

/// Returns at least one certificate.
fn certificates(pem: &[u8]) -> io::Result<Vec<CertificateDer<'static>>> {
    let all: Vec<_> = CertificateDer::pem_slice_iter(&without_marks(pem))
        .collect::<Result<_, _>>()
        .map_err(invalid)?;
    if all.is_empty() {
        return Err(invalid("it contains no certificate in PEM"));
    }
    Ok(all)
}

/// Returns the field `notAfter`. RFC 5280, section 4.1, has the structure.
#[expect(
    clippy::redundant_closure_for_method_calls,
    reason = "the method is not generic over the lifetimes"
)]
fn expiry(certificate: &[u8]) -> ASN1Result<SystemTime> {
    let field = |sequence: &[u8], place: usize| {
        let fields = yasna::parse_der(sequence, |all| all.collect_sequence_of(|it| it.read_der()))?;
        fields
            .into_iter()
            .nth(place)
            .ok_or(yasna::ASN1Error::new(yasna::ASN1ErrorKind::Eof))
    };
    // rustls takes only version 3, which has all of version, serial number, algorithm and issuer before the validity.
    let not_after = field(&field(&field(certificate, 0)?, 4)?, 1)?;
    let time = yasna::parse_der(&not_after, |time| match time.lookahead_tag()? {
        TAG_UTCTIME => Ok(*time.read_utctime()?.datetime()),
        _ => Ok(*time.read_generalized_time()?.datetime()),
    });
    time.map(SystemTime::from)
}

pub(super) fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, error)
}

fn about<E: fmt::Display>(part: Part, what: &str) -> impl Fn(E) -> Flaw {
    move |error| Flaw(part, invalid(format!("{what} ({error})")))
}

/// Shows no key.
impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}
