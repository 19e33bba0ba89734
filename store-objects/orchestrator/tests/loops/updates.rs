//! Rolling updates and rollbacks: the order of the steps, failures, and a new leader in between.

use std::time::Duration;

use crate::support::*;
use store_objects::internal::notes::Note;
use store_objects::wire::TaskState::{Complete, Failed, Ready, Rejected, Running, Shutdown};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Platform, PortConfig, Service, UpdateConfig};

fn config(parallelism: u64, action: FailureAction, order: UpdateOrder) -> UpdateConfig {
    UpdateConfig {
        parallelism,
        failure_action: action.into(),
        order: order.into(),
        ..UpdateConfig::default()
    }
}

fn web(replicas: u64, config: UpdateConfig) -> Service {
    let policy = restart(RestartCondition::None.into(), SECOND, 0);
    let service = with_restart(replicated("web", replicas), policy);
    with_spec(service, |spec| {
        (spec.update, spec.rollback) = (Some(config), Some(config));
    })
}

/// Returns a cluster that runs the service.
fn running(nodes: &[&str], replicas: u64, config: UpdateConfig) -> Cluster {
    let mut cluster = Cluster::new(nodes);
    cluster.create(web(replicas, config));
    cluster.obey();
    cluster
}

fn images(cluster: &Cluster) -> Vec<String> {
    let mut images: Vec<_> = cluster
        .wanted("web")
        .iter()
        .map(|task| image(task))
        .collect();
    images.sort_unstable();
    images
}

fn update_state(cluster: &Cluster) -> UpdateState {
    UpdateState::try_from(cluster.update_status("web").state).unwrap()
}

#[test]
fn slots_are_updated_one_after_the_other() {
    let mut cluster = running(
        &["n1"],
        3,
        config(1, FailureAction::Pause, UpdateOrder::StopFirst),
    );
    cluster.update("web", set_image("v2"));
    for updated in 1..=3 {
        cluster.settle();
        let stopping = cluster
            .states("web")
            .iter()
            .filter(|state| **state == (Running, Shutdown))
            .count();
        assert_eq!(stopping, 1, "one at a time");
        assert_eq!(
            images(&cluster)
                .iter()
                .filter(|image| *image == "v2")
                .count(),
            updated
        );
        // The old task stops, the new one runs, and the next slot is due at once.
        cluster.change_leader();
        cluster.settle();
        let old: Vec<_> = cluster.tasks("web");
        for task in old
            .iter()
            .filter(|task| desired(task) == Shutdown && state(task) == Running)
        {
            cluster.report(&task.id, Shutdown);
        }
        cluster.settle();
        let new = cluster
            .wanted("web")
            .into_iter()
            .find(|task| state(task) < Running)
            .unwrap();
        assert_eq!(desired(&new), Running);
        cluster.report(&new.id, Running);
    }
    cluster.settle();
    assert_eq!(
        update_state(&cluster),
        UpdateState::Updating,
        "the last task is still watched"
    );
    cluster.advance(5 * SECOND);
    assert_eq!(update_state(&cluster), UpdateState::Completed);
    assert_eq!(images(&cluster), ["v2"; 3]);
}

/// Regression: after a change of leader, SwarmKit stops the old task before the new one runs.
#[test]
fn start_first_never_lowers_the_number_of_running_tasks() {
    let mut cluster = running(
        &["n1"],
        2,
        config(0, FailureAction::Pause, UpdateOrder::StartFirst),
    );
    cluster.update("web", set_image("v2"));
    cluster.obey_except(|task| image(task) == "v2");
    cluster.change_leader();
    cluster.obey_except(|task| image(task) == "v2");
    assert_eq!(images(&cluster), ["v1", "v1", "v2", "v2"]);
    cluster.obey();
    assert_eq!(images(&cluster), ["v2", "v2"]);
}

#[test]
fn a_failure_pauses_the_update_until_the_spec_changes() {
    let mut cluster = running(
        &["n1"],
        3,
        config(1, FailureAction::Pause, UpdateOrder::StopFirst),
    );
    cluster.update("web", set_image("v2"));
    cluster.obey_except(|task| image(task) == "v2");
    let new = cluster
        .wanted("web")
        .into_iter()
        .find(|task| image(task) == "v2")
        .unwrap();
    cluster.report(&new.id, Failed);
    cluster.obey();
    let message = cluster.update_status("web").message;
    let expected = format!(
        "update paused due to failure or early termination of task {}",
        new.id
    );
    assert_eq!(
        (update_state(&cluster), message),
        (UpdateState::Paused, expected)
    );
    cluster.change_leader();
    cluster.advance(3_600 * SECOND);
    assert_eq!(images(&cluster), ["v1", "v1"], "the failed slot rests");
    cluster.update("web", set_replicas(5));
    cluster.obey();
    assert_eq!(update_state(&cluster), UpdateState::Paused);
    assert_eq!(images(&cluster), ["v1", "v1", "v2", "v2"]);

    cluster.update("web", set_image("v3"));
    cluster.obey();
    assert_eq!(images(&cluster), ["v3"; 5]);
}

#[test]
fn a_failure_rolls_back_to_the_previous_spec() {
    let mut cluster = running(
        &["n1"],
        4,
        config(2, FailureAction::Rollback, UpdateOrder::StopFirst),
    );
    let version = cluster.service("web").spec_version;
    cluster.update("web", set_image("v2"));
    cluster.obey_except(|task| image(task) == "v2");
    for task in cluster
        .wanted("web")
        .iter()
        .filter(|task| image(task) == "v2")
    {
        cluster.report(&task.id, Failed);
    }
    cluster.settle();
    assert_eq!(update_state(&cluster), UpdateState::RollbackStarted);
    assert_eq!(cluster.service("web").spec_version, version);
    cluster.change_leader();
    cluster.obey();
    assert_eq!(images(&cluster), ["v1"; 4]);
    cluster.advance(5 * SECOND);
    assert_eq!(update_state(&cluster), UpdateState::RollbackCompleted);
}

/// Regressions: in SwarmKit, a failing rollback ends as completed, and a service without a previous spec is updated for ever.
#[test]
fn a_failing_rollback_is_paused() {
    let mut cluster = running(
        &["n1"],
        1,
        config(0, FailureAction::Rollback, UpdateOrder::StopFirst),
    );
    cluster.update("web", set_image("v2"));
    for state in [UpdateState::RollbackStarted, UpdateState::RollbackPaused] {
        cluster.obey_except(is_fresh);
        let task = cluster.wanted("web").pop().unwrap();
        cluster.report(&task.id, Failed);
        cluster.settle();
        assert_eq!(update_state(&cluster), state);
    }
    cluster.advance(60 * SECOND);
    assert_eq!(update_state(&cluster), UpdateState::RollbackPaused);
}

fn is_fresh(task: &store_objects::wire::Task) -> bool {
    state(task) < Ready && desired(task) <= Running
}

/// Regression: SwarmKit waits for its own new task for ever, although a replacement runs.
#[test]
fn an_update_survives_a_node_that_goes_down() {
    let mut cluster = running(
        &["n1", "n2"],
        2,
        config(1, FailureAction::Pause, UpdateOrder::StopFirst),
    );
    cluster.update("web", set_image("v2"));
    cluster.obey_except(|task| image(task) == "v2");
    let new = cluster
        .wanted("web")
        .into_iter()
        .find(|task| image(task) == "v2")
        .unwrap();
    cluster.node(&new.node_id, set_state(State::Down));
    cluster.obey();
    cluster.advance(5 * SECOND);
    assert_eq!(images(&cluster), ["v2"; 2]);
    assert_eq!(update_state(&cluster), UpdateState::Completed);
}

/// Regression: a healthy release was rolled back while the node was away through which the service takes turns.
#[test]
fn a_task_that_needs_the_port_of_its_predecessor_waits_for_a_spare_node() {
    let mut cluster = Cluster::new(&["n1"]);
    let port = PortConfig {
        target_port: 80,
        published_port: 80,
        publish_mode: store_objects::wire::port_config::PublishMode::Host.into(),
        ..PortConfig::default()
    };
    let service = web(1, config(1, FailureAction::Pause, UpdateOrder::StartFirst));
    cluster.create(with_spec(service, |spec| {
        spec.endpoint.get_or_insert_default().ports = vec![port.clone()];
    }));
    cluster.obey();
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.advance(60 * SECOND);
    let status = cluster.update_status("web");
    assert_eq!(update_state(&cluster), UpdateState::Updating);
    assert!(
        status.message.contains("waits for a node"),
        "{}",
        status.message
    );
    let old = cluster.tasks("web")[0].clone();
    assert_eq!(
        (state(&old), desired(&old)),
        (Running, Running),
        "the old task still runs"
    );
    cluster.create(ready("n2"));
    cluster.obey();
    cluster.advance(5 * SECOND);
    assert_eq!(update_state(&cluster), UpdateState::Completed);
}

#[test]
fn tasks_that_fit_a_new_placement_stay() {
    let mut cluster = running(
        &["n1", "n2"],
        2,
        config(0, FailureAction::Pause, UpdateOrder::StopFirst),
    );
    let before: Vec<_> = cluster
        .wanted("web")
        .iter()
        .map(|task| task.id.clone())
        .collect();
    cluster.update("web", |spec| {
        let placement = spec
            .task
            .as_mut()
            .unwrap()
            .placement
            .get_or_insert_default();
        placement.constraints = vec!["node.id == n1".to_owned()];
    });
    cluster.obey();
    let after = cluster.wanted("web");
    assert!(after.iter().all(|task| task.node_id == "n1"));
    assert_eq!(
        after
            .iter()
            .filter(|task| before.contains(&task.id))
            .count(),
        1
    );
}

#[test]
fn an_update_does_not_roll_back_to_a_spec_that_needs_a_removed_object() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(overlay("old", &[]));
    cluster.create(with_spec(
        web(
            2,
            config(1, FailureAction::Rollback, UpdateOrder::StopFirst),
        ),
        set_networks(&["old"]),
    ));
    cluster.obey();
    cluster.update("web", set_networks(&[]));
    cluster.delete::<store_objects::wire::Network>("old");
    cluster.obey_except(is_fresh);
    cluster.report(&cluster.wanted("web").pop().unwrap().id, Failed);
    cluster.obey();
    assert_eq!(
        (update_state(&cluster), count_running(&cluster, "web")),
        (UpdateState::Paused, 1)
    );
    assert!(
        cluster
            .update_status("web")
            .message
            .ends_with("the previous spec needs network old, which was removed")
    );
}

/// Regression: the only task stopped, although its successor needed a port that another service has on every node.
#[test]
fn a_task_stays_while_other_services_leave_no_room_for_its_successor() {
    let publish = |spec: &mut store_objects::wire::ServiceSpec| {
        spec.endpoint.get_or_insert_default().ports = vec![PortConfig {
            target_port: 80,
            published_port: 80,
            publish_mode: store_objects::wire::port_config::PublishMode::Host.into(),
            ..PortConfig::default()
        }];
    };
    let mut cluster = running(
        &["n1"],
        1,
        config(1, FailureAction::Pause, UpdateOrder::StopFirst),
    );
    cluster.create(with_spec(replicated("proxy", 1), publish));
    cluster.obey();
    let old = cluster.tasks("web")[0].id.clone();
    cluster.update("web", publish);
    cluster.obey();
    cluster.advance(30 * SECOND);
    assert_eq!(cluster.states("web")[0], (Running, Running));

    cluster.delete::<Service>("proxy");
    cluster.obey();
    cluster.advance(10 * SECOND);
    cluster.obey();
    assert_eq!(
        (update_state(&cluster), count_running(&cluster, "web")),
        (UpdateState::Completed, 1)
    );
    assert_ne!(cluster.wanted("web")[0].id, old);
}

/// Regression: the second task stopped although only one new task fits. And nothing noticed when the room became free.
#[test]
fn an_update_goes_as_far_as_there_is_room_and_continues_with_more() {
    let reserve = |nano_cpus| {
        move |spec: &mut store_objects::wire::ServiceSpec| {
            let resources = spec
                .task
                .as_mut()
                .unwrap()
                .resources
                .get_or_insert_default();
            resources.reservations.get_or_insert_default().nano_cpus = nano_cpus;
        }
    };
    let mut cluster = Cluster::new(&["n1"]);
    cluster.node("n1", |node| {
        node.description
            .get_or_insert_default()
            .resources
            .get_or_insert_default()
            .nano_cpus = 4;
    });
    cluster.create(with_spec(replicated("other", 1), reserve(1)));
    cluster.create(with_spec(
        web(2, config(1, FailureAction::Pause, UpdateOrder::StopFirst)),
        reserve(1),
    ));
    cluster.obey();
    cluster.update("web", reserve(2));
    let run = |cluster: &mut Cluster| {
        for _ in 0..10 {
            cluster.obey();
            cluster.advance(SECOND);
        }
        (update_state(cluster), count_running(cluster, "web"))
    };
    assert_eq!(run(&mut cluster), (UpdateState::Updating, 2));
    cluster.delete::<Service>("other");
    assert_eq!(run(&mut cluster), (UpdateState::Completed, 2));
}

/// Returns the nodes of the wanted tasks, sorted.
fn nodes(cluster: &Cluster) -> Vec<String> {
    let mut nodes: Vec<_> = cluster
        .wanted("web")
        .iter()
        .map(|task| task.node_id.clone())
        .collect();
    nodes.sort_unstable();
    nodes
}

/// Regression: the tasks stayed where they were.
#[test]
fn a_lower_limit_per_node_moves_the_surplus_by_the_rules_of_the_update() {
    for order in [UpdateOrder::StopFirst, UpdateOrder::StartFirst] {
        let mut policy = config(1, FailureAction::Pause, order);
        policy.delay = Some((20 * SECOND).try_into().unwrap());
        let mut cluster = running(&["n1", "n2"], 5, policy);
        cluster.advance(100 * SECOND);
        cluster.create(ready("n3"));
        cluster.create(ready("n4"));
        cluster.update("web", |spec| placement(spec).max_replicas = 1);
        for expected in [
            ["n1", "n1", "n2", "n2", "n3"],
            ["n1", "n2", "n2", "n3", "n4"],
        ] {
            cluster.obey();
            cluster.change_leader();
            cluster.advance(19 * SECOND);
            assert_eq!(nodes(&cluster), expected, "{order:?}");
            cluster.advance(SECOND);
        }
        cluster.obey();
        cluster.advance(60 * SECOND);
        assert!(
            cluster
                .update_status("web")
                .message
                .contains("max replicas")
        );
        assert_eq!(
            count_running(&cluster, "web"),
            5,
            "the last one has nowhere to go"
        );

        cluster.update("web", set_replicas(4));
        cluster.obey();
        assert_eq!(nodes(&cluster), ["n1", "n2", "n3", "n4"]);
        assert_eq!(cluster.tasks("web").len(), 6, "only two tasks have moved");
    }
}

/// Regression: a task stayed on a node whose platform the service no longer had.
#[test]
fn other_platforms_move_the_tasks_that_they_exclude() {
    let platform = |os: &str| Platform {
        os: os.to_owned(),
        ..Platform::default()
    };
    let mut cluster = running(
        &["linux", "windows"],
        2,
        config(1, FailureAction::Pause, UpdateOrder::StopFirst),
    );
    for id in ["linux", "windows"] {
        cluster.node(id, |node| {
            node.description.get_or_insert_default().platform = Some(platform(id));
        });
    }
    cluster.update("web", |spec| {
        placement(spec).platforms = vec![platform("linux")];
    });
    cluster.obey();
    assert_eq!(nodes(&cluster), ["linux"; 2]);
    assert_eq!(cluster.tasks("web").len(), 3);
}

/// Regression: the old task stopped if its successor had room on any other node.
#[test]
fn a_task_of_a_global_service_stays_if_its_successor_does_not_fit_on_its_node() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    cluster.node("n2", set_memory(2));
    cluster.create(global("web"));
    cluster.obey();
    cluster.update("web", reserve_memory(1));
    cluster.obey();
    cluster.advance(60 * SECOND);
    assert_eq!(
        (update_state(&cluster), count_running(&cluster, "web")),
        (UpdateState::Paused, 2)
    );
}

/// Regression: exit code 0 paused the update, so a service that a timer repeats ran on only some of its nodes.
#[test]
fn a_task_that_exits_with_0_has_failed_only_if_it_should_keep_running() {
    use RestartCondition::{Any, None, OnFailure};
    for (condition, expected) in [
        (None, UpdateState::Completed),
        (OnFailure, UpdateState::Completed),
        (Any, UpdateState::Paused),
    ] {
        for service in [global("web"), replicated("web", 3)] {
            for order in [UpdateOrder::StopFirst, UpdateOrder::StartFirst] {
                let mut cluster = Cluster::new(&["n1", "n2", "n3"]);
                let service = with_restart(service.clone(), restart(condition.into(), SECOND, 0));
                cluster.create(with_spec(service, |spec| {
                    spec.update = Some(config(1, FailureAction::Pause, order));
                }));
                cluster.obey();
                cluster.update("web", set_image("v2"));
                for _ in 0..3 {
                    cluster.obey_except(|task| image(task) == "v2");
                    for task in cluster
                        .wanted("web")
                        .iter()
                        .filter(|task| image(task) == "v2")
                    {
                        cluster.report(&task.id, Complete);
                    }
                }
                cluster.obey();
                assert_eq!(update_state(&cluster), expected, "{condition:?} {order:?}");
                assert_eq!(cluster.wanted("web").is_empty(), condition != Any);
            }
        }
    }
}

/// Regression: `docker service scale web=0` failed, because the update was still paused.
#[test]
fn scaling_ends_a_pause_if_no_earlier_task_remains() {
    for (before, after, expected) in [
        (2, 0, UpdateState::Updating),
        (1, 3, UpdateState::Updating),
        (2, 3, UpdateState::Paused),
    ] {
        let mut cluster = running(
            &["n1"],
            before,
            config(1, FailureAction::Pause, UpdateOrder::StopFirst),
        );
        cluster.update("web", set_image("v2"));
        cluster.obey_except(is_fresh);
        cluster.report(&cluster.wanted("web").pop().unwrap().id, Failed);
        cluster.obey();
        assert_eq!(update_state(&cluster), UpdateState::Paused);
        cluster.update("web", set_replicas(after));
        assert_eq!(update_state(&cluster), expected, "{before} to {after}");
    }
}

#[test]
fn an_update_does_not_wait_for_a_node_that_cannot_exist() {
    let mut cluster = running(
        &["n1"],
        2,
        config(1, FailureAction::Pause, UpdateOrder::StopFirst),
    );
    cluster.update("web", |spec| {
        placement(spec).constraints = vec!["node.name==n1".to_owned()];
    });
    cluster.obey();
    assert_eq!(
        (update_state(&cluster), count_running(&cluster, "web")),
        (UpdateState::Paused, 2)
    );
    assert!(
        cluster
            .update_status("web")
            .message
            .contains("`node.name==n1`")
    );
}

/// Regression: the update stopped a task that worked, while another slot waited for its restart.
#[test]
fn an_update_begins_with_a_slot_that_waits_for_its_restart() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 2));
    cluster.obey();
    cluster.report(&cluster.tasks("web")[1].id, Failed);
    cluster.obey();
    cluster.update("web", set_image("v2"));
    cluster.settle();
    assert_eq!(images(&cluster), ["v1", "v2"]);
    assert_eq!(count_running(&cluster, "web"), 1);
}

/// Regression: a task that was prepared before an update never started, so its slot stayed empty for as long as the update was paused.
#[test]
fn a_restart_goes_on_while_its_slot_waits_for_the_update() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 2));
    cluster.obey();
    for task in cluster.tasks("web") {
        cluster.report(&task.id, Failed);
    }
    cluster.obey();
    cluster.update("web", set_image("v2"));
    cluster.advance(5 * SECOND);
    cluster.obey_except(|task| image(task) == "v2");
    assert_eq!(images(&cluster), ["v1", "v2"]);
    assert_eq!(count_running(&cluster, "web"), 1);
}

/// Regression: each restart began the delay again, so the update stayed in its first slot for ever.
#[test]
fn an_update_ends_although_its_tasks_end_during_the_delay() {
    for (end, expected) in [
        (Failed, UpdateState::RollbackCompleted),
        (Complete, UpdateState::Completed),
    ] {
        let mut policy = config(1, FailureAction::Rollback, UpdateOrder::StopFirst);
        policy.delay = Some((20 * SECOND).try_into().unwrap());
        let mut cluster = Cluster::new(&["n1"]);
        cluster.create(with_spec(replicated("web", 2), |spec| {
            spec.update = Some(policy);
        }));
        cluster.obey();
        cluster.update("web", set_image("v2"));
        for _ in 0..3 {
            cluster.obey();
            cluster.advance(10 * SECOND);
            for task in cluster.wanted("web") {
                if image(&task) == "v2" && state(&task) == Running {
                    cluster.report(&task.id, end);
                }
            }
            cluster.obey();
            cluster.advance(5 * SECOND);
        }
        cluster.obey();
        cluster.advance(20 * SECOND);
        assert_eq!(update_state(&cluster), expected);
    }
}

#[test]
fn a_task_that_hangs_before_it_runs_fails_the_update_after_an_hour() {
    let policy = config(1, FailureAction::Pause, UpdateOrder::StopFirst);
    let mut cluster = running(&["n1"], 1, policy);
    cluster.update("web", set_image("v2"));
    cluster.obey_except(|task| image(task) == "v2");
    cluster.advance(3_599 * SECOND);
    assert_eq!(update_state(&cluster), UpdateState::Updating);
    cluster.advance(SECOND);
    assert_eq!(update_state(&cluster), UpdateState::Paused);
}

/// Regression: the task that had failed the update kept the only room, because the rollback starts its successor first.
#[test]
fn a_task_that_has_hung_does_not_wait_for_its_successor() {
    let policy = config(1, FailureAction::Rollback, UpdateOrder::StartFirst);
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(with_spec(web(1, policy), |spec| {
        spec.rollback = Some(config(1, FailureAction::Pause, UpdateOrder::StartFirst));
        placement(spec).max_replicas = 1;
    }));
    cluster.obey();
    cluster.create(ready("n2"));
    cluster.update("web", set_image("v2"));
    cluster.obey_except(|task| image(task) == "v2");
    cluster.node("n1", set_availability(Availability::Drain));
    cluster.advance(3_600 * SECOND);
    for _ in 0..2 {
        cluster.obey_except(|task| image(task) == "v2" && desired(task) <= Running);
        cluster.advance(60 * SECOND);
    }
    assert_eq!(update_state(&cluster), UpdateState::RollbackCompleted);
    assert_eq!(images(&cluster), ["v1"]);
    assert_eq!(nodes(&cluster), ["n2"]);
    assert_eq!(count_running(&cluster, "web"), 1);
}

/// Regression: the restart brought the new spec, so no update began, and nothing watched the new task.
#[test]
fn an_update_of_tasks_that_are_always_rejected_is_watched() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("web", 1));
    for _ in 0..2 {
        cluster.settle();
        cluster.report(&cluster.tasks("web").pop().unwrap().id, Rejected);
    }
    cluster.settle();
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.advance(5 * SECOND);
    assert_eq!(update_state(&cluster), UpdateState::Completed);
}

/// Regression: the update failed after a minute, while the old task still had the right to hold the room.
#[test]
fn a_new_task_waits_for_room_as_long_as_the_old_one_may_stop() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.node("n1", set_memory(1));
    cluster.create(with_spec(replicated("web", 1), |spec| {
        reserve_memory(1)(spec);
        let grace = (120 * SECOND).try_into().unwrap();
        container(spec.task.as_mut().unwrap()).stop_grace_period = Some(grace);
    }));
    cluster.obey();
    cluster.update("web", set_image("v2"));
    cluster.advance(120 * SECOND);
    cluster.obey();
    cluster.advance(5 * SECOND);
    assert_eq!(update_state(&cluster), UpdateState::Completed);
}

/// Regression: the pause applied the order of updates, which stopped the only task that ran.
#[test]
fn a_paused_rollback_keeps_its_own_order() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(with_spec(replicated("web", 1), |spec| {
        spec.update = Some(config(1, FailureAction::Rollback, UpdateOrder::StopFirst));
        spec.rollback = Some(config(1, FailureAction::Pause, UpdateOrder::StartFirst));
    }));
    cluster.obey();
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.roll_back("web");
    cluster.settle();
    cluster.report(&cluster.wanted("web").pop().unwrap().id, Rejected);
    cluster.obey_except(|task| image(task) == "v1");
    assert_eq!(update_state(&cluster), UpdateState::RollbackPaused);
    assert_eq!(count_running(&cluster, "web"), 1);
}

/// Regression: the crash of an engine within the delay rolled back a healthy release.
#[test]
fn after_the_monitor_period_a_task_that_ends_with_its_engine_says_nothing() {
    for (seconds, expected) in [(2, UpdateState::Paused), (20, UpdateState::Completed)] {
        let mut policy = config(1, FailureAction::Pause, UpdateOrder::StopFirst);
        policy.delay = (60 * SECOND).try_into().ok();
        let mut cluster = running(&["n1"], 1, policy);
        cluster.update("web", set_image("v2"));
        cluster.obey();
        cluster.advance(seconds * SECOND);
        let task = cluster.wanted("web").remove(0);
        cluster.note(&task.id, Note::EngineRestarted, Duration::ZERO);
        cluster.report(&task.id, Failed);
        cluster.obey();
        assert_eq!(update_state(&cluster), expected);
    }
}
