//! What follows a failed update, in the cases that `simulation::stories` does not play.

use store_objects::internal::notes::Note;
use store_objects::wire::TaskState::{Complete, Failed, Rejected};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Node, Service, Task, UpdateConfig};

use crate::support::*;

/// Returns a cluster with two nodes that runs `web`. Its updates go on after a failure.
fn tolerant(service: Service, order: UpdateOrder) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    let config = Some(UpdateConfig {
        failure_action: FailureAction::Continue.into(),
        order: order.into(),
        ..UpdateConfig::default()
    });
    cluster.create(with_spec(service, |it| {
        (it.update, it.rollback) = (config, config);
    }));
    cluster.obey();
    cluster.advance(100 * SECOND);
    cluster
}

/// Lets a minute pass, in which the nodes reject some tasks.
fn reject(cluster: &mut Cluster, is_rejected: impl Fn(&Task) -> bool) {
    for _ in 0..60 {
        cluster.obey_except(|task| is_rejected(task) && desired(task) < Complete);
        for task in cluster.wanted("web").iter().filter(|it| is_rejected(it)) {
            cluster.report(&task.id, Rejected);
        }
        cluster.advance(SECOND);
    }
}

fn previous(cluster: &Cluster) -> String {
    let mut spec = cluster.service("web").previous_spec.clone().unwrap();
    container(spec.task.as_mut().unwrap()).image.clone()
}

#[test]
fn a_completed_release_becomes_the_previous_spec_unless_it_has_failed_everywhere() {
    for (broken, expected) in [(&["n1"][..], "v2"), (&["n1", "n2"], "v1")] {
        let mut cluster = tolerant(global("web"), UpdateOrder::StopFirst);
        cluster.update("web", set_image("v2"));
        reject(&mut cluster, |task| {
            image(task) == "v2" && broken.contains(&&*task.node_id)
        });
        let status = cluster.update_status("web");
        let words = format!("does not run in {} of 2 slots", broken.len());
        assert!(status.message.contains(&words), "{status:?}");
        cluster.update("web", set_image("v3"));
        assert_eq!(previous(&cluster), expected);
    }
}

#[test]
fn a_release_stays_good_when_an_outage_has_pushed_its_tasks_out_of_the_history() {
    let mut cluster = tolerant(replicated("web", 1), UpdateOrder::StopFirst);
    cluster.update("web", set_image("v2"));
    reject(&mut cluster, |_| false);
    reject(&mut cluster, |_| true);
    assert!(
        cluster
            .tasks("web")
            .iter()
            .all(|it| Note::Ran.of(it).is_none())
    );
    cluster.update("web", set_image("v3"));
    assert_eq!(previous(&cluster), "v2");
}

#[test]
fn a_task_that_a_rollback_has_left_behind_yields_once_its_successor_runs() {
    let mut cluster = tolerant(replicated("web", 1), UpdateOrder::StartFirst);
    cluster.update("web", |spec| spec.update = None);
    cluster.update("web", set_image("v2"));
    reject(&mut cluster, |_| false);
    cluster.roll_back("web");
    reject(&mut cluster, |task| image(task) == "v1");
    let first = cluster.update_status("web");
    reject(&mut cluster, |task| image(task) == "v1");
    assert_eq!(
        (cluster.update_status("web"), count_running(&cluster, "web")),
        (first.clone(), 1)
    );
    reject(&mut cluster, |_| false);
    assert_eq!(first.state(), UpdateState::RollbackCompleted);
    assert_eq!(cluster.update_status("web"), first);
    let images: Vec<_> = cluster.wanted("web").iter().map(|it| image(it)).collect();
    assert_eq!(images, ["v1"]);
}

/// Regression: the status waited for the next run.
#[test]
fn a_periodic_service_ends_a_rollback_that_replaces_nothing() {
    let daily = restart(RestartCondition::Any.into(), 86_400 * SECOND, 0);
    let mut cluster = tolerant(
        with_restart(replicated("web", 1), daily),
        UpdateOrder::StopFirst,
    );
    cluster.report(&cluster.wanted("web")[0].id, Complete);
    cluster.obey();
    cluster.update("web", |_| {});
    cluster.advance(SECOND);
    cluster.roll_back("web");
    cluster.settle();
    assert_eq!(cluster.update_status("web").message, "rollback completed");
}

/// Returns a cluster that runs `web`, whose updates start new tasks first, and pause after a failure.
fn starting_first(nodes: &[&str], service: Service, config: UpdateConfig) -> Cluster {
    let mut cluster = Cluster::new(nodes);
    cluster.create(with_spec(service, |spec| {
        spec.update
            .insert(config)
            .set_order(UpdateOrder::StartFirst);
    }));
    cluster.obey();
    cluster.advance(100 * SECOND);
    cluster
}

#[test]
fn a_retry_begins_with_the_slot_whose_successor_has_the_only_spare_node() {
    let config = UpdateConfig {
        parallelism: 1,
        max_failure_ratio: 0.5,
        ..UpdateConfig::default()
    };
    let service = with_spec(replicated("web", 2), |it| placement(it).max_replicas = 2);
    let mut cluster = starting_first(&["n1", "n2"], service, config);
    cluster.update("web", set_image("v2"));
    reject(&mut cluster, |task| image(task) == "v2");
    reject(&mut cluster, |task| image(task) == "v2" && task.slot == 1);
    assert_eq!(count_running(&cluster, "web"), 3);
    cluster.node("n2", set_availability(Availability::Pause));
    cluster.update("web", |_| {});
    cluster.settle();
    let wanted = cluster.wanted("web");
    let of_slot_2 = wanted.iter().filter(|task| task.slot == 2);
    assert_eq!(of_slot_2.map(|it| image(it)).collect::<Vec<_>>(), ["v2"]);
}

#[test]
fn a_retry_creates_no_task_on_a_paused_node() {
    let mut cluster = starting_first(&["n1"], global("web"), UpdateConfig::default());
    cluster.update("web", set_image("v2"));
    cluster.settle();
    cluster.report(&cluster.wanted("web")[1].id, Rejected);
    cluster.obey();
    cluster.advance(SECOND);
    cluster.node("n1", set_availability(Availability::Pause));
    cluster.update("web", |_| {});
    reject(&mut cluster, |_| false);
    let images: Vec<_> = cluster.wanted("web").iter().map(|it| image(it)).collect();
    assert_eq!(images, ["v2"], "{:?}", cluster.states("web"));
}

#[test]
fn a_release_that_has_crashed_in_the_update_delay_or_lost_its_only_node_is_not_good() {
    for (seconds, availability) in [(20, Availability::Active), (1, Availability::Drain)] {
        let config = UpdateConfig {
            delay: (60 * SECOND).try_into().ok(),
            ..UpdateConfig::default()
        };
        let mut cluster = starting_first(&["n1"], global("web"), config);
        cluster.update("web", set_image("v2"));
        cluster.obey();
        cluster.advance(seconds * SECOND);
        cluster.report(&cluster.wanted("web")[0].id, Failed);
        cluster.obey();
        cluster.node("n1", set_availability(availability));
        reject(&mut cluster, |_| false);
        cluster.update("web", set_image("v3"));
        assert_eq!(previous(&cluster), "v1", "{availability:?}");
    }
}

/// Regression: the task that the constraint enforcer had rejected counted as a failure of the release.
#[test]
fn a_node_that_a_global_service_has_left_does_not_count_against_a_release() {
    let drain = set_availability(Availability::Drain);
    let ways: [&dyn Fn(&mut Node); 2] = [&drain, &set_label("tier", "db")];
    for (way, leave) in ways.into_iter().enumerate() {
        let config = UpdateConfig {
            delay: (60 * SECOND).try_into().ok(),
            ..UpdateConfig::default()
        };
        let service = with_spec(global("web"), |spec| {
            placement(spec).constraints = vec!["node.labels.tier != db".into()];
        });
        let mut cluster = starting_first(&["n1", "n2"], service, config);
        assert_eq!(count_running(&cluster, "web"), 2);
        cluster.node("n2", leave);
        cluster.obey();
        cluster.update("web", set_image("v2"));
        cluster.obey();
        cluster.advance(40 * SECOND);
        cluster.update("web", set_image("v3"));
        assert_eq!(previous(&cluster), "v2", "way {way}");
    }
}
