//! Private keys of roots: reads the usual PEM formats, and signs.
//!
//! `rcgen` reads keys only from PKCS #8. SwarmKit also stores the older formats.

use der::asn1::{Any, BitString, ObjectIdentifier, OctetString, SetOfVec};
use der::{Decode as _, Sequence};
use ring::rand::SystemRandom;
use ring::signature::{
    self, ECDSA_P256_SHA256_ASN1_SIGNING, ECDSA_P384_SHA384_ASN1_SIGNING, EcdsaKeyPair,
    EcdsaSigningAlgorithm, RsaKeyPair,
};

use crate::certificate::{
    Algorithm, Certificate, EC_PUBLIC_KEY, ECDSA_SHA256, ECDSA_SHA384, P256, P384, PublicKey, RSA,
    RSA_SHA256,
};
use crate::pem;

/// The private key of a certificate.
pub(crate) enum PrivateKey {
    P256(EcdsaKeyPair),
    P384(EcdsaKeyPair),
    Rsa(RsaKeyPair),
}

/// Why a key cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum KeyError {
    /// The key belongs to another certificate. The text is SwarmKit's.
    #[error("certificate key mismatch")]
    Mismatch,
    /// The text is not a private key, or one of an unsupported kind.
    #[error("could not parse the signing CA key")]
    Unreadable,
}

/// A private key in PKCS #8 (RFC 5208).
#[derive(Sequence)]
struct Pkcs8Key {
    version: u8,
    algorithm: Algorithm,
    key: OctetString,
    #[asn1(context_specific = "0", tag_mode = "IMPLICIT", optional = "true")]
    attributes: Option<SetOfVec<Any>>,
    #[asn1(context_specific = "1", tag_mode = "IMPLICIT", optional = "true")]
    public: Option<BitString>,
}

/// An elliptic-curve private key (RFC 5915).
#[derive(Sequence)]
struct EcPrivateKey {
    version: u8,
    key: OctetString,
    #[asn1(context_specific = "0", tag_mode = "EXPLICIT", optional = "true")]
    curve: Option<ObjectIdentifier>,
    #[asn1(context_specific = "1", tag_mode = "EXPLICIT", optional = "true")]
    public: Option<BitString>,
}

impl PrivateKey {
    /// Decodes the private key of a certificate from unencrypted PEM: `PRIVATE KEY` (PKCS #8), `EC PRIVATE KEY` or
    /// `RSA PRIVATE KEY`.
    pub(crate) fn of(certificate: &Certificate, text: &[u8]) -> Result<Self, KeyError> {
        // Some programs write the curve in a separate block before the key.
        let block = pem::blocks(text)
            .into_iter()
            .find(|block| block.label.ends_with("PRIVATE KEY"))
            .ok_or(KeyError::Unreadable)?;
        let public = &certificate.signed.key;
        match block.label.as_str() {
            "PRIVATE KEY" => {
                let pkcs8 = Pkcs8Key::from_der(&block.bytes).map_err(|_| KeyError::Unreadable)?;
                match pkcs8.algorithm.id {
                    EC_PUBLIC_KEY => Self::on_curve(pkcs8.key.as_bytes(), public),
                    RSA => Self::rsa(pkcs8.key.as_bytes(), public),
                    _ => Err(KeyError::Unreadable),
                }
            }
            "EC PRIVATE KEY" => Self::on_curve(&block.bytes, public),
            "RSA PRIVATE KEY" => Self::rsa(&block.bytes, public),
            _ => Err(KeyError::Unreadable),
        }
    }

    fn on_curve(key: &[u8], public: &PublicKey) -> Result<Self, KeyError> {
        let key = EcPrivateKey::from_der(key).map_err(|_| KeyError::Unreadable)?;
        let pair = |algorithm: &'static EcdsaSigningAlgorithm| {
            let random = SystemRandom::new();
            let (private, public) = (key.key.as_bytes(), public.key.raw_bytes());
            EcdsaKeyPair::from_private_key_and_public_key(algorithm, private, public, &random)
                .map_err(|_| KeyError::Mismatch)
        };
        match public.curve() {
            Some(P256) => pair(&ECDSA_P256_SHA256_ASN1_SIGNING).map(Self::P256),
            Some(P384) => pair(&ECDSA_P384_SHA384_ASN1_SIGNING).map(Self::P384),
            Some(_) => Err(KeyError::Unreadable),
            None => Err(KeyError::Mismatch),
        }
    }

    fn rsa(key: &[u8], public: &PublicKey) -> Result<Self, KeyError> {
        let pair = RsaKeyPair::from_der(key).map_err(|_| KeyError::Unreadable)?;
        if pair.public().as_ref() == public.key.raw_bytes() {
            Ok(Self::Rsa(pair))
        } else {
            Err(KeyError::Mismatch)
        }
    }

    /// Returns the signature algorithm of this key.
    pub(crate) fn algorithm(&self) -> Algorithm {
        let (id, parameters) = match self {
            Self::P256(_) => (ECDSA_SHA256, None),
            Self::P384(_) => (ECDSA_SHA384, None),
            Self::Rsa(_) => (RSA_SHA256, Some(Any::null())),
        };
        Algorithm { id, parameters }
    }

    /// Signs a message. `None` if the key is too short for the algorithm, or if there are no random numbers.
    pub(crate) fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        let random = SystemRandom::new();
        match self {
            Self::P256(pair) | Self::P384(pair) => {
                let signature = pair.sign(&random, message).ok()?;
                Some(signature.as_ref().to_vec())
            }
            Self::Rsa(pair) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                pair.sign(
                    &signature::RSA_PKCS1_SHA256,
                    &random,
                    message,
                    &mut signature,
                )
                .ok()?;
                Some(signature)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::root::generate_root;
    use super::*;

    /// Roots and their keys, written by `openssl` in all supported formats.
    const RSA_ROOT: &[u8] = include_bytes!("../../stated/tests/fixtures/roots/rsa_root.pem");
    const RSA_KEYS: [&[u8]; 2] = [
        include_bytes!("../../stated/tests/fixtures/roots/rsa_pkcs8.key.pem"),
        include_bytes!("../../stated/tests/fixtures/roots/rsa_pkcs1.key.pem"),
    ];
    const P384_ROOT: &[u8] = include_bytes!("../../stated/tests/fixtures/roots/p384_root.pem");
    const P384_KEYS: [&[u8]; 2] = [
        include_bytes!("../../stated/tests/fixtures/roots/p384_pkcs8.key.pem"),
        include_bytes!("../../stated/tests/fixtures/roots/p384_sec1.key.pem"),
    ];

    fn root(text: &[u8]) -> Certificate {
        Certificate::read_all(text).unwrap().remove(0)
    }

    #[test]
    fn all_supported_formats_can_be_read_and_sign() {
        for (certificate, keys) in [(RSA_ROOT, RSA_KEYS), (P384_ROOT, P384_KEYS)] {
            let root = root(certificate);
            assert!(root.is_signed_by(&root));
            for text in keys {
                let key = PrivateKey::of(&root, text).unwrap();
                assert!(key.sign(b"something").is_some());
            }
        }
    }

    #[test]
    fn the_key_of_another_certificate_and_an_unreadable_key_are_different_errors() {
        let (rsa, p384) = (root(RSA_ROOT), root(P384_ROOT));
        let error = |root: &Certificate, text: &[u8]| PrivateKey::of(root, text).err();
        assert_eq!(error(&rsa, P384_KEYS[0]), Some(KeyError::Mismatch));
        assert_eq!(error(&p384, RSA_KEYS[0]), Some(KeyError::Mismatch));
        assert_eq!(error(&p384, RSA_KEYS[1]), Some(KeyError::Mismatch));
        let (_, generated) = generate_root();
        assert_eq!(error(&p384, &generated), Some(KeyError::Mismatch));
        for text in [b"junk".as_slice(), RSA_ROOT, b""] {
            assert_eq!(error(&rsa, text), Some(KeyError::Unreadable));
        }
        let text = String::from_utf8_lossy(RSA_KEYS[0]).replace("PRIVATE", "ENCRYPTED PRIVATE");
        assert_eq!(error(&rsa, text.as_bytes()), Some(KeyError::Unreadable));
    }
}
