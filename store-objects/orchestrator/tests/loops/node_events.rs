//! What happens to a node never changes a service's spec. `simulation::stories` plays the siblings of these cases.

use orchestrator::{Change, Plan, ServiceChange};
use store_objects::internal::notes::Note;
use store_objects::wire::TaskState::{
    Assigned, Failed, Pending, Ready, Rejected, Running, Shutdown,
};
use store_objects::wire::node_spec::Availability::{Active, Drain, Pause};
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState::{Completed, RollbackCompleted, Updating};
use store_objects::wire::{Node, RestartPolicy, Service, ServiceSpec, UpdateConfig, UpdateStatus};
use store_objects::{Id, defaults, wire};

use crate::support::*;

/// Returns a cluster that runs `web`, whose updates roll back after a failure. The first node has the label `data`.
fn guarded(nodes: &[&str], service: Service, change: impl Fn(&mut ServiceSpec)) -> Cluster {
    let mut cluster = Cluster::new(nodes);
    cluster.node(nodes[0], set_label("data", "yes"));
    cluster.create(with_spec(service, |spec| {
        spec.update = Some(UpdateConfig {
            failure_action: FailureAction::Rollback.into(),
            ..defaults::update()
        });
        change(spec);
    }));
    wait(&mut cluster);
    cluster
}

fn start_first(spec: &mut ServiceSpec) {
    let update = spec.update.as_mut().unwrap();
    update.set_order(UpdateOrder::StartFirst);
}

/// Lets more time pass than a task may wait for a node.
fn wait(cluster: &mut Cluster) {
    for _ in 0..20 {
        cluster.obey();
        cluster.advance(10 * SECOND);
    }
}

fn images(cluster: &Cluster) -> Vec<String> {
    cluster
        .wanted("web")
        .iter()
        .map(|task| image(task))
        .collect()
}

fn assert_waits(cluster: &Cluster) {
    let status = cluster.update_status("web");
    assert!(
        status.state() == Updating && status.message.contains("waits for a node"),
        "{status:?}"
    );
}

/// The update completed at once, and a second release then made the first one the previous spec.
#[test]
fn a_release_without_a_node_is_judged_when_the_node_returns() {
    let mut cluster = guarded(&["n1"], replicated("web", 2), |_| {});
    cluster.node("n1", set_availability(Drain));
    cluster.obey();
    for release in ["v2", "v3"] {
        cluster.update("web", set_image(release));
        wait(&mut cluster);
        assert_waits(&cluster);
    }
    cluster.node("n1", set_availability(Active));
    cluster.obey();
    cluster.report(&cluster.wanted("web")[0].id, Failed);
    wait(&mut cluster);
    assert_eq!(images(&cluster), ["v1", "v1"]);
}

/// The task stayed, and an update that nobody had requested rolled the constraint back.
#[test]
fn a_constraint_that_was_added_later_is_enforced_by_any_leader() {
    let mut cluster = guarded(&["n1"], replicated("web", 1), |_| {});
    let task = cluster.wanted("web")[0].id.clone();
    cluster.update("web", |spec| {
        placement(spec)
            .constraints
            .push("node.labels.data==yes".into());
    });
    wait(&mut cluster);
    assert_eq!(cluster.wanted("web")[0].id, task);
    let service = cluster.service("web");
    cluster.node("n1", set_label("data", "no"));
    cluster.change_leader();
    wait(&mut cluster);
    assert_eq!(
        (cluster.service("web"), count_running(&cluster, "web")),
        (service, 0)
    );
}

/// The task waited for ever for a successor that had no node.
#[test]
fn a_drain_ends_without_another_node() {
    let mut cluster = guarded(&["n1"], replicated("web", 1), start_first);
    cluster.node("n1", set_availability(Drain));
    cluster.obey();
    assert_eq!(count_running(&cluster, "web"), 0);
}

/// The drain replaced the only task before the loops saw the request, so no update began. The end of the drain then began one.
#[test]
fn a_request_that_meets_a_drain_begins_its_update() {
    let mut cluster = guarded(&["n1", "n2"], replicated("web", 1), start_first);
    cluster.node(&cluster.wanted("web")[0].node_id, set_availability(Drain));
    cluster.update("web", set_image("v2"));
    cluster.settle();
    assert_eq!(cluster.update_status("web").state(), Updating);
}

/// All nodes returned to the old release.
#[test]
fn losing_a_node_does_not_roll_a_release_back() {
    let mut cluster = guarded(&["n1", "n2"], replicated("web", 2), |spec| {
        placement(spec).max_replicas = 1;
    });
    cluster.update("web", set_image("v2"));
    cluster.settle();
    cluster.node("n2", set_availability(Drain));
    wait(&mut cluster);
    assert_waits(&cluster);
    cluster.node("n2", set_availability(Active));
    wait(&mut cluster);
    assert_eq!(cluster.update_status("web").message, "update completed");
    assert_eq!(images(&cluster), ["v2", "v2"]);
}

/// An unchanged request made the release its own previous spec, while the update still judged it.
#[test]
fn a_crash_within_the_delay_rolls_back_after_a_repeated_request() {
    let mut cluster = guarded(&["n1"], replicated("web", 1), |spec| {
        spec.update.as_mut().unwrap().delay = (60 * SECOND).try_into().ok();
    });
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.advance(10 * SECOND);
    cluster.update("web", |_| {});
    cluster.advance(10 * SECOND);
    let task = &cluster.wanted("web")[0].id;
    cluster.note(task, Note::Ran, 20 * SECOND);
    cluster.report(task, Failed);
    wait(&mut cluster);
    assert_eq!(cluster.update_status("web").state(), RollbackCompleted);
    assert_eq!(images(&cluster), ["v1"]);
}

/// The node lacked the image, and all others were rolled back.
#[test]
fn a_failure_on_a_node_that_returns_stays_there() {
    for is_requested_again in [false, true] {
        let mut cluster = guarded(&["n1", "n2"], global("web"), |_| {});
        cluster.node("n2", set_availability(Pause));
        for _ in 0..=u8::from(is_requested_again) {
            cluster.update("web", set_image("v2"));
            wait(&mut cluster);
        }
        let service = cluster.service("web");
        cluster.node("n2", set_availability(Active));
        cluster.settle();
        cluster.report(&cluster.wanted("web")[1].id, Rejected);
        wait(&mut cluster);
        assert_eq!(cluster.service("web"), service);
        assert_eq!(images(&cluster), ["v2", "v2"]);
    }
}

/// Returns a cluster in which `n1` has returned with an old task of a global service, after an update with `start-first`.
fn returned(change: impl Fn(&mut ServiceSpec)) -> Cluster {
    let mut cluster = guarded(&["n1"], global("web"), |spec| {
        start_first(spec);
        change(spec);
    });
    cluster.node("n1", set_availability(Pause));
    cluster.update("web", set_image("v2"));
    cluster.create(ready("n2"));
    wait(&mut cluster);
    assert_eq!(cluster.update_status("web").state(), Completed);
    cluster.node("n1", set_availability(Active));
    cluster.settle();
    cluster
}

/// The old task kept the port, so its successor was pending for ever.
#[test]
fn an_old_task_on_a_node_that_returns_makes_room_for_its_successor() {
    let mut cluster = returned(large::publish(80));
    let service = cluster.service("web");
    let states = cluster.states("web");
    assert_eq!((states[0], states[2].1), ((Running, Shutdown), Ready));
    wait(&mut cluster);
    assert_eq!(images(&cluster), ["v2", "v2"]);
    assert_eq!(count_running(&cluster, "web"), 2);
    assert_eq!(cluster.service("web"), service);
}

#[test]
fn an_old_task_on_a_node_that_returns_stays_if_its_successor_fits_beside_it() {
    let cluster = returned(|_| {});
    let states = cluster.states("web");
    assert_eq!(
        (states[0], states[2]),
        ((Running, Running), (Assigned, Running))
    );
}

/// Such a release has failed on the node, so only a request may try it again.
#[test]
fn an_old_task_makes_no_room_for_a_release_that_has_had_its_turn() {
    // The reserved memory, whether the node rejects the first successor, and the length of the history.
    for case @ (memory, is_rejected, history) in [(3, false, 5), (1, true, 5), (1, true, 0)] {
        let mut cluster = Cluster::new(&["n1"]);
        cluster.delete::<wire::Cluster>("cluster5");
        cluster.set_retention(history);
        cluster.node("n1", set_memory(4));
        cluster.create(with_spec(global("web"), |spec| {
            spec.update = Some(UpdateConfig {
                failure_action: FailureAction::Continue.into(),
                ..defaults::update()
            });
            start_first(spec);
            reserve_memory(2)(spec);
        }));
        wait(&mut cluster);
        let old = cluster.wanted("web")[0].id.clone();
        cluster.update("web", reserve_memory(memory));
        cluster.settle();
        if is_rejected {
            cluster.report(&cluster.wanted("web")[1].id, Rejected);
            cluster.node("n1", set_memory(2));
        }
        wait(&mut cluster);
        assert_eq!(cluster.update_status("web").state(), Completed);
        cluster.change_leader();
        wait(&mut cluster);
        let wanted = cluster.wanted("web");
        assert_eq!(wanted[0].id, old, "{case:?}");
        assert_eq!(state(&wanted[1]), Pending, "{case:?}");
    }
}

#[test]
fn a_completed_update_stays_completed_after_the_clock_was_set_back() {
    let mut cluster = guarded(&["n1", "n2"], global("web"), |_| {});
    cluster.node("n2", set_availability(Pause));
    cluster.update("web", set_image("v2"));
    wait(&mut cluster);
    *cluster.clock.lock().unwrap() -= 3600 * SECOND;
    orchestrator::rewind(&cluster.store, cluster.now()).unwrap();
    let service = cluster.service("web");
    cluster.node("n2", set_availability(Active));
    cluster.change_leader();
    wait(&mut cluster);
    assert_eq!(cluster.service("web"), service);
    assert_eq!(images(&cluster), ["v2", "v2"]);
}

/// A real clock advances between a plan and its transaction.
#[test]
fn an_update_completes_at_the_time_of_its_write() {
    let cluster = guarded(&["n1"], replicated("web", 1), |_| {});
    let mut plan = Plan::new(cluster.now() - SECOND);
    plan.push(vec![Change::Service {
        service: "web".into(),
        spec_version: cluster.service("web").spec_version,
        change: ServiceChange::UpdateStatus(UpdateStatus {
            state: Completed.into(),
            completed_at: Some(plan.now().into()),
            ..UpdateStatus::default()
        }),
    }]);
    orchestrator::commit(&cluster.store, &plan).unwrap();
    assert_eq!(
        cluster.update_status("web").completed_at,
        Some(cluster.now().into())
    );
}

/// 0.2.9 stored the time of the plan.
#[test]
fn an_upgrade_repeats_no_completed_update() {
    let mut cluster = guarded(&["n1", "n2"], global("web"), |_| {});
    cluster.node("n2", set_availability(Pause));
    cluster.update("web", set_image("v2"));
    wait(&mut cluster);
    let planned_at = cluster.now() - MILLISECOND;
    let write = |service: &mut Service| {
        service.update_status.as_mut().unwrap().completed_at = Some(planned_at.into());
    };
    cluster
        .store
        .update(|tx| tx.modify(Id::new("web"), write))
        .unwrap();
    let service = cluster.service("web");
    cluster.change_leader();
    wait(&mut cluster);
    assert_eq!(cluster.service("web"), service);
}

/// All tasks were replaced at once if a task in the history had that spec.
#[test]
fn a_spec_that_a_program_writes_over_a_completed_update_is_still_rolled_out() {
    // Whether `v2` is rolled back, the written image, and whether no loop sees the write.
    for case @ (fails, written, is_unseen) in [
        (false, "v3", true),
        (false, "v1", false),
        (false, "v1", true),
        (true, "v2", false),
        (true, "v2", true),
    ] {
        let mut cluster = guarded(&["n1"], replicated("web", 2), start_first);
        let with_image = |cluster: &Cluster, name| {
            let mut tasks = cluster.wanted("web");
            tasks.retain(|task| image(task) == name);
            tasks
        };
        cluster.update("web", set_image("v2"));
        let rejected = cluster.service("web").spec_version.filter(|_| fails);
        if fails {
            cluster.settle();
            cluster.report(&with_image(&cluster, "v2")[0].id, Failed);
        }
        wait(&mut cluster);
        assert_eq!(
            cluster.update_status("web").state(),
            if fails { RollbackCompleted } else { Completed }
        );
        let write = |service: &mut Service| {
            set_image(written)(service.spec.as_mut().unwrap());
            service.spec_version = rejected.or_else(|| service.meta?.version);
        };
        cluster
            .store
            .update(|tx| tx.modify(Id::new("web"), write))
            .unwrap();
        if is_unseen {
            cluster.change_leader();
        }
        cluster.settle();
        assert_eq!(
            (
                cluster.update_status("web").state(),
                with_image(&cluster, written).len()
            ),
            (Updating, 1),
            "{case:?}"
        );
    }
}

/// Regression: the node's removal made a rejected task outdated, but only a new leader noticed that.
#[test]
fn a_slot_that_waits_after_a_rejection_is_checked_when_its_node_is_removed() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    cluster.create(replicated("web", 1));
    cluster.obey();
    cluster.report(&cluster.wanted("web")[0].id, Failed);
    cluster.settle();
    let waiting = cluster.wanted("web").pop().unwrap();
    cluster.update("web", spread_over(&["zone"]));
    cluster.settle();
    cluster.report(&waiting.id, Rejected);
    cluster.settle();
    assert_eq!(cluster.wanted("web")[0].id, waiting.id);
    cluster.delete::<Node>(&waiting.node_id);
    cluster.obey();
    assert_eq!(count_running(&cluster, "web"), 1);
    assert_eq!(cluster.service("web").update_status, None);
}

/// The release asked a little more than the previous spec, and was rolled back although the node for it was only drained.
#[test]
fn a_larger_release_waits_only_for_a_missing_node_that_could_run_it() {
    for (spare_memory, expected) in [(2, Updating), (1, RollbackCompleted)] {
        let mut cluster = guarded(&["n1"], replicated("web", 1), |spec| {
            start_first(spec);
            large::publish(80)(spec);
        });
        cluster.create(ready("n2"));
        cluster.node("n2", set_memory(spare_memory));
        cluster.node("n2", set_availability(Drain));
        cluster.update("web", reserve_memory(2));
        wait(&mut cluster);
        assert_eq!(cluster.update_status("web").state(), expected);
    }
}

/// An old crash in its history made the node count.
#[test]
fn a_new_leader_does_not_judge_a_node_that_was_drained_when_the_update_began() {
    let mut cluster = guarded(&["n1", "n2"], global("web"), |_| {});
    cluster.report(&cluster.wanted("web")[1].id, Failed);
    wait(&mut cluster);
    cluster.node("n2", set_availability(Drain));
    wait(&mut cluster);
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.node("n2", set_availability(Active));
    cluster.settle();
    cluster.report(&cluster.wanted("web")[1].id, Rejected);
    cluster.change_leader();
    wait(&mut cluster);
    assert_eq!(images(&cluster), ["v2", "v2"]);
}

/// The reaper deleted the rejected attempt, and the old task then stopped for the next one.
#[test]
fn a_short_history_keeps_the_attempt_that_protects_an_old_task() {
    let mut cluster = guarded(&["n1", "n2"], global("web"), |spec| {
        start_first(spec);
        reserve_memory(1)(spec);
    });
    cluster.delete::<wire::Cluster>("cluster5");
    cluster.set_retention(0);
    for node in ["n1", "n2"] {
        cluster.node(node, set_memory(2));
    }
    wait(&mut cluster);
    let old = cluster.wanted("web").remove(0);
    cluster.node(&old.node_id, set_availability(Pause));
    cluster.update("web", set_image("v2"));
    wait(&mut cluster);
    cluster.node(&old.node_id, set_availability(Active));
    cluster.settle();
    cluster.report(&cluster.wanted("web")[2].id, Rejected);
    cluster.node(&old.node_id, set_memory(1));
    wait(&mut cluster);
    assert_eq!(cluster.wanted("web")[0].id, old.id);
}

/// The update tolerates the failure, and completes. A later rollback must still find the release that has worked.
#[test]
fn a_global_release_that_fails_only_on_nodes_that_have_returned_is_not_good() {
    for absence in [Pause, Drain] {
        let mut cluster = guarded(&["n1"], global("web"), |spec| {
            spec.update
                .as_mut()
                .unwrap()
                .set_failure_action(FailureAction::Continue);
        });
        let good = cluster.service("web").spec.clone();
        cluster.node("n1", set_availability(absence));
        wait(&mut cluster);
        cluster.update("web", set_image("v2"));
        wait(&mut cluster);
        cluster.node("n1", set_availability(Active));
        for _ in 0..10 {
            cluster.obey_except(|task| image(task) == "v2" && desired(task) <= Running);
            for task in cluster.wanted("web") {
                if image(&task) == "v2" && state(&task) == Assigned {
                    cluster.report(&task.id, Rejected);
                }
            }
            cluster.advance(10 * SECOND);
        }
        assert_eq!(count_running(&cluster, "web"), 0);
        cluster.update("web", set_image("v3"));
        assert_eq!(cluster.service("web").previous_spec, good, "{absence:?}");
    }
}

/// Lets the running task of `v2` crash, and waits for what follows.
fn crash_release(cluster: &mut Cluster) {
    cluster.obey();
    let mut tasks = cluster.wanted("web").into_iter();
    cluster.report(&tasks.find(|task| image(task) == "v2").unwrap().id, Failed);
    wait(cluster);
}

/// The update completed, and the next node lost its good task, too.
#[test]
fn a_release_without_slots_is_judged_by_the_first_node_that_returns() {
    for absence in [Pause, Drain] {
        let mut cluster = guarded(&["n1", "n2"], global("web"), |_| {});
        for node in ["n1", "n2"] {
            cluster.node(node, set_availability(absence));
        }
        wait(&mut cluster);
        cluster.update("web", set_image("v2"));
        wait(&mut cluster);
        assert_waits(&cluster);
        cluster.node("n1", set_availability(Active));
        crash_release(&mut cluster);
        cluster.node("n2", set_availability(Active));
        wait(&mut cluster);
        assert_eq!(images(&cluster), ["v1", "v1"], "{absence:?}");
    }
}

/// No update began, so nothing was rolled back.
#[test]
fn a_release_that_moves_a_global_service_is_judged_on_its_new_node() {
    let constrain = |text: &'static str| {
        move |spec: &mut ServiceSpec| placement(spec).constraints = vec![text.into()]
    };
    let mut cluster = guarded(&["n1", "n2"], global("web"), constrain("node.id==n1"));
    cluster.update("web", |spec| {
        constrain("node.id==n2")(spec);
        set_image("v2")(spec);
    });
    crash_release(&mut cluster);
    assert_eq!(cluster.update_status("web").state(), RollbackCompleted);
    assert_eq!(cluster.wanted("web")[0].node_id, "n1");
    assert_eq!(images(&cluster), ["v1"]);
}

/// The update stayed open, and the old node's return rolled back a release that had long been in service.
#[test]
fn a_pass_on_a_new_node_ends_the_wait_for_the_node_that_it_replaces() {
    let mut cluster = guarded(&["n1"], global("web"), |_| {});
    cluster.update("web", set_image("v2"));
    cluster.settle();
    cluster.node("n1", set_availability(Drain));
    wait(&mut cluster);
    assert_waits(&cluster);
    cluster.create(ready("n2"));
    wait(&mut cluster);
    assert_eq!(cluster.update_status("web").message, "update completed");
    cluster.node("n1", set_availability(Active));
    cluster.settle();
    cluster.report(&cluster.wanted("web")[1].id, Rejected);
    wait(&mut cluster);
    assert_eq!(images(&cluster), ["v2", "v2"]);
}

/// The first of two slots had failed, and the removal of the second let the release complete.
#[test]
fn another_node_stands_in_for_a_slot_that_is_removed() {
    let mut cluster = guarded(&["n1", "n2"], global("web"), |spec| {
        let update = spec.update.as_mut().unwrap();
        (update.max_failure_ratio, update.delay) = (0.5, (60 * SECOND).try_into().ok());
        spec.task.as_mut().unwrap().restart = Some(RestartPolicy::default());
    });
    cluster.update("web", set_image("v2"));
    cluster.obey();
    cluster.create(ready("n3"));
    cluster.obey();
    let tasks = cluster.wanted("web");
    for task in tasks.iter().filter(|task| image(task) == "v2") {
        cluster.report(&task.id, Failed);
    }
    cluster.settle();
    assert_eq!(cluster.update_status("web").state(), Updating);
    cluster.delete::<Node>("n2");
    wait(&mut cluster);
    assert_eq!(images(&cluster), ["v1", "v1"]);
}

#[test]
fn a_failure_that_another_node_has_overcome_fails_no_release_when_the_last_slot_leaves() {
    let mut cluster = guarded(&["n1"], global("web"), |_| {});
    cluster.update("web", set_image("v2"));
    cluster.settle();
    cluster.create(ready("n2"));
    cluster.settle();
    cluster.report(&cluster.wanted("web")[1].id, Rejected);
    for _ in 0..3 {
        cluster.obey_except(|task| task.node_id == "n1");
        cluster.advance(10 * SECOND);
    }
    cluster.node("n1", set_availability(Drain));
    wait(&mut cluster);
    assert_eq!(cluster.update_status("web").state(), Completed);
}
