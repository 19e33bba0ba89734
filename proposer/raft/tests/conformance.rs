//! A lone member keeps the contract of a proposer, and so do three.

use std::assert_matches;
use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use proposer::testing::{self, Blob, End, Recorder, Replicas};
use proposer::{AbortReason, CompactionLimit, Proposer, Replica};
use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage};

fn member(storage: Storage, options: RaftOptions) -> Raft {
    let transport = InProcess::new().member("one");
    Raft::builder(MemberId::new(1))
        .transport(transport)
        .storage(storage)
        .options(options)
        .bootstrap()
        .unwrap()
}

fn await_file(path: &Path) {
    let deadline = Instant::now() + Duration::from_mins(1);
    while !path.exists() {
        assert!(Instant::now() < deadline, "{} is missing", path.display());
        sleep(Duration::from_millis(5));
    }
}

#[test]
fn a_lone_member_keeps_the_contract() {
    testing::conformance(|| member(Storage::in_memory().unwrap(), RaftOptions::default()));
}

#[test]
fn a_lone_member_on_disk_keeps_the_contract() {
    let dir = tempfile::tempdir().unwrap();
    let number = Cell::new(0);
    testing::conformance(|| {
        number.set(number.get() + 1);
        let dir = dir.path().join(number.get().to_string());
        member(Storage::open(dir).unwrap(), RaftOptions::default())
    });
}

#[test]
fn a_lone_member_keeps_its_log() {
    let dir = tempfile::tempdir().unwrap();
    let storage = || Storage::open(dir.path()).unwrap();
    testing::durability(|| member(storage(), RaftOptions::default()));
}

struct Trio(InProcess);

const ADDRESSES: [&str; 3] = ["one", "two", "three"];

impl Replicas for Trio {
    type Log = Raft;

    fn open(&self, replica: usize) -> Self::Log {
        let members: Vec<_> = (1..).map(MemberId::new).zip(ADDRESSES).collect();
        let options = RaftOptions {
            commit_timeout: Duration::from_secs(3),
            ..RaftOptions::default()
        };
        Raft::builder(members[replica].0)
            .members(&members)
            .transport(self.0.member(ADDRESSES[replica]))
            .storage(Storage::in_memory().unwrap())
            .options(options)
            .open_or_create()
            .unwrap()
    }

    fn set_cut_off(&self, replica: usize, is_cut_off: bool) {
        if is_cut_off {
            self.0.isolate(ADDRESSES[replica]);
        } else {
            self.0.reconnect(ADDRESSES[replica]);
        }
    }
}

#[test]
fn three_members_keep_the_contract() {
    testing::replication(|| Trio(InProcess::new()));
}

/// With a state saved every few entries, most of the log is gone when the member comes back.
#[test]
fn a_lone_member_keeps_its_state_when_the_log_is_compacted() {
    let dir = tempfile::tempdir().unwrap();
    let storage = || Storage::open(dir.path()).unwrap();
    let mut options = RaftOptions::default();
    (options.compact_after_bytes, options.entries_kept) = (CompactionLimit::Fixed(500), 0);
    (options.group_entries_max, options.history_entries_max) = (3, 50);
    testing::durability(|| member(storage(), options.clone()));
    assert!(dir.path().join("states/state").exists());
}

/// Regression: the very first transaction, and the first after a start from a checkpoint, could have any size.
#[test]
fn a_checkpoint_changes_no_limits() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = RaftOptions::default();
    (options.compact_after_bytes, options.entries_kept) = (CompactionLimit::Fixed(1), 0);
    options.payload_bytes_max = 100;
    let start = || {
        let recorder = Arc::new(Recorder::new());
        let member = member(Storage::open(dir.path()).unwrap(), options.clone());
        let replica = Arc::clone(&recorder) as Arc<dyn Replica>;
        member.start(replica).unwrap();
        (member, recorder)
    };
    let (first, recorder) = start();
    let refused = recorder.submit(&first, Blob::new(2, 101)).unwrap_err();
    assert_matches!(refused, AbortReason::TooLarge { .. });
    let id = recorder.submit(&first, Blob::new(1, 40)).unwrap();
    recorder.wait(id);
    await_file(&dir.path().join("states/state"));
    drop(first);
    let (second, recorder) = start();
    let refused = recorder.submit(&second, Blob::new(2, 101)).unwrap_err();
    assert_matches!(refused, AbortReason::TooLarge { .. });
}

/// Regression: the member stopped when its state could not be saved. And `compact_now` never ended if the member was saving an older state.
#[test]
fn a_state_that_cannot_be_saved_is_saved_later() {
    let dir = tempfile::tempdir().unwrap();
    let options = RaftOptions {
        compact_after_bytes: CompactionLimit::Fixed(1),
        ..RaftOptions::default()
    };
    let (member, recorder) = (
        member(Storage::open(dir.path()).unwrap(), options),
        Arc::new(Recorder::new()),
    );
    let replica = Arc::clone(&recorder) as Arc<dyn Replica>;
    member.start(replica).unwrap();
    let (states, elsewhere) = (dir.path().join("states"), dir.path().join("elsewhere"));
    fs::rename(&states, &elsewhere).unwrap();
    for seed in 0..200 {
        let id = recorder.submit(&member, Blob::new(seed, 40)).unwrap();
        assert_eq!(recorder.wait(id), End::Applied);
    }
    let compacted = member.compact_now();
    fs::rename(&elsewhere, &states).unwrap();
    await_file(&states.join("state"));
    compacted.wait().unwrap();
}
