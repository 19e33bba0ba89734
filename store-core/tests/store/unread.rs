//! In a store with a quota, the history and all watchers together keep a limited number of bytes alive.

use std::assert_matches;
use std::fs;
use std::sync::{Arc, Weak};

use proposer::testing::{Random, for_each_seed};
use proposer::{Applied, Loopback, LoopbackOptions};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{
    Follow, Followed, Meta, NoBatch, Object, Query, Read as _, Store, StoreOptions, Subscription,
    Version, Watch, WatchEnd, schema,
};
use tempfile::NamedTempFile;

use crate::support::manual::Manual;

const KIB: usize = 1 << 10;
/// The limit of the store's history, and that of the log's.
const HISTORY: usize = 30 * KIB;
const UNREAD: usize = 200 * KIB;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: u64,
    meta: Meta,
    text: String,
}

schema! { struct Notes { Note } }

/// A store with a quota, and every object that it has ever had.
struct Observed {
    store: Store<Notes>,
    objects: Vec<Weak<Note>>,
}

impl Observed {
    fn in_memory() -> Self {
        Self::on(Loopback::with(LoopbackOptions {
            history_bytes_max: HISTORY,
            ..LoopbackOptions::default()
        }))
    }

    fn on(log: impl proposer::Proposer) -> Self {
        let options = StoreOptions {
            history_bytes_max: HISTORY,
            ..StoreOptions::default()
        };
        let store = Store::<Notes>::with_options(log, options).unwrap();
        store.set_quota(Some(u64::MAX));
        store.set_unread_bytes_max(UNREAD);
        let objects = Vec::new();
        Self { store, objects }
    }

    fn write(&mut self, id: u64, bytes: usize) -> Version {
        let (meta, text) = (Meta::default(), "x".repeat(bytes));
        let note = Note { id, meta, text };
        let written = self.store.update(|tx| tx.upsert(note.clone())).unwrap();
        self.objects.push(Arc::downgrade(&written.value));
        written.version
    }

    /// Returns the size of the objects that are alive, but not in the state.
    fn kept(&mut self) -> usize {
        self.store.collect();
        self.objects.retain(|object| object.strong_count() > 0);
        let alive = self.objects.iter().filter_map(Weak::upgrade);
        let view = self.store.view();
        let stored = view.find(Query::<Note>::all()).map(|it| it.text.len());
        alive.map(|it| it.text.len()).sum::<usize>() - stored.sum::<usize>()
    }
}

/// A watch, and the versions that it has not received yet.
struct Reader {
    changes: Subscription<Notes>,
    id: u64,
    due: Vec<Version>,
}

impl Reader {
    /// Reads some batches. Returns false if the watch has lagged, at exactly the position that it has reached.
    fn read(&mut self, count: usize) -> bool {
        (0..count.min(self.due.len())).all(|_| match self.changes.try_recv() {
            Ok(batch) => {
                assert_eq!(batch.version(), self.due.remove(0));
                true
            }
            Err(NoBatch::Ended(WatchEnd::Lagged { resume_from })) => {
                assert!(resume_from < self.due[0]);
                false
            }
            Err(other) => panic!("{other}"),
        })
    }
}

#[test]
fn objects_that_grow_and_shrink_and_watchers_that_stall_keep_the_limits() {
    const LARGEST: usize = 16 * KIB;
    let command = "cargo test --workspace --test store objects_that_grow_and_shrink";
    for_each_seed(command, 10, |seed| {
        let (mut random, mut observed) = (Random::new(seed), Observed::in_memory());
        let mut keeping_up = observed.store.watch(Watch::everything());
        let (mut readers, mut lags) = (Vec::<Reader>::new(), 0);
        for _ in 0..1_000 {
            let id = random.below(8) as u64;
            if random.one_in(10) {
                let watch = Watch::object::<Note>(&id);
                // A small buffer ends by its capacity.
                let small = random.one_in(2).then(|| watch.clone().with_capacity(3));
                let watch = small.map_or(watch, Watch::limited_in_bytes);
                let (changes, due) = (observed.store.watch(watch), Vec::new());
                readers.push(Reader { changes, id, due });
            }
            let version = observed.write(id, LARGEST >> (4 * random.below(3)));
            assert_eq!(keeping_up.try_recv().unwrap().version(), version);
            readers.retain_mut(|reader| {
                reader.due.extend((reader.id == id).then_some(version));
                let goes_on = !random.one_in(200) || reader.read(random.below(5));
                lags += usize::from(!goes_on);
                goes_on
            });

            let watchers_max = UNREAD + 2 * (LARGEST + 100);
            assert!(observed.kept() <= HISTORY + watchers_max);
            if random.one_in(50) {
                assert!(observed.store.unread_bytes() <= Some(watchers_max));
            }
        }
        assert!(lags > 0);
    });
}

/// Only the new objects counted, which were tiny.
#[test]
fn the_histories_of_the_store_and_of_its_log_count_replaced_objects() {
    let dir = tempfile::tempdir().unwrap();
    let options = JournalOptions {
        memory_bytes_max: HISTORY,
        ..JournalOptions::default()
    };
    let journal = Journal::open_or_create(dir.path(), options).unwrap();
    for mut observed in [Observed::in_memory(), Observed::on(journal)] {
        for bytes in [10 * KIB, 0] {
            (0..20).for_each(|id| _ = observed.write(id, bytes));
        }
        assert_eq!(observed.kept(), 20 * KIB);
        assert!((20 * KIB..HISTORY).contains(&observed.store.stats().history_bytes));
    }
}

#[test]
fn neither_one_large_transaction_nor_the_traffic_of_others_ends_a_watch() {
    let mut observed = Observed::in_memory();
    let mut slow = observed.store.watch(Watch::object::<Note>(&1));
    let mut busy = observed.store.watch(Watch::everything());
    let versions = [10, 3 * UNREAD].map(|bytes| observed.write(1, bytes));
    for _ in 0..100 {
        observed.write(2, 10 * KIB);
        while busy.try_recv().is_ok() {}
    }
    assert!(observed.store.unread_bytes() > Some(3 * UNREAD));
    assert_eq!(
        versions.map(|_| slow.try_recv().unwrap().version()),
        versions
    );
    assert_eq!(observed.store.unread_bytes(), Some(0));
}

/// The watch ended by its capacity and kept its buffer, so no later write counted, and the restore was exempt as the largest one.
#[test]
fn a_watch_that_has_lagged_keeps_nothing_of_a_restore() {
    let (mut observed, mut empty) = (Observed::in_memory(), Vec::new());
    observed.store.save(&mut empty).unwrap();
    let versions = [1, 2, 3].map(|id| observed.write(id, UNREAD));
    let mut stalled = observed.store.watch(Watch::everything());
    observed.store.restore(&*empty).unwrap();
    (0..1_024).for_each(|_| _ = observed.write(1, 1));

    assert_eq!(observed.store.unread_bytes(), Some(0));
    assert!(observed.kept() <= HISTORY);
    let resume_from = versions[2];
    let lag = NoBatch::Ended(WatchEnd::Lagged { resume_from });
    assert_eq!(stalled.try_recv().err(), Some(lag));
}

/// With a quota, it lost all its changes, and the history was then too short to resume.
#[test]
fn a_full_buffer_within_the_limit_is_delivered() {
    let store = Store::<Notes>::new(Loopback::new()).unwrap();
    store.set_quota(Some(32 << 20));
    let mut follow = store.follow(Watch::object::<Note>(&0));
    follow.recv().unwrap();
    let mut observed = Observed {
        store,
        objects: Vec::new(),
    };
    let mut versions = Vec::new();
    for _ in 0..1_030 {
        versions.push(observed.write(0, 1));
        (1..11).for_each(|id| _ = observed.write(id, 1));
    }
    for version in versions {
        let next = follow.recv().unwrap();
        assert_matches!(next, Followed::Changes(it) if it.version() == version);
    }
}

/// Each buffer has one transaction, so none is exempt as the largest.
#[test]
fn lagged_watches_keep_their_buffers_while_these_fit_together() {
    let mut observed = Observed::in_memory();
    let mut lag = |id, bytes| {
        let watch = Watch::object::<Note>(&id).with_capacity(1);
        let watches = [(); 2].map(|()| observed.store.watch(watch.clone().limited_in_bytes()));
        observed.write(id, bytes);
        observed.write(id, 0);
        watches
    };
    let has_buffers =
        |watches: [Subscription<Notes>; 2]| watches.map(|mut it| it.try_recv().is_ok());
    let first = lag(1, 150 * KIB);
    let too_large = lag(2, 60 * KIB);
    let small = lag(3, 10 * KIB);
    assert_eq!(has_buffers(too_large), [false; 2]);
    assert_eq!(has_buffers(first), [true; 2]);
    // The first ones have been read, which makes room.
    assert_eq!(has_buffers(lag(4, 100 * KIB)), [true; 2]);
    assert_eq!(has_buffers(small), [true; 2]);
}

/// The task of a watcher cannot run between them.
#[test]
fn transactions_that_commit_together_count_as_one() {
    let log = Manual::new();
    let store = Observed::on(log.clone()).store;
    log.join(true);
    let mut changes = store.watch(Watch::everything());
    let write = |id| {
        let (meta, text) = (Meta::default(), "x".repeat(UNREAD));
        store.submit(|tx| tx.create(Note { id, meta, text }))
    };
    let _pending = [1, 2, 3].map(write);
    assert_eq!(log.commit_together(3), Applied::Accepted);
    assert!((0..3).all(|_| changes.try_recv().is_ok()));
}

#[test]
fn the_limit_needs_a_quota_and_spares_a_watch_with_its_own_capacity() {
    for has_quota in [false, true] {
        let mut observed = Observed::in_memory();
        observed.store.set_quota(has_quota.then_some(u64::MAX));
        let any_of = |watch| observed.store.watch(Watch::any_of([watch]));
        let mut plain = any_of(Watch::everything());
        let mut own = any_of(Watch::everything().with_capacity(100));
        let mut follow = observed.store.follow(Watch::everything());
        follow.recv().unwrap();
        (0..100).for_each(|_| _ = observed.write(1, 10 * KIB));

        assert!((0..100).all(|_| own.try_recv().is_ok()));
        let resume_from = Version::ZERO;
        let lag = NoBatch::Ended(WatchEnd::Lagged { resume_from });
        assert_eq!(plain.try_recv().err(), has_quota.then_some(lag));
        let next = follow.recv().unwrap();
        assert_eq!(matches!(next, Followed::Snapshot(_)), has_quota);
    }
}

/// It took the whole history at once, and kept it for as long as it stalled.
#[test]
fn a_watch_that_resumes_holds_only_a_part_of_the_history() {
    const OBJECT: usize = 512 * KIB;
    let log = Loopback::with(LoopbackOptions {
        history_entries_max: 1,
        ..LoopbackOptions::default()
    });
    let (store, objects) = (Store::<Notes>::new(log).unwrap(), Vec::new());
    store.set_quota(Some(u64::MAX));
    let mut observed = Observed { store, objects };
    let versions: Vec<_> = (0..30).map(|_| observed.write(1, OBJECT)).collect();
    let resume = || {
        observed
            .store
            .watch_from(Version::ZERO, Watch::everything())
    };
    let (mut reading, _stalled) = (resume().unwrap(), resume().unwrap());
    for version in versions {
        assert_eq!(reading.try_recv().unwrap().version(), version);
    }
    let version = observed.write(1, OBJECT);
    assert_eq!(reading.try_recv().unwrap().version(), version);

    observed.store.pack_history(version);
    // The log keeps one, too.
    assert!(observed.kept() <= 2 * OBJECT);
}

/// Each such receiver read the log, and kept its own copy of the objects there.
#[test]
fn a_follow_that_has_lagged_reads_the_log_only_without_the_limit() {
    for has_quota in [false, true] {
        let mut observed = Observed::on(Loopback::new());
        observed.store.set_quota(has_quota.then_some(u64::MAX));
        let watch = Watch::everything().with_capacity(1).limited_in_bytes();
        let mut follow = observed.store.follow(watch);
        follow.recv().unwrap();
        (0..10).for_each(|_| _ = observed.write(1, 10 * KIB));
        let is_snapshot = |_| matches!(follow.recv().unwrap(), Followed::Snapshot(_));
        assert_eq!((0..10).any(is_snapshot), has_quota);
    }
}

/// A receiver could get snapshots without end, and nothing said why.
#[test]
fn a_follow_that_gets_a_snapshot_instead_of_the_log_warns_once() {
    // With a single subscriber, `tracing` disables a line for all threads if a thread without a subscriber reaches it first.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let warnings = |adapt: fn(Follow<Notes>) -> Follow<Notes>, writes| {
        let (mut observed, log) = (Observed::in_memory(), NamedTempFile::new().unwrap());
        let mut follow = adapt(observed.store.follow(Watch::everything()));
        let logger = tracing_subscriber::fmt().with_writer(Arc::new(log.reopen().unwrap()));
        tracing::subscriber::with_default(logger.finish(), || {
            for _ in 0..3 {
                follow.recv().unwrap();
                (0..writes).for_each(|_| _ = observed.write(1, 10 * KIB));
            }
        });
        let log = fs::read_to_string(log).unwrap();
        log.matches("history_bytes_max").count()
    };
    assert_eq!(warnings(|it| it, 30), 1);
    assert_eq!(warnings(|it| it, 2), 0);
    assert_eq!(warnings(Follow::memory_only, 30), 0);
}
