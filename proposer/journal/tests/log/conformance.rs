//! Runs the conformance suite on the journal.

use std::sync::atomic::{AtomicU64, Ordering};

use proposer::testing::{Blob, End, conformance, durability};
use proposer::{CompactionLimit, Faulty, Plan};
use proposer_journal::{Journal, JournalOptions};

use crate::hooked::{at_the_second, stopped_in_a_call};

/// Small limits, so that every check covers full groups, new files, checkpoints and compaction.
fn small() -> JournalOptions {
    JournalOptions {
        group_entries_max: 16,
        compact_after_entries: CompactionLimit::Fixed(60),
        history_entries_kept: 20,
        memory_entries_max: 10,
        file_entries_max: 25,
        ..JournalOptions::default()
    }
}

#[test]
fn journal_conforms() {
    let base = tempfile::tempdir().unwrap();
    let count = AtomicU64::new(0);
    for options in [JournalOptions::default(), small()] {
        conformance(|| {
            let name = count.fetch_add(1, Ordering::Relaxed).to_string();
            Journal::open_or_create(base.path().join(name), options.clone()).unwrap()
        });
    }
}

#[test]
fn journal_is_durable() {
    for options in [JournalOptions::default(), small()] {
        let dir = tempfile::tempdir().unwrap();
        durability(|| Journal::open_or_create(dir.path(), options.clone()).unwrap());
    }
}

#[test]
fn an_encrypted_journal_is_durable() {
    let dir = tempfile::tempdir().unwrap();
    durability(|| Journal::open_or_create_encrypted(dir.path(), small(), &[7; 32].into()).unwrap());
}

#[test]
fn faulty_conforms_with_a_journal_inside() {
    let dir = tempfile::tempdir().unwrap();
    let count = std::cell::Cell::new(0);
    conformance(|| {
        count.set(count.get() + 1);
        let dir = dir.path().join(count.get().to_string());
        let journal = Journal::open_or_create(dir, JournalOptions::default()).unwrap();
        Faulty::new(journal, Plan::random(count.get()))
    });
}

/// The replica was dropped too early. Later transactions had no replica, so the journal failed.
#[test]
fn a_replica_may_stop_faulty_on_a_thread_of_the_inner_proposer() {
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
    let faulty = Faulty::new(journal, Plan::none());
    stopped_in_a_call(faulty, at_the_second, |faulty, recorder| {
        let last = (0..4).map_while(|seed| recorder.submit(faulty, Blob::new(seed, 10)).ok());
        let last = last.last().unwrap();
        assert_eq!(recorder.wait(last), End::Applied);
        // It stops with the next command.
        faulty.release();
    });
}
