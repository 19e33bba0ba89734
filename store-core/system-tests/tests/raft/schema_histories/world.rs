//! The members of a history, the operator's single steps, and the checks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use proposer_raft::{InProcess, Storage};
use store_core::Version;
use tokio::runtime::{Builder, Runtime};

use super::member::{self, Flag2, Member, Order};
use crate::support::until;

pub(super) struct World {
    network: InProcess,
    pub(super) runtime: Runtime,
    storages: Mutex<BTreeMap<u64, Storage>>,
    running: Mutex<Members>,
    /// The objects that each release has shown at each version.
    seen: Mutex<BTreeMap<(u8, Version), String>>,
}

/// The release and the program of each member.
type Members = BTreeMap<u64, (u8, Arc<dyn Member>)>;

impl World {
    pub(super) fn new(release: u8) -> Self {
        let world = Self {
            network: InProcess::new(),
            runtime: Builder::new_multi_thread()
                .worker_threads(1)
                .enable_time()
                .build()
                .unwrap(),
            storages: Mutex::default(),
            running: Mutex::default(),
            seen: Mutex::default(),
        };
        (1..=3).for_each(|id| world.start(id, release));
        (2..=3).for_each(|id| world.order(None, Order::Add(id)));
        world
    }

    pub(super) fn members(&self) -> Members {
        self.running.lock().unwrap().clone()
    }

    pub(super) fn leader(&self) -> Option<Arc<dyn Member>> {
        let mut members = self.members().into_values().map(|(_, member)| member);
        members.find(|member| member.cluster().leading_term().is_some())
    }

    pub(super) fn stop(&self, id: u64) {
        let stopped = self.running.lock().unwrap().remove(&id);
        if let Some((_, member)) = stopped {
            member.stop();
        }
    }

    pub(super) fn start(&self, id: u64, release: u8) {
        self.stop(id);
        let mut storages = self.storages.lock().unwrap();
        let storage = storages
            .entry(id)
            .or_insert_with(|| Storage::in_memory().unwrap());
        let member = member::start(release, id, (&self.network, storage, &self.runtime));
        self.running.lock().unwrap().insert(id, (release, member));
    }

    /// Repeats a call on a member, or on the leader, until it succeeds.
    pub(super) fn order(&self, on: Option<u64>, order: Order) {
        until(&format!("{order:?} on {on:?}"), || {
            let members = self.members();
            for (_, member) in members.values() {
                member.state();
            }
            let member = on
                .map(|id| Arc::clone(&members[&id].1))
                .or_else(|| self.leader())?;
            member.order(order).wait().ok()
        });
    }

    pub(super) fn order_all(&self, order: Order) {
        self.members()
            .into_keys()
            .for_each(|id| self.order(Some(id), order));
    }

    pub(super) fn replace(&self, old: u64, release: u8) {
        let new = self.storages.lock().unwrap().len() as u64 + 1;
        self.start(new, release);
        self.order(None, Order::Replace(old, new));
        self.stop(old);
    }

    pub(super) fn commit(&self, id: u64, alias: u64, owner: Option<u64>) {
        let flag = || Flag2 {
            id,
            alias,
            owner,
            ..Flag2::default()
        };
        until("a commit", || {
            self.leader()?.write(flag(), false).then_some(())
        });
    }

    /// Returns what each member reports about each member.
    pub(super) fn reports(&self) -> Vec<Vec<Option<String>>> {
        let report = |(_, member): (_, Arc<dyn Member>)| {
            let members = member.cluster().stats().members.into_iter();
            members
                .map(|it| Some(it.differing_tables?.concat()))
                .collect()
        };
        self.members().into_values().map(report).collect()
    }

    /// Checks the rule, and that no member raises the alarm.
    pub(super) fn check(&self) {
        let mut seen = self.seen.lock().unwrap();
        for (id, (release, member)) in self.members() {
            let (version, objects) = member.state();
            let first = seen
                .entry((release, version))
                .or_insert_with(|| objects.clone());
            assert_eq!(*first, objects, "member {id}, release {release}");
        }
        let reports = self.reports();
        assert!(
            reports.iter().flatten().flatten().all(String::is_empty),
            "{reports:?}"
        );
    }
}

impl Drop for World {
    fn drop(&mut self) {
        self.members().into_keys().for_each(|id| self.stop(id));
    }
}
