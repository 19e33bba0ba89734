//! TLS, with libpq's meaning of `sslmode`, `sslrootcert`, `sslcert` and `sslkey`.
//!
//! The files are read for each connection, so a renewed certificate needs no restart.

use std::env;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;
use x509_cert::der::oid::db::{rfc4519, rfc5280};
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::{Certificate, TbsCertificate};

use crate::error::{Error, Result};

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

#[derive(Clone)]
pub(crate) struct Tls {
    mode: Mode,
    /// A file, or `system`.
    roots: Option<String>,
    /// The files of the client's certificate and of its key.
    identity: Option<(String, String)>,
}

impl Tls {
    /// Takes its settings from those of a URL.
    pub(crate) fn new(take: &mut dyn FnMut(&str) -> Option<String>) -> Result<Self> {
        let roots = take("sslrootcert");
        let is_system = roots.as_deref() == Some("system");
        let mode = match take("sslmode").as_deref() {
            Some("verify-full") => Mode::VerifyFull,
            None if is_system => Mode::VerifyFull,
            Some(_) if is_system => {
                let what = "`sslrootcert=system` needs `sslmode=verify-full`, because public authorities certify anybody";
                return Err(Error::settings(what));
            }
            Some("disable") => Mode::Disable,
            Some("allow") => Mode::Allow,
            Some("prefer") | None => Mode::Prefer,
            Some("require") => Mode::Require,
            Some("verify-ca") => Mode::VerifyCa,
            Some(_) => {
                let what = "`sslmode` must be one of: disable, allow, prefer, require, verify-ca, verify-full";
                return Err(Error::settings(what));
            }
        };
        let certificate = take("sslcert");
        let key = take("sslkey");
        if certificate.is_some() != key.is_some() {
            return Err(Error::settings("give both `sslcert` and `sslkey`"));
        }
        Ok(Self {
            mode,
            roots,
            identity: certificate.zip(key),
        })
    }

    /// Returns how to try a host, in order.
    pub(crate) fn attempts(&self, is_socket: bool) -> &'static [SslMode] {
        match self.mode {
            _ if is_socket => &[SslMode::Disable],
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
    pub(crate) fn connector(&self, attempt: SslMode) -> Result<MakeRustlsConnect> {
        let provider = crypto::ring::default_provider();
        let is_used = attempt != SslMode::Disable;
        let verifier = Verifier {
            roots: if is_used { self.read_roots()? } else { None },
            checks_name: self.mode == Mode::VerifyFull,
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
        Ok(MakeRustlsConnect::new(config))
    }

    /// As in libpq, each mode checks the server's chain if a file of roots exists.
    fn read_roots(&self) -> Result<Option<Roots>> {
        let default =
            || Some(env::home_dir()?.join(".postgresql/root.crt")).filter(|it| it.exists());
        let listed = if self.roots.as_deref() == Some("system") {
            rustls_native_certs::load_native_certs().certs
        } else if let Some(file) = self.roots.as_ref().map(PathBuf::from).or_else(default) {
            read_certificates("sslrootcert", &file)?
        } else if self.mode >= Mode::VerifyCa {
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

fn unusable(setting: &str, file: &Path, error: impl Display) -> Error {
    let file = file.display();
    Error::settings(format!("cannot use {file} as `{setting}`: {error}"))
}

fn read_pem(setting: &str, file: &Path) -> Result<Vec<u8>> {
    let text = std::fs::read(file).map_err(|error| unusable(setting, file, error))?;
    Ok(proposer::pem::without_marks(&text))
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
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

fn content(certificate: &CertificateDer<'_>) -> Checked<TbsCertificate> {
    let parsed = Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
    Ok(parsed.tbs_certificate)
}

fn check_dates(certificate: &CertificateDer<'_>, now: UnixTime) -> Checked<()> {
    let dates = content(certificate)?.validity;
    let [first, last] =
        [dates.not_before, dates.not_after].map(|it| it.to_unix_duration().as_secs());
    match now.as_secs() {
        now if now < first => Err(CertificateError::NotValidYet.into()),
        now if now > last => Err(CertificateError::Expired.into()),
        _ => Ok(()),
    }
}

/// Whether a certificate has no alternative names, and its common name is that of the host.
fn has_common_name(certificate: &TbsCertificate, host: &str) -> bool {
    let mut extensions = certificate.extensions.iter().flatten();
    let mut attributes = certificate.subject.0.iter().flat_map(|it| it.0.iter());
    let name = attributes.find(|it| it.oid == rfc4519::CN);
    let matches = |name: &[u8]| match (name.strip_prefix(b"*."), host.split_once('.')) {
        (Some(domain), Some((_, own))) => domain.eq_ignore_ascii_case(own.as_bytes()),
        _ => name.eq_ignore_ascii_case(host.as_bytes()),
    };
    !extensions.any(|it| it.extn_id == rfc5280::ID_CE_SUBJECT_ALT_NAME)
        && name.is_some_and(|name| matches(name.value.value()))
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
        if self.checks_name
            && let Err(error) = parse().and_then(|parsed| verify_server_name(&parsed, host))
            && !has_common_name(&content(certificate)?, &host.to_str())
        {
            return Err(error);
        }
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
                let key = content(certificate)?.subject_public_key_info.to_der();
                key.map_err(|_| error)?.into()
            }
        };
        crypto::verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
