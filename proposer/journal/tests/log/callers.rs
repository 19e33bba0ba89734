//! A blocking caller commits its proposal on its own thread while the journal is idle.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::thread;

use proposer::testing::{Blob, End, Recorder};
use proposer::{AbortReason, CompactionLimit, Proposer as _};
use proposer_journal::{Journal, JournalOptions};

use crate::common::{Hooked, commit, start};

pub(crate) fn update(journal: &Journal, recorder: &Recorder, payload: &Blob) -> End {
    let id = recorder.submit_blocking(journal, payload.clone());
    id.map_or_else(End::Rejected, |id| recorder.wait(id))
}

/// Starts a journal that calls `hook` whenever it applies a proposal on this thread.
fn start_hooked(
    dir: &std::path::Path,
    hook: impl Fn(&Journal) + Send + Sync + 'static,
) -> (Arc<Journal>, Arc<Recorder>) {
    let journal = Arc::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap());
    let recorder = Arc::new(Recorder::new());
    let (mut replica, caller) = (Hooked::new(&recorder), thread::current().id());
    let weak: Weak<_> = Arc::downgrade(&journal);
    replica.on_apply = Box::new(move |_| {
        if thread::current().id() == caller {
            hook(&weak.upgrade().unwrap());
        }
        None
    });
    journal.start(Arc::new(replica)).unwrap();
    (journal, recorder)
}

#[test]
fn only_a_caller_that_offers_its_thread_commits_on_it() {
    static ON_CALLER: AtomicUsize = AtomicUsize::new(0);
    let dir = tempfile::tempdir().unwrap();
    let (journal, recorder) = start_hooked(dir.path(), |_| {
        ON_CALLER.fetch_add(1, Ordering::Relaxed);
    });
    // The writing thread may be busy with its periodic check.
    while ON_CALLER.swap(0, Ordering::Relaxed) == 0 {
        assert_eq!(update(&journal, &recorder, &Blob::new(1, 10)), End::Applied);
        assert!(journal.stats().entries < 10_000);
    }
    commit(&journal, &recorder, 0..10);
    assert_eq!(ON_CALLER.load(Ordering::Relaxed), 0);
}

#[test]
fn the_replica_may_stop_the_journal_or_panic_on_the_callers_thread() {
    for panics in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let (journal, recorder) = start_hooked(dir.path(), move |journal| {
            assert!(!panics, "a test");
            journal.stop();
        });
        let mut ends = (0..10_000).map(|seed| update(&journal, &recorder, &Blob::new(seed, 10)));
        let expected = if panics {
            End::Unknown(AbortReason::Failed(
                "the thread panicked: a test".to_owned(),
            ))
        } else {
            End::Rejected(AbortReason::Stopped)
        };
        assert_eq!(ends.find(|end| *end != End::Applied), Some(expected));
        journal.stop();
        recorder.assert_kept();
    }
}

#[test]
fn the_contract_holds_while_callers_and_threads_take_turns_until_a_stop() {
    let options = JournalOptions {
        compact_after_entries: CompactionLimit::Fixed(20),
        file_entries_max: 7,
        ..JournalOptions::default()
    };
    for threads in 1..=3 {
        let dir = tempfile::tempdir().unwrap();
        let (journal, recorder) = start(dir.path(), &options).unwrap();
        let write = || {
            for seed in 0.. {
                if seed % 5 == 0 {
                    let _ = recorder.submit(&journal, Blob::new(seed, 10));
                }
                match update(&journal, &recorder, &Blob::new(seed, 10)) {
                    End::Applied => {}
                    end => return assert_eq!(end, End::Rejected(AbortReason::Stopped)),
                }
            }
        };
        thread::scope(|scope| {
            for _ in 0..threads {
                scope.spawn(write);
            }
            while journal.stats().saved.get() < 100 && journal.stats().failure.is_none() {
                thread::yield_now();
            }
            journal.stop();
        });
        recorder.assert_kept();
        drop(journal);
        let (_journal, restarted) = start(dir.path(), &options).unwrap();
        assert_eq!(restarted.payloads(), recorder.payloads());
    }
}
