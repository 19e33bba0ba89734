//! Replicated services: as many tasks as wanted, whatever happens to tasks and nodes.

use crate::support::*;
use store_objects::task;
use store_objects::wire::TaskState::{
    Assigned, Complete, Failed, Ready, Rejected, Remove, Running, Shutdown, Starting,
};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::{Node, Service, Task, TaskStatus};

fn slots(tasks: &[std::sync::Arc<Task>]) -> Vec<u64> {
    let mut slots: Vec<_> = tasks.iter().map(|task| task.slot).collect();
    slots.sort_unstable();
    slots
}

#[test]
fn a_new_service_gets_its_tasks_assigned() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"]);
    cluster.create(replicated("web", 3));
    cluster.settle();
    assert_eq!(cluster.states("web"), [(Assigned, Running); 3]);
    let tasks = cluster.tasks("web");
    assert_eq!(slots(&tasks), [1, 2, 3]);
    let mut nodes: Vec<_> = tasks.iter().map(|task| &*task.node_id).collect();
    nodes.sort_unstable();
    assert_eq!(nodes, ["n1", "n2", "n3"]);
    assert!(
        tasks
            .iter()
            .all(|task| task::name(task).starts_with("web."))
    );
}

#[test]
fn scaling_adds_and_removes_tasks() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 1));
    cluster.obey();
    cluster.update("web", set_replicas(3));
    cluster.obey();
    assert_eq!(cluster.states("web"), [(Running, Running); 3]);
    assert_eq!(
        cluster.update_status("web").state,
        0,
        "scaling is not an update"
    );

    cluster.update("web", set_replicas(1));
    cluster.settle();
    let removed = cluster
        .states("web")
        .into_iter()
        .filter(|(_, desired)| *desired == Remove);
    assert_eq!(removed.count(), 2);
    cluster.obey();
    assert_eq!(cluster.states("web"), [(Running, Running)]);
}

/// Regression: SwarmKit counts tasks that are being removed as replicas, and the service stays at one.
#[test]
fn scaling_down_and_up_again_does_not_count_stopping_tasks() {
    let mut cluster = Cluster::new(&["n1"]);
    let none = restart(RestartCondition::None.into(), SECOND, 0);
    cluster.create(with_restart(replicated("web", 3), none));
    cluster.obey();
    cluster.update("web", set_replicas(1));
    cluster.settle();
    cluster.update("web", set_replicas(3));
    cluster.settle();
    let waiting = cluster
        .wanted("web")
        .iter()
        .filter(|task| desired(task) == Ready)
        .count();
    assert_eq!(waiting, 2, "they wait for the tasks that stop");
    cluster.obey();
    assert_eq!(cluster.states("web"), [(Running, Running); 3]);
}

/// The example of SwarmKit's test: surplus copies on the same node go first, then tasks that do not run.
#[test]
fn scaling_down_levels_the_nodes() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"]);
    cluster.create(replicated("web", 6));
    let nodes = ["n1", "n2", "n2", "n3", "n3", "n3", ""];
    for (slot, node) in (1..).zip(nodes) {
        cluster.create(Task {
            id: format!("t{slot}"),
            service_id: "web".into(),
            slot,
            node_id: node.into(),
            spec: cluster.service("web").spec.as_ref().unwrap().task.clone(),
            spec_version: cluster.service("web").spec_version,
            desired_state: Running.into(),
            status: Some(TaskStatus::default()),
            ..Task::default()
        });
        if !node.is_empty() {
            let state = if slot == 1 { Starting } else { Running };
            cluster.report(&format!("t{slot}"), state);
        }
    }
    cluster.change_leader();
    for (replicas, left) in [
        (6, &[1, 2, 3, 4, 5, 6][..]),
        (4, &[1, 2, 3, 4]),
        (2, &[2, 4]),
    ] {
        cluster.update("web", set_replicas(replicas));
        cluster.settle();
        assert_eq!(slots(&cluster.wanted("web")), left);
    }
}

#[test]
fn a_deleted_task_is_replaced() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 2));
    cluster.obey();
    let task = cluster.tasks("web")[0].clone();
    cluster.delete::<Task>(&task.id);
    cluster.obey();
    assert_eq!(slots(&cluster.wanted("web")), [1, 2]);
}

#[test]
fn the_tasks_of_a_deleted_service_are_removed_after_they_have_stopped() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 2));
    cluster.obey();
    cluster.delete::<Service>("web");
    cluster.settle();
    assert_eq!(cluster.states("web"), [(Running, Remove); 2]);
    cluster.change_leader();
    cluster.settle();
    assert_eq!(
        cluster.states("web").len(),
        2,
        "a new leader does not delete running tasks"
    );
    cluster.obey();
    assert!(cluster.tasks("web").is_empty());
}

#[test]
fn a_failed_task_is_replaced_after_the_restart_delay() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 1));
    cluster.obey();
    cluster.report(&cluster.tasks("web")[0].id, Failed);
    cluster.obey();
    assert_eq!(cluster.states("web"), [(Failed, Shutdown), (Ready, Ready)]);
    cluster.advance(4_999 * MILLISECOND);
    cluster.change_leader();
    cluster.settle();
    assert_eq!(cluster.states("web")[1], (Ready, Ready));
    cluster.advance(MILLISECOND);
    cluster.obey();
    assert_eq!(
        cluster.states("web"),
        [(Failed, Shutdown), (Running, Running)]
    );
}

/// For example, if the image does not exist: it fails while it is prepared, before the delay has passed.
#[test]
fn a_task_that_cannot_be_prepared_is_not_retried_in_a_tight_loop() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 1));
    cluster.settle();
    for _ in 0..20 {
        for task in cluster.wanted("web") {
            if state(&task) == Assigned {
                cluster.report(&task.id, Rejected);
            }
        }
        cluster.advance(SECOND);
    }
    assert!(
        cluster.tasks("web").len() <= 6,
        "{:?}",
        cluster.states("web")
    );
}

#[test]
fn the_restart_policy_decides() {
    for (condition, end, is_replaced) in [
        (RestartCondition::Any, Complete, true),
        (RestartCondition::Any, Failed, true),
        (RestartCondition::OnFailure, Complete, false),
        (RestartCondition::OnFailure, Failed, true),
        (RestartCondition::None, Complete, false),
        (RestartCondition::None, Failed, false),
    ] {
        let mut cluster = Cluster::new(&["n1"]);
        let policy = restart(condition.into(), std::time::Duration::ZERO, 0);
        cluster.create(with_restart(replicated("web", 1), policy));
        cluster.obey();
        cluster.report(&cluster.tasks("web")[0].id, end);
        cluster.obey();
        let expected = if is_replaced { 2 } else { 1 };
        assert_eq!(
            cluster.tasks("web").len(),
            expected,
            "{condition:?} {end:?}"
        );
        assert_eq!(cluster.states("web")[0], (end, Shutdown));

        // Nothing happens until the spec changes.
        cluster.change_leader();
        cluster.update("web", |_| {});
        cluster.obey();
        assert_eq!(
            cluster.tasks("web").len(),
            expected,
            "{condition:?} {end:?}"
        );
        cluster.update("web", force);
        cluster.obey();
        assert_eq!(cluster.wanted("web").len(), 1, "{condition:?} {end:?}");
    }
}

#[test]
fn the_number_of_restarts_is_limited() {
    let mut cluster = Cluster::new(&["n1"]);
    let policy = restart(RestartCondition::Any.into(), 100 * MILLISECOND, 2);
    cluster.create(with_restart(replicated("web", 1), policy));
    for attempt in 1..=3 {
        cluster.obey();
        cluster.report(&cluster.wanted("web")[0].id, Failed);
        cluster.advance(100 * MILLISECOND);
        cluster.change_leader();
        cluster.settle();
        assert_eq!(
            cluster.wanted("web").len(),
            usize::from(attempt < 3),
            "{attempt}"
        );
    }
    cluster.update("web", set_image("v2"));
    cluster.obey();
    assert_eq!(
        cluster.wanted("web").len(),
        1,
        "a new spec starts from zero"
    );
}

/// Regression: in SwarmKit, attempts count only within the window, so a long delay allows them without end.
#[test]
fn a_task_that_stays_up_for_the_window_resets_the_number_of_restarts() {
    let mut cluster = Cluster::new(&["n1"]);
    let mut policy = restart(RestartCondition::Any.into(), 5 * SECOND, 1);
    policy.window = Some((2 * SECOND).try_into().unwrap());
    cluster.create(with_restart(replicated("web", 1), policy));
    for (runs_for, is_restarted) in [
        (SECOND, true),
        (3 * SECOND, true),
        (SECOND, true),
        (SECOND, false),
    ] {
        cluster.obey();
        cluster.advance(runs_for);
        cluster.report(&cluster.wanted("web")[0].id, Failed);
        cluster.advance(5 * SECOND);
        assert_eq!(!cluster.wanted("web").is_empty(), is_restarted);
    }
}

#[test]
fn tasks_leave_nodes_that_are_down_drained_or_gone() {
    type Disturbance = fn(&Cluster);
    let changes: [(Disturbance, &str); 5] = [
        (|cluster| cluster.node("n1", set_state(State::Down)), "n2"),
        (
            |cluster| cluster.node("n1", set_availability(Availability::Drain)),
            "n2",
        ),
        (|cluster| cluster.delete::<Node>("n1"), "n2"),
        (
            |cluster| cluster.node("n1", set_state(State::Unknown)),
            "n1",
        ),
        (
            |cluster| cluster.node("n1", set_availability(Availability::Pause)),
            "n1",
        ),
    ];
    for (case, (change, node)) in changes.into_iter().enumerate() {
        for condition in [RestartCondition::Any, RestartCondition::None] {
            let mut cluster = Cluster::new(&["n1"]);
            let policy = restart(condition.into(), SECOND, 1);
            cluster.create(with_restart(replicated("web", 2), policy));
            cluster.obey();
            cluster.create(ready("n2"));
            change(&cluster);
            cluster.obey();
            let wanted = cluster.wanted("web");
            assert_eq!(wanted.len(), 2, "{case}");
            for task in wanted {
                assert_eq!(
                    (&*task.node_id, state(&task)),
                    (node, Running),
                    "{case} {condition:?}"
                );
            }
        }
    }
}

#[test]
fn a_successor_waits_until_its_predecessor_has_stopped_or_takes_too_long() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    cluster.create(replicated("web", 1));
    cluster.obey();
    let old = cluster.tasks("web")[0].clone();
    cluster.node(&old.node_id, set_availability(Availability::Drain));
    cluster.obey_except(|task| task.id == old.id);
    assert_eq!(cluster.states("web"), [(Running, Shutdown), (Ready, Ready)]);
    cluster.advance(59 * SECOND);
    assert_eq!(cluster.states("web")[1], (Ready, Ready));
    cluster.advance(SECOND);
    assert_eq!(cluster.states("web")[1], (Ready, Running));
}

#[test]
fn tasks_wait_for_a_node() {
    let mut cluster = Cluster::new(&[]);
    cluster.create(replicated("web", 2));
    cluster.settle();
    assert!(
        cluster
            .tasks("web")
            .iter()
            .all(|task| err(task) == "no suitable node")
    );
    cluster.create(ready("n1"));
    cluster.settle();
    assert_eq!(cluster.states("web"), [(Assigned, Running); 2]);
    assert!(cluster.tasks("web").iter().all(|task| err(task).is_empty()));
}

/// A node gets one message for each transaction with tasks for it.
#[test]
fn each_node_gets_consecutive_tasks() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"]);
    cluster.create(replicated("web", 6));
    cluster.obey();
    let nodes: Vec<_> = cluster
        .tasks("web")
        .iter()
        .map(|task| task.node_id.clone())
        .collect();
    assert_eq!(nodes, ["n1", "n1", "n2", "n2", "n3", "n3"]);
}
