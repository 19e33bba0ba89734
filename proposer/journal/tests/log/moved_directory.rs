//! A running journal fails if its directory, or a part of it, is removed, moved or replaced.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::Instant;

use crate::common::{PATIENCE, commit, log_files, payloads, start};
use proposer::testing::{Blob, End};
use proposer::{AbortReason, Proposer};
use proposer_journal::JournalOptions;

/// Changes the directory of an idle journal, waits until the journal fails, and returns the reason.
#[track_caller]
fn ended_by(act: impl FnOnce(&Path)) -> String {
    let parent = tempfile::tempdir().unwrap();
    let state = parent.path().join("state");
    let (journal, recorder) = start(&state, &JournalOptions::default()).unwrap();
    commit(&journal, &recorder, 0..3);
    act(&state);
    let begin = Instant::now();
    let failure = loop {
        if let Some(failure) = journal.stats().failure {
            break failure;
        }
        assert!(begin.elapsed() < PATIENCE, "the journal did not fail");
        thread::yield_now();
    };
    journal.stop();
    recorder.assert_kept();
    failure
}

/// The journal acknowledged writes into a directory that no longer existed, while a second process used its path.
#[test]
fn an_idle_journal_fails_if_a_part_of_its_directory_is_removed_or_moved() {
    let removed = ended_by(|state| fs::remove_dir_all(state).unwrap());
    assert!(removed.contains("was removed while"), "{removed}");
    let moved = ended_by(|state| fs::rename(state, state.with_extension("old")).unwrap());
    assert!(moved.contains("state was moved or replaced"), "{moved}");
    for part in ["log", "lock"] {
        let moved = ended_by(|state| fs::rename(state.join(part), state.join("old")).unwrap());
        assert!(
            moved.contains(&format!("state/{part} was moved")),
            "{moved}"
        );
    }
    let moved = ended_by(|state| fs::rename(&log_files(state)[0], state.join("old")).unwrap());
    assert!(moved.contains(".wal was moved"), "{moved}");
}

#[test]
fn nothing_is_acknowledged_after_the_log_was_removed() {
    let parent = tempfile::tempdir().unwrap();
    let state = parent.path().join("state");
    let (journal, recorder) = start(&state, &JournalOptions::default()).unwrap();
    commit(&journal, &recorder, 0..3);
    fs::remove_dir_all(&state).unwrap();
    // The journal may already have noticed and rejected the proposal.
    if let Ok(id) = recorder.submit(&journal, Blob::new(3, 40)) {
        let end = recorder.wait(id);
        let End::Unknown(AbortReason::Failed(why)) = &end else {
            panic!("{end:?}")
        };
        assert!(why.contains("was removed"), "{why}");
    }
    assert_eq!(recorder.payloads(), payloads(0..3));
}

/// The journal saved its state into the directory that had replaced its own.
#[test]
fn nothing_is_written_into_a_directory_that_replaced_the_journals_own() {
    let parent = tempfile::tempdir().unwrap();
    let state = parent.path().join("state");
    let options = JournalOptions {
        // The first record of a start, three entries, and the one that fills the file.
        file_entries_max: 5,
        ..JournalOptions::default()
    };
    let (journal, recorder) = start(&state, &options).unwrap();
    commit(&journal, &recorder, 0..3);
    let moved = state.with_extension("old");
    fs::rename(&state, &moved).unwrap();
    fs::create_dir_all(state.join("log")).unwrap();
    let saved = journal.compact_now();
    assert!(saved.is_err(), "{saved:?}");
    // The next entry fills the file, so the log has to continue in a new one.
    let _ = recorder.submit(&journal, Blob::new(3, 40));
    recorder.wait_for_end();
    journal.stop();
    assert_eq!(fs::read_dir(&state).unwrap().count(), 1);
    assert!(log_files(&state).is_empty());
    drop(journal);
    let (_journal, recorder) = start(&moved, &options).unwrap();
    assert_eq!(recorder.payloads()[..3], payloads(0..3));
}
