//! Requests that change no task's spec: what they leave alone, and what they still do.

use store_objects::wire::TaskState::{Assigned, Complete, Failed, Rejected, Running};
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{ServiceSpec, Task, UpdateConfig};

use crate::support::*;

/// Returns a cluster that runs `web`, whose updates replace one task at a time.
fn running(replicas: u64, action: FailureAction) -> Cluster {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(with_spec(replicated("web", replicas), |spec| {
        spec.update = Some(UpdateConfig {
            parallelism: 1,
            failure_action: action.into(),
            ..UpdateConfig::default()
        });
    }));
    cluster.obey();
    cluster.advance(100 * SECOND);
    cluster
}

fn add_label(spec: &mut ServiceSpec) {
    let labels = &mut spec.annotations.as_mut().unwrap().labels;
    labels.insert("team".to_owned(), "a".to_owned());
}

/// Regression: the request cleared the status, so nothing watched the new task.
#[test]
fn a_second_request_does_not_cancel_the_rollback() {
    let requests: [fn(&mut ServiceSpec); 3] = [|_| {}, add_label, |spec| set_replicas(2)(spec)];
    for (request, replicas) in requests.into_iter().zip([1, 1, 2]) {
        let mut cluster = running(1, FailureAction::Rollback);
        cluster.update("web", set_image("v2"));
        cluster.obey();
        cluster.advance(2 * SECOND);
        cluster.update("web", request);
        cluster.obey();
        cluster.report(&cluster.wanted("web")[0].id, Failed);
        cluster.obey();
        let images: Vec<_> = cluster.wanted("web").iter().map(|it| image(it)).collect();
        assert_eq!(images, vec!["v1"; replicas]);
    }
}

#[test]
fn scaling_beyond_the_room_does_not_fail_an_update() {
    for has_election in [false, true] {
        let mut cluster = running(1, FailureAction::Rollback);
        cluster.update("web", |spec| {
            set_image("v2")(spec);
            placement(spec).max_replicas = 1;
        });
        cluster.obey();
        cluster.update("web", set_replicas(2));
        cluster.obey();
        if has_election {
            cluster.change_leader();
        }
        cluster.advance(100 * SECOND);
        assert_eq!(cluster.update_status("web").state(), UpdateState::Completed);
    }
}

/// Regression: each unchanged deploy of a broken release stopped one more task that worked.
#[test]
fn a_resumed_update_stops_no_task_until_the_failed_slot_works() {
    let mut cluster = running(3, FailureAction::Pause);
    let old_tasks = |cluster: &Cluster| {
        let wanted = cluster.wanted("web");
        wanted.iter().filter(|task| image(task) == "v1").count()
    };
    cluster.update("web", set_image("v2"));
    cluster.obey_except(|task| image(task) == "v2");
    for _ in 0..2 {
        cluster.report(&cluster.wanted("web").pop().unwrap().id, Failed);
        cluster.obey();
        cluster.update("web", add_label);
        cluster.update("web", set_replicas(3));
        cluster.obey();
        cluster.advance(5 * SECOND);
        cluster.obey();
        cluster.advance(4 * SECOND);
        assert_eq!(old_tasks(&cluster), 2);
    }
    assert_eq!(cluster.update_status("web").state(), UpdateState::Updating);
    cluster.advance(SECOND);
    cluster.obey();
    assert_eq!(old_tasks(&cluster), 0);
}

/// Regression: new credentials ran a finished task again.
#[test]
fn new_credentials_repeat_only_a_task_that_was_rejected() {
    for (end, tasks) in [(Complete, 1), (Failed, 1), (Rejected, 2)] {
        let mut cluster = Cluster::new(&["n1"]);
        let never = restart(RestartCondition::None.into(), SECOND, 0);
        cluster.create(with_restart(replicated("seed", 1), never));
        cluster.settle();
        cluster.report(&cluster.tasks("seed")[0].id, end);
        cluster.settle();
        cluster.update("seed", set_credentials("new"));
        cluster.obey();
        assert_eq!(cluster.tasks("seed").len(), tasks, "{end:?}");
        assert_eq!(cluster.service("seed").update_status, None);
    }
}

/// The task stays, so the allocator must accept its ports in either order.
#[test]
fn a_task_that_waits_for_its_network_survives_reordered_ports() {
    let mut cluster = Cluster::new(&["n1"]);
    let ports = set_ports(&[(80, 80), (443, 443)]);
    cluster.create(with_spec(replicated("web", 1), ports));
    cluster.obey();
    assert!(state(&cluster.tasks("web")[0]) < Assigned);
    cluster.update("web", set_ports(&[(443, 443), (80, 80)]));
    cluster.create(overlay("ingress", &[]));
    cluster.obey();
    assert_eq!(cluster.states("web"), [(Running, Running)]);
}

/// Regression: the rollback went on as an update, failed again, and returned to the release that the operator had rejected.
#[test]
fn a_resumed_rollback_pauses_again() {
    let mut cluster = running(3, FailureAction::Rollback);
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.advance(100 * SECOND);
    cluster.roll_back("web");
    for _ in 0..2 {
        cluster.obey_except(|task| image(task) == "v1");
        cluster.advance(10 * SECOND);
        let wanted = cluster.wanted("web");
        for task in wanted.iter().filter(|task| image(task) == "v1") {
            cluster.report(&task.id, Failed);
        }
        cluster.advance(SECOND);
        assert_eq!(
            cluster.update_status("web").state(),
            UpdateState::RollbackPaused
        );
        cluster.update("web", |_| {});
    }
}

/// Regression: without an old task, a repeated request cleared the status, and the next one made the failed release the previous spec.
#[test]
fn repeated_requests_do_not_complete_a_failed_release() {
    let mut cluster = Cluster::new(&["n1"]);
    let never = restart(RestartCondition::None.into(), SECOND, 0);
    cluster.create(with_restart(replicated("web", 1), never));
    cluster.obey();
    let good = cluster.service("web").spec.clone();
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.report(&cluster.wanted("web")[0].id, Failed);
    for request in [
        |_: &mut ServiceSpec| {},
        add_label,
        |_: &mut ServiceSpec| {},
    ] {
        cluster.advance(10 * SECOND);
        assert_eq!(cluster.update_status("web").state(), UpdateState::Paused);
        cluster.update("web", request);
        assert_eq!(cluster.service("web").previous_spec, good);
    }
}

/// Regression: the resumed update counted only its last slot, and completed without any task that ran.
#[test]
fn slots_without_a_restart_still_count_after_a_resumption() {
    let mut cluster = Cluster::new(&["n1"]);
    let never = restart(RestartCondition::None.into(), SECOND, 0);
    cluster.create(with_spec(
        with_restart(replicated("web", 4), never),
        |spec| {
            let config = spec.update.get_or_insert_default();
            (config.parallelism, config.max_failure_ratio) = (1, 0.5);
        },
    ));
    cluster.obey();
    for left in [1, 0] {
        cluster.update("web", set_image("v2"));
        for _ in 0..4 {
            cluster.obey_except(|task| image(task) == "v2");
            for task in cluster.wanted("web").iter().filter(|it| image(it) == "v2") {
                cluster.report(&task.id, Rejected);
            }
            cluster.advance(SECOND);
        }
        assert_eq!(cluster.update_status("web").state(), UpdateState::Paused);
        assert_eq!(count_running(&cluster, "web"), left);
    }
}

/// Regression: the request joined the rollback, and the good spec was gone.
#[test]
fn a_failed_placement_that_is_sent_again_is_rolled_back_again() {
    let mut cluster = running(1, FailureAction::Rollback);
    let good = cluster.service("web").spec.clone();
    for _ in 0..2 {
        cluster.update("web", |spec| {
            placement(spec).constraints = vec!["node.name==n1".to_owned()];
        });
        while cluster.update_status("web").state() != UpdateState::RollbackStarted {
            assert!(cluster.step());
        }
        assert_eq!(cluster.service("web").spec, good);
    }
}

/// A request read all slots while other writers waited.
#[test]
fn a_paused_release_is_good_only_if_a_request_can_read_all_its_slots() {
    let mut cluster = Cluster::alone(&["n1"]);
    cluster.create(replicated("web", 1));
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.advance(60 * SECOND);
    let running = cluster.wanted("web").remove(0);
    let is_good_with = |slots: std::ops::RangeInclusive<u64>| {
        for slot in slots {
            cluster.create(Task {
                id: slot.to_string(),
                slot,
                ..(*running).clone()
            });
        }
        let mut service = (*cluster.service("web")).clone();
        service
            .update_status
            .get_or_insert_default()
            .set_state(UpdateState::Paused);
        let (spec, version) = (service.spec.clone().unwrap(), service.spec_version.unwrap());
        store_specs::update_spec_at(
            &cluster.view(),
            &mut service,
            &spec,
            version,
            cluster.now() + 60 * SECOND,
        );
        service.previous_spec == Some(spec)
    };
    assert!(is_good_with(2..=4_000));
    assert!(!is_good_with(4_001..=4_001));
}
