//! What a service keeps retrying becomes a problem with its cause, and that problem ends with the cause.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use store_core::{ProblemKind, Query, Store};
use store_service::{Failure, Next, Reconciler, Service, Shutdown};
use tokio::time::sleep;

use crate::support::*;

const MINUTE: Duration = Duration::from_mins(1);

fn details(store: &Store<Tables>) -> Vec<String> {
    let problems = store.health();
    assert!(
        problems
            .iter()
            .all(|it| it.kind == ProblemKind::WorkFailing)
    );
    let mut details: Vec<_> = problems.into_iter().map(|it| it.details).collect();
    details.sort();
    details
}

#[tokio::test(start_paused = true)]
async fn a_reconciler_and_a_task_that_keep_failing_are_problems_until_they_recover() {
    static IS_BROKEN: AtomicBool = AtomicBool::new(true);
    fn call() -> Result<(), Failure> {
        (!IS_BROKEN.load(SeqCst))
            .then_some(())
            .ok_or_else(|| "no route".into())
    }
    let store = store();
    set(&store, 7, 0);
    let mut service = Service::new(&store, &Shutdown::default());
    let counters = Reconciler::new(&store, Query::<Counter>::all());
    service.reconcile("mover", counters, async |_, _| call().map(|()| Next::Done));
    service.leader_task("reporter", async |_, _| {
        call()?;
        pending().await
    });
    let status = service.status();

    sleep(MINUTE).await;
    set(&store, 8, 0);
    assert_eq!(details(&store), [""; 0]);
    assert_eq!(status.task_errors()["reporter"], "no route");
    assert_eq!(status.reconcilers()["mover"].oldest_failures[0].key, "7");

    sleep(3 * MINUTE).await;
    let [reconciler, task] = details(&store).try_into().unwrap();
    assert!(
        reconciler.starts_with("the reconciler `mover` has failed on the key 7 for ")
            && reconciler.ends_with(" s, and fails on 1 more: no route"),
        "{reconciler}"
    );
    assert!(
        task.starts_with("the task `reporter` has failed for ") && task.ends_with(": no route"),
        "{task}"
    );

    IS_BROKEN.store(false, SeqCst);
    sleep(2 * MINUTE).await;
    assert_eq!(details(&store), [""; 0]);
    assert!(status.task_errors().is_empty());
    assert_eq!(status.reconcilers()["mover"].oldest_failures, []);
}

/// Regression: a shutdown ran 16 of 100 cleanups, and no later leader knew of the others.
#[tokio::test(start_paused = true)]
async fn a_shutdown_runs_the_waiting_cleanups() {
    let (store, shutdown, cleaned) = (store(), Shutdown::default(), Arc::<AtomicUsize>::default());
    (0..100).for_each(|id| _ = set(&store, id, 0));
    let (mut service, counted) = (Service::new(&store, &shutdown), Arc::clone(&cleaned));
    let counters = Reconciler::new(&store, Query::<Counter>::all());
    service.reconcile("cleaner", counters, move |_, item| {
        let counted = Arc::clone(&counted);
        async move {
            sleep(Duration::from_millis(200)).await;
            counted.fetch_add(item.is_gone.into(), SeqCst);
            Ok(Next::Done)
        }
    });
    service.settle().await.unwrap();
    for id in 0..100 {
        store.update(|tx| tx.delete::<Counter>(&id)).unwrap();
    }
    shutdown.begin();
    service.run().await.unwrap();
    assert_eq!(cleaned.load(SeqCst), 100);
}

#[tokio::test(start_paused = true)]
async fn the_statistics_show_how_long_a_due_run_has_waited() {
    let store = store();
    (0..2).for_each(|id| _ = set(&store, id, 0));
    let reconciler = Reconciler::new(&store, Query::<Counter>::all()).concurrency(1);
    let status = reconciler.status();
    tokio::spawn(reconciler.run(|_| pending()));
    sleep(MINUTE).await;
    assert_eq!(status.stats().overdue, Some(MINUTE));
}

#[tokio::test(start_paused = true)]
async fn a_long_run_is_a_problem_unless_its_time_limit_allows_it() {
    let store = store();
    set(&store, 7, 0);
    let mut service = Service::new(&store, &Shutdown::default());
    let counters = || Reconciler::new(&store, Query::<Counter>::all());
    let slow = async |_, _| {
        sleep(15 * MINUTE).await;
        Ok(Next::Done)
    };
    service.reconcile("hanging", counters(), slow);
    service.reconcile("patient", counters().timeout(20 * MINUTE), slow);
    sleep(9 * MINUTE).await;
    assert_eq!(details(&store), [""; 0]);
    sleep(2 * MINUTE).await;
    let [problem] = details(&store).try_into().unwrap();
    assert!(
        problem.contains("`hanging` on the key 7 has not ended"),
        "{problem}"
    );
    sleep(5 * MINUTE).await;
    assert_eq!(details(&store), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_run_that_hangs_hides_no_failing_key() {
    let store = store();
    (7..=8).for_each(|id| _ = set(&store, id, 0));
    let reconciler = Reconciler::new(&store, Query::<Counter>::all());
    tokio::spawn(reconciler.run(async |item| match item.object.id {
        7 => std::future::pending().await,
        _ => Err("no route".into()),
    }));
    sleep(11 * MINUTE).await;
    let [problem] = details(&store).try_into().unwrap();
    assert!(
        problem.contains("key 7 has not ended") && problem.ends_with("no route"),
        "{problem}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_failing_key_keeps_only_the_beginning_of_a_long_error() {
    let store = store();
    set(&store, 7, 0);
    let reconciler = Reconciler::new(&store, Query::<Counter>::all());
    let status = reconciler.status();
    tokio::spawn(reconciler.run(async |_| Err("€".repeat(100_000).into())));
    sleep(MINUTE).await;
    assert_eq!(status.stats().oldest_failures[0].error, "€".repeat(333));
}
