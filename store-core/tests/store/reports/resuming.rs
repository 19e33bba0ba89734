//! Watches that go on from a past version.

use std::assert_matches;
use std::thread;

use proposer::{HistoryError, Loopback};
use proposer_journal::{Journal, JournalOptions};
use store_core::{NoBatch, Store, StoreOptions, Version, Watch};

use crate::reports::row::{BY_GROUP, Rows, create, delete, row, store};

/// Resumes from every version, and returns how many were refused: the oldest ones, without a gap.
fn refused(store: &Store<Rows>) -> u64 {
    let last = store.view().version().get();
    let mut refused = 0;
    for from in 0..=last {
        let Ok(mut watch) = store.watch_from(Version::new(from), Watch::everything()) else {
            assert_eq!(
                refused, from,
                "a version is refused, but not the one before it"
            );
            refused += 1;
            continue;
        };
        for version in from + 1..=last {
            let batch = watch.try_recv().unwrap();
            assert_eq!(batch.version().get(), version, "resumed from {from}");
            assert!(!batch.events().is_empty());
        }
        assert_eq!(watch.try_recv().unwrap_err(), NoBatch::Empty);
    }
    refused
}

/// etcd-io/etcd#19179, #18089: at the boundary of compaction a watch was refused, or missed an event.
#[test]
fn the_boundary_of_the_history_in_memory_misses_nothing() {
    for changes in [0, 1, 2, 5] {
        let options = StoreOptions {
            history_changes_max: changes,
            ..StoreOptions::default()
        };
        let store = Store::with_options(Loopback::new(), options).unwrap();
        for number in 0..10 {
            create(&store, [row("a", "x", number)]);
            delete(&store, "a");
        }
        assert_eq!(refused(&store), 0, "the log has what memory has not");
    }
}

/// The same, where the log on disk is compacted.
#[test]
fn the_boundary_of_a_compacted_log_misses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let journal = JournalOptions {
            history_entries_kept: 3,
            memory_entries_max: 2,
            file_entries_max: 5,
            ..JournalOptions::default()
        };
        let options = StoreOptions {
            history_changes_max: 2,
            ..StoreOptions::default()
        };
        let journal = std::sync::Arc::new(Journal::open_or_create(dir.path(), journal).unwrap());
        let store = Store::with_options(std::sync::Arc::clone(&journal), options).unwrap();
        (store, journal)
    };
    let (store, journal) = open();
    for number in 0..30 {
        create(&store, [row("a", "x", number)]);
        delete(&store, "a");
    }
    journal.compact_now().unwrap();
    let compacted = refused(&store);
    assert!(
        (1..=57).contains(&compacted),
        "{compacted} of 60 were refused"
    );
    store.close();
    drop((store, journal));
    assert_eq!(refused(&open().0), compacted, "a restart changes nothing");
}

/// kubernetes/kubernetes#49992: right after a restart, watches could not be resumed.
#[test]
fn a_watch_resumes_right_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    for round in 0..3 {
        let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
        let store = Store::<Rows>::new(journal).unwrap();
        assert_eq!(store.view().version().get(), round * 3);
        assert_eq!(refused(&store), 0);
        for number in 0..3 {
            create(
                &store,
                [row(
                    &format!("{round}.{number}"),
                    &round.to_string(),
                    i64::try_from(round * 3 + number).unwrap(),
                )],
            );
        }
        store.close();
    }
}

/// etcd-io/etcd#15220, #17566, #21367: a progress notice overtook events, so that a resumed watch missed them.
#[test]
fn progress_never_leads_events() {
    let store = store();
    create(&store, [row("first", "other", -1)]);
    let quiet = store.watch_from(Version::ZERO, Watch::query(BY_GROUP.eq("none")));
    assert_eq!(quiet.unwrap().progress().unwrap().version.get(), 1);
    let future = store.watch_from(Version::new(1_000), Watch::everything());
    assert_matches!(future, Err(HistoryError::OutOfOrder { .. }));

    let mut watch = store.watch(Watch::query(BY_GROUP.eq("x")));
    thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0..900 {
                let group = if number % 3 == 0 { "x" } else { "y" };
                create(&store, [row(&number.to_string(), group, number)]);
            }
        });
        let (mut progress, mut received) = (0, 0);
        while received < 300 {
            if let Some(position) = watch.progress() {
                progress = progress.max(position.version.get());
            }
            if let Ok(batch) = watch.try_recv() {
                assert!(
                    batch.version().get() > progress,
                    "the event follows its progress"
                );
                received += 1;
            }
        }
    });
}
