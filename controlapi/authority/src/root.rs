//! Root certificates: creates new ones, decodes stored ones, and signs certificates.
//!
//! `rcgen` writes new certificates. A root then signs them with its own name, byte for byte as in its certificate: `rcgen`
//! would write the name again, and drop all but one of several equal attributes, such as the `DC=example, DC=com` of many
//! companies' roots.

use std::fmt::Write as _;
use std::time::{Duration, SystemTime};

use der::asn1::{Any, BitString, ObjectIdentifier, OctetString, Uint};
use der::{Encode as _, Sequence};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair, KeyUsagePurpose};
use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom as _, SystemRandom};
use store_objects::wire::{JoinTokens, RootCa};

use crate::certificate::{Certificate, Extension, Signed};
use crate::key::{KeyError, PrivateKey};
use crate::pem;
use crate::token::join_token;

/// Validity of a new root: 20 years.
const VALIDITY: Duration = Duration::from_hours(20 * 365 * 24);
/// Common name of a new root.
const NAME: &str = "swarm-ca";

const SUBJECT_KEY_ID: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.14");
const AUTHORITY_KEY_ID: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.35");

/// Encoded version number of X.509 v3 certificates, which can have extensions.
const VERSION_3: u8 = 2;

/// A decoded root, with its private key if the store has it.
#[expect(missing_debug_implementations, reason = "it holds a private key")]
pub struct Root {
    pub(crate) certificates: Vec<Certificate>,
    pub(crate) key: Option<PrivateKey>,
}

/// The `authorityKeyIdentifier` extension: which key of the issuer signed the certificate.
#[derive(Sequence)]
struct AuthorityKeyId {
    #[asn1(context_specific = "0", tag_mode = "IMPLICIT", optional = "true")]
    key: Option<OctetString>,
}

impl Root {
    /// Decodes the stored root of a cluster.
    ///
    /// # Errors
    /// A description of the problem: certificate or key cannot be decoded, the two do not match, or the rotation is invalid.
    pub fn stored(root: &RootCa) -> Result<Self, &'static str> {
        let certificates =
            Certificate::read_all(&root.ca_cert).ok_or("the root certificate cannot be read")?;
        let key = key_of(&certificates[0], &root.ca_key)
            .map_err(|_| "the key is not that of the root certificate")?;
        if let Some(rotation) = &root.root_rotation {
            let next = Certificate::read_all(&rotation.ca_cert)
                .ok_or("the next root certificate cannot be read")?;
            key_of(&next[0], &rotation.ca_key)
                .map_err(|_| "the key is not that of the next root certificate")?;
            let signed = Certificate::read_all(&rotation.cross_signed_ca_cert)
                .ok_or("the cross-signed certificate cannot be read")?;
            if signed[0].signed.key != next[0].signed.key
                || signed[0].signed.subject != next[0].signed.subject
                || !signed[0].is_signed_by(&certificates[0])
            {
                return Err("the cross-signed certificate does not lead to the next root");
            }
        }
        Ok(Self { certificates, key })
    }

    /// Returns a certificate for another root, signed by this one. Everybody who trusts this root then trusts the other one.
    ///
    /// All parts except issuer and serial number are those of the other root's own certificate. `None` if this root has no
    /// key that can sign.
    pub(crate) fn cross_sign(&self, other: &Certificate) -> Option<Vec<u8>> {
        self.sign(other.signed.clone())?.pem().ok()
    }

    /// Signs a certificate after replacing its issuer and its serial number. `None` if this root has no key that can sign.
    pub(crate) fn sign(&self, mut signed: Signed) -> Option<Certificate> {
        let key = self.key.as_ref()?;
        let issuer = &self.certificates[0];
        signed.serial = serial();
        signed.issuer = issuer.signed.subject.clone();
        signed.algorithm = key.algorithm();
        let extensions = signed.extensions.get_or_insert_default();
        extensions.retain(|extension| extension.id != AUTHORITY_KEY_ID);
        if let Some(key) = subject_key_id(issuer) {
            let id = AuthorityKeyId { key: Some(key) };
            extensions.push(Extension {
                id: AUTHORITY_KEY_ID,
                critical: false,
                value: OctetString::new(id.to_der().ok()?).ok()?,
            });
        }
        if extensions.is_empty() {
            signed.extensions = None;
        } else {
            signed.version = VERSION_3;
        }
        let signature = key.sign(&signed.to_der().ok()?)?;
        Some(Certificate::new(
            signed,
            BitString::from_bytes(&signature).ok()?,
        ))
    }
}

/// Creates a root with its key and new join tokens, in the form that the store keeps.
///
/// # Panics
/// If the operating system provides no random numbers.
#[must_use]
pub fn new_root(fips: bool) -> RootCa {
    let (ca_cert, ca_key) = generate_root();
    stored(ca_cert, ca_key, fips)
}

/// Returns a root with new join tokens, in the form that the store keeps.
fn stored(ca_cert: Vec<u8>, ca_key: Vec<u8>, fips: bool) -> RootCa {
    RootCa {
        ca_cert_hash: hash(&ca_cert),
        join_tokens: Some(JoinTokens {
            worker: join_token(&ca_cert, fips),
            manager: join_token(&ca_cert, fips),
        }),
        ca_cert,
        ca_key,
        ..RootCa::default()
    }
}

/// Returns the root after a rotation: the next root with new join tokens. `None` if there is no rotation.
///
/// # Panics
/// If the operating system provides no random numbers.
#[must_use]
pub fn rotated(root: &RootCa, fips: bool) -> Option<RootCa> {
    let next = root.root_rotation.as_ref()?;
    Some(RootCa {
        last_forced_rotation: root.last_forced_rotation,
        ..stored(next.ca_cert.clone(), next.ca_key.clone(), fips)
    })
}

/// Returns the digest of a root in its text form.
fn hash(certificate: &[u8]) -> String {
    let mut text = "sha256:".to_owned();
    for byte in digest(&SHA256, certificate).as_ref() {
        let _ = write!(text, "{byte:02x}");
    }
    text
}

/// Generates a new root. Returns its certificate and key in PEM.
///
/// # Panics
/// If the operating system provides no random numbers.
pub(crate) fn generate_root() -> (Vec<u8>, Vec<u8>) {
    let key = generate_key();
    let mut params = CertificateParams::default();
    // The clock may be ahead. A root cannot be renewed after the correction, because nodes and join tokens depend on its digest.
    params.not_before = SystemTime::UNIX_EPOCH.into();
    params.not_after = (SystemTime::now() + VALIDITY).into();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, NAME);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let certificate = params
        .self_signed(&key)
        .expect("a certificate because key and name are valid");
    let key = pem::encode(pem::PRIVATE_KEY, key.serialized_der());
    (pem::encode(pem::CERTIFICATE, certificate.der()), key)
}

/// Generates an ECDSA key on the curve P-256.
///
/// # Panics
/// If the operating system provides no random numbers.
pub(crate) fn generate_key() -> KeyPair {
    KeyPair::generate().expect("a key because the operating system provides random numbers")
}

/// Decodes the key of a certificate. `None` if the text is empty.
pub(crate) fn key_of(
    certificate: &Certificate,
    text: &[u8],
) -> Result<Option<PrivateKey>, KeyError> {
    if text.is_empty() {
        return Ok(None);
    }
    PrivateKey::of(certificate, text).map(Some)
}

/// Returns the key identifier of a certificate, which certificates that it signs refer to.
fn subject_key_id(certificate: &Certificate) -> Option<OctetString> {
    let extensions = certificate.signed.extensions.as_ref()?;
    let found = extensions
        .iter()
        .find(|extension| extension.id == SUBJECT_KEY_ID)?;
    der::Decode::from_der(found.value.as_bytes()).ok()
}

/// Returns a random, unique serial number.
///
/// # Panics
/// If the operating system provides no random numbers.
fn serial() -> Any {
    let mut bytes = [0; 16];
    SystemRandom::new()
        .fill(&mut bytes)
        .expect("a serial number because the operating system provides random numbers");
    // Make the number positive, and its encoding always the same length.
    bytes[0] = bytes[0] & 0x7f | 0x40;
    Uint::new(&bytes)
        .and_then(|number| Any::encode_from(&number))
        .expect("a number because it is short")
}

#[cfg(test)]
mod tests {
    use store_objects::wire::RootRotation;

    use super::*;

    fn certificate(text: &[u8]) -> Certificate {
        Certificate::read_all(text).unwrap().remove(0)
    }

    #[test]
    fn a_new_root_is_self_signed_and_valid_now() {
        let made = new_root(false);
        let root = Root::stored(&made).unwrap();
        let certificate = &root.certificates[0];
        assert!(root.key.is_some());
        assert!(certificate.is_signed_by(certificate));
        assert_eq!(certificate.objection(SystemTime::now().into()), None);
        assert_eq!(certificate.validity().start, SystemTime::UNIX_EPOCH);
        assert_ne!(made.ca_cert, new_root(false).ca_cert);
        let tokens = made.join_tokens.unwrap();
        assert_ne!(tokens.worker, tokens.manager);
        assert_eq!(made.ca_cert_hash.len(), "sha256:".len() + 64);
    }

    #[test]
    fn a_root_can_cross_sign_another_with_any_kind_of_key() {
        let new = || {
            let root = new_root(false);
            (root.ca_cert, root.ca_key)
        };
        let file = |certificate: &[u8], key: &[u8]| (certificate.to_vec(), key.to_vec());
        let rsa = file(
            include_bytes!("../../stated/tests/fixtures/roots/rsa_root.pem"),
            include_bytes!("../../stated/tests/fixtures/roots/rsa_pkcs1.key.pem"),
        );
        let p384 = file(
            include_bytes!("../../stated/tests/fixtures/roots/p384_root.pem"),
            include_bytes!("../../stated/tests/fixtures/roots/p384_sec1.key.pem"),
        );
        let roots = [new(), new(), rsa, p384];
        for (ca_cert, ca_key) in &roots {
            for (next, next_key) in roots.iter().filter(|(next, _)| next != ca_cert) {
                let mut stored = RootCa {
                    ca_cert: ca_cert.clone(),
                    ca_key: ca_key.clone(),
                    ..RootCa::default()
                };
                let root = Root::stored(&stored).unwrap();
                let next = certificate(next);
                let signed = root.cross_sign(&next).unwrap();
                // Decode the certificate again, like another program would.
                let cross = certificate(&signed);
                assert!(cross.is_signed_by(&root.certificates[0]));
                assert_eq!(cross.signed.subject, next.signed.subject);
                assert_eq!(cross.signed.validity, next.signed.validity);
                assert_ne!(cross.signed.serial, next.signed.serial);
                stored.root_rotation = Some(RootRotation {
                    ca_cert: next.pem().unwrap(),
                    ca_key: next_key.clone(),
                    cross_signed_ca_cert: signed,
                });
                assert!(Root::stored(&stored).is_ok());
                let rotation = stored.root_rotation.as_mut().unwrap();
                rotation.cross_signed_ca_cert = next.pem().unwrap();
                assert!(
                    Root::stored(&stored).is_err(),
                    "it is signed by itself, not by the current root"
                );
            }
        }
    }

    #[test]
    fn a_root_with_parts_that_do_not_match_is_an_error() {
        let (one, other) = (new_root(false), new_root(false));
        let broken = |change: fn(&mut RootCa, &RootCa)| {
            let mut root = one.clone();
            change(&mut root, &other);
            Root::stored(&root).err()
        };
        assert_eq!(broken(|_, _| {}), None);
        assert_eq!(broken(|root, _| root.ca_key.clear()), None);
        assert!(broken(|root, _| root.ca_cert.clear()).is_some());
        assert!(broken(|root, other| root.ca_key.clone_from(&other.ca_key)).is_some());
        assert!(broken(|root, _| root.root_rotation = Some(RootRotation::default())).is_some());
    }
}
