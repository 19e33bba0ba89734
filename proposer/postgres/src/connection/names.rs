//! Whether a certificate is for a host, by the rules of libpq. They take more names than those of the web, and providers rely on that.

use std::net::IpAddr;

use x509_cert::TbsCertificate;
use x509_cert::der::oid::db::rfc4519;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// Returns the names of a certificate that count for a host. The common name counts unless an alternative name has the host's kind.
pub(super) fn presented(
    certificate: &TbsCertificate,
    host: &str,
) -> x509_cert::der::Result<Vec<Name>> {
    let alternatives = certificate.get_extension::<SubjectAltName>()?;
    let mut names = Vec::new();
    for name in alternatives.map_or_default(|(_, it)| it.0) {
        match name {
            GeneralName::DnsName(text) => names.push(Name::Text(text.to_string())),
            GeneralName::IpAddress(bytes) => names.push(Name::Address(bytes.as_bytes().to_vec())),
            _ => {}
        }
    }
    let is_address = host.parse::<IpAddr>().is_ok();
    if !names
        .iter()
        .any(|it| matches!(it, Name::Address(_)) == is_address)
    {
        let common = certificate
            .subject()
            .iter()
            .find(|it| it.oid == rfc4519::CN);
        names.extend(common.map(|it| Name::Text(String::from_utf8_lossy(it.value.value()).into())));
    }
    Ok(names)
}

#[derive(Debug)]
pub(super) enum Name {
    Text(String),
    Address(Vec<u8>),
}

impl Name {
    /// A `*` stands only for the whole first label.
    pub(super) fn is_for(&self, host: &str) -> bool {
        match (self, host.parse()) {
            (Self::Address(bytes), Ok(IpAddr::V4(own))) => *bytes == own.octets(),
            (Self::Address(bytes), Ok(IpAddr::V6(own))) => *bytes == own.octets(),
            (Self::Address(_), Err(_)) => false,
            (Self::Text(name), _) => match (name.strip_prefix("*."), host.split_once('.')) {
                (Some(domain), Some((first, rest))) => {
                    !first.is_empty() && !domain.is_empty() && domain.eq_ignore_ascii_case(rest)
                }
                _ => name.eq_ignore_ascii_case(host),
            },
        }
    }
}
