//! When a reconciler runs what.

use std::assert_matches;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::{Loopback, Term};
use store_core::{Query, Store, WatchEnd};
use store_service::{Failure, Item, Next, Reconciler, ReconcilerStatus, TestClock};
use tokio::time::{Instant, sleep, timeout};

use crate::forwarding::following;
use crate::support::*;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_hours(1);

/// The start of a run in milliseconds, the key, and the value unless the object is gone.
type Run = (u128, u32, Option<u32>);

/// Reconciles the counters below 100, two at a time. The function returns the runs since its last call.
fn start<W>(
    store: &Store<Tables>,
    work: impl Fn(Item<Counter>) -> W + Send + Sync + 'static,
) -> (ReconcilerStatus, Box<dyn Fn() -> Vec<Run>>)
where
    W: Future<Output = Result<Next, Failure>> + Send + 'static,
{
    let query = Query::<Counter>::all().filter(|counter| counter.value < 100);
    let reconciler = Reconciler::new(store, query)
        .concurrency(2)
        .backoff(SECOND, 8 * SECOND);
    let (status, began, runs) = (
        reconciler.status(),
        Instant::now(),
        Arc::new(Mutex::new(Vec::new())),
    );
    let noted = Arc::clone(&runs);
    tokio::spawn(reconciler.run(move |item| {
        let value = (!item.is_gone).then_some(item.object.value);
        noted
            .lock()
            .unwrap()
            .push((began.elapsed().as_millis(), item.object.id, value));
        work(item)
    }));
    (
        status,
        Box::new(move || std::mem::take(&mut runs.lock().unwrap())),
    )
}

async fn slow(_: Item<Counter>) -> Result<Next, Failure> {
    sleep(SECOND).await;
    Ok(Next::Done)
}

#[tokio::test(start_paused = true)]
async fn the_first_result_of_an_and_costs_what_its_smallest_operand_costs() {
    static READ: AtomicUsize = AtomicUsize::new(0);
    let store = store();
    let version = (0..1_000).map(|id| set(&store, id, 0)).max().unwrap();
    let counted = Query::<Counter>::key_range(&0..).filter(|_| {
        READ.fetch_add(1, Ordering::Relaxed);
        true
    });
    let reconciler = Reconciler::new(&store, counted.and(Query::key_range(&990..)));
    let status = reconciler.status();
    tokio::spawn(reconciler.run(slow));
    status.wait_for(version).await.unwrap();
    assert_eq!(status.stats().runs, 10);
    assert!(READ.load(Ordering::Relaxed) < 100, "{READ:?} objects");
}

#[tokio::test(start_paused = true)]
async fn a_key_has_one_run_at_a_time_with_its_newest_state() {
    let store = store();
    let (status, runs) = start(&store, slow);
    for value in 0..3 {
        set(&store, 1, value);
        sleep(SECOND / 10).await;
    }
    set(&store, 2, 0);
    let began = Instant::now();
    status.wait_for(set(&store, 3, 0)).await.unwrap();
    assert_eq!(began.elapsed(), 2 * SECOND);
    assert_eq!(
        runs(),
        [
            (0, 1, Some(0)),
            (300, 2, Some(0)),
            (1_000, 3, Some(0)),
            (1_300, 1, Some(2))
        ]
    );
}

/// Regression: every commit visited the watch of each reconciler of a range.
#[tokio::test(start_paused = true)]
async fn a_write_visits_only_the_reconciler_of_its_range() {
    let store = store();
    let statuses = (0..100)
        .map(|shard| {
            // The filter makes a visit without a delivery count as a miss.
            let query =
                Query::<Counter>::key_range(&(10 * shard)..&(10 * shard + 10)).filter(|_| true);
            let reconciler = Reconciler::new(&store, query);
            let status = reconciler.status();
            tokio::spawn(reconciler.run(slow));
            status
        })
        .collect::<Vec<_>>();
    sleep(SECOND).await;
    statuses[7].wait_for(set(&store, 75, 0)).await.unwrap();
    assert!(
        (0..100)
            .filter(|shard| statuses[*shard].stats().runs > 0)
            .eq([7])
    );
    assert_eq!(
        (store.stats().watches, store.stats().watch_misses),
        (100, 0)
    );
}

#[tokio::test(start_paused = true)]
async fn deletions_are_reconciled_even_after_lag() {
    let store = store();
    let (status, runs) = start(&store, slow);
    let versions = [1, 2, 3, 4].map(|id| set(&store, id, 0));
    status.wait_for(versions[3]).await.unwrap();
    assert_eq!(runs().len(), 4);
    store.update(|tx| tx.delete::<Counter>(&1)).unwrap();
    set(&store, 2, 100);
    // This one does not match the query.
    status.wait_for(set(&store, 2, 101)).await.unwrap();
    assert_eq!(runs(), [(2_000, 1, None), (2_000, 2, None)]);
    status.wait_for(set(&store, 2, 102)).await.unwrap();

    for _ in 0..1_100 {
        set(&store, 3, 1);
    }
    let deleted = store.update(|tx| tx.delete::<Counter>(&4)).unwrap();
    status.wait_for(deleted.version).await.unwrap();
    assert_eq!(runs(), [(3_000, 3, Some(1)), (3_000, 4, None)]);
    assert_eq!((status.stats().passes, status.stats().keys), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn each_key_backs_off_alone_until_it_changes() {
    let store = store();
    let writer = store.clone();
    let (status, runs) = start(&store, move |item| {
        let result = match item.object.value {
            1 => panic!("as ordered"),
            2 => Err(format!("stored in version {}", set(&writer, 2, 2)).into()),
            _ => Ok(Next::Done),
        };
        async { result }
    });
    let versions = [1, 2, 3].map(|id| set(&store, id, id));
    timeout(100 * SECOND, status.wait_for(versions[2]))
        .await
        .unwrap_err();
    let all = runs();
    let times = [1, 2, 3].map(|id| {
        all.iter()
            .filter(|run| run.1 == id)
            .map(|run| run.0)
            .collect::<Vec<_>>()
    });
    assert!(times[0] != times[1] && times[2] == [0], "{times:?}");
    for times in &times[..2] {
        assert!(times.len() > 12);
        for (failures, pair) in times.windows(2).enumerate() {
            let full = 1_000 << failures.min(3);
            assert!(
                (full / 2..=full + 1).contains(&(pair[1] - pair[0])),
                "{times:?}"
            );
        }
    }
    assert_eq!(
        (
            status.stats().failing,
            status.stats().runs - status.stats().failures
        ),
        (2, 1)
    );
    set(&store, 1, 0);
    timeout(SECOND * 11 / 10, status.wait_for(set(&store, 2, 0)))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(status.stats().failing, 0);
}

#[tokio::test(start_paused = true)]
async fn a_run_can_ask_for_the_next_one() {
    let store = store();
    let (_, runs) = start(&store, |item| async move {
        Ok(Next::After(if item.unchanged_for < 2 * SECOND {
            SECOND
        } else {
            Duration::MAX
        }))
    });
    set(&store, 1, 0);
    sleep(SECOND * 3 / 2).await;
    set(&store, 1, 1);
    sleep(HOUR).await;
    let times: Vec<_> = runs().iter().map(|run| run.0).collect();
    assert_eq!(times, [0, 1_000, 1_500, 2_500, 3_500]);
}

#[tokio::test(start_paused = true)]
async fn a_run_at_a_time_follows_the_jumps_of_the_clock() {
    let clock = TestClock::new();
    let store = Store::with_options(Loopback::new(), clock.store_options()).unwrap();
    let (began, reader) = (clock.now(), store.clone());
    // The value is the time in seconds.
    let (status, runs) = start(&store, move |item| {
        let time = began + SECOND * item.object.value;
        let is_due = reader.now() >= time;
        async move { Ok(if is_due { Next::Done } else { Next::At(time) }) }
    });
    for (id, time) in [(1, 2), (2, 5), (3, 90), (4, 3)] {
        set(&store, id, time);
    }
    sleep(SECOND / 2).await;
    assert_eq!((runs().len(), status.stats().scheduled), (4, 4));
    set(&store, 4, 99);
    sleep(2 * SECOND).await;
    assert_eq!(runs(), [(500, 4, Some(99)), (2_000, 1, Some(2))]);

    clock.set(began);
    sleep(6 * SECOND).await;
    assert_eq!(runs(), [(7_500, 2, Some(5))]);

    clock.set(began + 90 * SECOND);
    sleep(SECOND * 3 / 2).await;
    assert_matches!(runs()[..], [(_, 3, _)]);
    assert_eq!(status.stats().scheduled, 1);
    assert_eq!(
        std::thread::scope(|threads| threads.spawn(|| store.now()).join().unwrap()),
        clock.now()
    );
}

#[tokio::test(start_paused = true)]
async fn it_ends_with_its_store() {
    let store = store();
    let reconciler = Reconciler::new(&store, Query::<Counter>::all());
    let (status, version) = (reconciler.status(), set(&store, 1, 0));
    let task = tokio::spawn(reconciler.run_here(slow));
    sleep(SECOND / 2).await;
    assert!(status.stats().is_active);
    store.close();
    assert_eq!(task.await.unwrap(), WatchEnd::Closed);
    status.wait_for(version).await.unwrap_err();
    assert!(!status.stats().is_active);
}

#[tokio::test(start_paused = true)]
async fn a_run_gets_the_term_of_its_leadership() {
    let (store, log) = following(Vec::new());
    set(&store, 0, 0);
    let terms = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&terms);
    let work = move |item: Item<Counter>| {
        noted.lock().unwrap().push(item.term.map(Term::get));
        async { Ok(Next::Done) }
    };
    tokio::spawn(Reconciler::new(&store, Query::all()).run(work.clone()));
    tokio::spawn(Reconciler::new(&store, Query::all()).run_here(work));
    for term in [None, Some(4), None, Some(7), Some(9)] {
        log.term.send_replace(term.map(Term::new));
        sleep(SECOND).await;
    }
    assert_eq!(*terms.lock().unwrap(), [None, Some(4), Some(7), Some(9)]);
}
