//! A mock of the hypervisors of all hosts. Its requests are idempotent, and each host rejects outdated ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use statehouse::prelude::*;
use statehouse::service::Term;
use statehouse::store::Version;

/// Orders the requests for a machine: by the leader's term, and then by the version of the state that the leader has read.
pub(crate) type Token = (Option<Term>, Version);

#[derive(Clone, Default)]
pub(crate) struct Hypervisor(Arc<Mutex<Hosts>>);

#[derive(Default)]
pub(crate) struct Hosts {
    /// The volumes of each running machine, by its name and its host.
    pub(crate) running: BTreeMap<String, BTreeMap<String, Vec<String>>>,
    /// The greatest token for each machine and host. It stays after a stop.
    pub(crate) tokens: BTreeMap<(String, String), Token>,
    /// Hosts that do not answer. Their machines keep running.
    pub(crate) unreachable: BTreeSet<String>,
    /// Whether a machine has ever run on two hosts. A real host cannot know that.
    pub(crate) has_run_twice: bool,
}

impl Hypervisor {
    /// Makes a machine run on a host, with exactly these volumes.
    pub(crate) async fn run(
        &self,
        host: &str,
        name: &str,
        volumes: Vec<String>,
        token: Token,
    ) -> Result<(), Failure> {
        let hosts = &mut *self.reach(host, name, token).await?;
        let copies = hosts.running.entry(name.into()).or_default();
        copies.insert(host.into(), volumes);
        hosts.has_run_twice |= copies.len() > 1;
        Ok(())
    }

    /// Stops a machine, if it runs on this host.
    pub(crate) async fn stop(&self, host: &str, name: &str, token: Token) -> Result<(), Failure> {
        let running = &mut self.reach(host, name, token).await?.running;
        if let Some(copies) = running.get_mut(name) {
            copies.remove(host);
            if copies.is_empty() {
                running.remove(name);
            }
        }
        Ok(())
    }

    pub(crate) fn hosts(&self) -> MutexGuard<'_, Hosts> {
        self.0.lock().expect("no holder of the lock panics")
    }

    async fn reach(
        &self,
        host: &str,
        name: &str,
        token: Token,
    ) -> Result<MutexGuard<'_, Hosts>, Failure> {
        tokio::task::yield_now().await;
        let mut hosts = self.hosts();
        if hosts.unreachable.contains(host) {
            return Err(format!("{host} does not answer").into());
        }
        let key = (name.into(), host.into());
        if hosts.tokens.get(&key) > Some(&token) {
            return Err(format!("{host} has had a newer request for {name}").into());
        }
        hosts.tokens.insert(key, token);
        Ok(hosts)
    }
}
