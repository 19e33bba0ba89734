//! Batches: split at the limits, made of atomic steps, and reported exactly.

use std::assert_matches;
use std::sync::{Arc, OnceLock, mpsc};
use std::thread;
use std::time::Duration;

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{AbortReason, Loopback};
use proposer_journal::{Journal, JournalOptions};
use store_core::Encoding;
use store_core::ItemError::{Rejected, TooLarge};
use store_core::{
    BatchReport, CreateError, EachError, Operation, Query, Read, Store, StoreOptions,
    TransactionError, Version, WriteTx,
};

#[test]
fn a_batch_is_split_at_the_maximum_number_of_changes() {
    let store = store();
    let mut events = store.watch(store_core::Watch::everything());
    let report = store
        .batch(|batch| {
            (0..405).try_for_each(|number| {
                batch.step(|tx| tx.create(job(&format!("{number:03}"))).map(drop))
            })
        })
        .unwrap();
    let versions = Some((Version::new(1), Version::new(3)));
    assert_eq!(
        report,
        BatchReport {
            steps: 405,
            transactions: 3,
            versions
        }
    );
    assert_eq!(
        [(); 3].map(|()| events.recv().unwrap().iter().count()),
        [200, 200, 5]
    );
    let version_of = |id: &str| store.view().get::<Job>(&id.into()).unwrap().meta.version;
    assert_eq!(
        (version_of("199"), version_of("200")),
        (Version::new(1), Version::new(2))
    );
}

#[test]
fn a_batch_is_split_at_the_maximum_size_but_a_step_never_is() {
    let mut options = options();
    let sample = store();
    create(&sample, [job("a")]);
    options.batch_bytes_max =
        3 * Encoding::encoded_len(&**sample.view().get::<Job>(&"a".into()).unwrap());
    let store: LocalStore = Store::with_options(proposer::Loopback::new(), options).unwrap();
    let step = |ids: &'static [&'static str]| {
        move |tx: &mut store_core::WriteTx<'_, Runner>| {
            ids.iter().try_for_each(|id| tx.create(job(id)).map(drop))
        }
    };
    let report = store
        .batch(|batch| {
            batch.step(step(&["a", "b"]))?;
            batch.step(step(&["c", "d", "e", "f", "g", "h"]))?;
            batch.step(step(&["i"]))
        })
        .unwrap();
    assert_eq!((report.steps, report.transactions), (3, 3));
    let version_of = |id: &str| store.view().get::<Job>(&id.into()).unwrap().meta.version;
    assert_eq!(
        ["a", "b", "c", "h", "i"].map(version_of),
        [1, 1, 2, 2, 3].map(Version::new),
        "a large step does not share a transaction, which the log might refuse"
    );
}

/// SwarmKit would commit half of such a step together with the next one.
#[test]
fn a_failed_step_is_undone_and_the_batch_continues() {
    let store = store();
    let report = store
        .batch(|batch| {
            batch.step(|tx| tx.create(job("a")).map(drop))?;
            let failed = batch.step(|tx| {
                tx.create(job("b"))?;
                tx.create(job("a")).map(drop)
            });
            assert!(failed.is_err());
            batch.step(|tx| tx.create(job("c")).map(drop))
        })
        .unwrap();
    assert_eq!((report.steps, report.transactions), (2, 1));
    assert_eq!(ids(store.view().find(Query::all())), ["a", "c"]);
}

#[test]
fn an_error_of_the_closure_discards_only_the_open_transaction() {
    let store = store();
    let error = store
        .batch(|batch| {
            for number in 0..208 {
                batch
                    .step(|tx| tx.create(job(&format!("{number:03}"))).map(drop))
                    .map_err(|error| error.to_string())?;
            }
            Err("enough".to_owned())
        })
        .unwrap_err();
    assert_eq!(
        (error.committed.steps, error.committed.transactions),
        (200, 1)
    );
    assert_matches!(error.cause, TransactionError::Rejected(ref text) if text == "enough");
    assert_eq!(store.view().len::<Job>(), 200);
    create(&store, [job("after")]);
}

#[test]
fn an_aborted_transaction_is_reported_with_what_was_committed_before() {
    let log = Manual::new();
    let mut options = options();
    options.batch_changes_max = 1;
    let store: Store<Runner> = Store::with_options(log.clone(), options).unwrap();
    let error = store
        .batch(|batch| {
            for id in ["a", "b", "c"] {
                batch.step(|tx| tx.create(job(id)).map(drop))?;
            }
            log.commit(1);
            log.drop_after(0, false);
            Ok::<_, CreateError>(())
        })
        .unwrap_err();
    assert_eq!(
        error.committed,
        BatchReport {
            steps: 1,
            transactions: 1,
            versions: Some((Version::new(1), Version::new(1)))
        }
    );
    assert_matches!(
        error.cause,
        TransactionError::Aborted(AbortReason::NotLeader { .. }),
        "{error}"
    );
    assert_eq!(store.view().len::<Job>(), 1);
}

/// Regression: the store rejected one transaction of a batch, but committed later ones, which the report then left out.
#[test]
fn a_rejected_transaction_ends_the_batch() {
    let mut options = options();
    options.batch_changes_max = 1;
    options.transaction_changes_max = 2;
    let store: LocalStore = Store::with_options(proposer::Loopback::new(), options).unwrap();
    let error = store
        .batch(|batch| {
            batch.step(|tx| tx.create(job("a")).map(drop))?;
            batch.step(|tx| {
                ["b", "c", "d"]
                    .iter()
                    .try_for_each(|id| tx.create(job(id)).map(drop))
            })?;
            batch.step(|tx| tx.create(job("e")).map(drop))?;
            Ok::<_, CreateError>(())
        })
        .unwrap_err();
    assert_eq!(error.committed.steps, 1);
    assert_eq!(ids(store.view().find(Query::all())), ["a"]);
    assert_matches!(
        error.cause,
        TransactionError::Aborted(AbortReason::TooManyChanges { changes: 3, max: 2 }),
        "{error}"
    );
}

/// Regression: control loops retried a transaction that was too large for the log forever.
#[test]
fn items_too_large_for_the_log_are_returned_and_all_others_are_committed() {
    let directory = tempfile::tempdir().unwrap();
    let limits = JournalOptions {
        payload_bytes_max: 500,
        ..JournalOptions::default()
    };
    let log = Journal::open_or_create(directory.path(), limits).unwrap();
    let store: Store<Runner> = Store::with_options(log, options()).unwrap();
    store.update(|tx| tx.create(job("a")).map(drop)).unwrap();
    let large = "x".repeat(800);
    let items = ["a", &large, "b", "c"];
    let ended = store.batch_each(&items, |tx, id| tx.create(job(id)).map(drop));
    assert_matches!(
        failures(ended)[..],
        [(0, Rejected(CreateError::Exists { .. })), (1, TooLarge)]
    );
    assert_eq!(ids(store.view().find(Query::all())), ["a", "b", "c"]);

    store.close();
    let error = store.batch_each(&["d"], |tx, id| tx.create(job(id)).map(drop));
    assert_matches!(error, Err(EachError::Stopped { next: 0, cause, .. }) if cause.ends_writes());
}

#[test]
fn an_empty_batch_commits_nothing() {
    let store = store();
    assert_eq!(
        store.batch(|_| Ok::<_, CreateError>(())).unwrap(),
        BatchReport::default()
    );
    assert_eq!(store.view().version(), Version::ZERO);
}

#[test]
fn an_observer_gets_the_duration_of_each_operation() {
    let (sender, received) = mpsc::channel();
    let observed = Arc::new(OnceLock::<LocalStore>::new());
    let store = Arc::clone(&observed);
    let options = StoreOptions {
        observer: Some(Arc::new(move |operation, duration| {
            let held = store.get().map(LocalStore::writer_held_for);
            assert_eq!(held, Some(Duration::ZERO), "other writers wait");
            let _ = sender.send((operation, duration));
        })),
        ..StoreOptions::default()
    };
    let store: LocalStore = Store::with_options(Loopback::new(), options).unwrap();
    observed.set(store.clone()).unwrap();
    let pause = Duration::from_millis(5);
    let slow_create = |tx: &mut WriteTx<'_, Runner>, id| {
        thread::sleep(pause);
        tx.create(job(id))
    };
    store.update(|tx| slow_create(tx, "a")).unwrap();
    store
        .batch(|batch| batch.step(|tx| slow_create(tx, "b")).map(drop))
        .unwrap();
    let (operations, durations): (Vec<_>, Vec<_>) = received.try_iter().unzip();
    assert_eq!(
        operations,
        [
            Operation::Transaction,
            Operation::Update,
            Operation::Transaction,
            Operation::Batch
        ]
    );
    assert!(durations.iter().all(|duration| *duration >= pause));
}
