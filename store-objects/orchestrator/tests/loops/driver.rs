//! The loops on a store with a log that can refuse their plans.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::support::{SECOND, container, ready, replicated, restart, with_restart, with_task};
use proposer::{Journal, JournalOptions, Loopback};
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
    let log = Journal::open(directory.path(), JournalOptions::default()).unwrap();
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
