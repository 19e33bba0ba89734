//! A reconciler under random writes, failures, elections, lags and restores, in virtual time. These rules hold:
//!
//! 1. **One run.** A key has one run at a time, under the current leadership, and within the time limit. The statistics show the oldest.
//! 2. **Succession.** An object with a run gets a complete cleanup, before the first run of the next object with its key.
//! 3. **No false cleanup.** An object gets a cleanup only if it was deleted or has left the query since its last run.
//! 4. **Newest state.** A run gets the state that the store has, including ignored updates, unless the reconciler rests between two passes.
//! 5. **Reconciled.** A version counts as reconciled only if each key that its changes concern has had a successful run since.
//!    A wait for one key ends only if that key has.
//! 6. **Nothing is lost.** When the faults end, every change and every trigger gets its run, and only existing objects remain.
//! 7. **Rest.** After that, there is no run. A function that stores its unchanged status has one run for each longest backoff.
//! 8. **Prompt.** If a slot is free, a real change has its run at once after a success, and within two seconds after a failure. Only the
//!    debounce may delay it further.
//! 9. **Runs go on.** Time passes between two passes, although a writer overruns the watch during each.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use proposer::testing::for_each_seed;
use proposer::{Term, Version};
use serde::{Deserialize, Serialize};
use store_core::{
    Meta, Object, Query, Read as _, Snapshot, Store, StoreOptions, WriteError, WriteTx, schema,
};
use store_service::{Failure, Item, Next, Reconciler, ReconcilerStatus, Trigger};
use tokio::time::{Instant, sleep, timeout};

use crate::member::Member;

const KEYS: u32 = 4;
const SECOND: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(3);
const BACKOFF_MAX: Duration = Duration::from_secs(20);
/// The key of a hidden machine that nobody writes. Only a pass reads it.
const SENTINEL: u32 = 99;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
struct Machine {
    #[key]
    id: u32,
    meta: Meta,
    /// Tells the objects with one key apart.
    serial: u32,
    is_hidden: bool,
    spec: u32,
    /// An update of only this field deserves no run.
    comment: u32,
    status: u32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Volume {
    #[key]
    id: u32,
    meta: Meta,
    machine: Option<u32>,
}

schema! { struct Tables { Machine, Volume } }

/// The times of objects identify them only under `Running`. So only those worlds have restores, which leave no other evidence.
#[derive(Clone, Copy, PartialEq)]
enum Clock {
    Running,
    Corrected,
    Standing,
}

/// What the function stores in each run.
#[derive(Clone, Copy, PartialEq)]
enum Status {
    IfChanged,
    Unchanged,
    /// It stands still when the faults end.
    Counter,
}

struct Model {
    random: fastrand::Rng,
    has_faults: bool,
    term: Option<Term>,
    /// The start of the run of each key.
    running: BTreeMap<u32, Instant>,
    /// The serial of each key that has had a run in this leadership, and no complete cleanup.
    started: BTreeMap<u32, u32>,
    /// Serials that were out of the query at some time since their last run.
    departed: BTreeSet<u32>,
    /// Changes of matching machines, or of their volumes, without a successful run.
    owed: BTreeSet<(Version, u32)>,
    /// The time of each key's first real change or trigger since its last run began.
    unseen: BTreeMap<u32, Instant>,
    /// The end of each key's last run, unless it has succeeded.
    failed: BTreeMap<u32, Instant>,
    last_pass: Option<Instant>,
    /// Number of further passes during which a writer overruns the watch.
    floods: u32,
    /// The panics of runs do not reach the test.
    violations: Vec<String>,
}

struct World {
    store: Store<Tables>,
    log: Arc<Member>,
    clock: Clock,
    status: Status,
    /// A lag takes longer than all other steps together.
    has_lag: bool,
    /// Whether a lag exceeds the history.
    has_gaps: bool,
    concurrency: usize,
    debounce: Duration,
    model: Mutex<Model>,
}

/// Ends a run in the model, also if it is cancelled.
struct Running<'a> {
    world: &'a World,
    id: u32,
    has_succeeded: bool,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let mut model = self.world.model();
        model.running.remove(&self.id);
        if !self.has_succeeded {
            model.failed.insert(self.id, Instant::now());
        }
    }
}

#[test]
fn a_reconciler_keeps_its_rules() {
    for_each_seed(
        "cargo test --workspace --test service a_reconciler_keeps",
        12,
        |seed| {
            in_virtual_time(seed, simulate(seed));
        },
    );
}

/// The seed also decides the jitter of the backoff.
pub(crate) fn in_virtual_time(seed: u64, test: impl Future<Output = ()>) {
    fastrand::seed(seed);
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(test);
}

async fn simulate(seed: u64) {
    let world = Arc::new(World::new(seed));
    let shared = Arc::clone(&world);
    let query = Query::<Machine>::all().filter(move |machine| {
        if machine.id == SENTINEL {
            shared.note_pass();
        }
        !machine.is_hidden
    });
    let reconciler = Reconciler::new(&world.store, query)
        .concurrency(world.concurrency)
        .backoff(
            [SECOND / 10, 5 * SECOND][world.below(2) as usize],
            BACKOFF_MAX,
        )
        .debounce(world.debounce)
        .timeout(TIMEOUT)
        .only_if(|old, new| old.comment == new.comment || old.spec != new.spec)
        .watches_if(
            Query::<Volume>::all(),
            |volume, _| volume.machine,
            |old, new| old.machine != new.machine,
        );
    let (status, trigger, shared) = (
        reconciler.status(),
        reconciler.trigger(),
        Arc::clone(&world),
    );
    tokio::spawn(reconciler.run(move |item| Arc::clone(&shared).run(item)));

    let mut backup = Vec::new();
    for step in 1..=100 {
        world.disturb(step, &trigger, &mut backup);
        tokio::spawn(Arc::clone(&world).wait_for_key(status.clone()));
        sleep(Duration::from_millis(
            [1, 30, 400, 5_000][world.below(4) as usize],
        ))
        .await;
        world.check(&status);
    }
    if world.model().term.is_none() {
        world.elect(Some(Term::new(1_000)));
    }
    world.model().has_faults = false;
    sleep(300 * SECOND).await;
    world.check(&status);
    let (live, rested) = (matching(&world.store.view()), status.stats());
    {
        let model = world.model();
        assert!(model.owed.is_empty() && model.unseen.is_empty(), "rule 6");
        assert!(model.started == live && rested.keys == live.len(), "rule 6");
    }
    sleep(300 * SECOND).await;
    let loops = u64::from(world.status != Status::IfChanged) * live.len() as u64;
    let runs = status.stats().runs - rested.runs;
    assert!((13 * loops..=30 * loops).contains(&runs), "rule 7: {runs}");
    status.wait_for(world.store.view().version()).await.unwrap();
}

impl World {
    fn new(seed: u64) -> Self {
        let clock = [
            Clock::Running,
            Clock::Corrected,
            Clock::Running,
            Clock::Standing,
        ][(seed % 4) as usize];
        let (log, ticks) = (Arc::new(Member::new(Vec::new())), AtomicU64::new(1));
        let tick = move || ticks.fetch_add((clock != Clock::Standing).into(), Ordering::Relaxed);
        let has_gaps = seed % 16 == 2;
        let options = StoreOptions {
            history_changes_max: if has_gaps { 1 } else { 10_000 },
            clock: Arc::new(move || SystemTime::UNIX_EPOCH + Duration::from_millis(tick())),
            ..StoreOptions::default()
        };
        let world = Self {
            store: Store::with_options(Arc::clone(&log), options).unwrap(),
            log,
            clock,
            status: [Status::IfChanged, Status::Unchanged, Status::Counter][(seed % 3) as usize],
            has_lag: seed % 16 < 4,
            has_gaps,
            concurrency: fastrand::usize(1..=4),
            debounce: SECOND / 4 * u32::from(seed % 5 == 4),
            model: Mutex::new(Model {
                random: fastrand::Rng::with_seed(seed),
                has_faults: true,
                term: None,
                running: BTreeMap::new(),
                started: BTreeMap::new(),
                departed: BTreeSet::new(),
                owed: BTreeSet::new(),
                unseen: BTreeMap::new(),
                failed: BTreeMap::new(),
                last_pass: None,
                floods: 0,
                violations: Vec::new(),
            }),
        };
        let sentinel = Machine {
            id: SENTINEL,
            is_hidden: true,
            ..Machine::default()
        };
        world
            .store
            .update(|tx| tx.create(sentinel.clone()))
            .unwrap();
        world.elect(Some(Term::new(0)));
        world
    }

    fn model(&self) -> std::sync::MutexGuard<'_, Model> {
        self.model.lock().unwrap()
    }

    fn below(&self, bound: u32) -> u32 {
        self.model().random.u32(..bound)
    }

    fn elect(&self, term: Option<Term>) {
        self.log.term.send_replace(term);
        let mut model = self.model();
        model.term = term;
        model.started.clear();
    }

    /// Commits more transactions than the watch can hold. They concern no machine.
    fn flood(&self) {
        let unattached = Volume {
            id: KEYS,
            ..Volume::default()
        };
        for _ in 0..1_030 {
            self.store
                .update(|tx| tx.upsert(unattached.clone()))
                .unwrap();
        }
    }

    fn note_pass(&self) {
        let (mut model, now) = (self.model(), Instant::now());
        if model.last_pass.replace(now) == Some(now) {
            model.violations.push("rule 9".into());
        }
        if model.floods > 0 {
            model.floods -= 1;
            self.flood();
        }
    }

    /// Whether the reconciler may be resting between two passes. It sees no changes then.
    fn may_rest(&self) -> bool {
        let last_pass = self.model().last_pass;
        self.has_gaps && last_pass.is_some_and(|pass| pass.elapsed() < SECOND / 5)
    }

    /// Takes one random step, during which the reconciler stands still.
    fn disturb(&self, step: u64, trigger: &Trigger<Machine>, backup: &mut Vec<u8>) {
        let lags = self.has_lag && step == 50;
        if lags {
            self.flood();
            self.model().floods = 2;
        }
        for left in (0..if lags { 16 } else { self.below(3) + 1 }).rev() {
            let (before, id) = (self.store.view(), self.below(KEYS));
            // After a restore and a write within one lag, an older object looks like a corrected creation time.
            let is_last = (!lags || left == 0) && !self.may_rest();
            let can_restore = self.clock == Clock::Running && !backup.is_empty() && is_last;
            match self.below(60) {
                0 if !lags => self.elect((self.below(3) > 0).then(|| Term::new(step))),
                1..=2 => {
                    backup.clear();
                    self.store.save(&mut *backup).unwrap();
                }
                3..=5 if can_restore => _ = self.store.restore(&backup[..]).unwrap(),
                6..=9 if matching(&before).contains_key(&id) => {
                    trigger.run(&id);
                    self.model().unseen.entry(id).or_insert_with(Instant::now);
                }
                _ => _ = self.store.update(|tx| self.write(tx, id)).unwrap(),
            }
            self.note_changes(&before);
        }
    }

    fn write(&self, tx: &mut WriteTx<'_, Tables>, id: u32) -> Result<(), WriteError> {
        let fresh = self.below(u32::MAX);
        let new = Machine {
            id,
            serial: fresh,
            spec: fresh,
            ..Machine::default()
        };
        let Some(old) = tx.get::<Machine>(&id).map(|old| Machine::clone(old)) else {
            return Ok(tx.create(new).map(drop)?);
        };
        match self.below(10) {
            0 => drop(tx.delete::<Machine>(&id)?),
            1 => drop((tx.delete::<Machine>(&id)?, tx.create(new)?)),
            2 => drop(tx.upsert(Machine { spec: fresh, ..old })?),
            3 => drop(tx.update(Machine {
                comment: fresh,
                ..old
            })?),
            4 if self.clock == Clock::Corrected => drop(tx.update_created_at(old, tx.now())?),
            5 => drop(tx.update(Machine {
                is_hidden: !old.is_hidden,
                ..old
            })?),
            6 if old.is_hidden => drop(tx.update(Machine {
                is_hidden: false,
                ..old
            })?),
            7 if tx.get::<Volume>(&id).is_some() => drop(tx.delete::<Volume>(&id)?),
            _ => drop(tx.upsert(Volume {
                id,
                machine: Some(self.below(KEYS + 1)),
                ..Volume::default()
            })?),
        }
        Ok(())
    }

    /// Derives the runs that a step requires from the states before and after it.
    fn note_changes(&self, before: &Snapshot<Tables>) {
        let (after, mut model) = (self.store.view(), self.model());
        let (were, are) = (matching(before), matching(&after));
        let (is_restored, mut changed) = (before.epoch() != after.epoch(), Vec::new());
        for id in 0..KEYS {
            let machines = [before, &after].map(|view| view.get::<Machine>(&id));
            let states = machines.map(|machine| machine.map(|it| (it.spec, it.status)));
            let is_other = were.get(&id) != are.get(&id);
            if is_other {
                model.departed.extend(were.get(&id));
            }
            if is_other || states[0] != states[1] || is_restored && machines[0] != machines[1] {
                changed.push(id);
            }
            let owners = [before, &after]
                .map(|view| view.get::<Volume>(&id).and_then(|volume| volume.machine));
            if owners[0] != owners[1] {
                changed.extend(owners.into_iter().flatten());
            }
        }
        for id in changed {
            model.owed.insert((after.version(), id));
            model.unseen.entry(id).or_insert_with(Instant::now);
        }
        model.owed.retain(|(_, id)| are.contains_key(id));
        model.unseen.retain(|id, _| are.contains_key(id));
    }

    async fn wait_for_key(self: Arc<Self>, status: ReconcilerStatus) {
        let (id, version) = (self.below(KEYS), self.store.view().version());
        let waited = timeout(SECOND / 2, status.wait_for_key::<Machine>(&id, version)).await;
        let mut model = self.model();
        if waited.is_ok() && model.owed.iter().any(|it| it.1 == id && it.0 <= version) {
            model.violations.push(format!("rule 5: key {id}"));
        }
    }

    async fn run(self: Arc<Self>, item: Item<Machine>) -> Result<Next, Failure> {
        let (id, version) = (item.object.id, self.store.view().version());
        let mut running = self.begin(&item);
        sleep(Duration::from_millis(
            [0, 20, 300, 1_500][self.below(4) as usize],
        ))
        .await;
        let has_faults = self.model().has_faults;
        if !item.is_gone {
            let before = self.store.view();
            let stored = self.store.update(|tx| match self.status {
                Status::IfChanged => tx
                    .modify_if_changed::<Machine>(&id, |it| it.status = it.spec)
                    .map(drop),
                Status::Unchanged => tx
                    .modify::<Machine>(&id, |it| it.status = it.spec)
                    .map(drop),
                Status::Counter => tx
                    .modify::<Machine>(&id, |it| it.status += u32::from(has_faults))
                    .map(drop),
            });
            stored?;
            self.note_changes(&before);
        }
        let next = match self.below(20) {
            0 if has_faults => pending().await,
            1..=4 if has_faults => return Err("as ordered".into()),
            5..=7 if has_faults => Next::After(SECOND),
            _ => Next::Done,
        };
        running.has_succeeded = true;
        let mut model = self.model();
        if !item.is_gone {
            model.owed.retain(|owed| owed.1 != id || owed.0 > version);
        } else if next == Next::Done && model.started.get(&id) == Some(&item.object.serial) {
            model.started.remove(&id);
        }
        Ok(next)
    }

    fn begin(&self, item: &Item<Machine>) -> Running<'_> {
        let (id, serial, may_rest) = (item.object.id, item.object.serial, self.may_rest());
        let mut model = self.model();
        model.unseen.remove(&id);
        model.failed.remove(&id);
        let is_alone = model.running.insert(id, Instant::now()).is_none();
        let mut rules = vec![(1, is_alone && item.term == model.term)];
        if item.is_gone {
            rules.push((3, model.departed.contains(&serial)));
        } else {
            let is_newest = self.store.view().get::<Machine>(&id) == Some(&item.object);
            rules.push((4, is_newest || may_rest));
            rules.push((
                2,
                model
                    .started
                    .insert(id, serial)
                    .is_none_or(|last| last == serial),
            ));
            if is_newest {
                model.departed.remove(&serial);
            }
        }
        let broken = rules.into_iter().filter(|(_, holds)| !holds);
        model
            .violations
            .extend(broken.map(|(rule, _)| format!("rule {rule}: {item:?}")));
        Running {
            world: self,
            id,
            has_succeeded: false,
        }
    }

    fn check(&self, status: &ReconcilerStatus) {
        let (may_rest, model, shown) = (self.may_rest(), self.model(), status.stats());
        assert_eq!(model.violations, [""; 0]);
        let oldest = model.running.values().map(Instant::elapsed).max();
        assert!(
            shown.oldest_run == oldest && oldest <= Some(TIMEOUT),
            "rule 1: {shown:?}"
        );
        let early = model
            .owed
            .first()
            .filter(|(version, _)| Some(*version) <= shown.reconciled);
        assert_eq!(early, None, "rule 5: {shown:?}");
        let is_free = model.term.is_some() && model.running.len() < self.concurrency && !may_rest;
        let late = model.unseen.iter().find(|(id, since)| {
            let pauses = model
                .failed
                .get(id)
                .is_some_and(|end| end.elapsed() < 2 * SECOND);
            is_free && !model.running.contains_key(id) && !pauses && since.elapsed() > self.debounce
        });
        assert_eq!(late, None, "rule 8: {shown:?}");
    }
}

/// Returns the serial of each matching key.
fn matching(view: &Snapshot<Tables>) -> BTreeMap<u32, u32> {
    let machines = view
        .find(Query::<Machine>::all())
        .filter(|machine| !machine.is_hidden);
    machines
        .map(|machine| (machine.id, machine.serial))
        .collect()
}
