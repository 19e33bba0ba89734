//! Decides which connections of a TCP port are served, so that strangers cannot lock out nodes, nor workers managers.
//!
//! The role of a client is unknown when it connects. So the listener accepts more connections than it serves, and each one is pending
//! until a request admits it. A refused connection stays pending: its client gets the reason, and may retry. So does a client without
//! a certificate. A new connection to a full port replaces a pending one.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;

use super::{Client, Clients, idle_longest};

/// Time for TLS and the first request, before a new connection may replace a pending one.
const HANDSHAKE_TIME: Duration = Duration::from_secs(1);
/// The same for a connection that was refused, has sent nothing, or shares its address with most pending connections.
const SHORT_TIME: Duration = Duration::from_millis(100);

/// The limits that apply to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// A member of the log, which is never refused.
    Member,
    /// A manager or an operator.
    Manager,
    /// A worker.
    Worker,
}

/// How many connections a listener serves.
#[derive(Clone, Copy, Debug)]
pub struct Capacity {
    pub workers_max: usize,
    /// Additional connections for managers. As many again are reserved for pending connections.
    pub spare: usize,
}

impl Capacity {
    /// Returns the maximum number of open connections, including pending ones.
    pub const fn open_max(self) -> usize {
        self.workers_max + 2 * self.spare
    }
}

/// Whether a connection is served.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Admission {
    Pending { since: Instant, is_refused: bool },
    Admitted(Class),
}

impl Admission {
    pub(super) fn pending() -> Self {
        Self::Pending {
            since: Instant::now(),
            is_refused: false,
        }
    }
}

impl Clients {
    /// Returns whether the requests of a connection are served.
    ///
    /// At the limit, it replaces an idle connection. If none is idle, a manager replaces the newest worker, and a worker is refused.
    pub fn admit(&self, client: &Client, class: Class) -> bool {
        let Some(Capacity { workers_max, spare }) = self.0.capacity else {
            return true;
        };
        if client.is_admitted() {
            return true;
        }
        let mut connected = self.listed();
        if connected.len() <= workers_max && !client.is_admitted() {
            client.state().admission = Admission::Admitted(class);
            return true;
        }
        connected.retain(Client::is_open);
        // Another request of the same connection may have held the lock.
        let Admission::Pending { since, is_refused } = client.state().admission else {
            return true;
        };
        let admitted = || connected.iter().filter(|other| other.is_admitted());
        let workers = || {
            connected
                .iter()
                .filter(|other| other.state().admission == Admission::Admitted(Class::Worker))
        };
        let has_too_many_workers = class == Class::Worker && workers().count() >= workers_max;
        if has_too_many_workers || admitted().count() >= workers_max + spare {
            let replaced = match class {
                Class::Worker if has_too_many_workers => idle_longest(workers()),
                Class::Worker => idle_longest(admitted()),
                Class::Manager | Class::Member => {
                    idle_longest(admitted()).or_else(|| workers().next_back())
                }
            };
            if let Some(replaced) = replaced {
                replaced.close();
            } else if class != Class::Member {
                let since = if is_refused { since } else { Instant::now() };
                client.state().admission = Admission::Pending {
                    since,
                    is_refused: true,
                };
                return false;
            }
        }
        client.state().admission = Admission::Admitted(class);
        true
    }

    /// Closes a connection so that the listener can accept another one. Returns false if all must stay open for now.
    pub fn make_room(&self) -> bool {
        let connected = self.connected();
        let replaced = if self.0.capacity.is_some() {
            replaceable(&connected)
        } else {
            idle_longest(connected.iter())
        };
        replaced.inspect(|client| client.close()).is_some()
    }
}

/// Returns the pending connection to replace, unless it is still protected. Connections from the address that has most of them come first,
/// then those that were refused or have sent nothing, then the oldest.
fn replaceable(connected: &[Client]) -> Option<&Client> {
    let pending = connected.iter().filter_map(|client| {
        let state = client.state();
        let Admission::Pending { since, is_refused } = state.admission else {
            return None;
        };
        Some((state.address, state.is_silent || is_refused, since, client))
    });
    let pending: Vec<_> = pending.collect();
    let mut counts = HashMap::<_, usize>::new();
    for (address, ..) in &pending {
        *counts.entry(address).or_default() += 1;
    }
    let ranked = pending.iter().map(|(address, is_useless, since, client)| {
        let is_crowded = counts[address] > pending.len() / 2;
        let time = if is_crowded || *is_useless {
            SHORT_TIME
        } else {
            HANDSHAKE_TIME
        };
        ((!is_crowded, !is_useless, *since + time), *client)
    });
    let ((.., until), client) = ranked.min_by_key(|(rank, _)| *rank)?;
    (until <= Instant::now()).then_some(client)
}

impl Client {
    pub fn set_address(&self, address: Option<IpAddr>) {
        self.state().address = address;
    }

    /// Notes that the client has sent something.
    pub fn end_silence(&self) {
        self.state().is_silent = false;
    }

    pub fn is_admitted(&self) -> bool {
        matches!(self.state().admission, Admission::Admitted(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn managers_replace_workers_and_workers_only_idle_ones() {
        let clients = Clients::new(
            1,
            Some(Capacity {
                workers_max: 1,
                spare: 1,
            }),
        );
        let connections: [_; 4] = std::array::from_fn(|_| clients.add());
        let [first, second, manager, operator] = connections.each_ref().map(|(client, _)| client);
        let session = first.begin();
        assert!(clients.admit(first, Class::Worker));
        assert!(clients.admit(manager, Class::Manager));
        assert!(!clients.admit(second, Class::Worker));
        drop(session);
        assert!(clients.admit(second, Class::Worker));
        assert!(!first.is_open() && manager.is_open());

        let _busy = (second.begin(), manager.begin());
        assert!(clients.admit(operator, Class::Manager));
        assert!(!second.is_open() && manager.is_open());

        let (_busy, (member, _open)) = (operator.begin(), clients.add());
        assert!(clients.admit(&member, Class::Member));
    }

    #[test]
    fn a_flood_replaces_its_own_connections_and_silent_ones_first() {
        let clients = Clients::new(1, None);
        let connections: [_; 5] = std::array::from_fn(|_| clients.add());
        let all = connections.each_ref().map(|(client, _)| client.clone());
        let since = Instant::now() - HANDSHAKE_TIME;
        for (client, host) in all.iter().zip([1, 2, 2, 2, 2]) {
            client.set_address(Some([192, 0, 2, host].into()));
            client.state().admission = Admission::Pending {
                since,
                is_refused: false,
            };
        }
        all[1].end_silence();
        replaceable(&all).unwrap().close();
        assert_eq!(
            all.map(|client| client.is_open()),
            [true, true, false, true, true]
        );
    }
}
