//! A forked child cannot write to the log of its parent.

use std::process;
use std::sync::mpsc;
use std::thread;

use ::fork::{Fork, fork, waitpid};
use futures_util::FutureExt as _;
use proposer::testing::{Blob, Recorder};
use proposer::{Journal, JournalOptions, Proposer as _, StartError};
use proposer_raft::RaftOptions;
use proposer_testing::in_own_process;
use store_core::{CreateError, Read as _, Store, WriteTx};

use crate::support::*;

/// Runs `child` in a forked process, and returns its result.
fn in_child(child: impl FnOnce() -> bool) -> bool {
    match fork().unwrap() {
        Fork::Parent(id) => waitpid(id).unwrap() == 0,
        Fork::Child => {
            thread::spawn(|| {
                thread::sleep(PATIENCE);
                process::abort();
            });
            let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(child));
            process::exit(i32::from(!result.unwrap_or(false)))
        }
    }
}

/// Forks while another thread holds the writer lock, which the child can therefore never get.
fn assert_child_is_refused(store: &Store<Jobs>) {
    let create = |tx: &mut WriteTx<'_, Jobs>| tx.create(Job::new("child"));
    let ((began, has_begun), (end, may_end)) = (mpsc::channel(), mpsc::channel());
    thread::scope(|scope| {
        scope.spawn(move || {
            let held = store.submit(|tx| {
                began.send(()).unwrap();
                may_end.recv().unwrap();
                tx.create(Job::new("parent"))
            });
            held.wait().unwrap();
        });
        has_begun.recv().unwrap();
        let is_refused = in_child(|| {
            let errors = [
                store.update(create).map(drop).unwrap_err().to_string(),
                (store.update_async(create).now_or_never().unwrap())
                    .map(drop)
                    .unwrap_err()
                    .to_string(),
                store
                    .update_in_new_epoch(create)
                    .map(drop)
                    .unwrap_err()
                    .to_string(),
                store
                    .batch::<CreateError>(|it| it.step(create).map(drop))
                    .unwrap_err()
                    .to_string(),
                store
                    .restore_objects(store_core::Version::ZERO, [])
                    .unwrap_err()
                    .to_string(),
                store.failure().unwrap().to_string(),
            ];
            store.close();
            errors.iter().all(|it| it.contains("a forked process"))
        });
        end.send(()).unwrap();
        assert!(is_refused);
    });
    store.update(|tx| tx.create(Job::new("after"))).unwrap();
    assert_eq!(store.view().len::<Job>(), 2);
}

/// A journal acknowledged the writes of the child, and the parent overwrote them. An async write in the child hung.
#[test]
fn a_child_is_refused_and_leaves_its_parent_alone() {
    if !in_own_process("fork::a_child_is_refused_and_leaves_its_parent_alone", &[]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let [of_store, alone] = ["store", "alone"].map(|name| dir.path().join(name));
    let options = JournalOptions::default;
    assert_child_is_refused(&Store::new(Journal::open(of_store, options()).unwrap()).unwrap());
    assert_child_is_refused(&in_memory(1, RaftOptions::default()).leader().store);

    let (journal, recorder) = (
        Journal::open(&alone, options()).unwrap(),
        Recorder::new().into(),
    );
    journal
        .start(std::sync::Arc::<Recorder>::clone(&recorder))
        .unwrap();
    assert!(in_child(|| {
        let is_refused = recorder.submit(&journal, Blob::new(1, 1)).is_err();
        let is_refused = is_refused && journal.compact_now().is_err();
        journal.stop();
        is_refused
    }));
    let again = Journal::<Blob>::open(&alone, options());
    assert!(matches!(again, Err(StartError::Locked { .. })), "{again:?}");
}
