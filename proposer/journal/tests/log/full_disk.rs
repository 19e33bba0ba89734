//! On a full disk, the journal rejects transactions that grow the state. Other transactions and restarts still work.
//!
//! A test that fills the disk runs itself again in a process with its own small file system.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use proposer::testing::{Blob, End, Recorder};
use proposer::{
    AbortReason, Applied, Caller, CompactionLimit, DecodeError, LogPosition, Outcome, Payload,
    Peer, Proposal, ProposalId, Proposer, Replica, RestoreError, Term,
};
use proposer_journal::internal::{Entry, EntryId, EntryKind, RaftLog};
use proposer_journal::{Journal, JournalOptions};
use proposer_testing::on_a_small_disk;

use crate::callers::update;
use crate::common::{Hooked, PATIENCE, start};

/// Commits payloads that grow the state until the disk is full, and returns their number.
fn fill(journal: &Journal, recorder: &Recorder) -> usize {
    for seed in 0..1_000 {
        let payload = Blob::new(seed, 100_000);
        let reason = match update(journal, recorder, &payload) {
            End::Applied => continue,
            End::Aborted(reason) | End::Rejected(reason) => reason,
            end => panic!("{end:?}"),
        };
        let AbortReason::NoSpace { bytes, .. } = reason else {
            panic!("{reason:?}")
        };
        assert_eq!(bytes, 100_000);
        return usize::try_from(seed).unwrap();
    }
    panic!("the disk did not fill up");
}

/// Commits payloads that do not grow the state.
#[track_caller]
fn delete(journal: &Journal, recorder: &Recorder, count: u64) {
    for _ in 0..count {
        let id = recorder.submit(journal, Blob::new(0, 0)).unwrap();
        assert_eq!(recorder.wait(id), End::Applied);
    }
}

/// Fills the rest of the disk with another file.
fn fill_with_something_else(disk: &Path) -> PathBuf {
    let path = disk.join("something else");
    let mut file = File::create(&path).unwrap();
    for len in [1 << 16, 1 << 12, 1] {
        while file.write_all(&vec![1; len]).is_ok() {}
    }
    path
}

/// Starts a journal whose saves fail until the returned flag is set.
fn start_unable_to_save(dir: &Path) -> (Journal, Arc<Recorder>, Arc<AtomicBool>) {
    let (recorder, can_save) = (Arc::new(Recorder::new()), Arc::<AtomicBool>::default());
    let (mut replica, flag) = (Hooked::new(&recorder), Arc::clone(&can_save));
    replica.on_save = Box::new(move || {
        let saved = flag.load(Ordering::Relaxed).then_some(());
        saved.ok_or(io::ErrorKind::StorageFull.into())
    });
    let journal = Journal::open_or_create(dir, JournalOptions::default()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    (journal, recorder, can_save)
}

fn is_full(log: &RaftLog) -> bool {
    log.disk_full_flag().load(Ordering::Relaxed)
}

#[track_caller]
fn wait_until(condition: impl Fn() -> bool) {
    let begin = Instant::now();
    while !condition() {
        assert!(begin.elapsed() < PATIENCE, "timed out");
        thread::sleep(Duration::from_millis(10));
    }
}

/// Saves run in the background here, and resize the reserve while the disk fills up.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn a_state_far_above_the_limit_of_the_log_can_be_saved_on_a_full_disk() {
    let test = "full_disk::a_state_far_above_the_limit_of_the_log_can_be_saved_on_a_full_disk";
    let Some(disk) = on_a_small_disk(test) else {
        return;
    };
    let options = JournalOptions {
        compact_after_bytes: CompactionLimit::Fixed(200_000),
        ..JournalOptions::default()
    };
    let (journal, recorder) = start(&disk.join("state"), &options).unwrap();
    let committed = fill(&journal, &recorder);
    assert!(committed >= 25, "{committed} of 80 fit");
    delete(&journal, &recorder, 100);
    assert!(journal.stats().saved.get() >= committed as u64);
    drop(journal);
    let (_journal, restarted) = start(&disk.join("state"), &options).unwrap();
    assert_eq!(restarted.payloads(), recorder.payloads());
}

/// The log failed with the first write that did not fit, and so did every later start.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn deletions_and_restarts_work_on_a_full_disk() {
    let Some(disk) = on_a_small_disk("full_disk::deletions_and_restarts_work_on_a_full_disk")
    else {
        return;
    };
    let (state, options) = (disk.join("state"), JournalOptions::default());
    let (journal, recorder) = start(&state, &options).unwrap();
    let committed = fill(&journal, &recorder);
    assert!(committed >= 25, "{committed} of 80 fit");
    delete(&journal, &recorder, 2_000);
    recorder.assert_kept();
    drop(journal);

    let something_else = fill_with_something_else(&disk);
    let (journal, restarted) = start(&state, &options).unwrap();
    assert_eq!(restarted.payloads(), recorder.payloads());
    delete(&journal, &restarted, 2_000);
    assert_eq!(fill(&journal, &restarted), 0);
    fs::remove_file(something_else).unwrap();
    drop(journal);
    let (journal, again) = start(&state, &options).unwrap();
    assert_eq!(again.payloads(), restarted.payloads());
    delete(&journal, &again, 10);
    journal.stop();
    again.assert_kept();
}

#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn a_journal_recovers_when_another_process_frees_space() {
    let Some(disk) =
        on_a_small_disk("full_disk::a_journal_recovers_when_another_process_frees_space")
    else {
        return;
    };
    let (journal, recorder) = start(&disk.join("state"), &JournalOptions::default()).unwrap();
    let something_else = fill_with_something_else(&disk);
    assert!(fill(&journal, &recorder) < 10);
    fs::remove_file(something_else).unwrap();
    // The journal notices at its next check.
    while fill(&journal, &recorder) == 0 {}
    recorder.assert_kept();
}

#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn the_contract_holds_for_proposals_in_flight_when_the_disk_fills_up() {
    let Some(disk) = on_a_small_disk(
        "full_disk::the_contract_holds_for_proposals_in_flight_when_the_disk_fills_up",
    ) else {
        return;
    };
    let (state, options) = (disk.join("state"), JournalOptions::default());
    let (journal, recorder) = start(&state, &options).unwrap();
    thread::scope(|scope| {
        for thread in 0..4_u64 {
            let (journal, recorder) = (&journal, Arc::clone(&recorder));
            scope.spawn(move || {
                for seed in 0..100 {
                    let len = if seed % 4 == thread { 0 } else { 50_000 };
                    let _ = recorder.submit(journal, Blob::new(seed, len));
                }
            });
        }
    });
    journal.stop();
    assert_eq!(journal.stats().failure, None);
    assert_eq!(recorder.in_flight(), 0);
    recorder.assert_kept();
    let refused = recorder.ends().into_iter().filter(|(_, end)| {
        matches!(
            end,
            End::Aborted(AbortReason::NoSpace { .. }) | End::Rejected(AbortReason::NoSpace { .. })
        )
    });
    assert!(refused.count() > 0);
    drop(journal);
    let (_journal, restarted) = start(&state, &options).unwrap();
    assert_eq!(restarted.payloads(), recorder.payloads());
}

#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn the_log_of_a_member_says_that_the_disk_is_full_while_it_still_has_room() {
    let Some(disk) = on_a_small_disk(
        "full_disk::the_log_of_a_member_says_that_the_disk_is_full_while_it_still_has_room",
    ) else {
        return;
    };
    let (state, options) = (disk.join("state"), JournalOptions::default());
    let mut log = RaftLog::open(&state, &options).unwrap();
    let mut next = 0;
    let mut append = |log: &RaftLog| {
        let id = EntryId {
            term: Term::new(1),
            index: next,
        };
        next += 1;
        let payload = vec![1; 100_000].into();
        let kind = EntryKind::Group;
        log.append_and_flush(vec![Entry { id, kind, payload }], |result| result.unwrap())
            .unwrap();
        id
    };
    for _ in 0..3 {
        while !is_full(&log) {
            append(&log);
        }
        let last = append(&log);
        drop(log);
        log = RaftLog::open(&state, &options).unwrap();
        assert_eq!(log.last(), Some(last));
        let state = state.join("a state");
        log.with_reserve(|| fs::write(&state, vec![1; 1 << 20]))
            .unwrap();
        log.purge_to(last).unwrap();
        append(&log);
        wait_until(|| !is_full(&log));
    }
}

/// The log refilled its reserve only if the disk had more room than before the reserve was used.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn an_idle_member_notices_that_the_disk_has_room() {
    let Some(disk) = on_a_small_disk("full_disk::an_idle_member_notices_that_the_disk_has_room")
    else {
        return;
    };
    let log = RaftLog::open(disk.join("state"), &JournalOptions::default()).unwrap();
    let reserve = disk.join("state/reserve");
    let saved = log.with_reserve(|| {
        if !reserve.exists() {
            fs::write(disk.join("another file"), vec![1; 2 << 20]).unwrap();
            wait_until(|| is_full(&log));
        }
        Err::<(), _>(io::ErrorKind::StorageFull.into())
    });
    saved.unwrap_err();
    wait_until(|| !is_full(&log));

    let something_else = fill_with_something_else(&disk);
    wait_until(|| is_full(&log));
    fs::remove_file(something_else).unwrap();
    wait_until(|| !is_full(&log));
}

/// Space that a larger reserve had taken counted as free until the next check. A fast writer could outgrow the disk meanwhile.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn reserved_space_never_counts_as_free() {
    let Some(disk) = on_a_small_disk("full_disk::reserved_space_never_counts_as_free") else {
        return;
    };
    let log = RaftLog::open(disk.join("state"), &JournalOptions::default()).unwrap();
    log.reserve(6_500_000);
    log.save_vote(b"vote").unwrap();
    assert!(is_full(&log));
}

/// After a failed save, the journal let the state outgrow the disk, and did not retry before the next commit.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn a_failed_save_keeps_its_room_and_is_retried() {
    let Some(disk) = on_a_small_disk("full_disk::a_failed_save_keeps_its_room_and_is_retried")
    else {
        return;
    };
    let (journal, recorder, can_save) = start_unable_to_save(&disk.join("state"));
    let committed = fill(&journal, &recorder);
    can_save.store(true, Ordering::Relaxed);
    wait_until(|| {
        fill(&journal, &recorder);
        journal.stats().saved.get() >= committed as u64
    });
    recorder.assert_kept();
}

/// Neither happened: the retry waited for commits, and the reserve kept its size until the disk was nearly full.
#[test]
fn an_idle_journal_retries_a_save_and_reserves_room_for_the_next() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, recorder, can_save) = start_unable_to_save(dir.path());
    let reserved = || dir.path().join("reserve").metadata().unwrap().len();
    let before = reserved();
    crate::common::commit(&journal, &recorder, 0..3);
    journal.compact_now().unwrap_err();
    can_save.store(true, Ordering::Relaxed);
    wait_until(|| journal.stats().save_error.is_none());
    assert_eq!(journal.stats().saved.get(), 3);
    wait_until(|| reserved() > before);
}

/// A deletion of a large object. Its shortened form is empty.
#[derive(Clone, Debug)]
struct Deletion(usize);

impl Payload for Deletion {
    fn encoded_len(&self) -> usize {
        self.0
    }

    fn grows(&self) -> bool {
        false
    }

    fn shortened(&self) -> Option<Arc<dyn Payload>> {
        Some(Arc::new(Self(0)))
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.resize(out.len() + self.0, 1);
    }
}

/// Records the sizes of the deletions that it applied, and how others ended.
#[derive(Default)]
struct Deletions {
    position: Mutex<LogPosition>,
    applied: Mutex<Vec<usize>>,
    dropped: Mutex<Vec<Outcome>>,
}

impl Replica for Deletions {
    fn apply(&self, proposal: Proposal) -> Applied {
        *self.position.lock().unwrap() = LogPosition::of(&proposal);
        self.applied
            .lock()
            .unwrap()
            .push(proposal.payload.encoded_len());
        Applied::Accepted
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        Ok(Arc::new(Deletion(bytes.len())))
    }

    fn settle(&self, outcome: Outcome) {
        self.dropped.lock().unwrap().push(outcome);
    }

    fn lead(&self, term: Term) {
        self.position.lock().unwrap().term = term;
    }

    fn follow(&self, _: Option<Peer>) {}

    fn end(&self, _: AbortReason) {}

    fn log_position(&self) -> LogPosition {
        *self.position.lock().unwrap()
    }

    /// The state never fits on the disk.
    fn save(&self, _: &mut dyn io::Write) -> io::Result<LogPosition> {
        Err(io::ErrorKind::StorageFull.into())
    }

    fn restore(&self, _: &mut dyn io::Read) -> Result<LogPosition, RestoreError> {
        unreachable!("no state was saved")
    }
}

/// Regression: on a full disk without a reserve, as release 0.1.0 left it, a large object could not be deleted.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn a_large_object_can_be_deleted_on_a_full_disk_without_a_reserve() {
    let Some(disk) = on_a_small_disk(
        "full_disk::a_large_object_can_be_deleted_on_a_full_disk_without_a_reserve",
    ) else {
        return;
    };
    let state = disk.join("state");
    let start = || {
        let replica = Arc::new(Deletions::default());
        let journal = Journal::open_or_create(&state, JournalOptions::default()).unwrap();
        journal
            .start(Arc::clone(&replica) as Arc<dyn Replica>)
            .unwrap();
        (journal, replica)
    };
    drop(start());
    fs::remove_file(state.join("reserve")).unwrap();
    fill_with_something_else(&disk);
    let (journal, replica) = start();
    let LogPosition {
        version,
        epoch,
        term,
        incarnation,
    } = replica.log_position();
    let id = ProposalId {
        term,
        incarnation,
        version: version.next(),
    };
    let payload = Arc::new(Deletion(300_000));
    journal
        .propose(Proposal { id, epoch, payload }, Caller::Other)
        .unwrap();
    journal.stop();
    assert_eq!(*replica.dropped.lock().unwrap(), []);
    assert_eq!(*replica.applied.lock().unwrap(), [300_000]);
    drop(journal);
    let (_journal, replica) = start();
    assert_eq!(*replica.applied.lock().unwrap(), [0]);
}
