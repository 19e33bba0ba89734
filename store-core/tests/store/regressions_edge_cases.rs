//! Regression tests of edge cases: damaged checkpoints, panics, and wakers that use the store. Each comment describes
//! the defect.

use std::assert_matches;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::sync::{Arc, Mutex};
use std::task::{Context, Wake, Waker};
use std::thread;
use std::time::{Duration, SystemTime};

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{
    Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, Proposal, Proposer,
    Rejected, Replica, StartError,
};
use store_core::{CreateError, Read, Store, TransactionError, Version};

fn manual() -> (Store<Runner>, Manual) {
    let log = Manual::new();
    (Store::with_options(log.clone(), options()).unwrap(), log)
}

/// Restoring a checkpoint with an older version but equal content decreased the version, and the next commit panicked.
#[test]
fn a_restore_never_decreases_the_version() {
    let mut empty = Vec::new();
    store().save(&mut empty).unwrap();
    let (store, log) = manual();
    let _one = store.submit(|tx| tx.create(job("a")).map(drop));
    log.commit(1);
    let _two = store.submit(|tx| tx.delete::<Job>(&"a".to_owned()).map(drop));
    log.commit(1);
    let _ = log.replica().restore(&mut empty.as_slice());
    assert_eq!(store.view().version(), Version::new(2));
    let _three = store.submit(|tx| tx.create(job("b")).map(drop));
    log.commit(1);
}

/// A well-formed checkpoint with the maximum epoch caused a panic.
#[test]
fn a_checkpoint_with_the_maximum_epoch_does_not_panic() {
    let mut bytes = Vec::new();
    filled().save(&mut bytes).unwrap();
    bytes[12..20].copy_from_slice(&u64::MAX.to_le_bytes());
    let checksum = crc32fast::hash(&bytes[..44]).to_le_bytes();
    bytes[44..48].copy_from_slice(&checksum);
    let target = store();
    let outcome = catch_unwind(AssertUnwindSafe(|| target.restore(bytes.as_slice())));
    assert!(outcome.is_ok());
}

/// Installing a checkpoint with the maximum version caused a panic, after the replica had published the state.
#[test]
fn a_checkpoint_with_the_maximum_version_does_not_panic() {
    let mut bytes = Vec::new();
    filled().save(&mut bytes).unwrap();
    bytes[20..28].copy_from_slice(&u64::MAX.to_le_bytes());
    let checksum = crc32fast::hash(&bytes[..44]).to_le_bytes();
    bytes[44..48].copy_from_slice(&checksum);
    let (store, log) = manual();
    let waiting = store.wait_for(Version::new(1));
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        log.replica().restore(&mut bytes.as_slice()).is_ok()
    }));
    drop(waiting);
    assert!(outcome.is_ok());
}

fn filled() -> LocalStore {
    let store = store();
    create(&store, [job("a")]);
    store
}

/// With a clock far in the future, the store chose an epoch that a checkpoint must not have. So its checkpoints could
/// not be restored.
#[test]
fn a_state_saved_with_a_wrong_clock_can_be_restored() {
    let mut options = options();
    options.clock = Arc::new(|| SystemTime::UNIX_EPOCH + Duration::from_nanos(u64::MAX));
    let store: LocalStore = Store::with_options(proposer::Loopback::new(), options).unwrap();
    create(&store, [job("a")]);
    for _ in 0..2 {
        let mut saved = Vec::new();
        store.save(&mut saved).unwrap();
        store
            .update(|tx| tx.delete::<Job>(&"a".to_owned()).map(drop))
            .unwrap();
        store.restore(saved.as_slice()).unwrap();
        assert_eq!(store.view().len::<Job>(), 1);
    }
}

/// A panic in `propose`, for example from a user's `encode`, made the store unusable.
#[test]
fn the_store_survives_a_panic_in_propose() {
    let log = Panicking {
        log: Manual::new(),
        panics: Arc::new(AtomicBool::new(true)),
    };
    let store = Store::<Runner>::with_options(log.clone(), options()).unwrap();
    let panicked = catch_unwind(AssertUnwindSafe(|| {
        let _pending = store.submit(|tx| tx.create(job("a")).map(drop));
    }));
    assert!(panicked.is_err());
    let (reported, hears) = mpsc::channel();
    let reader = store.clone();
    std::thread::spawn(move || {
        reported.send(
            reader
                .update(|tx| Ok::<_, !>(tx.len::<Job>()))
                .map(|done| done.value),
        )
    });
    let read = hears.recv_timeout(PATIENCE);
    assert_matches!(
        read,
        Ok(Ok(0)),
        "nothing is in flight, so a read does not wait: {read:?}"
    );
    assert_eq!(store.stats().in_flight, 0);
}

#[derive(Clone)]
struct Panicking {
    log: Manual,
    panics: Arc<AtomicBool>,
}

impl Proposer for Panicking {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.log.start(replica)
    }
    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        assert!(
            !self.panics.swap(false, Ordering::Relaxed),
            "the user's `encode` panics"
        );
        self.log.propose(proposal, caller)
    }
    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.log.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        self.log.limits()
    }

    fn health(&self) -> LogHealth {
        self.log.health()
    }

    fn key(&self) -> Option<Key> {
        self.log.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.log.cluster()
    }

    fn stop(&self) {
        assert!(
            !self.panics.swap(false, Ordering::Relaxed),
            "simulated log failure"
        );
        self.log.stop();
    }
}

/// If the log panicked in `stop`, the store did not notify its waiters.
#[test]
fn waiters_are_notified_even_if_the_log_panics_in_stop() {
    let log = Panicking {
        log: Manual::new(),
        panics: Arc::default(),
    };
    let store = Store::<Runner>::with_options(log.clone(), options()).unwrap();
    let pending = store.submit(|tx| tx.create(job("a")).map(drop));
    log.panics.store(true, Ordering::Relaxed);
    assert!(catch_unwind(AssertUnwindSafe(|| store.close())).is_err());
    let (tell, reported) = mpsc::channel();
    thread::spawn(move || tell.send(pending.wait()));
    let end = reported.recv_timeout(PATIENCE);
    assert_matches!(end, Ok(Err(TransactionError::Unknown { .. })));
}

/// A task that drops its handle of the store when it is woken.
struct Last(Mutex<Option<Store<Runner>>>);

impl Wake for Last {
    fn wake(self: Arc<Self>) {
        drop(self.0.lock().unwrap().take());
    }
}

/// A task owned the last handle of the store, and its waker dropped it on the thread that commits. That deadlocked.
#[test]
fn a_woken_task_may_drop_the_last_handle() {
    let (reported, hears) = mpsc::channel();
    std::thread::spawn(move || {
        let (store, log) = manual();
        let mut pending = store.submit(|tx| tx.create(job("a")).map(drop));
        let waker = Waker::from(Arc::new(Last(Mutex::new(Some(store)))));
        let _ = std::pin::Pin::new(&mut pending).poll(&mut Context::from_waker(&waker));
        log.commit(1);
        reported.send(()).unwrap();
    });
    assert!(
        hears.recv_timeout(PATIENCE).is_ok(),
        "the commit never returns"
    );
}

/// If a closure caught the panic of a step, the changes of that step remained.
#[test]
fn a_panicking_step_is_undone() {
    let store = store();
    store
        .update(|tx| {
            let _ = catch_unwind(AssertUnwindSafe(|| {
                tx.step(|tx| -> Result<(), CreateError> {
                    tx.create(job("a"))?;
                    panic!("in the step")
                })
            }));
            Ok::<_, !>(())
        })
        .unwrap();
    assert_eq!(store.view().len::<Job>(), 0);
}

/// One commit wakes several waiters. If one of the wakers panicked, the waiter for the transaction was never notified, or
/// later got an unknown outcome for a committed transaction.
#[test]
fn a_panicking_waker_does_not_affect_other_waiters() {
    let (store, log) = manual();
    let mut other = std::pin::pin!(store.wait_for(Version::new(1)));
    let waker = Waker::from(Arc::new(PanicsWhenWoken));
    assert!(
        other
            .as_mut()
            .poll(&mut Context::from_waker(&waker))
            .is_pending()
    );
    let author = store.submit(|tx| tx.create(job("a")).map(drop));
    let reader = store.submit(|tx| Ok::<_, !>(tx.len::<Job>()));
    log.commit(1);
    let (tell, reported) = mpsc::channel();
    thread::spawn(move || {
        let (author, reader) = (author.wait().is_ok(), reader.wait().is_ok());
        tell.send((author, reader))
    });
    assert_eq!(
        reported.recv_timeout(Duration::from_mins(1)),
        Ok((true, true))
    );
    assert_eq!(store.view().len::<Job>(), 1);
}

struct PanicsWhenWoken;

impl Wake for PanicsWhenWoken {
    fn wake(self: Arc<Self>) {
        panic!("intended by the test");
    }
}

fn panics_when_woken() -> Waker {
    Waker::from(Arc::new(PanicsWhenWoken))
}

/// The same among several waiters for one version, or several readers of one transaction. Those after the panicking one
/// waited for ever, even after a close.
#[test]
fn a_panicking_waker_does_not_affect_other_waiters_of_its_kind() {
    let (store, log) = manual();
    let waits = [(); 3].map(|()| store.wait_for(Version::new(1)));
    let _author = store.submit(|tx| tx.create(job("a")).map(drop));
    let reads = [(); 3].map(|()| store.submit(|tx| Ok::<_, !>(tx.len::<Job>())));
    let ([wait, mut bad_wait, last_wait], [read, mut bad_read, last_read]) = (waits, reads);
    let panics = panics_when_woken();
    let mut context = Context::from_waker(&panics);
    assert!(Pin::new(&mut bad_wait).poll(&mut context).is_pending());
    assert!(Pin::new(&mut bad_read).poll(&mut context).is_pending());
    let (tell, reported) = mpsc::channel();
    for wait in [wait, last_wait] {
        let tell = tell.clone();
        thread::spawn(move || tell.send(wait.wait().is_ok()));
    }
    for read in [read, last_read] {
        let tell = tell.clone();
        thread::spawn(move || tell.send(read.wait().is_ok()));
    }
    log.commit(1);
    for _ in 0..4 {
        assert_eq!(reported.recv_timeout(PATIENCE), Ok(true));
    }
}

/// The same if the waker of a watcher panicked: waiters for the version were not notified, and the author got an unknown
/// outcome.
#[cfg(feature = "stream")]
#[test]
fn a_panicking_watcher_does_not_affect_other_waiters() {
    use futures_core::Stream;
    let (store, log) = manual();
    let mut stream = store.watch(store_core::Watch::everything()).into_stream();
    let panics = panics_when_woken();
    let polled = Stream::poll_next(Pin::new(&mut stream), &mut Context::from_waker(&panics));
    assert!(polled.is_pending());
    let wait = store.wait_for(Version::new(1));
    let author = store.submit(|tx| tx.create(job("a")).map(drop));
    log.commit(1);
    let (tell, reported) = mpsc::channel();
    thread::spawn(move || tell.send((wait.wait().is_ok(), author.wait().is_ok())));
    assert_eq!(reported.recv_timeout(PATIENCE), Ok((true, true)));
}

/// A panicking waker of a watcher stopped the log thread, so nothing was committed any more.
#[cfg(feature = "stream")]
#[test]
fn a_panicking_watcher_does_not_stop_the_log() {
    use futures_core::Stream;
    fn commit_twice(store: &Store<Runner>) {
        let mut stream = store.watch(store_core::Watch::everything()).into_stream();
        let panics = panics_when_woken();
        let polled = Stream::poll_next(Pin::new(&mut stream), &mut Context::from_waker(&panics));
        assert!(polled.is_pending());
        for id in ["a", "b"] {
            store.update(|tx| tx.create(job(id)).map(drop)).unwrap();
        }
    }
    commit_twice(&store());
    let dir = tempfile::tempdir().unwrap();
    let journal = proposer_journal::Journal::open_or_create(
        dir.path(),
        proposer_journal::JournalOptions::default(),
    )
    .unwrap();
    commit_twice(&Store::with_options(journal, options()).unwrap());
}

/// Several transactions were aborted. The waiters after a panicking one got an unknown outcome instead.
#[test]
fn a_panicking_waker_does_not_hide_that_others_were_aborted() {
    let (store, log) = manual();
    let [mut bad, other] = ["a", "b"].map(|id| store.submit(|tx| tx.create(job(id)).map(drop)));
    let panics = panics_when_woken();
    let polled = Pin::new(&mut bad).poll(&mut Context::from_waker(&panics));
    assert!(polled.is_pending());
    log.drop_after(0, false);
    let end = other.wait();
    assert_matches!(end, Err(TransactionError::Aborted(_)));
}

/// While the log did not respond, every reader that gave up waiting left a ticket behind.
#[test]
fn a_reader_that_gives_up_waiting_leaves_nothing_behind() {
    struct Task;
    #[expect(clippy::manual_noop_waker, reason = "the test counts its clones")]
    impl Wake for Task {
        fn wake(self: Arc<Self>) {}
    }
    let (store, log) = manual();
    let author = store.submit(|tx| tx.create(job("a")).map(drop));
    let task = Arc::new(Task);
    let waker = Waker::from(Arc::clone(&task));
    let mut context = Context::from_waker(&waker);
    let mut patient = store.submit(|tx| Ok::<_, !>(tx.len::<Job>()));
    assert!(Pin::new(&mut patient).poll(&mut context).is_pending());
    for _ in 0..10_000 {
        let mut read = store.submit(|tx| Ok::<_, !>(tx.len::<Job>()));
        assert!(Pin::new(&mut read).poll(&mut context).is_pending());
    }
    // Each ticket holds a clone of the waker, so the clones count the tickets.
    assert!(Arc::strong_count(&task) < 100);
    log.commit(1);
    author.wait().unwrap();
    assert_eq!(patient.wait().unwrap().value, 1);
}

/// A watcher's task owned the last handle of the store, and its waker dropped the task, like an executor that is shut
/// down. That deadlocked, because the commit held a lock while it called the waker.
#[cfg(feature = "stream")]
#[test]
fn a_woken_watcher_may_drop_the_last_handle() {
    use futures_core::Stream;
    let (reported, hears) = mpsc::channel();
    thread::spawn(move || {
        let (store, log) = manual();
        let _pending = store.submit(|tx| tx.create(job("a")).map(drop));
        let mut stream = store.watch(store_core::Watch::everything()).into_stream();
        let waker = Waker::from(Arc::new(Last(Mutex::new(Some(store)))));
        let polled = Stream::poll_next(Pin::new(&mut stream), &mut Context::from_waker(&waker));
        assert!(polled.is_pending());
        log.commit(1);
        reported.send(()).unwrap();
    });
    assert!(
        hears.recv_timeout(PATIENCE).is_ok(),
        "the commit never returns"
    );
}

/// With a log that commits on the proposing thread, a task that closed the store when it was woken deadlocked.
#[test]
fn a_woken_task_may_close_a_store_with_a_loopback_log() {
    struct Closes(LocalStore);
    impl Wake for Closes {
        fn wake(self: Arc<Self>) {
            self.0.close();
        }
    }
    let (reported, hears) = mpsc::channel();
    thread::spawn(move || {
        let store = store();
        let mut wait = store.wait_for(Version::new(1));
        let waker = Waker::from(Arc::new(Closes(store.clone())));
        let polled = Pin::new(&mut wait).poll(&mut Context::from_waker(&waker));
        assert!(polled.is_pending());
        let first = store.submit(|tx| tx.create(job("a")).map(drop)).wait();
        let second = store.submit(|tx| tx.create(job("b")).map(drop)).wait();
        reported.send((first.is_ok(), second.is_err())).unwrap();
    });
    let ends = hears.recv_timeout(PATIENCE);
    assert_eq!(ends, Ok((true, true)), "the commit never returns");
}
