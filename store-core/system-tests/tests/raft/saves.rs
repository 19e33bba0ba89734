//! When a log saves its state, and that nothing waits for a save.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, RwLock};

use proposer::testing::{Blob, End, Recorder};
use proposer::{
    AbortReason, Applied, CompactionLimit, DecodeError, LogPosition, Outcome, Payload, Peer,
    Proposal, Proposer, Replica, RestoreError, Term,
};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, MemberId, Raft, RaftBuilder, RaftOptions, Storage};
use proposer_testing::on_a_disk_of;
use serde::{Deserialize, Serialize, Serializer};
use store_core::{Meta, Object, Read as _, Store, Version, schema};

use crate::support::{Cluster, ONE, TWO, until};

/// Encoding a gated page waits while this is locked. After its creation, only saves encode it.
static GATE: RwLock<()> = RwLock::new(());
static ARRIVALS: AtomicUsize = AtomicUsize::new(0);

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Page {
    #[key]
    number: u64,
    #[serde(serialize_with = "pass_gate")]
    is_gated: bool,
    text: String,
    meta: Meta,
}

schema! { struct Book { Page } }

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn pass_gate<S: Serializer>(is_gated: &bool, out: S) -> Result<S::Ok, S::Error> {
    if *is_gated {
        ARRIVALS.fetch_add(1, Ordering::Relaxed);
        drop(GATE.read());
    }
    is_gated.serialize(out)
}

/// Page 0 is gated.
fn set(store: &Store<Book>, number: u64, bytes: usize) -> Option<Version> {
    let page = Page {
        number,
        is_gated: number == 0,
        text: "x".repeat(bytes),
        meta: Meta::default(),
    };
    Some(store.update(|tx| tx.upsert(page.clone())).ok()?.version)
}

fn on_disk(members: u64, dir: &Path, options: RaftOptions) -> Cluster<Book> {
    let dir = dir.to_owned();
    let storage = move |id: MemberId| Storage::open(dir.join(id.to_string())).unwrap();
    Cluster::start_with(
        members,
        move |id, member| member.storage(storage(id)).options(options.clone()),
        Store::new,
    )
}

#[test]
fn a_cluster_commits_and_reads_while_all_its_saves_hang() {
    let dir = tempfile::tempdir().unwrap();
    let options = RaftOptions {
        compact_after_bytes: CompactionLimit::Fixed(10_000),
        ..RaftOptions::default()
    };
    let cluster = on_disk(3, dir.path(), options);
    let commit = |number, bytes| {
        let version = until("a commit", || set(&cluster.leader().store, number, bytes));
        for member in cluster.members() {
            let has_it = || (member.store.view().version() >= version).then_some(());
            until("each member to apply it", has_it);
        }
    };
    commit(0, 0);
    let _closed = GATE.write().unwrap();
    ARRIVALS.store(0, Ordering::Relaxed);
    commit(1, 10_000);
    let all_hang = || (ARRIVALS.load(Ordering::Relaxed) == 3).then_some(());
    until("all members to save", all_hang);
    for number in 2..10 {
        // Each of them makes another save due.
        commit(number, 10_000);
        // A transaction without changes needs heartbeats to confirm the leader.
        let read = until("a read", || {
            let store = &cluster.leader().store;
            let read = store.update(|tx| Ok::<_, ()>(tx.get::<Page>(&number).is_some()));
            read.ok()
        });
        assert!(read.value);
    }
}

/// The leader saved again during the transfer and purged its log, so the new member needed one checkpoint after another.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_member_catches_up_with_one_checkpoint_although_the_leader_saves_meanwhile() {
    let dir = tempfile::tempdir().unwrap();
    let options = RaftOptions {
        compact_after_bytes: CompactionLimit::Fixed(100_000),
        entries_kept: 0,
        state_bytes_per_second: 50_000,
        ..RaftOptions::default()
    };
    let cluster = on_disk(1, dir.path(), options);
    let leader = cluster.leader();
    let first = set(&leader.store, 1, 60_000).unwrap();
    leader.raft.compact_now().wait().unwrap();
    let new = cluster.restart_with(TWO, RaftBuilder::join).unwrap();
    let added = leader.raft.add(TWO, &*new.address);
    until("the transfer", || {
        let mut states = dir.path().join("2/states").read_dir().unwrap().flatten();
        states.find(|file| file.file_name().to_string_lossy().starts_with("state"))
    });
    let versions = (0..5).map(|_| until("a commit", || set(&leader.store, 1, 100_000)));
    let last = versions.max().unwrap();
    added.wait().unwrap();
    until("the log", || {
        (new.store.view().version() >= last).then_some(())
    });
    let from_the_log = new.raft.history(first, last, usize::MAX);
    from_the_log.expect("no second checkpoint");
}

/// A replica that claims a large state, but only counts its saves.
struct Large {
    recorder: Recorder,
    bytes: u64,
    saves: AtomicUsize,
}

impl Replica for Large {
    fn apply(&self, proposal: Proposal) -> Applied {
        self.recorder.apply(proposal)
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        self.recorder.decode(bytes)
    }

    fn settle(&self, outcome: Outcome) {
        self.recorder.settle(outcome);
    }

    fn lead(&self, term: Term) {
        self.recorder.lead(term);
    }

    fn follow(&self, _: Option<Peer>) {}

    fn end(&self, _: AbortReason) {}

    fn log_position(&self) -> LogPosition {
        self.recorder.log_position()
    }

    fn save(&self, _: &mut dyn io::Write) -> io::Result<LogPosition> {
        let position = self.log_position();
        self.saves.fetch_add(1, Ordering::Relaxed);
        Ok(position)
    }

    fn state_bytes(&self) -> Option<u64> {
        Some(self.bytes)
    }

    fn restore(&self, _: &mut dyn io::Read) -> Result<LogPosition, RestoreError> {
        unreachable!("it starts only once")
    }
}

/// Checks after how many megabytes of log both logs save a state of this size for the first and for the second time.
fn assert_intervals(dir: &Path, bytes: u64, intervals: [usize; 2]) {
    let journal = Journal::open_or_create(dir.join("journal"), JournalOptions::default()).unwrap();
    let member = Raft::builder(ONE).transport(InProcess::new().member("one"));
    let member = member.storage(Storage::open(dir.join("member")).unwrap());
    let member = member.bootstrap().unwrap();
    let megabyte = Blob::from(&vec![1; 1_000_000][..]);
    for log in [Box::new(journal) as Box<dyn Proposer>, Box::new(member)] {
        let (recorder, saves) = Default::default();
        let large = Arc::new(Large {
            recorder,
            bytes,
            saves,
        });
        log.start(large.clone()).unwrap();
        let saves = || large.saves.load(Ordering::Relaxed);
        for (before, megabytes) in intervals.into_iter().enumerate() {
            for _ in 0..megabytes {
                assert_eq!(saves(), before);
                let id = large.recorder.submit(&log, megabyte.clone()).unwrap();
                assert_eq!(large.recorder.wait(id), End::Applied);
            }
            until("a save", || (saves() > before).then_some(()));
        }
    }
}

/// Both logs saved a state of any size after 64 MB.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn a_large_state_is_saved_after_seven_eighths_of_its_size() {
    let dir = tempfile::tempdir().unwrap();
    assert_intervals(dir.path(), 80_000_000, [64, 70]);
}

#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn the_log_of_a_large_state_leaves_room_for_the_next_save() {
    let test = "saves::the_log_of_a_large_state_leaves_room_for_the_next_save";
    if let Some(disk) = on_a_disk_of(400, test) {
        assert_intervals(&disk, 200_000_000, [64, 64]);
    }
}
