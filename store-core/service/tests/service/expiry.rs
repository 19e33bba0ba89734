//! Objects expire: never early, promptly, and at a cost that depends only on those that are due.

use std::collections::BTreeSet;
use std::iter;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use proposer::testing::{Minimal, Random, for_each_seed};
use proposer::{AbortReason, DropOutcome, Fault, Faulty, Loopback, Plan, Proposer, Term};
use serde::{Deserialize, Serialize};
use store_core::{
    Change, Checked, Event, Expires as _, Meta, Object, Query, Read as _, RuleError, Rules, Schema,
    StateView, Store, StoreOptions, Watch, WatchEnd, schema,
};
use store_service::{TestClock, expire, expire_with_grace};
use tokio::runtime::Builder;
use tokio::time::{advance, sleep, timeout};

use crate::member::Member;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_hours(1);
/// Number of proposals of a run that may have a fault.
const FAULTS: usize = 60;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Session {
    #[key]
    id: u64,
    #[expires]
    until: Option<SystemTime>,
    is_protected: bool,
    text: String,
    #[references(Self)]
    uses: Vec<u64>,
    #[references(Self, cascade)]
    owner: Option<u64>,
    meta: Meta,
}

#[derive(Debug)]
struct Sessions;
schema! { enum AnyObject for Sessions { Session with rules } }
impl Schema for Sessions {
    type Any = AnyObject;
}

impl Rules<Sessions> for Session {
    fn check(change: &Checked<'_, Self>, _: &StateView<'_, Sessions>) -> Result<(), RuleError> {
        match change {
            Checked::Delete(session) if session.is_protected => Err(RuleError::new("protected")),
            _ => Ok(()),
        }
    }
}

fn session(id: u64, until: Option<SystemTime>) -> Session {
    Session {
        id,
        until,
        ..Session::default()
    }
}

/// One member of a cluster. After an election, it plays the next leader, which may have another clock.
struct World {
    clock: TestClock,
    clock_reads: Arc<AtomicUsize>,
    log: Arc<Faulty<Box<dyn Proposer>>>,
    /// `None` if the log is `Minimal`.
    member: Option<Arc<Member>>,
    store: Store<Sessions>,
    terms: u64,
}

impl World {
    fn new(plan: Plan) -> Self {
        let member = Arc::new(Member::new(Vec::new()));
        Self::on(
            Box::new(Arc::clone(&member)),
            Some(member),
            plan,
            StoreOptions::default(),
        )
    }

    /// Returns a world whose log has no cluster, and takes few objects in one transaction.
    fn minimal(plan: Plan) -> Self {
        Self::on(
            Box::new(Minimal::new(2_000)),
            None,
            plan,
            StoreOptions::default(),
        )
    }

    /// Returns a world whose transactions have at most eight changes.
    fn few_changes() -> Self {
        let options = StoreOptions {
            transaction_changes_max: 8,
            ..StoreOptions::default()
        };
        Self::on(Box::new(Minimal::new(100_000)), None, Plan::none(), options)
    }

    fn on(
        log: Box<dyn Proposer>,
        member: Option<Arc<Member>>,
        plan: Plan,
        options: StoreOptions,
    ) -> Self {
        let (clock, clock_reads) = (TestClock::new(), Arc::new(AtomicUsize::new(0)));
        let (read, reads) = (clock.clone(), Arc::clone(&clock_reads));
        let options = StoreOptions {
            clock: Arc::new(move || {
                reads.fetch_add(1, Ordering::Relaxed);
                read.now()
            }),
            batch_changes_max: 4,
            ..options
        };
        let log = Arc::new(Faulty::new(log, plan));
        let store = Store::with_options(Arc::clone(&log), options).unwrap();
        let mut world = Self {
            clock,
            clock_reads,
            log,
            member,
            store,
            terms: 0,
        };
        world.elect();
        world
    }

    fn elect(&mut self) {
        self.terms += 1;
        self.log.regain();
        if let Some(member) = &self.member {
            member.term.send_replace(Some(Term::new(self.terms)));
        }
    }

    fn depose(&self, fate: DropOutcome) {
        self.log.lose(fate, None);
        if let Some(member) = &self.member {
            member.term.send_replace(None);
        }
    }

    fn leads(&self) -> bool {
        self.store.leading_term().is_some()
    }

    fn put(&self, sessions: impl IntoIterator<Item = Session>) {
        let put = self.store.submit(|tx| {
            sessions
                .into_iter()
                .try_for_each(|session| tx.upsert(session).map(drop))
        });
        put.wait().unwrap();
    }

    fn ids(&self) -> Vec<u64> {
        self.store
            .view()
            .find(Query::<Session>::all())
            .map(|session| session.id)
            .collect()
    }
}

/// Writes, extends and clears times at random, while proposals are delayed or lost, leaders change, and the clock jumps.
async fn simulate(seed: u64, world: fn(Plan) -> World) {
    let mut random = Random::new(seed);
    let faults = [Fault::Hold, Fault::Hold, Fault::Abort, Fault::Unknown];
    let plan = (0..FAULTS).map(|_| faults.get(random.below(16)).cloned().unwrap_or(Fault::None));
    let mut world = world(Plan::script(plan));
    let (store, clock) = (world.store.clone(), world.clock.clone());
    let mut events = store.watch(Watch::table::<Session>());
    tokio::spawn(expire::<Session, _>(&store));
    // The times that were written, and those among them that a leader's clock has shown since. Each write has a time of its own.
    let (mut written, mut reached) = (BTreeSet::new(), BTreeSet::new());
    let (mut deletions, mut checks) = (0, 0);
    for step in 0..300 {
        let span = Duration::from_millis(random.number() % 4_000);
        let mut pause = if random.one_in(2) {
            span / 4
        } else {
            Duration::from_millis(1)
        };
        match random.below(16) {
            0 => clock.set(clock.now() + span * 5),
            1 => clock.set(clock.now() - span * 5),
            2 => world.depose(if random.one_in(2) {
                DropOutcome::Aborted
            } else {
                DropOutcome::Unknown
            }),
            3 | 4 => {
                world.log.deliver();
                clock.set(clock.now() + span - 2 * SECOND);
                world.elect();
            }
            5 | 6 => world.log.release(),
            _ => {
                let until =
                    (!random.one_in(8)).then(|| clock.now() + span + Duration::from_nanos(step));
                written.extend(until);
                let first = random.number() % 20;
                let ids = first..=first + random.number() % 6;
                drop(store.submit(|tx| {
                    ids.into_iter()
                        .try_for_each(|id| tx.upsert(session(id, until)).map(drop))
                }));
            }
        }
        // Without faults, a leader needs at most a second to notice a jump of the clock.
        let is_settled =
            store.stats().transactions > FAULTS as u64 && world.leads() && random.one_in(3);
        if is_settled {
            world.log.release();
            pause = SECOND * 11 / 10;
        }
        let before = clock.now();
        sleep(pause).await;
        // The loop may wake at the same time as this task.
        tokio::task::yield_now().await;
        if world.leads() {
            reached.extend(written.range(..=clock.now()).copied());
        }
        while let Ok(batch) = events.try_recv() {
            for change in batch.iter().filter_map(Event::of::<Session>) {
                if let Change::Deleted(session) = change {
                    assert!(
                        session.until.is_some_and(|until| reached.contains(&until)),
                        "{session:?} is deleted early"
                    );
                    deletions += 1;
                }
            }
            assert!(batch.iter().count() <= 6, "a portion is too large");
        }
        if is_settled {
            assert_eq!(
                store.view().count(Session::expired(before)),
                0,
                "an object is late"
            );
            checks += 1;
        }
    }
    println!("{seed}: {deletions} deletions, {checks} checks for late objects");
}

#[test]
fn objects_expire_neither_early_nor_late_over_elections_and_jumps_of_the_clock() {
    for_each_seed("cargo test --workspace --test service expiry", 12, |seed| {
        let mut runtime = Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        let world = if seed % 2 == 0 {
            World::new
        } else {
            World::minimal
        };
        runtime.block_on(simulate(seed, world));
    });
}

#[tokio::test(start_paused = true)]
async fn an_extension_in_flight_saves_its_object() {
    let world = World::new(Plan::script([Fault::None, Fault::Hold]));
    let start = world.clock.now();
    world.put([1, 2].map(|id| session(id, Some(start + SECOND))));
    tokio::spawn(expire::<Session, _>(&world.store));
    let extension = world
        .store
        .submit(|tx| tx.upsert(session(1, Some(start + HOUR))));
    sleep(2 * SECOND).await;
    world.log.release();
    extension.await.unwrap();
    assert_eq!(world.ids(), [1]);
}

/// After an outage longer than their lifetime, all objects were deleted before the first renewal arrived.
#[tokio::test(start_paused = true)]
async fn each_new_leader_gives_clients_the_grace_period_to_renew() {
    for world in [World::new, World::minimal] {
        renew_after_elections(world(Plan::none())).await;
    }
}

async fn renew_after_elections(mut world: World) {
    let lifetime = 10 * SECOND;
    world.put([1, 2].map(|id| session(id, Some(world.clock.now() + lifetime))));
    tokio::spawn(expire_with_grace::<Session, _>(&world.store, lifetime));
    for _ in 0..2 {
        world.depose(DropOutcome::Aborted);
        sleep(HOUR).await;
        world.elect();
        // A clock that jumps does not shorten the period.
        world.clock.set(world.clock.now() + HOUR);
        sleep(9 * SECOND).await;
        assert_eq!(world.ids(), [1, 2]);
    }
    world.put([session(1, Some(world.clock.now() + lifetime))]);
    sleep(2 * SECOND).await;
    assert_eq!(world.ids(), [1]);
    sleep(9 * SECOND).await;
    assert!(world.ids().is_empty());
}

/// Object 1 is renewed every ten seconds, also right after the outage. Object 2 is not, and must still expire.
async fn renew_after(outage: impl AsyncFnOnce(&World, &[u8])) {
    let (world, lifetime) = (World::minimal(Plan::none()), 30 * SECOND);
    tokio::spawn(expire_with_grace::<Session, _>(&world.store, lifetime));
    let renew = |ids: &[u64]| {
        let until = Some(world.clock.now() + lifetime);
        world.put(ids.iter().map(|id| session(*id, until)));
    };
    renew(&[1, 2]);
    let mut backup = Vec::new();
    world.store.save(&mut backup).unwrap();
    for _ in 0..6 {
        sleep(10 * SECOND).await;
        renew(&[1, 2]);
    }
    outage(&world, &backup).await;
    for expected in [&[1, 2][..], &[1, 2], &[1]] {
        sleep(11 * SECOND).await;
        assert_eq!(world.ids(), expected);
        renew(&[1]);
    }
}

/// Regression: only an election gave grace, so the punctual renewal after each of these outages found nothing.
#[tokio::test(start_paused = true)]
async fn a_restore_a_jump_of_the_clock_and_a_standstill_give_grace_too() {
    renew_after(async |world, backup| _ = world.store.restore(backup).unwrap()).await;
    for jump in [3 * SECOND, 12 * SECOND, 25 * SECOND, HOUR] {
        renew_after(async |world, _| world.clock.set(world.clock.now() + jump)).await;
    }
    renew_after(async |_, _| advance(HOUR).await).await;
}

#[tokio::test(start_paused = true)]
async fn the_first_write_gives_no_grace_and_a_short_standstill_only_its_length() {
    let world = World::minimal(Plan::none());
    tokio::spawn(expire_with_grace::<Session, _>(&world.store, 60 * SECOND));
    sleep(HOUR).await;
    for standstill in [Duration::ZERO, 5 * SECOND] {
        world.put([session(1, Some(world.clock.now() + 2 * SECOND))]);
        // The loop sees the object before the process stands still.
        sleep(SECOND / 100).await;
        advance(standstill).await;
        sleep(standstill.max(2 * SECOND).saturating_sub(SECOND / 2)).await;
        assert_eq!(world.ids(), [1]);
        sleep(SECOND).await;
        assert!(world.ids().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn objects_that_are_not_due_cost_nothing_also_after_an_election() {
    let mut costs = Vec::new();
    for waiting in [1, 1_000] {
        let mut world = World::new(Plan::none());
        let start = world.clock.now();
        world
            .put((1..=waiting).map(|id| session(id, Some(start + HOUR + Duration::from_secs(id)))));
        let last = Arc::clone(world.store.view().get::<Session>(&waiting).unwrap());
        let (references, task) = (
            Arc::strong_count(&last),
            tokio::spawn(expire::<Session, _>(&world.store)),
        );
        sleep(SECOND * 5 / 2).await;
        world.depose(DropOutcome::Aborted);
        world.elect();
        sleep(SECOND * 5 / 2).await;
        assert_eq!(Arc::strong_count(&last), references);

        // An object that comes before all others is deleted on time, and not at the next look at the clock.
        world.put([session(0, Some(world.clock.now() + SECOND / 10))]);
        sleep(SECOND / 5).await;
        assert_eq!(world.ids().len() as u64, waiting);
        costs.push((
            world.clock_reads.load(Ordering::Relaxed),
            world.store.stats().transactions,
        ));
        world.store.close();
        assert_eq!(task.await.unwrap(), WatchEnd::Closed);
    }
    assert!(costs[0] == costs[1] && costs[0].0 < 30, "{costs:?}");
}

#[tokio::test(start_paused = true)]
async fn large_objects_expire_one_at_a_time() {
    let world = World::new(Plan::none());
    for id in 0..3 {
        let text = "x".repeat(800_000);
        world.put([Session {
            text,
            ..session(id, Some(world.clock.now()))
        }]);
    }
    tokio::spawn(expire::<Session, _>(&world.store));
    sleep(SECOND / 10).await;
    assert_eq!((world.ids(), world.store.stats().transactions), (vec![], 6));
}

#[tokio::test(start_paused = true)]
async fn an_object_that_cannot_be_deleted_does_not_keep_the_others() {
    let world = World::new(Plan::none());
    let start = world.clock.now();
    let at = |id: u64| session(id, Some(start + Duration::from_secs(id / 10)));
    world.put((0..30).map(|id| Session {
        is_protected: id == 1,
        ..at(id)
    }));
    tokio::spawn(expire::<Session, _>(&world.store));
    sleep(4 * SECOND).await;
    assert_eq!(world.ids(), [1]);
    world.put([at(1)]);
    sleep(2 * SECOND).await;
    assert_eq!(world.ids(), [0; 0]);
}

/// Returns a session that refers to others without `cascade`.
fn user(id: u64, until: Option<SystemTime>, uses: impl IntoIterator<Item = u64>) -> Session {
    Session {
        uses: uses.into_iter().collect(),
        ..session(id, until)
    }
}

/// Regression: each object that stayed took a transaction of its own, every second.
#[tokio::test(start_paused = true)]
async fn ten_thousand_objects_in_use_take_few_transactions_and_keep_no_other() {
    let world = World::new(Plan::none());
    let start = world.clock.now();
    world.put((0..10_000).map(|id| session(id, Some(start))));
    world.put([user(10_000, None, 0..10_000)]);
    world.put((20_000..20_010).map(|id| session(id, Some(start + SECOND / 2))));
    // Each transaction reads the clock.
    let before = world.clock_reads.load(Ordering::Relaxed);
    let mut events = world.store.watch(Watch::table::<Session>());
    tokio::spawn(expire::<Session, _>(&world.store));
    sleep(SECOND * 3 / 2).await;
    let reads = world.clock_reads.load(Ordering::Relaxed) - before;
    assert!(reads < 100, "{reads}");
    let portions = iter::from_fn(|| events.try_recv().ok()).map(|batch| batch.iter().count());
    assert_eq!(portions.collect::<Vec<_>>(), [4, 4, 2]);
    assert_eq!(world.ids(), (0..=10_000).collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn a_chain_expires_at_once_in_either_order_and_a_cycle_stays() {
    for is_reversed in [false, true] {
        let world = World::new(Plan::none());
        let start = world.clock.now();
        let until = |id: u64| start - Duration::from_secs(if is_reversed { id } else { 100 - id });
        world.put((0..50).map(|id| user(id, Some(until(id)), id.checked_sub(1))));
        let cycle = [(60, None), (61, Some(60)), (60, Some(61))];
        world.put(cycle.map(|(id, uses)| user(id, Some(start - HOUR), uses)));
        tokio::spawn(expire::<Session, _>(&world.store));
        sleep(SECOND / 10).await;
        assert_eq!(world.ids(), [60, 61]);
    }
}

/// Regression: each object of a chain that could not go at once walked its whole cascade.
#[test]
fn a_chain_with_cascade_takes_work_in_proportion_to_its_length() {
    // What follows the chain: nothing, a reference, a protected object, and a cascade that is too large.
    for end in 0..4 {
        for order in [1, 100_003 - 1, 7_919] {
            let [short, long] = [30, 120].map(|length| work_for_a_chain(length, order, end));
            assert!(long < 6 * short, "{end}, {order}: {short}, {long}");
        }
    }
}

/// Returns the bytes that one attempt allocates. `order` shuffles the times.
fn work_for_a_chain(length: u64, order: u64, end: u8) -> u64 {
    let mut runtime = Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    let (_context, last) = (runtime.enter(), length - 1);
    let world = World::few_changes();
    let put = |id, until, owner| {
        world.put([Session {
            owner,
            ..session(id, until)
        }]);
    };
    for id in 0..length {
        let age = Duration::from_millis(id * order % 100_003);
        put(id, Some(world.clock.now() - age), id.checked_sub(1));
    }
    match end {
        1 => world.put([user(length, None, [last])]),
        2 => world.put([Session {
            is_protected: true,
            owner: Some(last),
            ..session(length, None)
        }]),
        3 => (length..length + 8).for_each(|id| put(id, None, Some(last))),
        _ => {}
    }
    let objects = world.ids().len();
    tokio::spawn(expire::<Session, _>(&world.store));
    let work = allocation_counter::measure(|| runtime.block_on(sleep(SECOND / 2)));
    assert_eq!(
        world.ids().len(),
        if matches!(end, 0 | 3) { 0 } else { objects }
    );
    work.bytes_total
}

/// One log refuses the cascade for its bytes, and only then tells its limit. In the other store, the cascade has one change too many.
#[tokio::test(start_paused = true)]
async fn a_cascade_of_any_size_expires() {
    for (world, size) in [
        (World::minimal(Plan::none()), 10),
        (World::minimal(Plan::none()), 100),
        (World::few_changes(), 8),
    ] {
        let start = world.clock.now();
        world.put((0..4).map(|id| session(id, Some(start))));
        let part = |id, owner| Session {
            owner: Some(owner),
            text: "x".repeat(200),
            ..session(id, None)
        };
        world.put([part(9, 2)]);
        (10..10 + size).for_each(|id| world.put([part(id, 1)]));
        tokio::spawn(expire::<Session, _>(&world.store));
        sleep(SECOND / 10).await;
        assert_eq!(world.ids(), [0; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_extension_during_a_sweep_saves_its_object() {
    let world = World::new(Plan::script([Fault::None, Fault::Hold]));
    let start = world.clock.now();
    world.put((0..10).map(|id| Session {
        is_protected: id == 0,
        ..session(id, Some(start))
    }));
    tokio::spawn(expire::<Session, _>(&world.store));
    sleep(SECOND / 10).await;
    assert_eq!(world.log.held(), 1);
    let extended = session(9, Some(start + HOUR));
    let extension = world.store.submit(|tx| tx.upsert(extended));
    world.log.release();
    extension.await.unwrap();
    sleep(SECOND / 10).await;
    assert_eq!(world.ids(), [0, 9]);
}

/// An expired object goes with its cascade, unless that has a protected object, or an object outside of it refers to it.
async fn expire_a_random_graph(seed: u64) {
    let (mut random, world) = (Random::new(seed), World::minimal(Plan::none()));
    // Then at most two objects fit into a transaction.
    let text = "x".repeat(if seed.is_multiple_of(2) { 700 } else { 0 });
    let start = world.clock.now();
    let mut staying = Vec::new();
    for id in 0..40 {
        let until = (!random.one_in(5)).then(|| start + SECOND * 3 / (1 + id % 7));
        let id = u64::from(id);
        let uses: Vec<_> = (0..id).filter(|_| random.one_in(20)).collect();
        staying.push(Session {
            is_protected: random.one_in(12),
            text: text.clone(),
            owner: (0..id)
                .rev()
                .find(|_| !seed.is_multiple_of(3) && random.one_in(8)),
            ..user(id, until, uses)
        });
        world.put(staying.last().cloned());
    }
    let deletable = |all: &[Session], root: &Session| {
        let mut doomed = BTreeSet::from([root.id]);
        for one in all {
            doomed.extend(one.owner.filter(|it| doomed.contains(it)).map(|_| one.id));
        }
        let refuses = |one: &Session| {
            if doomed.contains(&one.id) {
                one.is_protected
            } else {
                one.uses.iter().any(|id| doomed.contains(id))
            }
        };
        (root.until.is_some() && !all.iter().any(refuses)).then_some(doomed)
    };
    while let Some(doomed) = staying.iter().find_map(|root| deletable(&staying, root)) {
        staying.retain(|one| !doomed.contains(&one.id));
    }
    tokio::spawn(expire::<Session, _>(&world.store));
    sleep(20 * SECOND).await;
    assert_eq!(
        world.ids(),
        staying.iter().map(|one| one.id).collect::<Vec<_>>()
    );
}

#[test]
fn exactly_the_objects_stay_that_something_keeps() {
    for_each_seed("cargo test --workspace --test service expiry", 12, |seed| {
        let mut runtime = Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(expire_a_random_graph(seed));
    });
}

/// Regression: a full disk refused all renewals, but took the deletions. So did a hanging disk with many writes in flight.
#[tokio::test(start_paused = true)]
async fn no_session_ends_while_only_the_log_keeps_it_from_being_renewed() {
    const LIFETIME: Duration = Duration::from_secs(15);
    let full = AbortReason::NoSpace {
        path: "data".to_owned(),
        bytes: 1,
    };
    // The renewals come every 5 s, and the outage lasts for 40 s.
    for (faults, other_writes) in [
        (vec![Fault::Refuse(full); 8], 0),
        (vec![Fault::Hold], 1_200),
    ] {
        let plan = Plan::script(iter::once(Fault::None).chain(faults));
        let log = Arc::new(Faulty::new(Loopback::new(), plan));
        let options = TestClock::new().store_options();
        let store = Store::<Sessions>::with_options(Arc::clone(&log), options).unwrap();
        tokio::spawn(expire_with_grace::<Session, _>(&store, LIFETIME));
        sleep(2 * LIFETIME).await;
        store
            .update(|tx| tx.create(session(0, Some(tx.now() + LIFETIME))))
            .unwrap();
        for id in 1..=other_writes {
            let store = store.clone();
            tokio::spawn(
                async move { store.update_async(|tx| tx.create(session(id, None))).await },
            );
        }
        for round in 0..12 {
            sleep(4 * SECOND).await;
            let renewal = store.update_async(|tx| {
                let until = Some(tx.now() + LIFETIME);
                tx.modify::<Session>(&0, |it| it.until = until)
            });
            _ = tokio::join!(timeout(SECOND, renewal), sleep(SECOND));
            if round == 7 {
                log.release();
            }
        }
        assert!(store.view().get::<Session>(&0).is_some(), "{other_writes}");
        sleep(3 * LIFETIME).await;
        assert!(store.view().get::<Session>(&0).is_none());
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_object_that_stays_is_a_problem() {
    let options = TestClock::new().store_options();
    let store = Store::<Sessions>::with_options(Loopback::new(), options).unwrap();
    tokio::spawn(expire::<Session, _>(&store));
    let protected = |until| Session {
        is_protected: true,
        ..session(0, until)
    };
    store
        .update(|tx| tx.create(protected(Some(tx.now()))))
        .unwrap();
    sleep(180 * SECOND).await;
    let problem = store.health().remove(0).details;
    assert!(
        problem.contains("`expiry/session`") && problem.contains("protected"),
        "{problem}"
    );
    store
        .update(|tx| tx.modify::<Session>(&0, |it| it.until = None))
        .unwrap();
    sleep(90 * SECOND).await;
    assert_eq!(store.health(), []);
}
