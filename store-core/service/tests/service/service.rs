//! A service owns its tasks: it ends them, reports their first failure, expires objects by default, and lets a test wait for them.

use std::future::pending;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Read as _, Store, schema};
use store_service::{
    Failure, Item, Next, Reconciler, Service, Shutdown, TestClock, expire_with_grace,
};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::support::Counter;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Session {
    #[key]
    id: u32,
    meta: Meta,
    #[expires]
    until: SystemTime,
}

schema! { struct Base { Session } }
schema! { struct Tables: Base { Counter } }

const HOUR: Duration = Duration::from_hours(1);

fn start() -> (Store<Tables>, Service<Tables>, TestClock) {
    let clock = TestClock::new();
    let store = Store::with_options(Loopback::new(), clock.store_options()).unwrap();
    let service = Service::new(&store, &Shutdown::default());
    (store, service, clock)
}

fn add_session(store: &Store<Tables>, lifetime: Duration) {
    let (meta, until) = (Meta::default(), store.now() + lifetime);
    store
        .update(|tx| tx.upsert(Session { id: 1, meta, until }))
        .unwrap();
}

fn add_counter(store: &Store<Tables>) {
    store.update(|tx| tx.create(Counter::default())).unwrap();
}

fn counters(store: &Store<Tables>) -> Reconciler<Tables, Counter> {
    Reconciler::new(store, Query::all())
}

#[tokio::test(start_paused = true)]
async fn an_inherited_table_expires_by_default_after_the_grace() {
    let (store, _service, _) = start();
    add_session(&store, Duration::from_secs(1));
    sleep(Duration::from_secs(59)).await;
    assert_eq!(store.view().len::<Session>(), 1);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(store.view().len::<Session>(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_program_s_own_expiry_turns_the_default_off() {
    let ((waiting, _service, _), (kept, mut service, _)) = (start(), start());
    tokio::spawn(expire_with_grace::<Session, _>(&waiting, HOUR));
    service.without_expiry::<Session>();
    let stores = [waiting, kept];
    for store in &stores {
        add_session(store, Duration::ZERO);
    }
    for expected in [[1, 1], [0, 1]] {
        sleep(HOUR * 2 / 3).await;
        assert_eq!(
            stores.each_ref().map(|it| it.view().len::<Session>()),
            expected
        );
    }
    service.settle().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn settling_includes_the_runs_that_runs_cause() {
    let (store, mut service, _) = start();
    for (name, parity) in [("even", 0), ("odd", 1)] {
        service.reconcile(
            name,
            counters(&store),
            move |store, item: Item<Counter>| async move {
                let value = item.object.value;
                if value % 2 == parity && value < 10 {
                    tokio::task::yield_now().await;
                    store
                        .modify_async::<Counter>(&0, |it| it.value = it.value.max(value + 1))
                        .await?;
                }
                Ok(Next::Done)
            },
        );
    }
    add_counter(&store);
    service.settle().await.unwrap();
    assert_eq!(store.view().get::<Counter>(&0).unwrap().value, 10);
}

#[tokio::test(start_paused = true)]
async fn settling_includes_what_a_jump_of_the_clock_makes_due() {
    let (store, mut service, clock) = start();
    let time = store.now() + HOUR;
    service.reconcile("alarm", counters(&store), move |store, item| async move {
        if store.now() < time {
            return Ok(Next::At(time));
        }
        if !item.is_gone {
            store.update_async(|tx| tx.delete::<Counter>(&0)).await?;
        }
        Ok(Next::Done)
    });
    add_counter(&store);
    add_session(&store, 2 * HOUR);
    for expected in [(1, 1), (0, 1), (0, 0)] {
        service.settle().await.unwrap();
        assert_eq!(
            (store.view().len::<Counter>(), store.view().len::<Session>()),
            expected
        );
        clock.set(clock.now() + HOUR);
    }
}

#[tokio::test(start_paused = true)]
async fn a_service_that_cannot_settle_says_why() {
    let (store, mut service, _) = start();
    service.reconcile("placement", counters(&store), async |_, _| {
        Err("no room".into())
    });
    add_counter(&store);
    let error = service.settle().await.unwrap_err().to_string();
    assert!(error.starts_with("`placement` has not settled"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_cancels_tasks_lets_runs_finish_and_closes_the_store() {
    let ((store, mut service, _), began) = (start(), Arc::new(Notify::new()));
    service.task("endless", pending());
    service.leader_task("leading", |_, _| pending());
    let running = Arc::clone(&began);
    service.reconcile("slow", counters(&store), move |store, _| {
        running.notify_one();
        async move {
            sleep(Duration::from_secs(2)).await;
            store.modify_async::<Counter>(&0, |it| it.value = 1).await?;
            Ok(Next::Done)
        }
    });
    add_counter(&store);
    began.notified().await;
    let start = Instant::now();
    service.shutdown().begin();
    service.run().await.unwrap();
    assert_eq!(
        (
            start.elapsed().as_secs(),
            store.view().get::<Counter>(&0).unwrap().value
        ),
        (2, 1)
    );
    assert!(store.leading_term().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_task_that_does_not_end_has_only_until_the_deadline() {
    let ((_store, mut service, _), start) = (start(), Instant::now());
    service.graceful_task("stalled", pending());
    service.shutdown().begin();
    service.run().await.unwrap();
    assert_eq!(start.elapsed().as_secs(), 5);
}

#[tokio::test(start_paused = true)]
async fn the_first_failure_ends_the_service_but_an_error_of_a_leader_task_does_not() {
    async fn fail_after(seconds: u64) -> Result<(), Failure> {
        sleep(Duration::from_secs(seconds)).await;
        Err(format!("after {seconds} s").into())
    }
    let (_store, mut service, _) = start();
    service.leader_task("retried", |_, _| fail_after(1));
    service.graceful_task("second", fail_after(12));
    service.task("first", fail_after(10));
    let status = service.status();
    let failure = service.run().await.unwrap_err().to_string();
    assert_eq!(failure, "the task `first` has failed: after 10 s");
    assert_eq!(status.tasks()["retried"].failures, 5);

    let (_store, mut service, _) = start();
    service.leader_task("broken", async |_, _| panic!("as ordered"));
    let failure = service.run().await.unwrap_err().to_string();
    assert_eq!(
        failure,
        "the task `broken` has failed: it panicked: as ordered"
    );

    let (store, service, _) = start();
    store.close();
    service.run().await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn settling_returns_the_failure_of_a_task() {
    let (_store, mut service, _) = start();
    service.leader_task("broken", async |_, _| panic!("as ordered"));
    let failure = service.settle().await.unwrap_err().to_string();
    assert_eq!(
        failure,
        "the task `broken` has failed: it panicked: as ordered"
    );
}
