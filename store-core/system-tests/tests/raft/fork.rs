//! A forked child cannot use a log that its parent has opened.

use std::assert_matches;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::{fs, io, process};

use ::fork::{Fork, fork, waitpid};
use futures_util::FutureExt as _;
use proposer::testing::{Blob, Recorder};
use proposer::{Proposer as _, StartError};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, Raft, RaftBuilder, RaftOptions, Storage};
use proposer_testing::in_own_process;
use store_core::{CreateError, Read as _, Store, Version, Watch, WriteTx};

use crate::support::*;

/// Runs `child` in a forked process, and returns its result.
fn in_child(child: impl FnOnce() -> bool) -> bool {
    match fork().unwrap() {
        Fork::Parent(id) => waitpid(id).unwrap() == 0,
        Fork::Child => exit_with(child),
    }
}

/// Ends a forked process with the result of `child`. A panic or a hang is a failure.
fn exit_with(child: impl FnOnce() -> bool) -> ! {
    thread::spawn(|| {
        thread::sleep(PATIENCE);
        process::abort();
    });
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(child));
    process::exit(i32::from(!result.unwrap_or(false)))
}

fn names_the_fork(error: &impl ToString) -> bool {
    error.to_string().contains("a forked process")
}

fn lone_member(storage: Storage) -> RaftBuilder {
    let builder = Raft::builder(ONE).transport(InProcess::new().member("one"));
    builder.storage(storage)
}

fn contents(dir: &Path) -> Vec<(Vec<u8>, PathBuf)> {
    let files = files_in(dir).into_iter();
    files.map(|it| (fs::read(&it).unwrap(), it)).collect()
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
            assert!(names_the_fork(&store.view_latest().wait().unwrap_err()));
            for backup in [store.backup(), store.backup().allow_stale()] {
                assert!(names_the_fork(
                    &backup.to_writer(io::sink()).wait().unwrap_err()
                ));
            }
            assert!(names_the_fork(&store.save(io::sink()).unwrap_err()));
            assert!(names_the_fork(&store.restore(io::empty()).unwrap_err()));
            assert!(names_the_fork(&store.closed().now_or_never().unwrap()));
            assert!(names_the_fork(
                &store.wait_for(Version::new(9)).wait().unwrap_err()
            ));
            let term = store.wait_for_other_term(None).now_or_never().unwrap();
            assert!(names_the_fork(&term.unwrap_err()) && store.leading_term().is_none());
            let (all, position) = (Watch::everything, store.view().position());
            assert!(names_the_fork(&store.watch(all()).recv().unwrap_err()));
            assert!(names_the_fork(
                &store.view_and_watch(all()).1.recv().unwrap_err()
            ));
            assert!(names_the_fork(
                &store.watch_from(position, all()).unwrap_err()
            ));
            assert!(names_the_fork(
                &store.follow(all()).after(position).recv().unwrap_err()
            ));
            store.close();
            errors.iter().all(names_the_fork)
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
    assert_child_is_refused(
        &Store::new(Journal::open_or_create(of_store, options()).unwrap()).unwrap(),
    );
    assert_child_is_refused(&in_memory(1, RaftOptions::default()).leader().store);

    let (journal, recorder) = (
        Journal::open_or_create(&alone, options()).unwrap(),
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
    let again = Journal::open_or_create(&alone, options());
    assert_matches!(again, Err(StartError::Locked { .. }));
}

/// The child of a member acknowledged writes, and the parent cut them off when it dropped its copy of the log.
#[test]
fn a_member_that_was_opened_before_the_fork_does_not_start() {
    if !in_own_process(
        "fork::a_member_that_was_opened_before_the_fork_does_not_start",
        &[],
    ) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let storage = |name| Storage::open(dir.path().join(name)).unwrap();
    let mut logs = Some((
        lone_member(storage("member")).bootstrap().unwrap(),
        storage("storage"),
    ));
    // The parent's own threads write nothing else.
    for name in ["member", "storage"] {
        let note = dir.path().join(name).join("log-end");
        until("the note of the log's end", || {
            (note.metadata().unwrap().len() > 0).then_some(())
        });
    }
    let before = contents(dir.path());
    assert!(in_child(|| {
        let (raft, storage) = logs.take().unwrap();
        assert!(names_the_fork(&Store::<Jobs>::new(raft).unwrap_err()));
        assert!(names_the_fork(&storage.set_key(None).unwrap_err()));
        names_the_fork(&lone_member(storage).bootstrap().unwrap_err())
    }));
    assert!(contents(dir.path()) == before);
    let store = Store::<Jobs>::new(logs.unwrap().0).unwrap();
    store.update(|tx| tx.create(Job::new("parent"))).unwrap();
}

/// A journal opens its log only at the start, so a daemon may lock the directory before it forks.
#[test]
fn a_journal_that_starts_after_the_fork_belongs_to_the_child() {
    let name = "fork::a_journal_that_starts_after_the_fork_belongs_to_the_child";
    if !in_own_process(name, &[]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let open = || Journal::open_or_create(&dir, JournalOptions::default()).unwrap();
    let mut journal = Some(open());
    assert!(in_child(|| {
        let store = Store::<Jobs>::new(journal.take().unwrap()).unwrap();
        store.update(|tx| tx.create(Job::new("child"))).is_ok()
    }));
    drop(journal);
    assert_eq!(Store::<Jobs>::new(open()).unwrap().view().len::<Job>(), 1);
}

/// Requests waited for ever for the member's thread, which a child does not have.
#[test]
fn a_running_member_refuses_the_requests_of_a_child_which_may_drop_it() {
    let name = "fork::a_running_member_refuses_the_requests_of_a_child_which_may_drop_it";
    if !in_own_process(name, &[]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let raft = lone_member(Storage::open(&dir).unwrap()).bootstrap();
        let raft = std::sync::Arc::new(raft.unwrap());
        (Store::new(std::sync::Arc::clone(&raft)).unwrap(), raft)
    };
    let create = |store: &Store<Jobs>, id| store.update(|tx| tx.create(Job::new(id))).unwrap();
    let mut member = Some(open());
    create(&member.as_ref().unwrap().0, "before");
    assert!(in_child(|| {
        let (_store, raft) = member.take().unwrap();
        assert!(raft.leading_term().is_none() && raft.members().is_empty());
        assert!(names_the_fork(&raft.set_key(None).unwrap_err()));
        let requests = [raft.catch_up(), raft.compact_now(), raft.remove_member(TWO)];
        requests
            .into_iter()
            .all(|it| names_the_fork(&it.wait().unwrap_err()))
    }));
    create(&member.unwrap().0, "after");
    assert_eq!(open().0.view().len::<Job>(), 2);
}

/// The child's copy of the descriptor kept the directory locked.
#[test]
fn a_child_can_open_a_directory_that_its_parent_has_closed() {
    if !in_own_process(
        "fork::a_child_can_open_a_directory_that_its_parent_has_closed",
        &[],
    ) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let storage = Storage::open(&dir).unwrap();
    let (mut closed, closing) = io::pipe().unwrap();
    match fork().unwrap() {
        Fork::Parent(id) => {
            drop((storage, closing));
            assert_eq!(waitpid(id).unwrap(), 0);
        }
        Fork::Child => exit_with(|| {
            drop((storage, closing));
            io::copy(&mut closed, &mut io::sink()).is_ok() && Storage::open(&dir).is_ok()
        }),
    }
}
