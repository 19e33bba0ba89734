//! Decides which connections of the remote port are served, so that workers cannot lock out managers.
//!
//! The role of a client is unknown when it connects. So the listener accepts more connections than it serves, and each one is pending
//! until a request admits it. A refused connection stays pending: its client gets the reason, and may retry.

use std::time::Duration;

use tokio::time::Instant;

use super::{Client, Clients, idle_longest};

/// Time for TLS and the first request, before a new connection may replace a pending one.
const HANDSHAKE_TIME: Duration = Duration::from_secs(1);
/// Time to send a refusal, before a new connection may replace the refused one.
const REFUSAL_TIME: Duration = Duration::from_millis(100);

/// The limits that apply to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// A manager or an operator.
    Manager,
    /// A worker, or a client without a certificate.
    Worker,
}

/// How many connections a listener serves.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    pub(crate) workers_max: usize,
    /// Additional connections for managers. As many again are reserved for pending connections.
    pub(crate) spare: usize,
}

impl Capacity {
    /// Returns the maximum number of open connections, including pending ones.
    pub(crate) const fn open_max(self) -> usize {
        self.workers_max + 2 * self.spare
    }
}

/// Whether a connection is served.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Admission {
    Pending { protected_until: Instant },
    Admitted(Class),
}

impl Admission {
    pub(super) fn pending() -> Self {
        Self::Pending {
            protected_until: Instant::now() + HANDSHAKE_TIME,
        }
    }
}

impl Clients {
    /// Returns whether the requests of a connection are served.
    ///
    /// At the limit, it replaces an idle connection. If none is idle, a manager replaces the newest worker, and a worker is refused.
    pub(crate) fn admit(&self, client: &Client, class: Class) -> bool {
        let Some(Capacity { workers_max, spare }) = self.0.capacity else {
            return true;
        };
        if client.protected_until().is_none() {
            return true;
        }
        let mut connected = self.listed();
        if connected.len() <= workers_max && client.protected_until().is_some() {
            client.state().admission = Admission::Admitted(class);
            return true;
        }
        connected.retain(Client::is_open);
        // Another request of the same connection may have held the lock.
        let Some(protected_until) = client.protected_until() else {
            return true;
        };
        let admitted = || {
            connected
                .iter()
                .filter(|other| other.protected_until().is_none())
        };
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
                Class::Manager => idle_longest(admitted()).or_else(|| workers().next_back()),
            };
            let Some(replaced) = replaced else {
                let protected_until = protected_until.min(Instant::now() + REFUSAL_TIME);
                client.state().admission = Admission::Pending { protected_until };
                return false;
            };
            replaced.close();
        }
        client.state().admission = Admission::Admitted(class);
        true
    }

    /// Closes a connection so that the listener can accept another one. Returns false if all must stay open for now.
    pub(crate) fn make_room(&self) -> bool {
        let connected = self.connected();
        let replaced = if self.0.capacity.is_some() {
            let now = Instant::now();
            let mut clients = connected.iter();
            clients.find(|client| client.protected_until().is_some_and(|until| until <= now))
        } else {
            idle_longest(connected.iter())
        };
        replaced.inspect(|client| client.close()).is_some()
    }
}

impl Client {
    /// Returns when a new connection may replace this one. `None` once it is admitted.
    fn protected_until(&self) -> Option<Instant> {
        match self.state().admission {
            Admission::Pending { protected_until } => Some(protected_until),
            Admission::Admitted(_) => None,
        }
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
    }
}
