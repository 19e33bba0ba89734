//! X.509 certificates (RFC 5280, section 4.1), as far as a certificate authority has to understand them.
//!
//! Names, extensions and most other signed parts stay encoded. So when another issuer signs a certificate again, these
//! parts remain byte for byte the same.

use std::ops::Range;
use std::time::{Duration, SystemTime};

use der::asn1::{Any, BitString, GeneralizedTime, ObjectIdentifier, OctetString, UtcTime};
use der::{Choice, Decode as _, Encode as _, Sequence, ValueOrd};
use prost_types::Timestamp;
use x509_parser::parse_x509_certificate;

use crate::pem;

pub(crate) const EC_PUBLIC_KEY: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
pub(crate) const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
pub(crate) const P256: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7");
pub(crate) const P384: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.132.0.34");
pub(crate) const ECDSA_SHA256: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.10045.4.3.2");
pub(crate) const ECDSA_SHA384: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.10045.4.3.3");
const ECDSA_SHA512: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.4.3.4");
pub(crate) const RSA_SHA256: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.11");
const RSA_SHA384: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.12");
const RSA_SHA512: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.13");

/// Supported signature algorithms of a root.
const SUPPORTED: [ObjectIdentifier; 6] = [
    ECDSA_SHA256,
    ECDSA_SHA384,
    ECDSA_SHA512,
    RSA_SHA256,
    RSA_SHA384,
    RSA_SHA512,
];

/// A certificate.
#[derive(Clone, Debug, PartialEq, Eq, Sequence)]
pub struct Certificate {
    pub(crate) signed: Signed,
    algorithm: Algorithm,
    signature: BitString,
}

/// The signed part of a certificate (`TBSCertificate`).
#[derive(Clone, Debug, PartialEq, Eq, Sequence)]
pub(crate) struct Signed {
    #[asn1(context_specific = "0", default = "Default::default")]
    pub(crate) version: u8,
    pub(crate) serial: Any,
    pub(crate) algorithm: Algorithm,
    pub(crate) issuer: Any,
    pub(crate) validity: Validity,
    pub(crate) subject: Any,
    pub(crate) key: PublicKey,
    #[asn1(context_specific = "1", tag_mode = "IMPLICIT", optional = "true")]
    pub(crate) issuer_unique_id: Option<BitString>,
    #[asn1(context_specific = "2", tag_mode = "IMPLICIT", optional = "true")]
    pub(crate) subject_unique_id: Option<BitString>,
    #[asn1(context_specific = "3", tag_mode = "EXPLICIT", optional = "true")]
    pub(crate) extensions: Option<Vec<Extension>>,
}

/// An algorithm and its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Sequence)]
pub(crate) struct Algorithm {
    pub(crate) id: ObjectIdentifier,
    pub(crate) parameters: Option<Any>,
}

/// The period in which a certificate is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Sequence)]
pub(crate) struct Validity {
    pub(crate) not_before: Time,
    pub(crate) not_after: Time,
}

/// A time: `UTCTime` through the year 2049, `GeneralizedTime` from 2050 on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Choice, ValueOrd)]
pub(crate) enum Time {
    #[asn1(type = "UTCTime")]
    Utc(UtcTime),
    #[asn1(type = "GeneralizedTime")]
    Generalized(GeneralizedTime),
}

/// A public key and its algorithm.
#[derive(Clone, Debug, PartialEq, Eq, Sequence)]
pub(crate) struct PublicKey {
    pub(crate) algorithm: Algorithm,
    pub(crate) key: BitString,
}

/// An extension of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Sequence)]
pub(crate) struct Extension {
    pub(crate) id: ObjectIdentifier,
    #[asn1(default = "Default::default")]
    pub(crate) critical: bool,
    pub(crate) value: OctetString,
}

impl Time {
    pub(crate) fn since_epoch(self) -> Duration {
        match self {
            Self::Utc(time) => time.to_unix_duration(),
            Self::Generalized(time) => time.to_unix_duration(),
        }
    }

    fn timestamp(self) -> Timestamp {
        Timestamp::from(SystemTime::UNIX_EPOCH + self.since_epoch())
    }
}

impl PublicKey {
    /// Returns the curve of an elliptic-curve key.
    pub(crate) fn curve(&self) -> Option<ObjectIdentifier> {
        let parameters = self.algorithm.parameters.as_ref()?;
        (self.algorithm.id == EC_PUBLIC_KEY).then(|| parameters.decode_as().ok())?
    }
}

impl Certificate {
    /// Decodes the certificates of a PEM text, ignoring labels. `None` if there are none, or if a block is something else.
    #[must_use]
    pub fn read_all(text: &[u8]) -> Option<Vec<Self>> {
        let certificates: Option<Vec<_>> = pem::blocks(text)
            .into_iter()
            .map(|block| Self::from_der(&block.bytes).ok())
            .collect();
        certificates.filter(|certificates| !certificates.is_empty())
    }

    pub(crate) fn new(signed: Signed, signature: BitString) -> Self {
        Self {
            algorithm: signed.algorithm.clone(),
            signed,
            signature,
        }
    }

    /// Returns the certificate in PEM.
    pub(crate) fn pem(&self) -> Result<Vec<u8>, der::Error> {
        Ok(pem::encode(pem::CERTIFICATE, &self.to_der()?))
    }

    /// Returns the expiry date.
    #[must_use]
    pub fn not_after(&self) -> Timestamp {
        self.signed.validity.not_after.timestamp()
    }

    /// Returns the period in which the certificate is valid.
    #[must_use]
    pub fn validity(&self) -> Range<SystemTime> {
        let time = |time: Time| SystemTime::UNIX_EPOCH + time.since_epoch();
        time(self.signed.validity.not_before)..time(self.signed.validity.not_after)
    }

    /// Returns the subject and the public key, in DER.
    #[must_use]
    pub fn name_and_key(&self) -> Option<(Vec<u8>, Vec<u8>)> {
        let signed = &self.signed;
        Some((signed.subject.to_der().ok()?, signed.key.to_der().ok()?))
    }

    /// Whether two certificates have the same key.
    pub(crate) fn has_key_of(&self, other: &Self) -> bool {
        self.signed.key == other.signed.key
    }

    /// Returns SwarmKit's and Go's error text if the certificate cannot be a root at this time.
    pub(crate) fn objection(&self, now: Timestamp) -> Option<String> {
        if !SUPPORTED.contains(&self.algorithm.id) {
            return Some(format!(
                "unsupported signature algorithm {}",
                self.algorithm.id
            ));
        }
        let (begin, end) = (
            self.signed.validity.not_before.timestamp(),
            self.not_after(),
        );
        let side = if now.seconds < begin.seconds {
            format!("before {begin}")
        } else if now.seconds > end.seconds {
            format!("after {end}")
        } else {
            return None;
        };
        Some(format!(
            "error while validating Root CA Certificate: x509: certificate has expired or is not yet valid: current time {} \
             is {side}",
            Timestamp { nanos: 0, ..now }
        ))
    }

    /// Whether the owner of the `issuer` certificate has signed this one.
    #[must_use]
    pub fn is_signed_by(&self, issuer: &Self) -> bool {
        let (Ok(own), Ok(other)) = (self.to_der(), issuer.to_der()) else {
            return false;
        };
        let (Ok((_, own)), Ok((_, other))) =
            (parse_x509_certificate(&own), parse_x509_certificate(&other))
        else {
            return false;
        };
        self.signed.issuer == issuer.signed.subject
            && self.signed.algorithm == self.algorithm
            && own.verify_signature(Some(other.public_key())).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOT: &[u8] = include_bytes!("../../stated/tests/fixtures/root.pem");

    /// As printed by `openssl x509 -enddate`.
    const ROOT_END: &str = "2046-11-19T15:28:45Z";

    #[test]
    fn a_certificate_made_by_openssl_survives_a_round_trip() {
        let read = Certificate::read_all(&[ROOT, ROOT].concat()).unwrap();
        assert_eq!(read.len(), 2);
        let root = &read[0];
        assert_eq!(root.not_after().to_string(), ROOT_END);
        assert_eq!(root.pem().unwrap(), ROOT);
        assert!(root.is_signed_by(root));
        let mut other = root.clone();
        other.signed.validity.not_after = root.signed.validity.not_before;
        assert!(
            !other.is_signed_by(root),
            "the signature does not cover the changed date"
        );
    }

    #[test]
    fn a_certificate_is_valid_only_in_its_period() {
        let root = Certificate::read_all(ROOT).unwrap().remove(0);
        let end = root.not_after();
        let at = |seconds| root.objection(Timestamp { seconds, nanos: 5 });
        assert_eq!(at(end.seconds), None);
        assert_eq!(
            at(end.seconds + 1).unwrap(),
            "error while validating Root CA Certificate: x509: certificate has expired or is not yet valid: current time \
             2046-11-19T15:28:46Z is after 2046-11-19T15:28:45Z"
        );
        assert!(at(0).unwrap().contains("1970-01-01T00:00:00Z is before 20"));
    }

    #[test]
    fn other_data_is_not_a_certificate() {
        assert_eq!(Certificate::read_all(b""), None);
        assert_eq!(Certificate::read_all(b"junk"), None);
        let key = pem::encode("PRIVATE KEY", b"x");
        assert_eq!(Certificate::read_all(&[ROOT, &key].concat()), None);
        // A truncated certificate is an error. One with a changed byte is an error or another certificate, never a panic.
        let der = pem::blocks(ROOT).remove(0).bytes;
        let root = Certificate::read_all(ROOT).unwrap().remove(0);
        for at in 0..der.len() {
            let mut broken = der.clone();
            broken[at] ^= 0xff;
            assert!(Certificate::from_der(&der[..at]).is_err());
            let Ok(broken) = Certificate::from_der(&broken) else {
                continue;
            };
            assert!(!broken.is_signed_by(&root), "byte {at}");
        }
    }
}
