//! Issues certificates to the nodes of a cluster.

use std::time::{Duration, SystemTime};

use der::Decode as _;
use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyUsagePurpose, SanType,
};
use store_objects::wire::{Cluster, NodeRole};
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::prelude::FromDer as _;

use crate::certificate::{Certificate, PublicKey};
use crate::credentials::Credentials;
use crate::key::KeyError;
use crate::pem;
use crate::root::{Root, generate_key, key_of};

/// Role of managers in certificates.
pub const MANAGER: &str = "swarm-manager";
/// Role of workers in certificates.
pub const WORKER: &str = "swarm-worker";
/// Additional name of managers: joining nodes ask for it.
const AUTHORITY: &str = "swarm-ca";

/// How far to backdate certificates, because clocks differ.
pub const BACKDATED: Duration = Duration::from_hours(1);
/// Validity of certificates if the cluster sets none, or less than [`VALIDITY_MIN`]: 90 days.
const VALIDITY_DEFAULT: Duration = Duration::from_hours(2_160);
const VALIDITY_MIN: Duration = Duration::from_hours(1);

/// Signs certificates with the key of a cluster's root.
///
/// During a root rotation, the key is that of the next root. The certificates are then followed by the next root's, signed by
/// the current one, so that nodes that trust either root accept them.
#[expect(missing_debug_implementations, reason = "it holds a private key")]
pub struct Issuer {
    root: Root,
    intermediate: Vec<u8>,
    cluster: String,
    validity: Duration,
}

/// Why a node gets no certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IssueError {
    /// The request is not a certificate signing request.
    #[error("the certificate signing request cannot be read; it must be PKCS #10 in PEM")]
    Unreadable,
    /// The request is not signed with the key that it contains.
    #[error("the signature of the certificate signing request is wrong")]
    Signature,
    /// The root cannot sign.
    #[error("the root's key cannot sign; replace the root with `statectl cluster update`")]
    Root,
}

/// Returns a new key and a signing request for it, both in PEM.
///
/// # Panics
/// If the operating system provides no random numbers.
///
/// # Errors
/// If no key can be created, or signing fails.
pub fn signing_request() -> Result<(Vec<u8>, Vec<u8>), rcgen::Error> {
    let key = generate_key();
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    let request = params.serialize_request(&key)?.pem()?;
    let key = pem::encode(pem::PRIVATE_KEY, key.serialized_der());
    Ok((key, request.into_bytes()))
}

impl Issuer {
    /// Returns the issuer of a cluster.
    ///
    /// # Errors
    /// A description of the problem: the root is damaged, or its key is held elsewhere.
    pub fn of(cluster: &Cluster) -> Result<Self, &'static str> {
        let root = cluster.root_ca.as_ref().ok_or("there is no root")?;
        let (certificate, key, intermediate) = match &root.root_rotation {
            Some(next) => (&next.ca_cert, &next.ca_key, &*next.cross_signed_ca_cert),
            None => (&root.ca_cert, &root.ca_key, &[][..]),
        };
        let certificates =
            Certificate::read_all(certificate).ok_or("the root certificate cannot be read")?;
        let key = key_of(&certificates[0], key)
            .map_err(|error| match error {
                KeyError::Mismatch => "the key is not that of the root certificate",
                KeyError::Unreadable => "the root's key is neither RSA nor on the curve P-256 or P-384, or it is damaged",
            })?
            .ok_or("the root's key is held elsewhere")?;
        let config = cluster
            .spec
            .as_ref()
            .and_then(|spec| spec.ca_config.as_ref());
        let validity = config
            .and_then(|config| Duration::try_from(config.node_cert_expiry?).ok())
            .filter(|validity| *validity >= VALIDITY_MIN);
        Ok(Self {
            root: Root {
                certificates,
                key: Some(key),
            },
            intermediate: intermediate.to_vec(),
            cluster: cluster.id.clone(),
            validity: validity.unwrap_or(VALIDITY_DEFAULT),
        })
    }

    /// Returns a certificate for the key in a signing request, in PEM. Nothing else of the request is used.
    ///
    /// # Errors
    /// If the request is invalid, or signing fails.
    pub fn issue(
        &self,
        request: &[u8],
        node: &str,
        role: NodeRole,
        now: SystemTime,
    ) -> Result<Vec<u8>, IssueError> {
        let block = pem::blocks(request).into_iter().next();
        let block = block.ok_or(IssueError::Unreadable)?;
        let (_, request) =
            X509CertificationRequest::from_der(&block.bytes).map_err(|_| IssueError::Unreadable)?;
        request
            .verify_signature()
            .map_err(|_| IssueError::Signature)?;
        let key = request.certification_request_info.subject_pki.raw;
        let key = PublicKey::from_der(key).map_err(|_| IssueError::Unreadable)?;
        let certificate = self.sign(key, node, role, now).ok_or(IssueError::Root)?;
        let mut text = certificate.pem().map_err(|_| IssueError::Root)?;
        text.extend(&self.intermediate);
        Ok(text)
    }

    /// Returns a new certificate for this process itself, as a manager that trusts the cluster's `roots`.
    ///
    /// # Panics
    /// If the operating system provides no random numbers.
    ///
    /// # Errors
    /// If no key can be created, or signing fails.
    pub fn issue_own(
        &self,
        node: &str,
        roots: &[u8],
        now: SystemTime,
    ) -> Result<Credentials, IssueError> {
        let key = generate_key();
        let public = rcgen::PublicKeyData::subject_public_key_info(&key);
        let public = PublicKey::from_der(&public).map_err(|_| IssueError::Root)?;
        let certificate = self.sign(public, node, NodeRole::Manager, now);
        let certificate = certificate.and_then(|certificate| certificate.pem().ok());
        let mut certificates = certificate.ok_or(IssueError::Root)?;
        certificates.extend(&self.intermediate);
        let key = pem::encode(pem::PRIVATE_KEY, key.serialized_der());
        Credentials::new(&key, &certificates, roots).ok_or(IssueError::Root)
    }

    /// Returns the subject and the public key of the signing root, in DER. Nodes report them about their certificates.
    #[must_use]
    pub fn name_and_key(&self) -> Option<(Vec<u8>, Vec<u8>)> {
        self.root.certificates[0].name_and_key()
    }

    /// Returns why the signing root is not valid at this time, if it is not.
    #[must_use]
    pub fn objection(&self, now: SystemTime) -> Option<String> {
        self.root.certificates[0].objection(now.into())
    }

    /// Whether this issuer has signed the first certificate of a text in PEM.
    #[must_use]
    pub fn has_signed(&self, certificate: &[u8]) -> bool {
        let certificates = Certificate::read_all(certificate);
        certificates.is_some_and(|all| all[0].is_signed_by(&self.root.certificates[0]))
    }

    fn sign(
        &self,
        key: PublicKey,
        node: &str,
        role: NodeRole,
        now: SystemTime,
    ) -> Option<Certificate> {
        let role = match role {
            NodeRole::Worker => WORKER,
            NodeRole::Manager => MANAGER,
        };
        let mut params = CertificateParams::default();
        params.not_before = (now - BACKDATED).into();
        params.not_after = (now + self.validity).into();
        params.distinguished_name = DistinguishedName::new();
        for (attribute, text) in [
            (DnType::OrganizationName, self.cluster.as_str()),
            (DnType::OrganizationalUnitName, role),
            (DnType::CommonName, node),
        ] {
            params.distinguished_name.push(attribute, text);
        }
        let authority = (role == MANAGER).then_some(AUTHORITY);
        for name in [role, node].into_iter().chain(authority) {
            let name = SanType::DnsName(name.try_into().ok()?);
            params.subject_alt_names.push(name);
        }
        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
        ];
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        // `rcgen` signs what it writes. The root's signature replaces this one, and the node's key the key.
        let written = params.self_signed(&generate_key()).ok()?;
        let mut signed = Certificate::from_der(written.der()).ok()?.signed;
        signed.key = key;
        self.root.sign(signed)
    }
}
