//! The loops on a store with a log that can refuse their plans.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::support::{
    LOG_BYTES_MAX, MILLISECOND, SECOND, container, ready, replicated, restart, with_restart,
    with_task,
};
use proposer::testing::Minimal;
use proposer::{AbortReason, Fault, Faulty, Follower, Loopback, Plan};
use proposer_journal::{Journal, JournalOptions};
use store_core::{Read as _, Store, StoreOptions, Watch};
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::{Service, Task, TaskState};
use store_objects::{Id, IdSource, Orchestration, task};

type Durable = Store<Orchestration>;

fn large(id: &str, bytes: usize) -> Service {
    with_task(replicated(id, 3), |spec| {
        container(spec).env = vec!["x".repeat(bytes)];
    })
}

/// Waits until a condition holds after a change.
fn wait(store: &Durable, is_done: impl Fn(&Durable) -> bool) {
    let mut watch = store.watch(Watch::everything());
    while !is_done(store) {
        watch.recv_timeout(60 * SECOND).unwrap();
    }
}

fn assigned(store: &Durable, service: &str) -> Vec<String> {
    let view = store.view();
    let tasks = view.find(task::BY_SERVICE.eq(Id::new(service)));
    let tasks = tasks.filter(|one| task::state(one) == i32::from(TaskState::Assigned));
    tasks.map(|task| task.id.clone()).collect()
}

/// Regression: the loops put several new tasks into one transaction, which the log refused as too large. They planned the same again
/// every second, and no service of the cluster got tasks any longer. So did the replacement of a single task, if it was large enough.
#[test]
fn large_services_do_not_stop_the_loops() {
    let directory = tempfile::tempdir().unwrap();
    let log = Journal::open_or_create(directory.path(), JournalOptions::default()).unwrap();
    let store = Durable::new(log).unwrap();
    store.update(|tx| tx.create(ready("n1"))).unwrap();
    let create = |service: Service| store.update(|tx| tx.create(service.clone())).unwrap();
    create(large("a", 550_000));
    create(large("b", 800_000));
    let loops = orchestrator::start(store.clone(), IdSource::new()).unwrap();
    wait(&store, |store| {
        assigned(store, "a").len() == 3 && assigned(store, "b").len() == 3
    });

    // Two such tasks, the old one and the new one, need a transaction each.
    let fail = |task: &mut Task| task.status.as_mut().unwrap().state = TaskState::Failed.into();
    let task = assigned(&store, "b").remove(0);
    store
        .update(|tx| tx.modify(Id::new(&task), fail).map(drop))
        .unwrap();
    create(replicated("c", 3));
    create(large("d", 1_550_000));
    wait(&store, |store| {
        let view = store.view();
        let service = view.get::<Service>(Id::new("d")).unwrap();
        let status = service.update_status.as_ref();
        assigned(store, "b").len() == 3
            && assigned(store, "c").len() == 3
            && status.is_some_and(|status| status.message.contains("too large"))
    });
    drop(loops);
    assert_eq!(store.view().len::<Task>(), 10);
}

/// Regression: the loops compared the times in tasks with the system's clock, so no restart came while the store's clock was ahead.
#[test]
fn the_loops_read_the_clock_of_their_store() {
    let now = SystemTime::now() + Duration::from_hours(1_000);
    let options = StoreOptions {
        clock: Arc::new(move || now),
        ..StoreOptions::default()
    };
    let store = Store::with_options(Loopback::new(), options).unwrap();
    store.update(|tx| tx.create(ready("n1"))).unwrap();
    let policy = restart(RestartCondition::Any.into(), Duration::ZERO, 0);
    let service = with_restart(replicated("web", 1), policy);
    store.update(|tx| tx.create(service.clone())).unwrap();
    let _loops = orchestrator::start(store.clone(), IdSource::new()).unwrap();
    wait(&store, |store| assigned(store, "web").len() == 1);

    let first = assigned(&store, "web").remove(0);
    let fail = |task: &mut Task| {
        let status = task.status.as_mut().unwrap();
        assert_eq!(status.timestamp, Some(now.into()));
        status.state = TaskState::Failed.into();
    };
    store
        .update(|tx| tx.modify(Id::new(&first), fail).map(drop))
        .unwrap();
    wait(&store, |store| {
        let running = task::BY_DESIRED_STATE.eq(&TaskState::Running.into());
        store.view().find(running).any(|task| task.id != first)
    });
}

/// Regression: the loops assumed the default limit. On a smaller log, one service stopped them all, and nothing said so.
#[test]
fn the_loops_keep_to_a_small_limit_that_is_declared_or_only_enforced() {
    let directory = tempfile::tempdir().unwrap();
    let options = JournalOptions {
        payload_bytes_max: LOG_BYTES_MAX,
        ..JournalOptions::default()
    };
    let declared = Store::new(Journal::open_or_create(&directory, options).unwrap());
    for store in [declared, Store::new(Minimal::new(LOG_BYTES_MAX))] {
        let store = store.unwrap();
        store.update(|tx| tx.create(ready("n1"))).unwrap();
        let many = with_task(replicated("many", 30), |spec| {
            container(spec).env = vec!["x".repeat(8_000)];
        });
        for service in [
            many,
            large("oversized", LOG_BYTES_MAX - 1_000),
            replicated("small", 1),
        ] {
            store.update(|tx| tx.create(service.clone())).unwrap();
        }
        let loops = orchestrator::start(store.clone(), IdSource::new()).unwrap();
        wait(&store, |store| {
            let view = store.view();
            let status = &view
                .get::<Service>(Id::new("oversized"))
                .unwrap()
                .update_status;
            ["many", "small"].map(|id| assigned(store, id).len()) == [30, 1]
                && status
                    .as_ref()
                    .is_some_and(|status| status.message.contains("too large"))
        });
        assert_eq!(loops.failure(), None);
    }
}

/// Waits for a condition that no event announces.
fn poll_until(what: &str, is_done: impl Fn() -> bool) {
    let is_done = (0..60_000).any(|_| {
        std::thread::sleep(MILLISECOND);
        is_done()
    });
    assert!(is_done, "timeout while waiting for {what}");
}

#[test]
fn loops_on_a_follower_change_nothing_and_say_why() {
    let follower = Arc::new(Follower::new());
    let copy = Durable::new(Arc::clone(&follower)).unwrap();
    let leader = Durable::new(Minimal::new(LOG_BYTES_MAX).feeding(&follower)).unwrap();
    let loops = orchestrator::start(copy.clone(), IdSource::new()).unwrap();
    leader.update(|tx| tx.create(replicated("web", 1))).unwrap();
    poll_until("a failure", || loops.failure().is_some());
    assert_eq!(
        loops.failure(),
        Some(AbortReason::NotLeader { leader: None })
    );
    assert_eq!(copy.view().digest(), leader.view().digest());
}

#[test]
fn loops_that_cannot_write_say_so_until_they_can() {
    let reason = AbortReason::Overloaded { queued: 1 };
    let plan = Plan::script([Fault::None, Fault::Refuse(reason.clone()), Fault::Hold]);
    let log = Arc::new(Faulty::new(Minimal::new(LOG_BYTES_MAX), plan));
    let store = Durable::new(Arc::clone(&log)).unwrap();
    store.update(|tx| tx.create(replicated("web", 1))).unwrap();
    let loops = orchestrator::start(store.clone(), IdSource::new()).unwrap();
    poll_until("the retry", || log.held() > 0);
    let reported = loops.failure();
    log.release();
    assert_eq!(reported, Some(reason));
    poll_until("the end of the failure", || loops.failure().is_none());
    assert_eq!(store.view().len::<Task>(), 1);
}
