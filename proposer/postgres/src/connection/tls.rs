//! TLS, with libpq's meaning of `sslmode`, `sslrootcert`, `sslcert` and `sslkey`.
//!
//! Unlike libpq, it checks a remote server fully unless the URL has a mode. The files are read for each connection, so a renewed certificate needs no restart.

use std::env;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use tokio_postgres::config::{ChannelBinding, SslMode};
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::{Config, Socket};
use tokio_postgres_rustls::MakeRustlsConnect;
use x509_cert::der::oid::db::rfc5912;
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::{Certificate, TbsCertificate};

use crate::connection::keywords::Settings;
use crate::connection::names;
use crate::error::{Error, Result};

const UNVERIFIED: &str = "Without `sslmode`, a server on another machine must have a certificate for its name. Add `sslrootcert=FILE` to the \
    URL if its authority is not among the system's. `sslmode=require` encrypts without that check, and `sslmode=disable` allows plain text";
const UNBOUND: &str = "The log cannot bind a channel to a certificate that is signed with RSA-PSS. Replace `channel_binding=require` by \
    `sslmode=verify-full`";

type Checked<T> = std::result::Result<T, rustls::Error>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// How far away a host is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    Socket,
    Loopback,
    Remote,
}

/// The certificate that a login has accepted, if it has got that far.
#[derive(Clone, Debug, Default)]
pub(super) struct Handshake(Arc<OnceLock<CertificateDer<'static>>>);

#[derive(Clone)]
pub(crate) struct Tls {
    /// That of the URL, if it has one.
    mode: Option<Mode>,
    /// Whether TLS begins without a request for it.
    is_direct: bool,
    /// A file, or `system`.
    roots: Option<String>,
    /// The files of the client's certificate and of its key.
    identity: Option<(String, String)>,
}

impl Tls {
    /// Takes its settings from those of a URL.
    pub(super) fn new(settings: &mut Settings) -> Result<Self> {
        let is_direct = settings
            .get("sslnegotiation")
            .is_some_and(|it| it == "direct");
        let mut take = |key| settings.remove(key).filter(|it| !it.is_empty());
        let roots = take("sslrootcert");
        let is_system = roots.as_deref() == Some("system");
        let mode = match take("sslmode").as_deref() {
            None => None,
            Some("verify-full") => Some(Mode::VerifyFull),
            Some(_) if is_system => {
                let what = "`sslrootcert=system` needs `sslmode=verify-full`, because public authorities certify anybody";
                return Err(Error::settings(what));
            }
            Some("disable") => Some(Mode::Disable),
            Some("allow") => Some(Mode::Allow),
            Some("prefer") => Some(Mode::Prefer),
            Some("require") => Some(Mode::Require),
            Some("verify-ca") => Some(Mode::VerifyCa),
            Some(_) => {
                let what = "`sslmode` must be one of: disable, allow, prefer, require, verify-ca, verify-full";
                return Err(Error::settings(what));
            }
        };
        if is_direct && mode.is_some_and(|it| it < Mode::Require) {
            let what = "`sslnegotiation=direct` needs `sslmode=require` or a stronger mode";
            return Err(Error::settings(what));
        }
        let certificate = take("sslcert");
        let key = take("sslkey");
        if certificate.is_some() != key.is_some() {
            return Err(Error::settings("give both `sslcert` and `sslkey`"));
        }
        Ok(Self {
            mode,
            is_direct,
            roots,
            identity: certificate.zip(key),
        })
    }

    /// Returns these settings with the default in place of a mode that does not check the server.
    pub(super) fn without_weak_mode(&self) -> Self {
        Self {
            mode: self.mode.filter(|it| *it >= Mode::VerifyCa),
            ..self.clone()
        }
    }

    /// A setting of TLS without a mode must have its effect on this machine, too.
    fn mode(&self, route: Route) -> Mode {
        self.mode.unwrap_or(match self.roots.as_deref() {
            _ if route == Route::Remote => Mode::VerifyFull,
            Some("system") => Mode::VerifyFull,
            Some(_) => Mode::VerifyCa,
            None if self.is_direct => Mode::Require,
            None => Mode::Prefer,
        })
    }

    /// Returns the advice for a login that the client has given up.
    pub(super) fn advice(
        &self,
        route: Route,
        handshake: &Handshake,
        config: &Config,
    ) -> Option<&'static str> {
        let Some(certificate) = handshake.0.get() else {
            return (self.mode.is_none() && route == Route::Remote).then_some(UNVERIFIED);
        };
        let is_pss = content(certificate).ok()?.signature().oid == rfc5912::ID_RSASSA_PSS;
        (is_pss && config.get_channel_binding() == ChannelBinding::Require).then_some(UNBOUND)
    }

    /// Returns how to try a host, in order.
    pub(crate) fn attempts(&self, route: Route) -> &'static [SslMode] {
        match self.mode(route) {
            _ if route == Route::Socket => &[SslMode::Disable],
            Mode::Disable => &[SslMode::Disable],
            Mode::Allow => &[SslMode::Disable, SslMode::Require],
            Mode::Prefer => &[SslMode::Prefer, SslMode::Disable],
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => &[SslMode::Require],
        }
    }

    /// Returns the connector for one of the attempts.
    #[expect(
        deprecated,
        reason = "the provider with post-quantum algorithms needs cmake"
    )]
    pub(super) fn connector(
        &self,
        (host, route): (&str, Route),
        attempt: SslMode,
        handshake: &Handshake,
    ) -> Result<Connector> {
        let provider = crypto::ring::default_provider();
        let is_used = attempt != SslMode::Disable;
        let verifier = Verifier {
            roots: if is_used {
                self.read_roots(route)?
            } else {
                None
            },
            name: (self.mode(route) == Mode::VerifyFull).then(|| host.to_owned()),
            handshake: handshake.clone(),
            algorithms: provider.signature_verification_algorithms,
        };
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .expect("ring has the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match self.identity.as_ref().filter(|_| is_used) {
            None => builder.with_no_client_auth(),
            Some((chain, file)) => {
                let key = PrivateKeyDer::from_pem_slice(&read_pem("sslkey", file.as_ref())?);
                let key = key.map_err(|error| unusable("sslkey", file.as_ref(), error))?;
                builder
                    .with_client_auth_cert(read_certificates("sslcert", chain.as_ref())?, key)
                    .map_err(|error| unusable("sslkey", file.as_ref(), error))?
            }
        };
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(Connector(MakeRustlsConnect::new(config)))
    }

    /// As in libpq, each mode checks the server's chain if a file of roots exists.
    fn read_roots(&self, route: Route) -> Result<Option<Roots>> {
        let default =
            || Some(env::home_dir()?.join(".postgresql/root.crt")).filter(|it| it.exists());
        let listed = if self.roots.as_deref() == Some("system") {
            rustls_native_certs::load_native_certs().certs
        } else if let Some(file) = self.roots.as_ref().map(PathBuf::from).or_else(default) {
            read_certificates("sslrootcert", &file)?
        } else if self.mode.is_none() && route == Route::Remote {
            rustls_native_certs::load_native_certs().certs
        } else if self.mode(route) >= Mode::VerifyCa {
            return Err(Error::settings(
                "this `sslmode` needs the server's authority; add `sslrootcert=FILE` to the URL, or `sslrootcert=system` for a public one",
            ));
        } else {
            return Ok(None);
        };
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(listed.iter().cloned());
        Ok(Some(Roots { store, listed }))
    }
}

/// Also connects to a host whose name is none of the DNS, such as `project:instance`.
pub(super) struct Connector(MakeRustlsConnect);

impl MakeTlsConnect<Socket> for Connector {
    type Stream = <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream;
    type TlsConnect = <MakeRustlsConnect as MakeTlsConnect<Socket>>::TlsConnect;
    type Error = <MakeRustlsConnect as MakeTlsConnect<Socket>>::Error;

    fn make_tls_connect(
        &mut self,
        host: &str,
    ) -> std::result::Result<Self::TlsConnect, Self::Error> {
        // For an address, the handshake names no server.
        let host = ServerName::try_from(host).map_or("0.0.0.0", |_| host);
        MakeTlsConnect::<Socket>::make_tls_connect(&mut self.0, host)
    }
}

fn unusable(setting: &str, file: &Path, error: impl Display) -> Error {
    let file = file.display();
    Error::settings(format!("cannot use {file} as `{setting}`: {error}"))
}

fn read_pem(setting: &str, file: &Path) -> Result<Vec<u8>> {
    let text = std::fs::read(file).map_err(|error| unusable(setting, file, error))?;
    Ok(proposer::internal::pem::without_marks(&text))
}

fn read_certificates(setting: &str, file: &Path) -> Result<Vec<CertificateDer<'static>>> {
    let text = read_pem(setting, file)?;
    let read: std::result::Result<_, _> = CertificateDer::pem_slice_iter(&text).collect();
    let listed: Vec<_> = read.map_err(|error| unusable(setting, file, error))?;
    if listed.is_empty() {
        return Err(unusable(setting, file, "it has no certificate in PEM"));
    }
    Ok(listed)
}

#[derive(Debug)]
struct Roots {
    store: RootCertStore,
    listed: Vec<CertificateDer<'static>>,
}

/// Unlike the web's rules, it also takes what PostgreSQL's manual creates: a certificate that is its own root, or has only a common name.
#[derive(Debug)]
struct Verifier {
    roots: Option<Roots>,
    /// The host for which the certificate must be, if the mode checks that.
    name: Option<String>,
    handshake: Handshake,
    algorithms: WebPkiSupportedAlgorithms,
}

fn content(certificate: &CertificateDer<'_>) -> Checked<TbsCertificate> {
    let parsed = Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
    Ok(parsed.tbs_certificate().clone())
}

fn check_dates(certificate: &CertificateDer<'_>, now: UnixTime) -> Checked<()> {
    let dates = *content(certificate)?.validity();
    let [first, last] =
        [dates.not_before, dates.not_after].map(|it| it.to_unix_duration().as_secs());
    match now.as_secs() {
        now if now < first => Err(CertificateError::NotValidYet.into()),
        now if now > last => Err(CertificateError::Expired.into()),
        _ => Ok(()),
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Checked<ServerCertVerified> {
        let parse = || ParsedCertificate::try_from(certificate);
        match &self.roots {
            None => {}
            Some(roots) if roots.listed.contains(certificate) => check_dates(certificate, now)?,
            Some(roots) => {
                let algorithms = self.algorithms.all;
                verify_server_cert_signed_by_trust_anchor(
                    &parse()?,
                    &roots.store,
                    chain,
                    now,
                    algorithms,
                )?;
            }
        }
        if let Some(name) = &self.name {
            let presented = names::presented(&content(certificate)?, name)
                .map_err(|_| CertificateError::BadEncoding)?;
            if !presented.iter().any(|it| it.is_for(name)) {
                let (expected, presented) = (
                    host.to_owned(),
                    presented.iter().map(|it| format!("{it:?}")).collect(),
                );
                return Err(CertificateError::NotValidForNameContext {
                    expected,
                    presented,
                }
                .into());
            }
        }
        _ = self.handshake.0.set(certificate.clone().into_owned());
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Checked<HandshakeSignatureValid> {
        crypto::verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Checked<HandshakeSignatureValid> {
        // rustls parses no certificate of version 1.
        let key = match ParsedCertificate::try_from(certificate) {
            Ok(parsed) => parsed.subject_public_key_info(),
            Err(error) => {
                let key = content(certificate)?.subject_public_key_info().to_der();
                key.map_err(|_| error)?.into()
            }
        };
        crypto::verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
