//! Watches that resume from the log: the past is read part by part, as the watcher takes it, and joins what is committed meanwhile.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread;

use crate::support::typed;
use crate::support::*;
use proposer::{
    Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, Loopback, Proposal,
    Proposer, Rejected, Replica, StartError,
};
use store_core::DynObject;
use store_core::{
    Event, Followed, NoBatch, Position, Query, Read as _, ResultChange, Store, Subscription,
    Version, Watch, WatchEnd,
};

/// A log that gives two transactions at once, as they are when they are read from disk, and tells how often it was asked.
#[derive(Default)]
struct Parted {
    inner: Loopback,
    parts: AtomicUsize,
    /// What it was compacted to.
    oldest: AtomicU64,
    /// Whether it stores payloads as on a full disk.
    shortens: AtomicBool,
}

impl Proposer for Parted {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.inner.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        self.inner.propose(proposal, caller)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        let mut through = through;
        if bytes_max < usize::MAX {
            self.parts.fetch_add(1, Ordering::Relaxed);
            through = through.min(after.next().next());
        }
        let oldest = Version::new(self.oldest.load(Ordering::Relaxed));
        if after < oldest {
            return Err(HistoryError::Compacted {
                asked: after,
                asked_epoch: proposer::Epoch::ZERO,
                oldest,
                current: through,
                epoch: proposer::Epoch::ZERO,
            });
        }
        let mut changes = self.inner.history(after, through, bytes_max)?;
        for Change { payload, .. } in &mut changes {
            let mut bytes = Vec::new();
            match payload.shortened() {
                Some(short) if self.shortens.load(Ordering::Relaxed) => short.encode(&mut bytes),
                _ => payload.encode(&mut bytes),
            }
            *payload = Arc::new(bytes);
        }
        Ok(changes)
    }

    fn limits(&self) -> Limits {
        self.inner.limits()
    }

    fn health(&self) -> LogHealth {
        self.inner.health()
    }

    fn key(&self) -> Option<Key> {
        self.inner.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.inner.cluster()
    }

    fn stop(&self) {
        self.inner.stop();
    }
}

/// A store that remembers one transaction, of ten: a job is created, and its priority rises from 1 to 9.
fn ten() -> (Store<Runner>, Arc<Parted>) {
    let log = Arc::new(Parted::default());
    let mut options = options();
    options.history_changes_max = 1;
    let store = Store::with_options(Arc::clone(&log), options).unwrap();
    store.update(|tx| tx.create(job("a")).map(drop)).unwrap();
    (1..10).for_each(|priority| rise_to(&store, priority));
    (store, log)
}

fn rise_to(store: &Store<Runner>, priority: i64) {
    let done = store.update(|tx| {
        let mut job = (**tx.get::<Job>(&"a".into()).unwrap()).clone();
        job.priority = priority;
        tx.update(job).map(drop)
    });
    done.unwrap();
}

/// The version of a batch, and what the job's priority was before, and is.
fn told(batch: &store_core::EventBatch<Runner>) -> (u64, Option<i64>, i64) {
    let [event] = batch.events() else {
        panic!("{batch:?}")
    };
    let priority = |job: &DynObject| job.of::<Job>().unwrap().priority;
    let old = event.old().map(priority);
    (batch.version().get(), old, priority(event.object()))
}

fn take(events: &mut Subscription<Runner>, count: usize) -> Vec<(u64, Option<i64>, i64)> {
    (0..count)
        .map(|_| told(&events.try_recv().unwrap()))
        .collect()
}

/// What the transactions after one are told as.
fn expected(after: u64, through: u64) -> Vec<(u64, Option<i64>, i64)> {
    let priority = |version: u64| i64::try_from(version).unwrap() - 1;
    (after + 1..=through)
        .map(|version| {
            let old = (version > 1).then(|| priority(version) - 1);
            (version, old, priority(version))
        })
        .collect()
}

fn with_old_objects() -> Watch<Runner> {
    Watch::everything().with_old_objects()
}

/// Returns the same transactions as they come from the log by default.
fn without_old_objects(after: u64, through: u64) -> Vec<(u64, Option<i64>, i64)> {
    let told = expected(after, through).into_iter();
    told.map(|(version, _, new)| (version, None, new)).collect()
}

/// Each resumed watch decoded the whole log before its first event, and kept a copy of each object.
#[test]
fn a_watch_that_its_keys_decide_reads_nothing_before_its_position() {
    let (store, log) = ten();
    let events = store.watch_from(Version::new(6), Watch::table::<Job>());
    assert_eq!(take(&mut events.unwrap(), 2), without_old_objects(6, 8));
    assert_eq!(log.parts.load(Ordering::Relaxed), 1);
}

/// All that the log held behind the position was read into memory before the watch began.
#[test]
fn the_past_is_read_in_parts_as_it_is_taken() {
    let (store, log) = ten();
    let parts = || log.parts.load(Ordering::Relaxed);
    let mut events = store
        .watch_from(Version::ZERO, Watch::everything())
        .unwrap();
    assert_eq!(parts(), 1);
    assert_eq!(take(&mut events, 2), without_old_objects(0, 2));
    assert_eq!((parts(), events.progress()), (1, None));
    assert_eq!(take(&mut events, 1), without_old_objects(2, 3));
    assert_eq!(parts(), 2);
    // What is committed meanwhile comes in its turn, once.
    rise_to(&store, 10);
    rise_to(&store, 11);
    assert_eq!(take(&mut events, 8), without_old_objects(3, 11));
    rise_to(&store, 12);
    assert_eq!(take(&mut events, 1), without_old_objects(11, 12));
    assert_eq!(take(&mut events, 1), expected(12, 13));
    assert_eq!(events.try_recv().unwrap_err(), NoBatch::Empty);
    assert_eq!(events.progress(), Some(store.view().position()));
    rise_to(&store, 13);
    assert_eq!(take(&mut events, 1), expected(13, 14));
}

/// What an update replaced is known from any earlier part, and from what the log holds before the position.
#[test]
fn old_objects_come_from_earlier_parts() {
    let (store, log) = ten();
    for after in 0..10 {
        let events = store.watch_from(Version::new(after), with_old_objects());
        let left = usize::try_from(10 - after).unwrap();
        assert_eq!(take(&mut events.unwrap(), left), expected(after, 10));
    }
    log.oldest.store(3, Ordering::Relaxed);
    let events = store.watch_from(Version::new(3), with_old_objects());
    let mut unknown = expected(3, 10);
    unknown[0].1 = None;
    assert_eq!(take(&mut events.unwrap(), 7), unknown);
}

/// On a full disk, the log stores only the key of a deleted object.
#[test]
fn a_deleted_object_comes_from_earlier_entries_if_the_log_has_only_its_tombstone() {
    let (store, log) = ten();
    log.shortens.store(true, Ordering::Relaxed);
    store
        .update(|tx| tx.delete::<Job>(&"a".into()).map(drop))
        .unwrap();
    store.update(|tx| tx.create(job("b")).map(drop)).unwrap();
    for after in 0..11 {
        let events = store.watch_from(Version::new(after), Watch::everything());
        let mut events = events.unwrap();
        take(&mut events, usize::try_from(10 - after).unwrap());
        assert_eq!(take(&mut events, 1), [(11, None, 9)]);
    }
    // The object was last written before the log begins.
    log.oldest.store(10, Ordering::Relaxed);
    let watch_from = |version| store.watch_from(Version::new(version), Watch::everything());
    let gone = watch_from(10).map(drop);
    assert!(
        matches!(gone, Err(HistoryError::Compacted { asked, oldest, .. }) if (asked.get(), oldest.get()) == (10, 11)),
        "{gone:?}"
    );
    assert_eq!(
        watch_from(11).unwrap().try_recv().unwrap().version().get(),
        12
    );
}

/// Returns a store whose log begins after version 1, which gives job `a` to worker `old`. Versions 2 and 3 create other jobs, version 4
/// changes job `a`, and version 5 is in memory.
fn without_the_old_object(change: impl Fn(&Store<Runner>)) -> Store<Runner> {
    let log = Arc::new(Parted::default());
    let mut options = options();
    options.history_changes_max = 1;
    let store = Store::with_options(Arc::clone(&log), options).unwrap();
    let worker = Some("old".to_owned());
    for job in [Job { worker, ..job("a") }, job("b"), job("c")] {
        create(&store, [job]);
    }
    change(&store);
    create(&store, [job("d")]);
    log.oldest.store(1, Ordering::Relaxed);
    log.shortens.store(true, Ordering::Relaxed);
    store
}

fn move_to_worker_new(store: &Store<Runner>) {
    let moved =
        store.update(|tx| tx.modify::<Job>(&"a".into(), |job| job.worker = Some("new".into())));
    moved.unwrap();
}

/// Returns whether a watch receives version 4, or `None` if it cannot tell. Checks that all ways of resuming agree.
fn receives_the_change(store: &Store<Runner>, watch: &Watch<Runner>) -> Option<bool> {
    let receives = |events: &mut Subscription<Runner>| loop {
        match events.try_recv() {
            Ok(batch) if batch.version().get() == 4 => return Some(true),
            Ok(_) => {}
            Err(NoBatch::Empty) => return Some(false),
            Err(NoBatch::Ended(end)) => {
                let resume_from = Version::new(3);
                assert_eq!(end, WatchEnd::Lagged { resume_from });
                return None;
            }
        }
    };
    // The change is in the second part of the log.
    let told = receives(&mut store.watch_from(Version::new(1), watch.clone()).unwrap());
    // It is in the first part.
    match store
        .position_of(Version::new(3))
        .and_then(|at| store.watch_from(at, watch.clone()))
    {
        Ok(mut events) => assert!(told.is_some() && receives(&mut events) == told),
        Err(HistoryError::Compacted { oldest, .. }) => assert_eq!((told, oldest.get()), (None, 4)),
        Err(error) => panic!("{error}"),
    }
    let mut follow = store
        .follow(watch.clone().with_bookmarks())
        .after(Position::from(Version::new(1)));
    let followed = loop {
        match follow.recv().unwrap() {
            Followed::Snapshot(_) => break None,
            Followed::Changes(batch) if batch.version().get() < 4 => {}
            Followed::Changes(batch) => break Some(!batch.events().is_empty()),
        }
    };
    assert_eq!(followed, told);
    told
}

/// An update whose old object was unknown matched every query, so a watch of one tenant received the objects of others.
#[test]
fn a_watch_never_guesses_whether_an_unknown_old_object_matched() {
    let store = without_the_old_object(move_to_worker_new);
    let (key, of) = (Query::<Job>::key_prefix, |worker| BY_WORKER.eq(worker));
    let (query, jobs) = (Watch::query, Watch::table::<Job>);
    let had_a_worker = |event: &Event| matches!(event.old().map(typed), Some(AnyObject::Job(job)) if job.worker.is_some());
    let cases = [
        (query(of("other")), None),
        (query(of("old")), None),
        (query(of("new")), Some(true)),
        (
            query(Query::all().filter(|job: &Job| job.priority > 0)),
            None,
        ),
        (query(Query::all().and_not(of("new"))), None),
        (jobs(), Some(true)),
        (Watch::table::<Worker>(), Some(false)),
        (query(key("a")), Some(true)),
        (query(key("b")), Some(false)),
        (query(of("old").and(key("b"))), Some(false)),
        (query(of("old").and(key("a"))), None),
        (query(of("old").and_not(key("a"))), Some(false)),
        (query(of("old").or(key("b"))), None),
        (Watch::any_of([query(of("other")), query(key("b"))]), None),
        (
            Watch::any_of([query(of("other")), query(key("a"))]),
            Some(true),
        ),
        (jobs().filter(had_a_worker), None),
        (query(key("b")).filter(had_a_worker), Some(false)),
        (query(of("other")).filter(|_| true), None),
        (query(of("other")).filter_ignoring_old(|_| true), None),
        (
            query(of("other")).filter_ignoring_old(|_| false),
            Some(false),
        ),
    ];
    for (case, (watch, expected)) in cases.iter().enumerate() {
        assert_eq!(receives_the_change(&store, watch), *expected, "case {case}");
    }
}

#[test]
fn a_tombstone_stops_only_the_watches_that_may_want_its_object() {
    let store = without_the_old_object(|store| {
        store.update(|tx| tx.delete::<Job>(&"a".into())).unwrap();
    });
    let cases = [
        (Watch::table::<Job>(), None),
        (Watch::query(BY_WORKER.eq("old")), None),
        (Watch::table::<Job>().filter_ignoring_old(|_| false), None),
        (Watch::object::<Job>(&"a".into()), None),
        (Watch::object::<Job>(&"b".into()), Some(false)),
        (Watch::table::<Worker>(), Some(false)),
    ];
    for (case, (watch, expected)) in cases.iter().enumerate() {
        assert_eq!(receives_the_change(&store, watch), *expected, "case {case}");
    }
}

/// A server may watch the whole table, and compute the result of each client's query.
#[test]
fn the_changes_of_a_result_show_no_object_that_may_never_have_been_in_it() {
    let store = without_the_old_object(move_to_worker_new);
    let events = store.watch_from(Version::new(3), Watch::table::<Job>());
    let batch = events.unwrap().recv().unwrap();
    let (other, new) = (BY_WORKER.eq("other"), BY_WORKER.eq("new"));
    assert!(matches!(
        batch.results(&other).next(),
        Some(ResultChange::Left {
            old: None,
            new: None
        })
    ));
    assert!(matches!(
        batch.results(&new).next(),
        Some(ResultChange::Entered(_))
    ));
    assert_eq!(batch.results(&Query::<Job>::key_prefix("b")).count(), 0);
}

/// A watch that went from the log to memory and back to the log took its old objects from before the part in memory.
#[test]
fn old_objects_are_right_after_a_part_from_memory() {
    let (store, _log) = ten();
    store.pack_history(Version::new(10));
    let events = store.watch_from(Version::new(8), with_old_objects());
    let mut events = events.unwrap();
    assert_eq!(take(&mut events, 2), expected(8, 10));
    rise_to(&store, 10);
    rise_to(&store, 11);
    assert_eq!(take(&mut events, 2), expected(10, 12));
}

/// The log was compacted before a slow watcher had taken what it held: it resumes, and learns how far back it can.
#[test]
fn a_watcher_that_compaction_overtakes_has_fallen_behind() {
    let (store, log) = ten();
    let mut events = store.watch_from(Version::ZERO, with_old_objects()).unwrap();
    log.oldest.store(8, Ordering::Relaxed);
    let resume_from = Version::new(2);
    assert_eq!(take(&mut events, 2), expected(0, 2));
    let end = WatchEnd::Lagged { resume_from };
    for _ in 0..2 {
        assert_eq!(events.recv().unwrap_err(), end);
        assert_eq!(events.try_recv().unwrap_err(), NoBatch::Ended(end.clone()));
    }
    assert_eq!(events.progress(), None);
    let gone = store.watch_from(resume_from, with_old_objects());
    assert!(
        matches!(gone, Err(HistoryError::Compacted { asked, oldest, .. })
            if (asked, oldest.get()) == (resume_from, 8)),
        "{gone:?}"
    );
}

/// Regression: the error named the oldest version of the log, although memory reached further back.
#[test]
fn the_error_names_the_oldest_version_from_which_a_watch_works() {
    for (in_memory, log_begins) in [(1, 4), (6, 4), (6, 9), (3, 10)] {
        let log = Arc::new(Parted::default());
        let mut options = options();
        options.history_changes_max = in_memory;
        let store = Store::with_options(Arc::clone(&log), options).unwrap();
        store.update(|tx| tx.create(job("a")).map(drop)).unwrap();
        (1..10).for_each(|priority| rise_to(&store, priority));
        log.oldest.store(log_begins, Ordering::Relaxed);
        let watch = |from| store.watch_from(Version::new(from), Watch::everything());
        let first = (0..=10).find(|from| watch(*from).is_ok()).unwrap();
        for from in 0..first {
            let gone = watch(from);
            assert!(
                matches!(gone, Err(HistoryError::Compacted { oldest, .. }) if oldest.get() == first),
                "a watch from {first} works, but {gone:?}"
            );
        }
    }
}

/// A position goes on in its own history only.
#[test]
fn a_restore_meanwhile_ends_a_watch_from_a_position() {
    let (store, _log) = ten();
    let epoch = store.view().epoch();
    let version = Version::ZERO;
    let mut of_position = store
        .watch_from(Position { epoch, version }, with_old_objects())
        .unwrap();
    let mut of_version = store.watch_from(version, with_old_objects()).unwrap();
    let mut within = store
        .position_of(version)
        .and_then(|at| store.watch_from(at, with_old_objects()))
        .unwrap();
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    rise_to(&store, 10);
    store.restore(&saved[..]).unwrap();
    let resume_from = Version::new(2);
    for events in [&mut of_position, &mut within] {
        assert_eq!(take(events, 2), expected(0, 2));
        assert_eq!(events.recv().unwrap_err(), WatchEnd::Lagged { resume_from });
    }
    assert_eq!(take(&mut of_version, 11), expected(0, 11));
    assert_eq!(take(&mut of_version, 1), [(12, Some(10), 9)]);
    for within in [version, resume_from, Version::new(9)] {
        let gone = store
            .position_of(within)
            .and_then(|at| store.watch_from(at, with_old_objects()));
        assert!(
            matches!(gone, Err(HistoryError::Compacted { asked, epoch, .. })
                if asked == within && epoch == store.view().epoch()),
            "{gone:?}"
        );
    }
}

#[test]
fn a_watch_of_nothing_goes_through_the_whole_past() {
    let (store, _log) = ten();
    let of_workers = || Watch::table::<Worker>();
    let mut events = store.watch_from(Version::ZERO, of_workers()).unwrap();
    assert_eq!(events.try_recv().unwrap_err(), NoBatch::Empty);
    assert_eq!(events.progress(), Some(store.view().position()));
    // Bookmarks tell of each part that has nothing else.
    let mut events = store
        .watch_from(Version::ZERO, of_workers().with_bookmarks())
        .unwrap();
    let marks = std::iter::from_fn(|| events.try_recv().ok());
    let marks: Vec<_> = marks
        .map(|mark| (mark.version().get(), mark.events().len()))
        .collect();
    assert_eq!(marks, [2, 4, 6, 8, 9, 10].map(|version| (version, 0)));
}

/// It panics in the part that is read when those before it were received.
#[test]
fn a_predicate_that_panics_ends_its_watch() {
    let (store, _log) = ten();
    let watch = Watch::everything().filter(|event| match &typed(event.object()) {
        AnyObject::Job(job) => {
            assert!(job.priority < 4, "a test of what a panic does");
            true
        }
        AnyObject::Worker(_) => true,
    });
    let mut events = store.watch_from(Version::ZERO, watch).unwrap();
    assert_eq!(take(&mut events, 4), expected(0, 4));
    let version = Version::new(5);
    for _ in 0..2 {
        assert_eq!(events.recv().unwrap_err(), WatchEnd::Panicked { version });
    }
}

#[test]
fn a_watch_that_reads_the_past_does_not_keep_the_store_open() {
    let (store, log) = ten();
    let mut events = store.watch_from(Version::ZERO, with_old_objects()).unwrap();
    drop(store);
    assert_eq!(Arc::strong_count(&log), 1);
    assert_eq!(take(&mut events, 2), expected(0, 2));
    assert_eq!(events.recv().unwrap_err(), WatchEnd::Closed);
}

/// Whatever is committed while the last parts are read comes once, in its place.
#[test]
fn nothing_is_lost_or_repeated_where_the_past_meets_what_is_committed() {
    let (store, _log) = ten();
    let writer = {
        let store = store.clone();
        thread::spawn(move || (10..2_000).for_each(|priority| rise_to(&store, priority)))
    };
    for back in [0, 1, 5].into_iter().cycle() {
        let after = store.view().version().get() - back;
        let events = store.watch_from(Version::new(after), with_old_objects());
        let mut events = events.unwrap();
        let told: Vec<_> = (0..20)
            .map_while(|_| events.try_recv().ok())
            .map(|batch| told(&batch))
            .collect();
        let through = after + told.len() as u64;
        assert!(through >= after + back);
        assert_eq!(told, expected(after, through));
        if writer.is_finished() {
            break;
        }
    }
    writer.join().unwrap();
}

#[cfg(feature = "stream")]
mod streams {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use futures_core::Stream as _;

    use super::*;

    #[test]
    fn a_stream_reads_the_past_in_parts_too() {
        let (store, log) = ten();
        let events = store.watch_from(Version::ZERO, Watch::everything());
        let mut stream = pin!(events.unwrap().into_stream());
        let mut context = Context::from_waker(Waker::noop());
        let (mut all, mut turns) = (Vec::new(), 0);
        while all.len() < 10 {
            match stream.as_mut().poll_next(&mut context) {
                Poll::Ready(batch) => all.push(told(&batch.unwrap().unwrap())),
                // Between two parts, other tasks have a turn.
                Poll::Pending => turns += 1,
            }
        }
        assert_eq!(all, [without_old_objects(0, 9), expected(9, 10)].concat());
        assert_eq!((turns, log.parts.load(Ordering::Relaxed)), (5, 5));
        assert!(stream.as_mut().poll_next(&mut context).is_pending());
        rise_to(&store, 10);
        let Poll::Ready(Some(Ok(batch))) = stream.as_mut().poll_next(&mut context) else {
            panic!("it was committed")
        };
        assert_eq!(told(&batch), expected(10, 11)[0]);
    }

    #[test]
    fn a_stream_that_compaction_overtakes_ends_so() {
        let (store, log) = ten();
        let events = store.watch_from(Version::ZERO, Watch::everything());
        let mut stream = pin!(events.unwrap().into_stream());
        log.oldest.store(8, Ordering::Relaxed);
        let mut context = Context::from_waker(Waker::noop());
        let mut next = || stream.as_mut().poll_next(&mut context);
        assert!((0..2).all(|_| matches!(next(), Poll::Ready(Some(Ok(_))))));
        assert!(next().is_pending());
        let resume_from = Version::new(2);
        let end = WatchEnd::Lagged { resume_from };
        assert!(matches!(next(), Poll::Ready(Some(Err(why))) if why == end));
        assert!(matches!(next(), Poll::Ready(None)));
    }
}
