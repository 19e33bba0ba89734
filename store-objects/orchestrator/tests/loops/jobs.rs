//! Jobs: as many completions as wanted, and never more tasks at a time than allowed.

use crate::support::*;
use orchestrator::{Change, ControlLoop as _, Plan, Services, Step, TASKS_PER_SERVICE_MAX};
use store_objects::wire::TaskState::{Complete, Failed, Running, Shutdown};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_status::UpdateState;

fn finish(cluster: &Cluster, service: &str, end: store_objects::wire::TaskState) {
    for task in cluster
        .wanted(service)
        .iter()
        .filter(|task| state(task) == Running)
    {
        cluster.report(&task.id, end);
    }
}

fn count(cluster: &Cluster, service: &str, state: store_objects::wire::TaskState) -> usize {
    cluster
        .states(service)
        .iter()
        .filter(|(observed, _)| *observed == state)
        .count()
}

#[test]
fn a_job_runs_a_limited_number_of_tasks_at_a_time() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(job("pi", 3, 7));
    for (running, complete) in [(3, 0), (3, 3), (1, 6), (0, 7)] {
        cluster.obey();
        assert_eq!(count(&cluster, "pi", Running), running);
        assert_eq!(count(&cluster, "pi", Complete), complete);
        finish(&cluster, "pi", Complete);
        cluster.change_leader();
    }
    let mut slots: Vec<_> = cluster.tasks("pi").iter().map(|task| task.slot).collect();
    slots.sort_unstable();
    assert_eq!(slots, [0, 1, 2, 3, 4, 5, 6]);
}

/// Regression: SwarmKit replaces a failed task without end, although its policy forbids it.
#[test]
fn a_failed_task_is_retried_as_often_as_the_policy_allows() {
    for (condition, attempts, expected) in [
        (RestartCondition::None, 0, 1),
        (RestartCondition::OnFailure, 3, 4),
    ] {
        let policy = restart(condition.into(), 100 * MILLISECOND, attempts);
        for service in [job("pi", 1, 1), global_job("pi")] {
            let mut cluster = Cluster::new(&["n1"]);
            cluster.create(with_restart(service, policy));
            for _ in 0..10 {
                cluster.obey();
                finish(&cluster, "pi", Failed);
                cluster.advance(SECOND);
            }
            assert_eq!(count(&cluster, "pi", Failed), expected);
            assert_eq!(cluster.tasks("pi").len(), expected);
        }
    }
}

#[test]
fn a_new_spec_runs_the_job_again() {
    for service in [job("pi", 2, 2), global_job("pi")] {
        let mut cluster = Cluster::new(&["n1", "n2"]);
        cluster.create(service);
        cluster.obey();
        finish(&cluster, "pi", Complete);
        cluster.obey();
        cluster.update("pi", |_| {});
        cluster.obey();
        let (past, current) = ((Complete, Shutdown), (Running, Complete));
        assert_eq!(cluster.states("pi"), [past, past, current, current]);
    }
}

/// Regression: each run deleted the tasks of the earlier runs, and so their logs.
#[test]
fn earlier_runs_stay_as_far_as_the_history_reaches() {
    let policy = restart(RestartCondition::None.into(), SECOND, 1);
    for service in [job("pi", 1, 1), global_job("pi")] {
        let mut cluster = Cluster::new(&["n1"]);
        cluster.create(with_restart(service, policy));
        let mut history = Vec::new();
        // The third run is still under way when the fourth begins.
        for end in [Failed, Complete, Shutdown, Failed, Failed, Complete, Failed] {
            cluster.obey();
            let kept = &history[history.len().saturating_sub(4)..];
            assert_eq!(
                cluster.states("pi"),
                [kept, &[(Running, Complete)]].concat()
            );
            if end != Shutdown {
                finish(&cluster, "pi", end);
            }
            history.push((end, Shutdown));
            cluster.advance(SECOND);
            cluster.update("pi", |_| {});
        }
    }
}

/// Regression: a task that completed quickly counted as a failure of the rollback, and paused it.
#[test]
fn the_rollback_of_a_job_is_a_run_like_any_other() {
    for mut service in [job("pi", 1, 2), global_job("pi")] {
        let status = service.update_status.get_or_insert_default();
        status.set_state(UpdateState::RollbackStarted);
        let mut cluster = Cluster::new(&["n1", "n2"]);
        cluster.create(service);
        for end in [Failed, Complete, Complete] {
            cluster.obey();
            finish(&cluster, "pi", end);
            cluster.advance(10 * SECOND);
        }
        assert_eq!(count(&cluster, "pi", Complete), 2);
        assert_eq!(
            cluster.update_status("pi").state(),
            UpdateState::RollbackCompleted
        );
    }
}

/// Regression: SwarmKit's jobs ignore nodes that join or are drained.
#[test]
fn a_global_job_runs_on_nodes_that_join_and_leaves_drained_ones() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    cluster.create(global_job("clean"));
    cluster.obey();
    cluster.create(ready("n3"));
    cluster.node("n1", set_availability(Availability::Drain));
    cluster.obey();
    let mut nodes: Vec<_> = cluster
        .wanted("clean")
        .iter()
        .map(|task| task.node_id.clone())
        .collect();
    nodes.sort_unstable();
    assert_eq!(nodes, ["n2", "n3"]);
    finish(&cluster, "clean", Complete);
    cluster.node("n2", set_availability(Availability::Drain));
    cluster.obey();
    assert_eq!(
        count(&cluster, "clean", Complete),
        2,
        "complete tasks stay complete"
    );
}

#[test]
fn more_completions_than_wanted_start_nothing() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(job("pi", 10, 20));
    cluster.obey();
    let template = cluster.tasks("pi")[0].clone();
    for slot in 20..45 {
        let mut task = store_objects::wire::Task::clone(&template);
        (task.id, task.slot) = (format!("more{slot}"), slot);
        cluster.create(task);
    }
    let before = cluster.tasks("pi").len();
    finish(&cluster, "pi", Complete);
    cluster.obey();
    assert_eq!(cluster.tasks("pi").len(), before);
}

/// Regression: a stored service with a huge number of tasks used up all memory, again after each start.
#[test]
fn the_number_of_tasks_is_limited() {
    let many = u64::MAX / 2;
    for service in [replicated("a", many), job("a", many, many)] {
        let cluster = Cluster::new(&[]);
        cluster.create(service);
        let mut services = Services::new(ids());
        services.resume(&cluster.view());
        let mut plan = Plan::new(cluster.now());
        services.plan(&cluster.view(), &mut plan);
        let is_new = |step: &&Step| matches!(***step, [Change::Create(_)]);
        let created = plan.steps().iter().filter(is_new).count() as u64;
        assert_eq!(created, TASKS_PER_SERVICE_MAX);
        let other = plan.steps().iter().find(|step| !is_new(step));
        let reason = "a service has at most 100000 tasks";
        assert!(format!("{other:?}").contains(reason), "{other:?}");
    }
}
