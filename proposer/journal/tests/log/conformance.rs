//! Runs the conformance suite on every implementation in this crate.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use proposer::testing::{Minimal, conformance, durability, wrapper_conformance};
use proposer::{
    AnyProposer, CompactionLimit, Faulty, Journal, JournalOptions, Loopback, LoopbackOptions, Plan,
    Term,
};

#[test]
fn loopback_conforms() {
    conformance(Loopback::new);
}

#[test]
fn the_minimal_log_conforms() {
    conformance(|| Minimal::new(1_000));
}

#[test]
fn all_wrappers_conform() {
    wrapper_conformance(Arc::new);
    wrapper_conformance(AnyProposer::new);
    wrapper_conformance(|inner| Faulty::new(inner, Plan::none()));
}

#[test]
#[should_panic = "the wrapper hides `quorum`"]
fn a_wrapper_that_does_not_name_its_inner_proposer_is_found() {
    wrapper_conformance(|_| Loopback::new());
}

#[test]
fn loopback_with_little_history_and_a_late_term_conforms() {
    let options = LoopbackOptions {
        history_entries_max: 7,
        first_term: Term::new(40),
        ..LoopbackOptions::default()
    };
    conformance(|| Loopback::with(options.clone()));
}

/// Small limits, so that every check covers full groups, new files, saved states and compaction.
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
