//! Who keeps deleted objects.

use std::sync::{Arc, Weak};

use proposer::{Loopback, LoopbackOptions, Proposer};
use proposer_journal::{Journal, JournalOptions};
use store_core::{Store, StoreOptions, Watch};

use crate::reports::row::{delete, row};

/// cilium/statedb#182: deleted objects stayed in memory for ever.
#[test]
fn deleted_objects_are_freed_when_the_history_ends() {
    let loopback = LoopbackOptions {
        history_entries_max: 0,
        ..LoopbackOptions::default()
    };
    let journal = JournalOptions {
        memory_entries_max: 0,
        ..JournalOptions::default()
    };
    let dir = tempfile::tempdir().unwrap();
    check(Loopback::with(loopback));
    check(Journal::open_or_create(dir.path(), journal).unwrap());
}

fn check<P: Proposer>(log: P) {
    let options = StoreOptions {
        history_changes_max: 0,
        ..StoreOptions::default()
    };
    let store = Store::with_options(log, options).unwrap();
    let watch = store.watch(Watch::everything());
    let mut held: Vec<Weak<_>> = Vec::new();
    for number in 0..100 {
        let created = row(&number.to_string(), "x", number);
        let created = store.submit(|tx| tx.create(created));
        held.push(Arc::downgrade(&created.wait().unwrap().value));
    }
    for number in 0..100 {
        delete(&store, &number.to_string());
    }
    let alive = || held.iter().filter(|held| held.strong_count() > 0).count();
    assert_eq!(alive(), 100, "the watcher has not received them yet");
    drop(watch);
    // Waits for the log's threads, which may still hold the last transaction.
    store.close();
    store.collect();
    assert_eq!(alive(), 0);
}
