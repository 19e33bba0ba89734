//! A journal saves its state in a lull and when it closes, so that the next start has less to replay.

use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use proposer::{CompactionLimit, Version};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Store, schema};

use crate::support::PATIENCE;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: u64,
    meta: Meta,
    text: String,
}

schema! { struct Notes { Note } }

/// Opens a journal, and writes this many MiB.
fn open(dir: &Path, options: JournalOptions, mib: u64) -> (Store<Notes>, Arc<Journal>) {
    let journal = Arc::new(Journal::open_or_create(dir, options).unwrap());
    let store = Store::new(Arc::clone(&journal)).unwrap();
    for id in 0..mib {
        let (text, meta) = ("x".repeat(1 << 20), Meta::default());
        let note = Note { id, meta, text };
        store.update(|tx| tx.create(note.clone())).unwrap();
    }
    (store, journal)
}

#[test]
fn a_long_log_is_replaced_in_a_lull() {
    let dir = tempfile::tempdir().unwrap();
    let (_store, journal) = open(dir.path(), JournalOptions::default(), 9);
    let deadline = Instant::now() + PATIENCE;
    while journal.stats().saved == Version::ZERO {
        assert!(Instant::now() < deadline, "the journal has not saved");
        thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn a_long_log_is_replaced_at_the_close_unless_the_program_has_set_a_limit() {
    let fixed = JournalOptions {
        compact_after_entries: CompactionLimit::Fixed(1_000),
        ..JournalOptions::default()
    };
    let default = JournalOptions::default;
    for (options, mib, is_saved) in [
        (default(), 9, true),
        (default(), 7, false),
        (fixed, 9, false),
    ] {
        let dir = tempfile::tempdir().unwrap();
        drop(open(dir.path(), options.clone(), mib));
        let (store, journal) = open(dir.path(), options, 0);
        assert_eq!(journal.stats().saved > Version::ZERO, is_saved, "{mib} MiB");
        assert_eq!(store.view().len::<Note>() as u64, mib);
    }
}
