//! TCP addresses in the form `HOST:PORT`.

/// Returns the host and the port of `HOST:PORT`. An IPv6 address loses its brackets. Does not check the host.
#[must_use]
pub fn split_host_port(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let ipv6 = host.strip_circumfix('[', ']').filter(|it| it.contains(':'));
    Some((ipv6.unwrap_or(host), port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_ipv6_address_loses_its_brackets() {
        for (address, expected) in [
            ("m1:2377", Some(("m1", 2377))),
            ("[fd00::1]:80", Some(("fd00::1", 80))),
            ("[m1]:80", Some(("[m1]", 80))),
            ("[fd00::1]", None),
            ("m1", None),
            ("m1:65536", None),
        ] {
            assert_eq!(split_host_port(address), expected, "{address}");
        }
    }
}
