//! On a full disk, a member rejects transactions that grow the state. Other transactions and restarts still work.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proposer::testing::{Blob, End, Recorder};
use proposer::{AbortReason, Proposer, Replica};
use proposer_raft::{InProcess, MemberId, Raft, Storage};
use proposer_testing::on_a_small_disk;

fn start(dir: &Path) -> (Raft<Blob>, Arc<Recorder>) {
    let transport = InProcess::new().member("one");
    let storage = Storage::open(dir).unwrap();
    let raft = Raft::builder(MemberId::new(1))
        .transport(transport)
        .storage(storage)
        .bootstrap()
        .unwrap();
    let recorder = Arc::new(Recorder::new());
    raft.start(Arc::clone(&recorder) as Arc<dyn Replica<Blob>>)
        .unwrap();
    (raft, recorder)
}

/// Commits payloads that grow the state until none was accepted for a second, and returns their number.
fn fill(raft: &Raft<Blob>, recorder: &Recorder) -> usize {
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
fn delete(raft: &Raft<Blob>, recorder: &Recorder) {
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
