//! The addresses of managers, as engines need them.
//!
//! An engine reaches a manager by its name, but repeats a failed exchange of gossip only with an IP address. Debian and Ubuntu resolve a
//! machine's own name to a loopback address, which is of no use to other machines.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::net::lookup_host;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// Any address outside of this machine (RFC 5737). Nothing is sent there.
pub const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
/// The same for IPv6 (RFC 3849).
const ELSEWHERE_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1));
/// How often to look for new names, and how often to resolve the same ones again.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const RESOLVE_EVERY: Duration = Duration::from_secs(30);
/// Timeout for resolving a name.
const RESOLVE_MAX: Duration = Duration::from_secs(5);

/// Where this manager is reached.
#[derive(Clone, Debug)]
pub struct Advertised {
    /// For other machines, as `HOST:PORT`. It may be old, or belong to a router, so this machine cannot rely on it.
    pub address: String,
    /// Whether the server has chosen `address`, and not the operator.
    pub is_detected: bool,
    /// The address that the remote port is bound to.
    pub listen: SocketAddr,
    /// An address of this machine at which the remote port listens: the advertised one if possible, and loopback only as the last resort.
    pub own: IpAddr,
    /// The address that `docker swarm init` or `join` has detected.
    pub home: Option<IpAddr>,
}

impl Advertised {
    pub async fn new(address: &str, is_detected: bool, listen: SocketAddr) -> Self {
        let mut own = listen.ip();
        if own.is_unspecified() {
            let found = resolve(address).await.map(|found| found.ip());
            let found = found.filter(|ip| !(ip.is_loopback() && is_name(address)));
            let found = found.filter(|ip| ip.is_ipv4() || own.is_ipv6());
            let source = found
                .and_then(source_towards)
                .or_else(|| of_default_route(own));
            own = source.unwrap_or_else(|| loopback(own));
        }
        Self {
            address: address.to_owned(),
            is_detected,
            listen,
            own,
            home: None,
        }
    }

    /// Returns what to advertise now, given what was detected at the start, and the address that the cluster has `listed`.
    ///
    /// A detected address gives way to one that the cluster has known, whenever the machine `has` that. An interface may be late at a boot.
    pub(super) fn preferring_known(
        &self,
        listed: Option<&str>,
        has: impl Fn(IpAddr) -> bool,
    ) -> Self {
        let listed = listed.and_then(|address| address.parse::<SocketAddr>().ok());
        let listens = |ip: &IpAddr| !ip.is_loopback() && (ip.is_ipv4() || self.listen.is_ipv6());
        let listed = listed.map(|address| address.ip()).filter(listens);
        let own = [self.home, listed, Some(self.ip())]
            .into_iter()
            .flatten()
            .find(|ip| has(*ip));
        match own.or(listed) {
            Some(ip) if self.is_detected => Self {
                address: SocketAddr::new(ip, self.listen.port()).to_string(),
                own: own.unwrap_or(self.own),
                ..*self
            },
            _ => self.clone(),
        }
    }

    /// Returns the IP address under which other machines know this one.
    pub fn ip(&self) -> IpAddr {
        let address = self.address.parse::<SocketAddr>();
        address.map_or(self.own, |address| address.ip())
    }

    /// Returns the addresses at which the engine of this machine reaches the remote port.
    ///
    /// Loopback outlasts every move of the machine. The other one outlasts a restart that binds the port to that address alone.
    pub fn local(&self) -> Vec<SocketAddr> {
        let ip = self.listen.ip();
        let loopback = ip.is_unspecified().then(|| loopback(ip));
        let all = loopback
            .filter(|ip| *ip != self.own)
            .into_iter()
            .chain([self.own]);
        all.map(|ip| SocketAddr::new(ip, self.listen.port()))
            .collect()
    }

    /// Whether an address is one of [`Self::local`].
    pub(super) fn has_local(&self, address: &str) -> bool {
        address.parse().is_ok_and(|it| self.local().contains(&it))
    }
}

fn loopback(family: IpAddr) -> IpAddr {
    match family {
        IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
    }
}

/// What addresses of the form `NAME:PORT` resolve to.
pub type Resolved = BTreeMap<String, SocketAddr>;

/// Resolves the names among some addresses again and again. A name that fails keeps its last address.
pub async fn follow(addresses: impl Fn() -> Vec<String>, resolved: &watch::Sender<Resolved>) {
    let (mut names, mut due) = (Vec::new(), Instant::now());
    loop {
        let mut current = addresses();
        current.retain(|address| is_name(address));
        if current != names || Instant::now() >= due {
            (names, due) = (current, Instant::now() + RESOLVE_EVERY);
            let found = join_all(names.iter().map(|name| resolve(name))).await;
            resolved.send_if_modified(|resolved| {
                let new = names.iter().zip(found).filter_map(|(name, found)| {
                    Some((name.clone(), found.or(resolved.get(name).copied())?))
                });
                let new: Resolved = new.collect();
                std::mem::replace(resolved, new) != *resolved
            });
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Whether an address has the form `NAME:PORT`.
pub(super) fn is_name(address: &str) -> bool {
    !address.is_empty() && address.parse::<SocketAddr>().is_err()
}

/// Returns the best address of a name: loopback only if there is no other one, and IPv4 before IPv6. The order of the answer does not
/// matter, because name servers rotate it.
pub async fn resolve(name: &str) -> Option<SocketAddr> {
    let found = timeout(RESOLVE_MAX, lookup_host(name)).await.ok()?.ok()?;
    found.min_by_key(|address| (address.ip().is_loopback(), *address))
}

/// Returns the address at which the machine `other` reaches what this machine finds at `address`.
pub fn seen_from(other: IpAddr, address: SocketAddr) -> Option<SocketAddr> {
    if !address.ip().is_loopback() {
        return Some(address);
    }
    Some(SocketAddr::new(source_towards(other)?, address.port()))
}

/// Whether an address belongs to this machine: then it is also the source of the route there.
pub fn is_local(address: IpAddr) -> bool {
    address.is_loopback() || source_towards(address) == Some(address)
}

/// Returns the address of this machine's default route, for a port that is bound to `listen`. Prefers IPv4.
pub fn of_default_route(listen: IpAddr) -> Option<IpAddr> {
    let is_usable = |ip: &IpAddr| {
        listen.is_ipv6()
            && matches!(ip, IpAddr::V6(ip) if !ip.is_unicast_link_local() && !ip.is_loopback())
    };
    source_towards(ELSEWHERE).or_else(|| source_towards(ELSEWHERE_V6).filter(is_usable))
}

/// Returns the address from which this machine would reach another machine.
pub fn source_towards(other: IpAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind(if other.is_ipv4() {
        "0.0.0.0:0"
    } else {
        "[::]:0"
    })
    .ok()?;
    // Connecting a UDP socket selects a route, and sends nothing.
    socket.connect((other, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|ip| !ip.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: a manager whose private interface was late at one boot advertised its public address for good.
    #[test]
    fn a_detected_address_gives_way_to_a_known_one() {
        let ip = |last: u8| IpAddr::from([192, 0, 2, last]);
        let [home, listed, detected] = [1, 2, 3];
        let mut at_start = Advertised {
            address: "192.0.2.3:7".to_owned(),
            is_detected: true,
            listen: "0.0.0.0:7".parse().unwrap(),
            own: ip(detected),
            home: Some(ip(home)),
        };
        let choice = |at_start: &Advertised, listed, machine: &[u8]| {
            let has = |it: IpAddr| {
                it.is_loopback() || it.is_ipv6() || machine.iter().any(|last| ip(*last) == it)
            };
            let now = at_start.preferring_known(Some(listed), has);
            assert!(machine.is_empty() || has(now.own), "{now:?}");
            now.address
        };
        for (machine, expected) in [
            (&[home, listed, detected][..], home),
            (&[home], home),
            (&[listed, detected], listed),
            (&[detected], detected),
            (&[], listed),
        ] {
            assert_eq!(
                choice(&at_start, "192.0.2.2:9", machine),
                format!("192.0.2.{expected}:7"),
                "{machine:?}"
            );
        }
        for useless in ["127.0.0.1:7", "[2001:db8::1]:7", "name:7"] {
            assert_eq!(choice(&at_start, useless, &[detected]), at_start.address);
        }
        at_start.is_detected = false;
        assert_eq!(
            choice(&at_start, "192.0.2.2:7", &[home, listed, detected]),
            at_start.address
        );
    }

    /// Regression: the engine was sent to the advertised address, and on Debian told all others to reach it at 127.0.0.1.
    #[tokio::test]
    async fn an_engine_gets_only_addresses_of_its_own_machine() {
        for address in ["localhost:1", "127.0.0.1:1", "192.0.2.7:1"] {
            let at =
                async |listen: &str| Advertised::new(address, false, listen.parse().unwrap()).await;
            assert_eq!(
                at("10.1.2.3:7").await.local(),
                ["10.1.2.3:7".parse().unwrap()]
            );
            let everywhere = at("0.0.0.0:7").await;
            let local = everywhere.local();
            assert_eq!(local[0].to_string(), "127.0.0.1:7");
            assert!(local.iter().all(|it| is_local(it.ip()) && it.port() == 7));
            let has_route = source_towards(ELSEWHERE).is_some();
            assert_eq!(
                everywhere.own.is_loopback(),
                address == "127.0.0.1:1" || !has_route
            );
        }
    }
}
