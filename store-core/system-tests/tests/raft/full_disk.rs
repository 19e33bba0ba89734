//! On a full disk, a member rejects transactions that grow the state. Other transactions and restarts still work.

use std::assert_matches;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proposer::testing::{Blob, End, Recorder};
use proposer::{AbortReason, Loopback, Proposer, Replica};
use proposer_raft::{InProcess, MemberId, Raft, Storage};
use proposer_testing::on_a_small_disk;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, RestoreStateError, Store, TransactionError, schema};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Page {
    #[key]
    id: u32,
    meta: Meta,
    text: String,
}

schema! { struct Pages { Page } }

fn start(dir: &Path) -> (Raft, Arc<Recorder>) {
    let transport = InProcess::new().member("one");
    let storage = Storage::open(dir).unwrap();
    let raft = Raft::builder(MemberId::new(1))
        .transport(transport)
        .storage(storage)
        .bootstrap()
        .unwrap();
    let recorder = Arc::new(Recorder::new());
    raft.start(Arc::clone(&recorder) as Arc<dyn Replica>)
        .unwrap();
    (raft, recorder)
}

/// Commits payloads that grow the state until none was accepted for a second, and returns their number.
fn fill(raft: &Raft, recorder: &Recorder) -> usize {
    let (mut committed, mut last) = (0, Instant::now());
    while last.elapsed() < Duration::from_secs(1) {
        match recorder.submit(raft, Blob::new(1, 100_000)) {
            Ok(id) => {
                assert_eq!(recorder.wait(id), End::Applied);
                (committed, last) = (committed + 1, Instant::now());
            }
            Err(AbortReason::NoSpace { .. }) => std::thread::sleep(Duration::from_millis(5)),
            Err(reason) => panic!("{reason}"),
        }
    }
    committed
}

/// Commits payloads that do not grow the state.
fn delete(raft: &Raft, recorder: &Recorder) {
    for _ in 0..2_000 {
        let id = recorder.submit(raft, Blob::new(0, 0)).unwrap();
        assert_eq!(recorder.wait(id), End::Applied);
    }
}

/// The member stopped with the first write that did not fit, and failed at every later start.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn deletions_and_restarts_work_on_a_full_disk() {
    let Some(disk) = on_a_small_disk("full_disk::deletions_and_restarts_work_on_a_full_disk")
    else {
        return;
    };
    let dir = disk.join("state");
    let (raft, recorder) = start(&dir);
    let committed = fill(&raft, &recorder);
    assert!(committed >= 20, "{committed} of 80 fit");
    delete(&raft, &recorder);
    drop(raft);
    let (raft, restarted) = start(&dir);
    assert_eq!(restarted.payloads(), recorder.payloads());
    delete(&raft, &restarted);
    drop(raft);
    restarted.assert_kept();
}

fn open_store(dir: &Path) -> Store<Pages> {
    let member = Raft::builder(MemberId::new(1)).transport(InProcess::new().member("one"));
    Store::new(member.dir(dir).bootstrap().unwrap()).unwrap()
}

/// Returns a backup of another store, with this many pages of 100 kB.
fn backup_of(pages: u32) -> Vec<u8> {
    let (store, mut saved) = (Store::<Pages>::new(Loopback::new()).unwrap(), Vec::new());
    for id in 0..pages {
        let page = Page {
            id,
            text: "x".repeat(100_000),
            ..Page::default()
        };
        store.update(|tx| tx.upsert(page.clone())).unwrap();
    }
    store.save(&mut saved).unwrap();
    saved
}

#[track_caller]
fn assert_no_room(store: &Store<Pages>, backup: &[u8]) {
    let standing = || (store.view().position(), store.leading_term());
    let (before, error) = (standing(), store.restore(backup).unwrap_err());
    let RestoreStateError::Transaction(TransactionError::Aborted(reason)) = &error else {
        panic!("{error}");
    };
    assert_matches!(reason, AbortReason::NoSpace { .. }, "{error}");
    assert_eq!(standing(), before);
}

/// The leader stopped when the entry of a restore did not fit.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn a_leader_refuses_a_restore_without_room() {
    let Some(disk) = on_a_small_disk("full_disk::a_leader_refuses_a_restore_without_room") else {
        return;
    };
    let store = open_store(&disk.join("state"));
    assert_no_room(&store, &backup_of(120));
    // The entry would fit, but the restored state could never be saved.
    assert_no_room(&store, &backup_of(60));
    store.restore(&*backup_of(30)).unwrap();
    drop(store);
    assert_eq!(open_store(&disk.join("state")).view().len::<Page>(), 30);
}

#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn a_restore_of_the_own_history_needs_room_too() {
    let Some(disk) = on_a_small_disk("full_disk::a_restore_of_the_own_history_needs_room_too")
    else {
        return;
    };
    let member = Raft::builder(MemberId::new(1)).transport(InProcess::new().member("one"));
    let raft = Arc::new(member.dir(disk.join("state")).bootstrap().unwrap());
    let (store, mut own) = (Store::<Pages>::new(Arc::clone(&raft)).unwrap(), Vec::new());
    store.restore(&*backup_of(20)).unwrap();
    store.save(&mut own).unwrap();
    for id in 0..20 {
        store.update(|tx| tx.delete::<Page>(&id)).unwrap();
    }
    raft.compact_now().wait().unwrap();
    // After a restart, no file waits for its removal.
    drop((store, raft));
    let store = open_store(&disk.join("state"));
    let other = std::fs::File::create(disk.join("other")).unwrap();
    let free = rustix::fs::fstatvfs(&other).unwrap();
    // This leaves enough for ordinary transactions.
    let bytes = (free.f_bavail * free.f_frsize).saturating_sub(1_500_000);
    std::io::copy(
        &mut std::io::Read::take(std::io::repeat(1), bytes),
        &mut &other,
    )
    .unwrap();
    assert_no_room(&store, &own);
    other.set_len(0).unwrap();
    crate::support::until("room", || store.restore(&*own).ok());
    assert_eq!(store.view().len::<Page>(), 20);
}
