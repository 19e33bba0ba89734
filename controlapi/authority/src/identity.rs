//! Who a client is, according to its certificate.

use x509_parser::parse_x509_certificate;
use x509_parser::x509::AttributeTypeAndValue;

/// The identity in a node's certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The node's id: the common name.
    pub node: String,
    /// The roles, such as `swarm-worker`: the organizational units.
    pub roles: Vec<String>,
    /// The cluster's id: the organization.
    pub cluster: String,
}

impl Identity {
    /// Reads the subject of a certificate in DER. `None` if the certificate cannot be decoded; parts that are missing in the
    /// subject are empty.
    #[must_use]
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let (_, certificate) = parse_x509_certificate(certificate).ok()?;
        let text = |value: &AttributeTypeAndValue<'_>| value.as_str().ok().map(str::to_owned);
        let subject = certificate.subject();
        Some(Self {
            node: subject
                .iter_common_name()
                .find_map(text)
                .unwrap_or_default(),
            roles: subject
                .iter_organizational_unit()
                .filter_map(text)
                .collect(),
            cluster: subject
                .iter_organization()
                .find_map(text)
                .unwrap_or_default(),
        })
    }
}
