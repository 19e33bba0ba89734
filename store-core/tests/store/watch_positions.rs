//! Positions of watches, and resuming from them: epochs, old objects, bookmarks and query results.

use std::assert_matches;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{
    AbortReason, Accepted, Applied, Caller, Change, Cluster, Epoch, HistoryError, Incarnation, Key,
    Limits, LogHealth, Proposal, ProposalId, Proposer, Rejected, Replica, StartError, Term,
};
use store_core::internal::payload;
use store_core::{
    Event, Followed, NoBatch, Position, Query, Read, ResultChange, Store, StoreOptions,
    Subscription, Version, Watch, WatchEnd,
};

fn update(store: &LocalStore, id: &str, change: impl Fn(&mut Job)) {
    let done = store.update(|tx| {
        let mut job = (**tx.get::<Job>(&id.into()).expect("the job exists")).clone();
        change(&mut job);
        tx.update(job).map(drop)
    });
    done.expect("the update is allowed");
}

/// Returns the version and the number of events of each batch that has arrived.
fn drain(events: &mut Subscription<Runner>) -> Vec<(u64, usize)> {
    std::iter::from_fn(|| events.try_recv().ok())
        .map(|batch| (batch.version().get(), batch.events().len()))
        .collect()
}

fn compacted(error: &HistoryError) -> (u64, u64, u64, Epoch) {
    let HistoryError::Compacted {
        asked,
        oldest,
        current,
        epoch,
        ..
    } = error
    else {
        panic!("{error}")
    };
    (asked.get(), oldest.get(), current.get(), *epoch)
}

#[test]
fn a_watch_resumes_from_a_position_of_this_history() {
    let store = store();
    let (view, mut events) = store.view_and_watch(Watch::everything());
    create(&store, [job("a")]);
    create(&store, [job("b")]);
    let first = events.recv().unwrap();
    assert_eq!(first.position().version, Version::new(1));
    assert_eq!(first.position(), {
        let version = Version::new(1);
        let epoch = store.view().epoch();
        Position { epoch, version }
    });
    for (from, expected) in [
        (view.position(), vec![(1, 1), (2, 1)]),
        (first.position(), vec![(2, 1)]),
        (store.view().position(), vec![]),
    ] {
        let mut again = store.watch_from(from, Watch::everything()).unwrap();
        assert_eq!(drain(&mut again), expected, "{from}");
    }
}

/// A restore keeps counting versions. So a version from before the restore would otherwise be resumed in the history of a
/// different state.
#[test]
fn a_position_from_before_a_restore_is_compacted() {
    let store = store();
    create(&store, [job("a")]);
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    create(&store, [job("b")]);
    let before = store.view().position();
    let mut live = store.watch(Watch::everything());

    store.restore(&saved[..]).unwrap();
    create(&store, [job("c")]);
    let now = store.view().position();
    assert_ne!(now.epoch, before.epoch);

    let gone = store.watch_from(before, Watch::everything()).unwrap_err();
    assert_eq!(compacted(&gone), (2, 2, 4, now.epoch));
    // A watcher that stayed connected during the restore knows the new epoch.
    let restored = live.recv().unwrap();
    assert_eq!(restored.version(), Version::new(3));
    assert_eq!(restored.position().epoch, now.epoch);
    let mut again = store
        .watch_from(restored.position(), Watch::everything())
        .unwrap();
    assert_eq!(drain(&mut again), [(4, 1)]);
}

#[test]
fn a_bare_version_is_resumed_across_a_restore_only_on_request() {
    let store = store();
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    create(&store, [job("a")]);
    create(&store, [job("b")]);
    let restored = store.restore(&saved[..]).unwrap();
    create(&store, [job("c")]);
    let epoch = store.view().epoch();
    for version in 0..restored.get() {
        let version = Version::new(version);
        let gone = store
            .position_of(version)
            .and_then(|at| store.watch_from(at, Watch::everything()));
        let expected = (version.get(), restored.get(), 4, epoch);
        assert_eq!(compacted(&gone.unwrap_err()), expected);
    }
    let mut within = store
        .position_of(restored)
        .and_then(|at| store.watch_from(at, Watch::everything()))
        .unwrap();
    assert_eq!(drain(&mut within), [(4, 1)]);
    let before = restored.previous().unwrap();
    let mut through = store.watch_from(before, Watch::everything()).unwrap();
    assert_eq!(drain(&mut through), [(3, 2), (4, 1)]);
}

/// Also if the other history is longer: its version is not "ahead", it belongs to a different history.
#[test]
fn a_position_from_another_store_is_compacted() {
    let (one, other) = (store(), store());
    for id in ["a", "b", "c"] {
        create(&other, [job(id)]);
    }
    create(&one, [job("a")]);
    let mut elsewhere = other.view().position();
    elsewhere.epoch = elsewhere.epoch.next();
    let gone = one.watch_from(elsewhere, Watch::everything()).unwrap_err();
    assert_eq!(compacted(&gone), (3, 0, 1, one.view().epoch()));
}

/// The old object is unknown only if it was written before the oldest entry of the log.
#[test]
fn updates_resumed_from_the_log_have_old_objects() {
    let store = store();
    create(&store, [job("a"), job("b")]);
    for priority in 1..=2 {
        update(&store, "a", |job| job.priority = priority);
        update(&store, "b", |job| job.priority = 10 * priority);
    }
    create(&store, [job("c")]);
    let olds = |oldest, from| {
        let store = Recoded::of(&store).reaching_back_to(oldest).open();
        let mut events = store
            .watch_from(Version::new(from), Watch::everything().with_old_objects())
            .unwrap();
        let mut olds = Vec::new();
        while let Ok(batch) = events.try_recv() {
            olds.extend(
                batch
                    .iter()
                    .map(|event| event.old().map(|old| old.of::<Job>().unwrap().priority)),
            );
        }
        olds
    };
    let all = [None, None, Some(0), Some(0), Some(1), Some(10), None];
    assert_eq!(olds(0, 0), all);
    // The requested range does not contain the old objects, but earlier entries of the log do.
    assert_eq!(olds(0, 3), all[4..]);
    assert_eq!(olds(1, 4), all[5..]);
    assert_eq!(olds(2, 3), [None, Some(10), None]);
}

/// After a restart, the log contains encoded events, without old objects.
#[test]
fn updates_from_a_log_on_disk_have_old_objects() {
    let encoded_log = store();
    create(&encoded_log, [job("a")]);
    update(&encoded_log, "a", |job| job.tags = vec!["red".into()]);
    update(&encoded_log, "a", |job| job.tags = vec!["blue".into()]);
    update(&encoded_log, "a", |job| job.tags = Vec::new());
    let store = Recoded::of(&encoded_log).open();
    let mut red = store
        .watch_from(Version::new(2), Watch::query(BY_TAG.eq("red")))
        .unwrap();
    let batch = red.recv().unwrap();
    assert_eq!(batch.version(), Version::new(3));
    let query = BY_TAG.eq("red");
    let results: Vec<_> = batch.results(&query).collect();
    let [
        ResultChange::Left {
            old: Some(old),
            new: Some(new),
        },
    ] = results[..]
    else {
        panic!("{results:?}")
    };
    assert_eq!((&old.tags[0][..], &new.tags[0][..]), ("red", "blue"));
    assert_eq!(red.try_recv().unwrap_err(), NoBatch::Empty);
}

/// A log whose entries were encoded and decoded.
struct Recoded {
    log: Vec<Proposal>,
    oldest: Version,
}

impl Recoded {
    fn of(store: &LocalStore) -> Self {
        let mut events = store
            .watch_from(Version::ZERO, Watch::everything())
            .unwrap();
        let mut log = Vec::new();
        while let Ok(batch) = events.try_recv() {
            let mut bytes = Vec::new();
            payload(batch.events().to_vec()).encode(&mut bytes);
            log.push(Proposal {
                id: ProposalId {
                    term: Term::new(1),
                    incarnation: Incarnation::ZERO,
                    version: batch.version(),
                },
                epoch: batch.position().epoch,
                payload: Arc::new(bytes) as _,
            });
        }
        let oldest = Version::ZERO;
        Self { log, oldest }
    }

    fn reaching_back_to(mut self, version: u64) -> Self {
        self.oldest = Version::new(version);
        self
    }

    /// Opens a store on this log. Its history holds only the last transaction.
    fn open(self) -> Store<Runner> {
        let mut options = options();
        options.history_changes_max = 1;
        Store::with_options(self, options).unwrap()
    }
}

impl Proposer for Recoded {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        for proposal in &self.log {
            assert_eq!(replica.apply(proposal.clone()), Applied::Accepted);
        }
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        let reason = AbortReason::Stopped;
        Err(Rejected { proposal, reason })
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        _: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        if after < self.oldest {
            return Err(HistoryError::Compacted {
                asked: after,
                asked_epoch: Epoch::ZERO,
                oldest: self.oldest,
                current: through,
                epoch: Epoch::ZERO,
            });
        }
        let changes = self.log.iter().map(|proposal| Change {
            version: proposal.id.version,
            epoch: proposal.epoch,
            payload: proposal.payload.clone(),
        });
        Ok(changes
            .filter(|change| change.version > after && change.version <= through)
            .collect())
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: None,
            encodes_payloads: true,
            is_read_replica: false,
            process: None,
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth::default()
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    fn stop(&self) {}
}

#[test]
fn a_result_updated_by_its_changes_equals_the_query() {
    let store = store();
    let query = || BY_TAG.eq("red").or(BY_PRIORITY.range(&5..));
    create(&store, [job("a"), job("b")]);
    update(&store, "b", |job| job.priority = 9);
    let (view, mut events) = store.view_and_watch(Watch::query(query()));
    let mut result: BTreeMap<String, Job> = view
        .find(query())
        .map(|job| (job.id.clone(), (**job).clone()))
        .collect();

    let red = |job: &mut Job| job.tags = vec!["red".into()];
    update(&store, "a", red);
    update(&store, "a", |job| job.priority = 1);
    update(&store, "b", |job| job.priority = 0);
    update(&store, "b", |job| job.priority = 1);
    create(&store, [job("c")]);
    update(&store, "c", red);
    store.update(|tx| tx.delete::<Job>(&"c".into())).unwrap();

    let mut steps = Vec::new();
    while let Ok(batch) = events.try_recv() {
        let query = query();
        for change in batch.results(&query) {
            match change {
                ResultChange::Entered(new) => {
                    steps.push(format!("enters {}", new.id));
                    result.insert(new.id.clone(), (**new).clone());
                }
                ResultChange::Changed { new, .. } => {
                    steps.push(format!("changes {}", new.id));
                    result.insert(new.id.clone(), (**new).clone());
                }
                ResultChange::Left { old, new } => {
                    let left = old.or(new).unwrap();
                    let how = if new.is_some() {
                        "leaves"
                    } else {
                        "is deleted:"
                    };
                    steps.push(format!("{} {how}", left.id));
                    result.remove(&left.id);
                }
            }
        }
    }
    assert_eq!(
        steps,
        [
            "enters a",
            "changes a",
            "b leaves",
            "enters c",
            "c is deleted:"
        ]
    );
    let found: Vec<_> = store
        .view()
        .find(query())
        .map(|job| (**job).clone())
        .collect();
    assert_eq!(result.into_values().collect::<Vec<_>>(), found);
}

#[test]
fn an_idle_watch_gets_bookmarks() {
    let store = store();
    let mut idle = store.watch(Watch::table::<Worker>().with_bookmarks());
    let every = u64::from(Watch::<Runner>::BOOKMARKS_EVERY);
    let mut reported = Vec::new();
    for number in 0..3 * every {
        create(&store, [job(&format!("{number:04}"))]);
        reported.extend(drain(&mut idle));
    }
    assert_eq!(reported.len(), 3, "one per {every} commits: {reported:?}");
    assert!(reported.iter().all(|(_, events)| *events == 0));
    let gaps = reported.windows(2).map(|pair| pair[1].0 - pair[0].0);
    assert!(gaps.eq([every; 2]), "{reported:?}");
}

#[test]
fn progress_does_not_advance_while_events_are_buffered() {
    let store = store();
    let mut events = store.watch(Watch::object::<Job>(&"b".into()));
    assert_eq!(events.progress(), Some(Version::ZERO.into()));
    create(&store, [job("a")]);
    assert_eq!(events.progress(), Some(store.view().position()));
    create(&store, [job("b")]);
    assert_eq!(events.progress(), None);
    let received = events.recv().unwrap().position();
    create(&store, [job("c")]);
    let progress = events.progress().unwrap();
    assert!(progress.version > received.version);
    let mut resumed = store.watch_from(received, Watch::everything()).unwrap();
    assert_eq!(resumed.progress(), None, "the past waits");
    drain(&mut resumed);
    assert_eq!(resumed.progress(), Some(progress));
}

#[cfg(feature = "stream")]
#[test]
fn a_stream_reports_progress_like_its_subscription() {
    use std::pin::Pin;
    use std::task::{Context, Poll, Waker};

    use futures_core::Stream as _;

    let store = store();
    create(&store, [job("a")]);
    let resumed = store.watch_from(Version::ZERO, Watch::everything());
    let mut stream = resumed.unwrap().into_stream();
    assert_eq!(stream.progress(), None, "the past waits");
    let next = Pin::new(&mut stream).poll_next(&mut Context::from_waker(Waker::noop()));
    assert_matches!(next, Poll::Ready(Some(Ok(_))));
    assert_eq!(stream.progress(), Some(store.view().position()));
    create(&store, [job("b")]);
    assert_eq!(stream.progress(), None);
}

/// On a leader and a follower, with batches and restores, watchers receive the version of every commit and can resume
/// from it.
#[test]
fn every_commit_has_the_same_version_everywhere() {
    let leader = store();
    let log = Manual::new();
    let follower: Store<Runner> = Store::new(log.clone()).unwrap();
    log.replica().follow(None);
    let mut at_leader = leader.watch(Watch::everything());
    let mut at_follower = follower.watch(Watch::everything());
    create(&leader, [job("a")]);
    let mut saved = Vec::new();
    leader.save(&mut saved).unwrap();
    let report = leader.batch(|batch| {
        (0..450).try_for_each(|number| {
            batch.step(|tx| tx.create(job(&format!("{number:03}"))).map(drop))
        })
    });
    assert_eq!(report.unwrap().transactions, 3);
    leader.restore(&saved[..]).unwrap();

    for proposal in Recoded::of(&leader).log {
        assert_eq!(log.replica().apply(proposal), Applied::Accepted);
    }
    let reported = drain(&mut at_leader);
    assert_eq!(
        reported,
        [(1, 1), (2, 200), (3, 200), (4, 50), (5, 450)],
        "single commits, three steps of a batch, a restore"
    );
    assert_eq!(reported, drain(&mut at_follower));
    assert_eq!(leader.view().digest(), follower.view().digest());
    for from in 0..=5 {
        let resumed = |events: &mut Subscription<Runner>| drain(events).len();
        let from = Version::new(from);
        let mut again = leader.watch_from(from, Watch::everything()).unwrap();
        let mut there = follower.watch_from(from, Watch::everything());
        let left = resumed(&mut again);
        assert_eq!(left as u64, 5 - from.get());
        if let Ok(there) = &mut there {
            assert_eq!(resumed(there), left);
        }
    }
}

/// A follower installs a complete state instead of single entries. Its watches went on without a sign of the skipped transactions.
#[test]
fn an_installed_state_ends_a_watch_or_arrives_as_a_merged_batch() {
    let leader = store();
    let log = Manual::new();
    let follower: Store<Runner> = Store::new(log.clone()).unwrap();
    let mut jobs = follower.watch(Watch::table::<Job>().with_merged_batches());
    let of_d = Watch::object::<Job>(&"d".into()).with_bookmarks_every(1);
    let mut of_d = follower.watch(of_d.with_merged_batches());
    let mut follow = follower.follow(Watch::object::<Job>(&"d".into()));
    follow.recv().unwrap();
    let install = || {
        let mut saved = Vec::new();
        leader.save(&mut saved).unwrap();
        log.replica().restore(&mut &saved[..]).unwrap();
    };
    create(&leader, [job("a"), job("b")]);
    create(&leader, [job("c")]);
    install();
    let before = follower.view().position();
    let mut audit = follower.watch_from(before, Watch::table::<Job>()).unwrap();
    let mixed = [
        Watch::table::<Job>().with_merged_batches(),
        Watch::everything(),
    ];
    let mut stream = follower.watch(Watch::any_of(mixed)).into_stream();
    create(&leader, [job("d")]);
    leader.update(|tx| tx.delete::<Job>(&"d".into())).unwrap();
    install();
    assert_eq!(of_d.progress(), None, "it does not pass the gap unnoticed");
    create(&leader, [job("d")]);
    let fifth = Recoded::of(&leader).log.remove(4);
    assert_eq!(log.replica().apply(fifth), Applied::Accepted);

    let lagged = WatchEnd::Lagged {
        resume_from: before.version,
    };
    for _ in 0..2 {
        assert_eq!(audit.recv().unwrap_err(), lagged);
        assert_eq!(audit.progress(), None);
    }
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    let mut next =
        || futures_core::Stream::poll_next(std::pin::Pin::new(&mut stream), &mut context);
    assert_matches!(next(), std::task::Poll::Ready(Some(Err(end))) if end == lagged);
    assert_matches!(next(), std::task::Poll::Ready(None));

    let batches = |events: &mut Subscription<Runner>| {
        let batches = std::iter::from_fn(|| events.try_recv().ok());
        let told = batches.map(|batch| {
            (
                batch.version().get(),
                batch.events().len(),
                batch.is_merged(),
            )
        });
        told.collect::<Vec<_>>()
    };
    assert_eq!(
        batches(&mut jobs),
        [(2, 3, true), (4, 0, true), (5, 1, false)]
    );
    assert_eq!(
        batches(&mut of_d),
        [(2, 0, true), (4, 0, true), (5, 1, false)]
    );
    assert_matches!(follow.recv(), Ok(Followed::Snapshot(_)));

    // The history does not lead through the gap.
    follower
        .watch_from(before, Watch::everything())
        .unwrap_err();
    let mut follow = follower.follow(Watch::everything()).after(before);
    assert_matches!(follow.recv(), Ok(Followed::Snapshot(_)));
    let after = follower.watch_from(Version::new(4), Watch::everything());
    assert_eq!(batches(&mut after.unwrap()), [(5, 1, false)]);
}

#[test]
fn an_event_returns_its_object() {
    let store = store();
    let mut events = store.watch(Watch::query(Query::<Job>::key_prefix("b")));
    create(&store, [job("a"), job("bb"), job("bc")]);
    let batch = events.recv().unwrap();
    let keys: Vec<_> = batch
        .iter()
        .map(|event| match event {
            Event::Created(job) => &job.of::<Job>().unwrap().id[..],
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(keys, ["bb", "bc"]);
}

#[tokio::test]
async fn recv_async_returns_past_and_new_batches_and_the_end_even_after_a_cancellation() {
    let options = StoreOptions {
        history_changes_max: 1,
        ..StoreOptions::default()
    };
    let store = LocalStore::with_options(proposer::Loopback::new(), options).unwrap();
    // The log is read in parts of 4 MiB.
    for id in 1..=7 {
        let tags = vec!["x".repeat(500); 2_000];
        create(
            &store,
            [Job {
                tags,
                ..job(&id.to_string())
            }],
        );
    }
    let mut changes = store
        .watch_from(Version::ZERO, Watch::everything())
        .unwrap();
    let mut yields = 0;
    for version in 1..=7 {
        let first = pin!(changes.recv_async()).poll(&mut Context::from_waker(Waker::noop()));
        yields += usize::from(first.is_pending());
        let batch = match first {
            Poll::Ready(batch) => batch,
            Poll::Pending => changes.recv_async().await,
        };
        assert_eq!(batch.unwrap().version().get(), version);
    }
    assert!(yields > 0, "it yields between the parts");
    let cancelled = pin!(changes.recv_async()).poll(&mut Context::from_waker(Waker::noop()));
    assert!(cancelled.is_pending());
    // This runtime has one thread, so the writer runs only while the receiver waits.
    tokio::spawn(async move {
        create(&store, [job("c")]);
        store.close();
    });
    assert_eq!(changes.recv_async().await.unwrap().version().get(), 8);
    assert_eq!(changes.recv_async().await.unwrap_err(), WatchEnd::Closed);
}

#[test]
fn following_after_a_higher_position_of_another_history_begins_with_a_snapshot() {
    let store = store();
    create(&store, [job("a")]);
    let mut changes = store
        .follow(Watch::everything())
        .after("9@7".parse::<Position>().unwrap());
    let first = pin!(changes.recv_async()).poll(&mut Context::from_waker(Waker::noop()));
    assert_matches!(first, Poll::Ready(Ok(Followed::Snapshot(_))));
}
