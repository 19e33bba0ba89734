//! What requests a run besides a change of its object, which runs go first, their time limit, and how to wait for them.

use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::{Loopback, Term};
use store_core::{Query, Store, StoreOptions, WatchEnd};
use store_service::{Next, Reconciler, ReconcilerStatus};
use tokio::time::{Instant, sleep};

use crate::forwarding::following;
use crate::support::*;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_hours(1);
/// The value of a counter whose runs fail.
pub(crate) const BROKEN: u32 = 13;

/// Returns a store whose history in memory covers no lag. Its log does.
pub(crate) fn with_short_history() -> Store<Tables> {
    let options = StoreOptions {
        history_changes_max: 1,
        ..StoreOptions::default()
    };
    Store::with_options(Loopback::new(), options).unwrap()
}

/// Returns a reconciler for the counters below 100. Other counters can name one of those in their value.
pub(crate) fn owners(store: &Store<Tables>) -> Reconciler<Tables, Counter> {
    Reconciler::new(store, Query::key_range(&0..&100)).backoff(HOUR, HOUR)
}

pub(crate) fn owned() -> Query<Counter> {
    Query::key_range(&100..&200)
}

/// Starts runs that take a second. The function returns their keys and values since its last call.
pub(crate) fn start(
    reconciler: Reconciler<Tables, Counter>,
) -> (ReconcilerStatus, impl Fn() -> Vec<(u32, u32)>) {
    let (status, runs) = (reconciler.status(), Arc::new(Mutex::new(Vec::new())));
    let noted = Arc::clone(&runs);
    tokio::spawn(reconciler.run(move |item| {
        noted
            .lock()
            .unwrap()
            .push((item.object.id, item.object.value));
        async move {
            sleep(SECOND).await;
            if item.object.value == BROKEN {
                Err("broken".into())
            } else {
                Ok(Next::Done)
            }
        }
    }));
    (status, move || std::mem::take(&mut *runs.lock().unwrap()))
}

#[tokio::test(start_paused = true)]
async fn a_related_change_runs_the_former_and_the_new_owner() {
    let store = store();
    let (status, runs) = start(owners(&store).watches(owned(), |owned, _| Some(owned.value)));
    status
        .wait_for([1, 2, 3].map(|id| set(&store, id, 0))[2])
        .await
        .unwrap();
    assert_eq!(runs().len(), 3);
    for (owner, expected) in [
        (1, &[(1, 0)][..]),
        (2, &[(1, 0), (2, 0)]),
        (77, &[(2, 0)]),
        (3, &[(3, 0)]),
    ] {
        let began = Instant::now();
        status.wait_for(set(&store, 100, owner)).await.unwrap();
        assert_eq!((&runs()[..], began.elapsed()), (expected, SECOND));
    }
    let deleted = store.update(|tx| tx.delete::<Counter>(&100)).unwrap();
    status.wait_for(deleted.version).await.unwrap();
    assert_eq!((runs(), store.stats().watches), (vec![(3, 0)], 1));
}

/// Regression: the reconciler read the log on its task to bridge the lag. It makes a pass instead, which must end the key's backoff.
#[tokio::test(start_paused = true)]
async fn a_related_change_in_a_lag_follows_the_run_in_progress() {
    for (store, passes) in [(store(), 1), (with_short_history(), 2)] {
        let (status, runs) = start(owners(&store).watches(owned(), |owned, _| Some(owned.value)));
        set(&store, 1, BROKEN);
        sleep(SECOND / 2).await;
        (0..1_100).for_each(|_| _ = set(&store, 100, 77));
        set(&store, 100, 1);
        sleep(2 * SECOND).await;
        assert_eq!(
            (runs(), status.stats().passes),
            (vec![(1, BROKEN); 2], passes)
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_a_condition_or_a_relation_loses_no_run() {
    let store = store();
    let reconciler = owners(&store)
        .only_if(|_, _| panic!("as ordered"))
        .watches(owned(), |_, _| -> Option<u32> { panic!("as ordered") });
    let (status, runs) = start(reconciler);
    status
        .wait_for([1, 2].map(|id| set(&store, id, 0))[1])
        .await
        .unwrap();
    assert_eq!(runs().len(), 2);
    status.wait_for(set(&store, 1, 1)).await.unwrap();
    assert_eq!(runs(), [(1, 1)]);
    status.wait_for(set(&store, 100, 0)).await.unwrap();
    assert_eq!(runs(), [(1, 1), (2, 0)]);
}

#[tokio::test(start_paused = true)]
async fn an_ignored_update_changes_only_the_state_of_the_next_run() {
    let store = store();
    let reconciler = owners(&store)
        .only_if(|old, new| new.value > old.value)
        .only_if(|_, new| new.value != 20);
    let trigger = reconciler.trigger();
    let (status, runs) = start(reconciler);
    status.wait_for(set(&store, 1, 5)).await.unwrap();
    status.wait_for(set(&store, 1, 4)).await.unwrap();
    set(&store, 1, BROKEN);
    sleep(2 * SECOND).await;
    set(&store, 1, 20);
    sleep(2 * SECOND).await;
    assert_eq!(runs(), [(1, 5), (1, BROKEN)]);
    trigger.run(&1);
    sleep(2 * SECOND).await;
    assert_eq!((runs(), status.stats().failing), (vec![(1, 20)], 0));
}

#[tokio::test(start_paused = true)]
async fn a_trigger_runs_known_keys_on_the_leader() {
    let (store, log) = following(Vec::new());
    let version = [1, 2].map(|id| set(&store, id, 0))[1];
    let reconciler = owners(&store);
    let trigger = reconciler.trigger();
    let (status, runs) = start(reconciler);
    trigger.run(&1);
    sleep(SECOND).await;
    assert_eq!(runs(), []);
    log.term.send_replace(Some(Term::new(1)));
    status.wait_for(version).await.unwrap();
    assert_eq!(runs(), [(1, 0), (2, 0)]);

    for id in [2, 2, 77] {
        trigger.run(&id);
    }
    sleep(SECOND / 2).await;
    trigger.run(&2);
    sleep(HOUR).await;
    assert_eq!(runs(), [(2, 0), (2, 0)]);

    (100..70_000).chain([1]).for_each(|id| trigger.run(&id));
    sleep(HOUR).await;
    assert_eq!(
        (runs(), store.view().version()),
        (vec![(1, 0), (2, 0)], version)
    );
}

#[tokio::test(start_paused = true)]
async fn a_condition_ignores_updates_of_a_watched_table_but_no_restore() {
    let (store, mut saved) = (store(), Vec::new());
    set(&store, 1, 0);
    let grows = |old: &Counter, new: &Counter| new.value > old.value;
    let (status, runs) = start(owners(&store).watches_if(owned(), |_, _| [1], grows));
    for (value, expected) in [(5, 1), (4, 0), (6, 1)] {
        saved.clear();
        store.save(&mut saved).unwrap();
        status.wait_for(set(&store, 100, value)).await.unwrap();
        assert_eq!(runs().len(), expected);
    }
    let restored = store.restore(&saved[..]).unwrap();
    status.wait_for(restored).await.unwrap();
    assert_eq!(runs().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_debounce_merges_changes_but_a_steady_writer_does_not_extend_it() {
    let store = store();
    let (_, runs) = start(owners(&store).debounce(SECOND * 5 / 2));
    for value in 0..10 {
        set(&store, 1, value);
        sleep(SECOND).await;
    }
    assert_eq!(runs(), [(1, 0), (1, 3), (1, 6), (1, 9)]);
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_one_key_outlasts_an_election_and_overtakes_a_pass() {
    let ((store, log), began) = (following(Vec::new()), Instant::now());
    (0..50).for_each(|id| _ = set(&store, id, BROKEN));
    let (status, _) = start(owners(&store).concurrency(1));
    tokio::spawn(async move {
        for term in [1, 2] {
            sleep(SECOND).await;
            log.term.send_replace(Some(Term::new(term)));
        }
    });
    let version = set(&store, 60, 0);
    status.wait_for_key::<Counter>(&60, version).await.unwrap();
    assert_eq!(began.elapsed(), 4 * SECOND);
    let version = store
        .update(|tx| tx.delete::<Counter>(&60))
        .unwrap()
        .version;
    status.wait_for_key::<Counter>(&60, version).await.unwrap();
    assert_eq!((status.stats().keys, status.stats().failing), (50, 2));
    store.close();
    status
        .wait_for_key::<Counter>(&0, version)
        .await
        .unwrap_err();
}

/// The stop comes during a cleanup, for which a successor waits.
#[tokio::test(start_paused = true)]
async fn a_stop_lets_the_runs_finish_and_begins_no_other() {
    let (store, follower) = (store(), following(Vec::new()).0);
    let (status, runs) = start(owners(&store).stop_on(sleep(SECOND * 3 / 2)));
    status.wait_for(set(&store, 1, 0)).await.unwrap();
    store.update(|tx| tx.delete::<Counter>(&1)).unwrap();
    status.wait_for(set(&store, 1, 2)).await.unwrap_err();
    assert_eq!((runs(), status.stats().runs), (vec![(1, 0); 2], 2));
    let idle = owners(&follower).stop_on(sleep(SECOND));
    assert_eq!(idle.run(|_| pending()).await, WatchEnd::Stopped);
}

/// Regression: after a start, a new object waited for the first runs of all others.
#[tokio::test(start_paused = true)]
async fn changes_go_before_a_pass_which_still_ends() {
    let store = with_short_history();
    (0..50).for_each(|id| _ = set(&store, id, 0));
    let (_, runs) = start(owners(&store).concurrency(1));
    sleep(SECOND / 2).await;
    set(&store, 99, 1);
    set(&store, 40, 1);
    sleep(3 * SECOND).await;
    assert_eq!(runs(), [(0, 0), (99, 1), (40, 1), (1, 0)]);
    for second in 0..4 * 47 {
        set(&store, 50 + second % 40, 1);
        set(&store, 50 + (second + 20) % 40, 1);
        sleep(SECOND).await;
    }
    assert_eq!(runs().iter().filter(|run| run.1 == 0).count(), 47);

    sleep(HOUR).await;
    runs();
    (0..1_100).for_each(|_| _ = set(&store, 70, 2));
    set(&store, 98, 2);
    sleep(SECOND * 5 / 2).await;
    assert_eq!(runs(), [(70, 2), (98, 2), (0, 0)]);
}

/// Regression: runs that hung stopped all keys, and the statistics showed nothing.
#[tokio::test(start_paused = true)]
async fn a_run_that_hangs_shows_its_age_and_ends_at_the_limit() {
    let store = store();
    let reconciler = owners(&store).concurrency(1).timeout(60 * SECOND);
    let status = reconciler.status();
    (1..=2).for_each(|id| _ = set(&store, id, 0));
    tokio::spawn(reconciler.run(|item| async move {
        if item.object.id == 1 {
            pending().await
        } else {
            Ok(Next::Done)
        }
    }));
    sleep(59 * SECOND).await;
    assert_eq!(
        (status.stats().oldest_run, status.stats().runs),
        (Some(59 * SECOND), 0)
    );
    sleep(2 * SECOND).await;
    let after = status.stats();
    assert_eq!((after.oldest_run, after.runs, after.failures), (None, 2, 1));
}
