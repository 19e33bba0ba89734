//! The IP addresses behind the names of managers, for engines.
//!
//! An engine reaches a manager by its name, but repeats a failed exchange of gossip only with an IP address. Debian and Ubuntu resolve a
//! machine's own name to a loopback address, which is of no use to other machines.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::net::lookup_host;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::cluster::Cluster;

/// Any address outside of this machine (RFC 5737). Nothing is sent there.
pub const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
/// How often to look for new names, and how often to resolve the same ones again.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const RESOLVE_EVERY: Duration = Duration::from_secs(30);
/// Timeout for resolving a name.
const RESOLVE_MAX: Duration = Duration::from_secs(5);

/// What addresses of the form `NAME:PORT` resolve to.
pub type Resolved = BTreeMap<String, SocketAddr>;

/// Resolves the names of the managers again and again. A name that fails keeps its last address.
pub async fn follow(cluster: &Cluster, resolved: &watch::Sender<Resolved>) {
    let (mut names, mut due) = (Vec::new(), Instant::now());
    loop {
        let addresses = cluster.members().into_iter().map(|manager| manager.address);
        let current: Vec<_> = addresses.filter(|address| is_name(address)).collect();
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
