//! Docker's notation for addresses: an IP address or the name of an interface, and an optional port.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use if_addrs::{Interface, get_if_addrs};
use stated_manager::addresses::{ELSEWHERE, is_local, source_towards};

/// The port of an address that names none.
pub(super) const PORT: u16 = 2377;

/// Returns the host of an address, without brackets, and its port.
fn split(text: &str, default_port: u16) -> Result<(&str, u16), String> {
    let text = text.strip_prefix("tcp://").unwrap_or(text);
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => (host, port),
        _ => (text, ""),
    };
    let port = match port {
        "" => default_port,
        port => port
            .parse()
            .map_err(|_| format!("{port:?} is not a port"))?,
    };
    Ok((host.trim_matches(['[', ']']), port))
}

/// Returns the address of this machine that a text means.
pub(super) fn own(text: &str, default_port: u16) -> Result<SocketAddr, String> {
    let ip = match split(text, default_port)? {
        ("", port) => (Ipv4Addr::UNSPECIFIED.into(), port),
        (host, port) if let Ok(ip) = host.parse() => (ip, port),
        (name, port) => match *candidates(|interface| interface.name == name)? {
            [ip] => (ip, port),
            [] => {
                return Err(format!(
                    "this machine has no interface {name:?} with an address"
                ));
            }
            [one, other, ..] => {
                return Err(format!(
                    "interface {name} has more than one address ({one} and {other})"
                ));
            }
        },
    };
    Ok(SocketAddr::from(ip))
}

/// Returns the address of a manager as `HOST:PORT`. Its host may be a DNS name.
pub(super) fn remote(text: &str) -> Result<String, String> {
    let is_of_name =
        |letter: char| letter.is_ascii_alphanumeric() || ['.', '-', '_'].contains(&letter);
    match split(text, PORT)? {
        (host, port) if let Ok(ip) = host.parse() => Ok(SocketAddr::new(ip, port).to_string()),
        (name, port) if !name.is_empty() && name.chars().all(is_of_name) => {
            Ok(format!("{name}:{port}"))
        }
        _ => Err("write HOST:PORT".to_owned()),
    }
}

/// Returns the address from which this machine reaches `other`, or else that of its default route, or else its only address.
pub(super) fn detect(other: Option<IpAddr>) -> Result<IpAddr, String> {
    if let Some(ip) = source_towards(other.unwrap_or(ELSEWHERE)) {
        return Ok(ip);
    }
    let is_of_engine = |name: &str| name.starts_with("docker") || name.starts_with("br-");
    match *candidates(|interface| !interface.is_loopback() && !is_of_engine(&interface.name))? {
        [ip] => Ok(ip),
        [] => Err("could not find the system's IP address".to_owned()),
        [one, other, ..] => Err(format!(
            "could not choose an IP address to advertise since this system has multiple addresses ({one} and {other})"
        )),
    }
}

/// Returns what takes the place of an address that was detected earlier. It stays if the machine still has it, or has no other one.
pub(super) fn detect_again(old: IpAddr) -> IpAddr {
    if is_local(old) {
        return old;
    }
    // The route to the old address leads through the same network if the machine is still there.
    let new = detect(Some(old)).ok();
    new.filter(|new| new.is_ipv4() == old.is_ipv4())
        .unwrap_or(old)
}

/// Returns the IPv4 addresses of some interfaces, or their IPv6 addresses if they have no others.
fn candidates(is_meant: impl Fn(&Interface) -> bool) -> Result<Vec<IpAddr>, String> {
    let all = get_if_addrs().map_err(|error| format!("cannot list the interfaces: {error}"))?;
    let meant = all
        .iter()
        .filter(|interface| is_meant(interface) && !interface.is_link_local());
    let (v4, v6): (Vec<_>, Vec<_>) = meant.map(Interface::ip).partition(IpAddr::is_ipv4);
    Ok(if v4.is_empty() { v6 } else { v4 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_of_dockers_notations_are_read() {
        for (text, expected) in [
            ("10.0.0.1", "10.0.0.1:7"),
            ("tcp://10.0.0.1:80", "10.0.0.1:80"),
            (":80", "0.0.0.0:80"),
            ("fd00::1", "[fd00::1]:7"),
            ("[fd00::1]", "[fd00::1]:7"),
            ("[::]:80", "[::]:80"),
        ] {
            assert_eq!(own(text, 7).unwrap().to_string(), expected);
        }
        for text in ["10.0.0.1:65536", "10.0.0.256", "example.org", "80"] {
            assert!(own(text, 7).is_err(), "{text}");
        }
        assert_eq!(remote("m1.example.org").unwrap(), "m1.example.org:2377");
        assert_eq!(remote("fd00::1").unwrap(), "[fd00::1]:2377");
        for text in ["", ":1", "a/b", "a@b:1", "a:b"] {
            assert!(remote(text).is_err(), "{text}");
        }
    }
}
