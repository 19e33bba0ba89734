//! The simulated world: members, clients, watchers, and faults.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use proposer::Epoch;
use proposer::Version;
use proposer::testing::Random;
use store_core::{Store, StoreOptions};

use crate::simulation::batch::Batch;
use crate::simulation::check;
use crate::simulation::history::History;
use crate::simulation::log::{Log, Role, Saved};
use crate::simulation::member::Membership;
use crate::simulation::member_store::{MemberStore, SimStore};
use crate::simulation::modification;
use crate::simulation::operation::Operation;
use crate::simulation::quota::{QUOTAS, Size};
use crate::simulation::report::Report;
use crate::simulation::stalled::{Stalled, UNREAD_BYTES_MAX};
use crate::simulation::state::Scope;
use crate::simulation::watcher::{Watcher, random_scope};

const MEMBERS: usize = 3;
const WATCHERS: usize = 5;
/// Number of steps with clients, watchers and faults before everything is repaired.
const STEPS: usize = 400;
/// Limit of the transactions in flight. Never reached here, because a call that waits would block the only thread.
const IN_FLIGHT_MAX: usize = 64;

pub(crate) struct World {
    random: Random,
    log: Arc<Log>,
    report: Report,
    stores: Vec<MemberStore>,
    /// The last version that each member's store has shown.
    shown: Vec<Option<Version>>,
    history: History,
    operations: Vec<Operation>,
    watchers: Vec<Watcher>,
    /// One for each member.
    stalled: [Stalled; MEMBERS],
    /// A checkpoint that was stored elsewhere, with the digest of its content.
    backup: Option<(Vec<u8>, u64, Epoch)>,
    restores: Vec<(Version, u64)>,
    batches: Vec<Batch>,
}

impl World {
    /// Runs a simulation to its end and checks everything.
    ///
    /// # Panics
    /// If something is wrong.
    pub(crate) fn run(seed: u64) -> check::Tally {
        let mut world = Self::new(seed);
        for at in 0..MEMBERS {
            world.start(at);
        }
        world.log.elect(0);
        for _ in 0..STEPS {
            world.step();
            world.check_stores();
            world.report.check();
        }
        world.recover();
        world.check_stores();
        world.report.check();
        for batch in &world.batches {
            batch.check(|step| world.history.versions_of(step), &world.report);
        }
        let tally = check::everything(
            &world.history,
            &world.log,
            &world.operations,
            &world.restores,
            &world.report,
        );
        world.report.check();
        tally
    }

    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let report = Report::default();
        let log = Log::new(random.number(), MEMBERS, report.clone());
        let watchers = (0..WATCHERS).map(|_| Watcher::new(&mut random, &report));
        Self {
            watchers: watchers.collect(),
            stalled: Default::default(),
            random,
            log,
            history: History::new(report.clone()),
            report,
            stores: vec![MemberStore::default(); MEMBERS],
            shown: vec![None; MEMBERS],
            operations: Vec::new(),
            backup: None,
            restores: Vec::new(),
            batches: Vec::new(),
        }
    }

    fn start(&mut self, at: usize) {
        let now = Arc::clone(&self.log.now);
        let history = self.random.pick(&[0, 10, 1_000]);
        let options = StoreOptions {
            clock: Arc::new(move || {
                SystemTime::UNIX_EPOCH + Duration::from_secs(1_000 + now.load(Ordering::Relaxed))
            }),
            in_flight_max: IN_FLIGHT_MAX,
            batch_changes_max: 3,
            history_changes_max: history.expect("the list is not empty"),
            ..StoreOptions::default()
        };
        let log = Arc::clone(&self.log);
        match Store::with_options(Membership { log, at }, options) {
            Ok(store) => {
                store.set_unread_bytes_max(UNREAD_BYTES_MAX);
                (self.shown[at], self.stalled[at]) = (None, Stalled::default());
                self.stores[at] = MemberStore::of(store);
            }
            Err(error) => self.report.note(format!("member {at}: {error}")),
        }
    }

    fn store(&self, at: usize) -> Option<SimStore> {
        self.stores[at].store()
    }

    fn step(&mut self) {
        let at = self.random.below(MEMBERS);
        match self.random.below(100) {
            0..50 => self.start_operation(),
            50..68 => self.receive_events(),
            68..71 => {
                let watcher = self.random.below(WATCHERS);
                self.watchers[watcher].begin(at, &self.stores[at]);
            }
            71..73 => self.stores[at].kill(),
            73..79 if self.store(at).is_none() => self.start(at),
            79..82 if self.store(at).is_some() => self.log.elect(at),
            82..86 => self.save(at),
            86 | 87 => self.make_blocking_call(),
            88..90 => {
                let slowness = self
                    .random
                    .pick(&[1, 1, 10, 40])
                    .expect("the list is not empty");
                self.log.state().members[at].slowness = slowness;
            }
            90..94 if let Some(store) = self.store(at) => {
                let quota = self.random.pick(&QUOTAS).flatten();
                store.set_quota(quota);
                if quota.is_none() {
                    self.stalled[at] = Stalled::default();
                }
                for capacity in [None, None, Some(2)] {
                    self.stalled[at].add(&store, random_scope(&mut self.random), capacity);
                }
            }
            94..97 if self.store(at).is_some() => {
                self.stalled[at].read(&self.history, &self.report);
            }
            97 if let Some(store) = self.store(at) => store.pack_history(store.view().version()),
            _ => {}
        }
        let ticks = self.random.below(12) as u64;
        self.log.pass(ticks);
    }

    /// Calls a store, usually the leader's.
    fn start_operation(&mut self) {
        let leader = self.log.state().leader.filter(|_| !self.random.one_in(5));
        let at = leader.unwrap_or_else(|| self.random.below(MEMBERS));
        let is_full = |store: SimStore| store.stats().in_flight + 4 > IN_FLIGHT_MAX;
        if self.store(at).is_some_and(is_full) {
            return;
        }
        if let Some(store) = self.store(at).filter(|_| self.random.one_in(6)) {
            return modification::submit(&store, &self.log, &mut self.random, &self.report);
        }
        let number = self.operations.len();
        let operation = Operation::begin(number, &self.stores[at], &self.log, &mut self.random);
        self.operations.extend(operation);
    }

    fn receive_events(&mut self) {
        self.history.follow(&self.log);
        let at = self.random.below(MEMBERS);
        let batches = self.random.below(10);
        let watcher = self.random.below(WATCHERS);
        let watcher = &mut self.watchers[watcher];
        if watcher.watches() {
            watcher.receive(batches, &self.history, &self.log);
        } else {
            watcher.resume(at, &self.stores[at]);
        }
    }

    /// Saves a member's state: for the member itself, for all members, or as an external backup.
    fn save(&mut self, at: usize) {
        let Some(store) = self.store(at).filter(|store| store.view().has_state()) else {
            return;
        };
        let mut bytes = Vec::new();
        store
            .save(&mut bytes)
            .expect("writing to a vector succeeds");
        self.history.follow(&self.log);
        let digest = self
            .history
            .at(store.view().version())
            .map_or(0, |past| past.digest);
        let mut state = self.log.state();
        let through = state.members[at].applied;
        let leader = state
            .leader
            .map_or(0, |leader| state.members[leader].applied);
        match self.random.below(3) {
            0 => self.backup = Some((bytes, digest, store.view().epoch())),
            1 => state.members[at].saved = Some(Saved { bytes, through }),
            _ if through >= state.floor && through <= leader => {
                state.saved = Some(Saved { bytes, through });
                state.floor = through;
            }
            _ => {}
        }
    }

    /// Makes blocking calls, with a log that commits at once, because no other thread could finish them.
    fn make_blocking_call(&mut self) {
        let Some(at) = self.log.state().leader else {
            return;
        };
        let Some(store) = self.store(at) else { return };
        self.log.apply(at, usize::MAX);
        let leads = matches!(self.log.state().members[at].role, Role::Leading(_));
        if !leads || self.log.state().members[at].deposed {
            return;
        }
        self.log.state().at_once = Some(at);
        let backup = self.backup.clone().filter(|_| self.random.one_in(2));
        // A backup of another epoch may make the versions leap, and the model has a place for each version.
        if let Some((bytes, digest, epoch)) = backup
            && epoch == store.view().epoch()
        {
            // Restores an external backup in one transaction, beside a watcher that stalls.
            self.stalled[at].add(&store, Scope::Everything, Some(1));
            if let Ok(version) = store.restore(&mut bytes.as_slice()) {
                self.restores.push((version, digest));
            }
        } else if store.stats().in_flight == 0 {
            let number = self.batches.len();
            self.batches
                .push(Batch::run(number, &store, &mut self.random));
        }
        self.log.state().at_once = None;
    }

    /// Compares the state of every store with the expected one.
    fn check_stores(&mut self) {
        self.history.follow(&self.log);
        for at in 0..MEMBERS {
            let Some(store) = self.store(at) else {
                continue;
            };
            store.check_invariants();
            let view = store.view();
            self.stalled[at].note_step(view.version());
            if self.shown[at].is_some_and(|shown| shown > view.version()) {
                self.report
                    .note(format!("member {at} goes back to {}", view.version()));
            }
            if self.shown[at].replace(view.version()) != Some(view.version()) {
                self.history.check(&format!("member {at}"), &view);
                if store
                    .stats()
                    .state_bytes
                    .is_some_and(|bytes| bytes != Size::of(&store.partial_view()).bytes)
                {
                    self.report.note(format!(
                        "member {at} has a wrong size at {}",
                        view.version()
                    ));
                }
            }
        }
        for operation in &mut self.operations {
            if operation.was_woken() || operation.is_open() {
                operation.poll(&self.log, &self.report);
            }
        }
    }

    /// Starts all members and runs until nothing is left to do.
    fn recover(&mut self) {
        for at in 0..MEMBERS {
            if self.store(at).is_none() {
                self.start(at);
            }
            self.log.state().members[at].slowness = 1;
        }
        let at = self.random.below(MEMBERS);
        self.log.elect(at);
        for round in 0.. {
            self.log.pass(100);
            self.check_stores();
            self.report.check();
            let state = self.log.state();
            let quiet = state.members.iter().all(|member| {
                member.applied == state.entries.len()
                    && member.pending.is_empty()
                    && !member.deposed
            });
            let leads = matches!(state.members[at].role, Role::Leading(_));
            drop(state);
            let ended = self.operations.iter().all(|operation| !operation.is_open());
            if quiet && leads && ended {
                break;
            }
            assert!(round < 100, "something still waits, but nothing happens");
        }
        for watcher in 0..WATCHERS {
            let watcher = &mut self.watchers[watcher];
            for round in 0.. {
                if !watcher.watches() {
                    watcher.resume(at, &self.stores[at]);
                }
                watcher.receive(usize::MAX, &self.history, &self.log);
                if watcher.watches() {
                    break;
                }
                assert!(round < 10, "a watcher cannot resume");
            }
            assert!(
                watcher.is_current(&self.history),
                "a watcher has missed events"
            );
        }
    }
}
