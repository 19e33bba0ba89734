//! The certificate of a manager, with its key and the roots that it trusts.

use std::fmt;
use std::ops::Range;
use std::time::SystemTime;

use crate::certificate::Certificate;
use crate::identity::Identity;
use crate::pem;

const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";
/// Separates the manager's own certificates from the roots. PEM parsers skip it.
const ROOTS: &str = "# The cluster's root:\n";

/// What a manager proves its identity with, and whom it trusts. The parts are in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// Whom the certificate names.
    pub identity: Identity,
    /// The private key.
    pub key: Vec<u8>,
    /// The manager's certificate, followed by intermediate ones.
    pub certificates: Vec<u8>,
    /// The certificates of the cluster's root.
    pub roots: Vec<u8>,
    /// When the certificate is valid.
    pub validity: Range<SystemTime>,
}

impl Credentials {
    /// Combines the parts. `None` if the certificate cannot be decoded.
    #[must_use]
    pub fn new(key: &[u8], certificates: &[u8], roots: &[u8]) -> Option<Self> {
        let bytes = pem::blocks(certificates).into_iter().next()?.bytes;
        let validity = Certificate::read_all(certificates)?.first()?.validity();
        Some(Self {
            identity: Identity::of(&bytes)?,
            key: key.to_vec(),
            certificates: certificates.to_vec(),
            roots: roots.to_vec(),
            validity,
        })
    }

    /// Returns the period in which the certificate needs no renewal: the first two thirds of its validity.
    #[must_use]
    pub fn fresh(&self) -> Range<SystemTime> {
        let Range { start, end } = self.validity;
        start..start + end.duration_since(start).unwrap_or_default() * 2 / 3
    }

    /// Returns the same certificate with other roots.
    #[must_use]
    pub fn trusting(&self, roots: &[u8]) -> Self {
        Self {
            roots: roots.to_vec(),
            ..self.clone()
        }
    }

    /// Keeps the intermediate certificates of an earlier certificate from the same issuer, unless this one has its own.
    #[must_use]
    pub fn with_intermediates_of(mut self, earlier: &Self) -> Self {
        if pem::blocks(&self.certificates).len() == 1 {
            for block in pem::blocks(&earlier.certificates).iter().skip(1) {
                self.certificates
                    .extend(pem::encode("CERTIFICATE", &block.bytes));
            }
        }
        self
    }

    /// Reads what [`Credentials::text`] returned.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (own, roots) = text.split_once(ROOTS)?;
        let (key, certificates) = own.split_at(own.find(CERTIFICATE)?);
        Self::new(key.as_bytes(), certificates.as_bytes(), roots.as_bytes())
    }

    /// Returns everything as one text.
    #[must_use]
    pub fn text(&self) -> Vec<u8> {
        [
            &*self.key,
            &*self.certificates,
            ROOTS.as_bytes(),
            &*self.roots,
        ]
        .concat()
    }
}

/// Shows no key.
impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use store_objects::wire::Cluster;

    use super::*;
    use crate::{Issuer, new_root};

    #[test]
    fn credentials_survive_a_file() {
        let root = new_root(false);
        let roots = root.ca_cert.clone();
        let cluster = Cluster {
            id: "c1".to_owned(),
            root_ca: Some(root),
            ..Cluster::default()
        };
        let now = SystemTime::now();
        let issuer = Issuer::of(&cluster).unwrap();
        let made = issuer.issue_own("n1", &roots, now).unwrap();
        assert_eq!(
            (&*made.identity.node, &*made.identity.cluster),
            ("n1", "c1")
        );
        assert!(made.fresh().contains(&now) && issuer.has_signed(&made.certificates));
        let text = String::from_utf8(made.text()).unwrap();
        assert_eq!(Credentials::read(&text), Some(made));
        assert_eq!(Credentials::read(&text.replace(CERTIFICATE, "")), None);
        assert_eq!(Credentials::read(""), None);
    }
}
