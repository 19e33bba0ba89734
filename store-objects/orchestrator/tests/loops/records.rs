//! The record of a global update's slots, in the cases that `simulation::global_updates` does not play.

use store_objects::defaults;
use store_objects::wire::TaskState::{Assigned, Rejected};
use store_objects::wire::node_spec::Availability::{Active, Drain, Pause};
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState::{Completed, Paused, Updating};
use store_objects::wire::{Task, UpdateConfig};

use crate::support::*;

/// Returns a cluster that runs the global service `web`, and pauses its update after too many failures.
fn tolerating(nodes: &[&str], max_failure_ratio: f32, parallelism: u64) -> Cluster {
    let mut cluster = Cluster::alone(nodes);
    cluster.create(with_spec(global("web"), |spec| {
        spec.update = Some(UpdateConfig {
            max_failure_ratio,
            parallelism,
            ..defaults::update()
        });
    }));
    cluster.obey();
    cluster.advance(SECOND);
    cluster
}

/// Lets some time pass, in which the selected nodes reject the release, and all others run it.
fn run(cluster: &mut Cluster, rounds: usize, lacks_image: impl Fn(&str) -> bool) {
    let fails = |task: &Task| image(task) == "v2" && lacks_image(&task.node_id);
    for _ in 0..rounds {
        cluster.obey_except(fails);
        for task in cluster.wanted("web") {
            if fails(&task) && state(&task) == Assigned {
                cluster.report(&task.id, Rejected);
            }
        }
        cluster.advance(10 * SECOND);
    }
}

/// The notes need many transactions, and the first leader writes only some.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn the_base_of_the_ratio_is_exact_with_5000_nodes() {
    let names: Vec<_> = (0..5_000).map(|it| format!("n{it:04}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    for (first_healthy, expected) in [("n1250", Completed), ("n1251", Paused)] {
        let mut cluster = tolerating(&names, 0.25, 0);
        cluster.update("web", set_image("v2"));
        cluster.crash(2_000);
        cluster.settle();
        for node in &names[4_000..] {
            cluster.node(node, set_availability(Drain));
        }
        cluster.change_leader();
        run(&mut cluster, 1, |node| node < first_healthy);
        assert_eq!(cluster.update_status("web").state(), expected);
    }
}

#[test]
fn the_record_still_holds_after_the_clock_was_set_back() {
    let mut cluster = tolerating(&["n1", "n2"], 0.0, 1);
    cluster.update("web", set_image("v2"));
    cluster.settle();
    *cluster.clock.lock().unwrap() -= 3600 * SECOND;
    orchestrator::rewind(&cluster.store, cluster.now()).unwrap();
    cluster.change_leader();
    run(&mut cluster, 3, |node| node == "n1");
    assert_eq!(cluster.update_status("web").state(), Paused);
}

#[test]
fn an_update_awaits_a_node_that_has_lost_a_label_but_not_one_that_a_request_has_excluded() {
    for (is_requested, expected) in [(false, Updating), (true, Completed)] {
        let mut cluster = tolerating(&["n1"], 1.0, 1);
        let require = |cluster: &Cluster, constraint: &str| {
            cluster.update("web", |spec| {
                set_image("v2")(spec);
                placement(spec).constraints = vec![constraint.to_owned()];
            });
        };
        require(&cluster, "node.labels.tier!=db");
        cluster.settle();
        cluster.create(ready("n2"));
        if is_requested {
            require(&cluster, "node.id==n2");
        } else {
            cluster.node("n1", set_label("tier", "db"));
        }
        // A pass on that node would end the wait.
        run(&mut cluster, 3, |node| node == "n2");
        assert_eq!(cluster.update_status("web").state(), expected);
    }
}

#[test]
fn an_update_without_slots_completes_only_once_another_node_runs_the_release() {
    let mut cluster = tolerating(&["n1"], 0.0, 1);
    cluster.node("n1", set_availability(Pause));
    cluster.update("web", set_image("v2"));
    run(&mut cluster, 3, |_| false);
    cluster.node("n1", set_availability(Active));
    cluster.advance(30 * SECOND);
    assert_eq!(cluster.update_status("web").message, "update in progress");
    run(&mut cluster, 1, |_| false);
    assert_eq!(cluster.update_status("web").message, "update completed");
}

/// Only the last node still awaits its turn. Its failure is one of four, and not one of one.
#[test]
fn an_update_of_an_earlier_release_keeps_its_tolerance() {
    for (ratio, expected) in [(0.25, Completed), (0.2, Paused)] {
        let mut cluster = tolerating(&["n1", "n2", "n3", "n4"], ratio, 1);
        cluster.update("web", set_image("v2"));
        cluster.obey_except(|task| task.node_id == "n3");
        cluster.take_over_without_record("web");
        run(&mut cluster, 3, |node| node == "n4");
        assert_eq!(cluster.update_status("web").state(), expected);
    }
}

/// That release left the old task on a node that was activated during its update.
#[test]
fn an_update_of_an_earlier_release_pauses_instead_of_rolling_back() {
    let mut cluster = tolerating(&["n1", "n2"], 0.0, 1);
    cluster.node("n2", set_availability(Pause));
    cluster.update("web", |spec| {
        set_image("v2")(spec);
        spec.update
            .as_mut()
            .unwrap()
            .set_failure_action(FailureAction::Rollback);
    });
    cluster.obey();
    cluster.node("n2", set_availability(Active));
    cluster.take_over_without_record("web");
    run(&mut cluster, 3, |node| node == "n2");
    assert_eq!(cluster.update_status("web").state(), Paused);
}
