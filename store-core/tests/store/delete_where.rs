//! Deleting by query: portions fit, other writers get their turns, and no object is read again and again.

use std::assert_matches;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};

use proposer::{AbortReason, Loopback};
use proposer_journal::{Journal, JournalOptions};
use store_core::{
    Change, DeleteError, Deleted, Event, Query, Read, Store, StoreOptions, TransactionError, Watch,
    WriteError,
};

use crate::support::manual::Manual;
use crate::support::*;

fn numbered(count: i64) -> impl Iterator<Item = Job> {
    (0..count).map(|priority| Job {
        priority,
        ..job(&format!("{priority:05}"))
    })
}

/// Returns a store whose portions have three objects.
fn with_small_portions(jobs: i64) -> Store<Runner> {
    let options = StoreOptions {
        batch_changes_max: 3,
        ..options()
    };
    let store = Store::with_options(Loopback::new(), options).unwrap();
    create(&store, numbered(jobs));
    store
}

/// Runs an async deletion, and calls `between` whenever it yields.
fn interleaved(
    store: &Store<Runner>,
    query: Query<Job>,
    mut between: impl FnMut(),
) -> (usize, bool) {
    let mut deletion = pin!(store.delete_where_async(query));
    loop {
        match deletion
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
        {
            Poll::Ready(deleted) => return pair(deleted.unwrap()),
            Poll::Pending => between(),
        }
    }
}

const fn pair(deleted: Deleted) -> (usize, bool) {
    (deleted.count, deleted.more)
}

#[test]
fn a_transaction_deletes_one_portion_in_the_order_of_the_query() {
    let store = with_small_portions(9);
    let delete = |query: store_core::Limited<Job>| {
        pair(
            store
                .update(|tx| tx.delete_portion(query.clone()))
                .unwrap()
                .value,
        )
    };
    assert_eq!(delete(BY_PRIORITY.all().rev().into()), (3, true));
    assert_eq!(delete(BY_PRIORITY.all().limit(1)), (1, false));
    assert_eq!(
        ids(store.view().find(Query::all())),
        ["00001", "00002", "00003", "00004", "00005"]
    );
    let twice = store.update(|tx| {
        let few = tx.delete_portion(BY_PRIORITY.range(..&3).or(BY_PRIORITY.eq(&1)))?;
        Ok::<_, WriteError>([few, tx.delete_portion(Query::<Job>::all())?].map(pair))
    });
    assert_eq!(twice.unwrap().value, [(2, false), (1, true)]);
    assert_eq!(delete(Query::all().into()), (2, false));
    assert_eq!(delete(Query::all().into()), (0, false));
}

/// The loop ran for ever with the writer lock, because each further call deleted nothing and reported more.
#[test]
fn a_call_deletes_something_or_fails_whatever_the_transaction_has_done_before() {
    for (jobs, earlier) in (0..9).flat_map(|jobs| (0..9).map(move |earlier| (jobs, earlier))) {
        let options = StoreOptions {
            batch_changes_max: 3,
            transaction_changes_max: 8,
            ..options()
        };
        let store = Store::<Runner>::with_options(Loopback::new(), options).unwrap();
        create(&store, numbered(jobs));
        let ended = store.update(|tx| {
            for name in 0..earlier {
                tx.create(worker(&name.to_string())).unwrap();
            }
            loop {
                match pair(tx.delete_portion(Query::<Job>::all())?) {
                    (_, false) => return Ok(()),
                    (count, true) => assert!(count > 0),
                }
            }
        });
        let room = if earlier == 8 {
            0
        } else {
            (3 - earlier).max(1)
        };
        match ended {
            Ok(_) => assert!(jobs <= room && store.view().is_empty::<Job>()),
            Err(TransactionError::Rejected(DeleteError::TransactionFull { table: "job" })) => {
                assert!(jobs > room);
            }
            Err(error) => panic!("{jobs} jobs after {earlier} changes: {error}"),
        }
    }
}

#[test]
#[expect(unused_must_use, reason = "the warning is what is tested")]
fn ignoring_that_objects_are_left_causes_a_warning() {
    let store = with_small_portions(4);
    let ignored = store.update(|tx| {
        tx.delete_portion(Query::<Job>::all())?;
        Ok::<_, DeleteError>(tx.len::<Job>())
    });
    assert_eq!(ignored.unwrap().value, 1);
}

#[test]
fn each_query_of_a_transaction_makes_progress() {
    let store = with_small_portions(9);
    let both = store.update(|tx| {
        let low = tx.delete_portion(BY_PRIORITY.range(..&5))?;
        Ok::<_, WriteError>([low, tx.delete_portion(BY_PRIORITY.range(&5..))?].map(pair))
    });
    assert_eq!(both.unwrap().value, [(3, true), (1, true)]);
}

/// Regression: the undone portion still counted as having stopped at its next object, so deleting that one failed.
#[test]
fn a_portion_in_a_failed_step_leaves_no_trace() {
    let store = with_small_portions(9);
    let deleted = store.update(|tx| {
        let undone = tx.step(|tx| Err::<(), _>(tx.delete_portion(Query::<Job>::all())));
        assert_eq!(pair(undone.unwrap_err()?), (3, true));
        assert_eq!(
            pair(tx.delete_portion(BY_PRIORITY.range(&6..))?),
            (3, false)
        );
        tx.delete_portion(BY_PRIORITY.eq(&3))
    });
    assert_eq!(pair(deleted.unwrap().value), (1, false));
}

#[test]
fn the_limit_of_a_query_applies_to_all_portions_together() {
    let store = with_small_portions(9);
    let deleted = store.delete_where(Query::<Job>::all().rev().limit(7));
    assert_eq!(pair(deleted.unwrap()), (7, false));
    assert_eq!(ids(store.view().find(Query::all())), ["00000", "00001"]);
}

#[test]
fn objects_of_any_size_that_the_log_takes_are_deleted_and_watchers_get_them_whole() {
    for limit in [JournalOptions::default().payload_bytes_max, 2_000] {
        let dir = tempfile::tempdir().unwrap();
        let limits = JournalOptions {
            payload_bytes_max: limit,
            ..JournalOptions::default()
        };
        let log = Journal::open_or_create(dir.path(), limits).unwrap();
        let store = Store::<Runner>::with_options(log, options()).unwrap();
        store.update(|tx| tx.create(worker("first"))).unwrap();
        let add = |id, bytes| {
            let host = "x".repeat(bytes);
            let written = store.update(|tx| {
                tx.upsert(Job {
                    // No key may have more than 64 KiB.
                    tags: host
                        .as_bytes()
                        .chunks(50_000)
                        .map(|tag| String::from_utf8(tag.into()).unwrap())
                        .collect(),
                    ..job(id)
                })?;
                Ok::<_, WriteError>(tx.bytes())
            });
            written.unwrap().value
        };
        add("a", limit / 100 * 51);
        add("b", limit / 100 * 51);
        let spare = limit - add("c", limit - 200);
        assert_eq!(add("c", limit - 200 + spare), limit);
        add("d", 1);
        let before = store.view();

        let deleted = store.delete_where(Query::<Job>::all()).unwrap();
        assert_eq!(pair(deleted), (4, false));
        let mut watch = store
            .watch_from(before.position(), Watch::table::<Job>())
            .unwrap();
        for job in before.find(Query::<Job>::all()) {
            let batch = watch.recv().unwrap();
            let changes: Vec<_> = batch.iter().filter_map(Event::of::<Job>).collect();
            assert_matches!(changes[..], [Change::Deleted(old)] if old == job);
        }
    }
}

#[test]
fn a_sparse_filter_reads_each_object_once_and_few_in_each_transaction() {
    let store = store();
    create(&store, numbered(5_000));
    let reads = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&reads);
    let query = Query::all().filter(move |job: &Job| {
        counter.fetch_add(1, Ordering::Relaxed);
        job.priority % 1_000 == 999
    });
    let mut previous = 0;
    let deleted = interleaved(&store, query, || {
        let now = reads.load(Ordering::Relaxed);
        assert!(now - std::mem::replace(&mut previous, now) <= 2_001);
    });
    assert_eq!(deleted, (5, false));
    // A portion looks at one object beyond its end.
    assert_eq!(reads.load(Ordering::Relaxed), 5_002);
}

#[test]
fn an_object_that_moves_behind_the_deletion_is_deleted_too() {
    let store = with_small_portions(12);
    let mut last = Some("00011".to_owned());
    let deleted = interleaved(&store, BY_PRIORITY.all(), || {
        if let Some(id) = last.take() {
            store
                .update(|tx| tx.modify(&id, |job: &mut Job| job.priority = -1))
                .unwrap();
            // The index of the query gets another position.
            assert!(store.drop_index::<Job>("name"));
        }
    });
    assert_eq!((deleted, store.view().len::<Job>()), ((12, false), 0));
}

#[test]
fn a_deletion_ends_and_says_so_if_others_keep_adding_objects() {
    let store = with_small_portions(9);
    let mut added = (1..).map(|n: i64| Job {
        priority: -n,
        ..job(&format!("new-{n}"))
    });
    let (count, more) = interleaved(&store, BY_PRIORITY.all(), || {
        create(&store, added.by_ref().take(3));
    });
    assert!(count > 9 && more);
}

#[test]
fn one_portion_is_in_flight_and_an_error_counts_what_is_committed() {
    let log = Manual::new();
    let store = Store::<Runner>::with_options(log.clone(), options()).unwrap();
    let _created = store.submit(|tx| numbered(500).try_for_each(|job| tx.create(job).map(drop)));
    log.commit(1);
    let mut deletion = pin!(store.delete_where_async(Query::<Job>::all()));
    let mut poll = || {
        deletion
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
    };
    assert!(poll().is_pending() && poll().is_pending());
    assert_eq!(log.taken(), [2]);
    log.commit(1);
    log.refuse(Some(AbortReason::Stopped));
    assert!(poll().is_pending());
    let Poll::Ready(Err(error)) = poll() else {
        panic!("the log has refused the second portion");
    };
    assert_matches!(error.cause, TransactionError::Aborted(AbortReason::Stopped));
    assert_eq!(
        (error.committed.steps, error.committed.transactions),
        (200, 1)
    );
    assert_eq!(store.view().len::<Job>(), 300);
}
