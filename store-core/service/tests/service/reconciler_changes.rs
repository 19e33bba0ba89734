//! No change is dropped or kept waiting: beside a steady writer, in a restore, after a failure, and during a cleanup.

use std::future::pending;
use std::time::Duration;

use store_core::{Query, Read as _};
use store_service::{Next, Reconciler};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use crate::reconciler_requests::{BROKEN, owned, owners, start, with_short_history};
use crate::support::*;

const SECOND: Duration = Duration::from_secs(1);

/// Regression: the watch lagged during each pass, and the next pass began after a single run.
#[tokio::test(start_paused = true)]
async fn a_steady_writer_does_not_keep_a_reconciler_in_passes() {
    for (store, passes) in [(store(), 1), (with_short_history(), 3)] {
        let create = |id| Counter {
            id,
            ..Counter::default()
        };
        let keys = 1_000..2_100;
        store
            .batch(|batch| {
                keys.clone()
                    .try_for_each(|id| batch.step(|tx| tx.create(create(id)).map(drop)))
            })
            .unwrap();
        // The writer commits once for each object that a pass reads. It writes another key, so a commit never gets here.
        let writer = store.clone();
        let query = Query::<Counter>::key_range(&keys.start..).filter(move |it| {
            assert!(set(&writer, 100, it.id).get() < 5_000, "too many passes");
            true
        });
        let reconciler = Reconciler::new(&store, query).watches(owned(), |_, _| [1_000]);
        let (status, version) = (reconciler.status(), store.view().version());
        tokio::spawn(reconciler.run(|_| async { Ok(Next::Done) }));
        sleep(SECOND / 4).await;
        let after = status.stats();
        assert!(
            after.passes == passes && after.reconciled >= Some(version),
            "{after:?}"
        );
        store.close();
    }
}

/// Regression: `only_if` hid what a restore of the store's own backup had set back.
#[tokio::test(start_paused = true)]
async fn a_restore_runs_an_object_that_it_has_set_back() {
    let (store, mut saved) = (store(), Vec::new());
    set(&store, 1, 1);
    store.save(&mut saved).unwrap();
    let (status, runs) = start(owners(&store).only_if(|old, new| new.value > old.value));
    status.wait_for(set(&store, 1, 2)).await.unwrap();
    status
        .wait_for(store.restore(&saved[..]).unwrap())
        .await
        .unwrap();
    assert_eq!(runs(), [(1, 2), (1, 1)]);
}

/// Regression: a correction or a deletion during a run that hung until its time limit waited for the whole backoff.
#[tokio::test(start_paused = true)]
async fn a_change_during_a_failing_run_does_not_wait_for_the_backoff() {
    for deletes in [false, true] {
        let (store, (began, mut starts)) = (store(), mpsc::unbounded_channel());
        set(&store, 1, BROKEN);
        tokio::spawn(owners(&store).timeout(30 * SECOND).run(move |_| {
            began.send(Instant::now()).unwrap();
            pending()
        }));
        let first = starts.recv().await.unwrap();
        if deletes {
            store.update(|tx| tx.delete::<Counter>(&1)).unwrap();
        } else {
            set(&store, 1, 2);
        }
        assert_eq!(starts.recv().await.unwrap() - first, 31 * SECOND);
    }
}

/// Regression: the heartbeats counted as a loop, and the only change of the object waited up to a minute.
#[tokio::test(start_paused = true)]
async fn heartbeats_in_a_watched_table_do_not_delay_the_correction_of_a_failing_key() {
    let store = store();
    set(&store, 1, BROKEN);
    let (status, _) = start(owners(&store).watches(owned(), |_, _| [1]));
    for beat in 0..60 {
        sleep(10 * SECOND).await;
        set(&store, 100, beat);
    }
    sleep(2 * SECOND).await;
    let began = Instant::now();
    status.wait_for(set(&store, 1, 2)).await.unwrap();
    assert_eq!((began.elapsed(), status.stats().failures), (SECOND, 61));
}

/// Regression: the cleanup waited for its timer, although the child for which it waited had gone during the run.
#[tokio::test(start_paused = true)]
async fn a_change_during_a_cleanup_causes_another_run_while_a_successor_waits() {
    let store = store();
    let (reconciler, reader) = (owners(&store).watches(owned(), |_, _| [1]), store.clone());
    let status = reconciler.status();
    tokio::spawn(reconciler.run(move |item| {
        let must_wait = item.is_gone && reader.view().get::<Counter>(&100).is_some();
        async move {
            sleep(2 * SECOND).await;
            Ok(if must_wait {
                Next::After(600 * SECOND)
            } else {
                Next::Done
            })
        }
    }));
    status
        .wait_for([1, 100].map(|id| set(&store, id, 0))[1])
        .await
        .unwrap();
    store.update(|tx| tx.delete::<Counter>(&1)).unwrap();
    let successor = set(&store, 1, 2);
    sleep(SECOND).await;
    store.update(|tx| tx.delete::<Counter>(&100)).unwrap();
    timeout(6 * SECOND, status.wait_for(successor))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(status.stats().runs, 4);
}

/// Regression: retries and planned runs kept the priority of the change that had begun them, so a change waited for all of them.
#[tokio::test(start_paused = true)]
async fn retries_and_planned_runs_delay_a_change_for_one_run_at_most() {
    const RUN: Duration = Duration::from_secs(10);
    for outcome in [None, Some(Next::After(SECOND))] {
        let store = store();
        let (ran, mut runs) = mpsc::unbounded_channel();
        let reconciler = Reconciler::new(&store, Query::<Counter>::all()).concurrency(4);
        tokio::spawn(reconciler.run(move |item| {
            let ran = ran.clone();
            async move {
                if item.object.id == 0 {
                    ran.send(()).unwrap();
                    return Ok(Next::Done);
                }
                sleep(RUN).await;
                outcome.ok_or_else(|| "the host does not answer".into())
            }
        }));
        sleep(SECOND).await;
        for id in 1..=100 {
            set(&store, id, 0);
        }
        sleep(100 * RUN).await;
        for value in 0..5 {
            set(&store, 0, value);
            let run = timeout(RUN + SECOND, runs.recv()).await;
            assert_eq!(run, Ok(Some(())), "{outcome:?}");
        }
    }
}
