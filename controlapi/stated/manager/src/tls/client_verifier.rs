//! Checks the certificates of clients, and accepts those of workers before their validity begins.
//!
//! A leader whose clock is ahead issues such certificates. After the correction, a worker must connect to get a new one. Managers need no
//! exception, because they issue their own; and a manager whose clock is still wrong must stay out.

use std::sync::Arc;

use controlapi_authority::{Identity, WORKER};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

/// Adds the exception for workers to a verifier.
#[derive(Debug)]
pub(super) struct ClientVerifier(pub(super) Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for ClientVerifier {
    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verify_at = |time| self.0.verify_client_cert(certificate, intermediates, time);
        let is_worker = || Identity::of(certificate).is_some_and(|client| client.roles == [WORKER]);
        match verify_at(now) {
            Err(Error::InvalidCertificate(CertificateError::NotValidYetContext {
                not_before,
                ..
            })) if is_worker() => verify_at(not_before),
            verified => verified,
        }
    }

    fn client_auth_mandatory(&self) -> bool {
        self.0.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use controlapi_authority::{Issuer, new_root, signing_request};
    use rustls::RootCertStore;
    use rustls::pki_types::pem::PemObject as _;
    use rustls::server::WebPkiClientVerifier;
    use store_objects::wire::{Cluster, NodeRole, RootCa};

    use super::*;
    use crate::tls::provider;

    #[test]
    fn only_workers_of_this_cluster_may_be_early() {
        let decode = |text: &[u8]| CertificateDer::from_pem_slice(text).unwrap();
        let (own, mut roots) = (new_root(false), RootCertStore::empty());
        roots.add(decode(&own.ca_cert)).unwrap();
        let strict = WebPkiClientVerifier::builder_with_provider(roots.into(), provider().into());
        let verifier = ClientVerifier(strict.build().unwrap());
        let accepts = |root: &RootCa, role, issued_at| {
            let cluster = Cluster {
                root_ca: Some(root.clone()),
                ..Cluster::default()
            };
            let (_, csr) = signing_request().unwrap();
            let text = Issuer::of(&cluster)
                .unwrap()
                .issue(&csr, "n1", role, issued_at);
            verifier
                .verify_client_cert(&decode(&text.unwrap()), &[], UnixTime::now())
                .is_ok()
        };
        let (now, skew) = (SystemTime::now(), Duration::from_hours(100 * 24));
        assert!(accepts(&own, NodeRole::Worker, now + skew));
        assert!(!accepts(&own, NodeRole::Worker, now - skew));
        assert!(!accepts(&own, NodeRole::Manager, now + skew));
        assert!(!accepts(&new_root(false), NodeRole::Worker, now + skew));
    }
}
