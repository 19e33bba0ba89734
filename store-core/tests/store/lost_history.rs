//! After a part of a history was lost, its versions never look current again.

use std::assert_matches;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::{HistoryError, Loopback};
use proposer_journal::{Journal, JournalOptions};
use store_core::{Read as _, Store, StoreOptions, Version, Watch};

use crate::support::*;

type Log = Arc<Journal>;

fn open(dir: &Path) -> (Store<Runner>, Log) {
    let log = Arc::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap());
    let options = StoreOptions {
        // Watches must read the log.
        history_changes_max: 2,
        ..StoreOptions::default()
    };
    (Store::with_options(Arc::clone(&log), options).unwrap(), log)
}

/// Returns the backup of a store at version 5, and its job as it was at each version up to 20.
fn lost_store() -> (Vec<u8>, Vec<Arc<Job>>) {
    let (store, mut backup, mut seen) = (store(), Vec::new(), Vec::new());
    for version in 1..=20 {
        seen.push(store.update(|tx| tx.upsert(job("a"))).unwrap().value);
        if version == 5 {
            store.save(&mut backup).unwrap();
        }
    }
    (backup, seen)
}

/// A restore into a new store began at version 1. So a client of the lost store overwrote changes that it had not seen, and its watch
/// missed events.
#[test]
fn versions_of_a_lost_store_are_not_used_again() {
    let (backup, seen) = lost_store();
    // The new store is empty, behind the backup, or ahead of it.
    for earlier in [0, 2, 8] {
        let dir = tempfile::tempdir().unwrap();
        let (mut store, mut log) = open(dir.path());
        for number in 0..earlier {
            create(&store, [job(&number.to_string())]);
        }
        let restored = store.restore(&backup[..]).unwrap();
        assert!(restored.get() < 1 << 53, "JSON programs read it exactly");
        for round in 0..20 {
            store.update(|tx| tx.upsert(job("a"))).unwrap();
            for old in &seen {
                store.update(|tx| tx.update(Job::clone(old))).unwrap_err();
                let version = old.meta.version;
                for resumed in [
                    store
                        .position_of(version)
                        .and_then(|at| store.watch_from(at, Watch::everything())),
                    store.watch_from(version, Watch::everything()),
                ] {
                    assert_matches!(
                        resumed,
                        Err(HistoryError::Compacted { .. }),
                        "{version}: {resumed:?}"
                    );
                }
            }
            let resumed = store
                .position_of(restored)
                .and_then(|at| store.watch_from(at, Watch::everything()));
            assert_eq!(resumed.unwrap().recv().unwrap().version(), restored.next());
            if round == 10 {
                log.compact_now().unwrap();
            }
            if round % 5 == 0 {
                drop((store, log));
                (store, log) = open(dir.path());
            }
        }
    }
}

#[test]
fn a_backup_that_is_restored_again_later_gets_later_versions() {
    let (backup, _) = lost_store();
    let now = SystemTime::now();
    let [first, second] = [now, now + Duration::from_mins(1)].map(|time| {
        let options = StoreOptions {
            clock: Arc::new(move || time),
            ..options()
        };
        let store = LocalStore::with_options(Loopback::new(), options).unwrap();
        store.restore(&backup[..]).unwrap().get()
    });
    assert!(second > first + 50_000_000);
}

#[test]
fn versions_leap_even_if_no_object_differs() {
    let (lost, mut backup) = (store(), Vec::new());
    create(&lost, [job("a")]);
    lost.update(|tx| tx.delete::<Job>(&"a".to_owned())).unwrap();
    lost.save(&mut backup).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let restored = open(dir.path()).0.restore(&backup[..]).unwrap();
    assert!(restored.has_leapt());
    assert_eq!(open(dir.path()).0.view().version(), restored);
}

#[test]
fn a_new_epoch_leaps_but_a_restore_of_the_own_past_does_not() {
    let (store, mut backup) = (store(), Vec::new());
    create(&store, [job("a")]);
    store.save(&mut backup).unwrap();
    create(&store, [job("b")]);
    assert_eq!(store.restore(&backup[..]).unwrap(), Version::new(3));
    let done = store.update_in_new_epoch(|tx| tx.create(job("c"))).unwrap();
    assert!(done.version.has_leapt());
    assert_eq!(done.value.meta.version, done.version);
    assert_eq!(create(&store, [job("d")]), done.version.next());
    assert_eq!(store.view().len::<Job>(), 3);
}
