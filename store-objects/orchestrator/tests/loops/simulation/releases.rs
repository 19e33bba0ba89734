//! Releases on a cluster that may be full, with slow workers and changing leaders. No task fails, so each one that stops is the update's
//! doing.
//!
//! - An update never lowers the number of running tasks below what its policy allows. One that cannot work stops none.
//! - If a change cannot converge, the state says why within a minute.

use proposer::testing::{Random, for_each_seed};
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Placement, ServiceSpec, TaskState, UpdateConfig};

use crate::support::*;

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn a_release_keeps_its_policy_and_arrives_or_says_why_not() {
    let command = "cargo test --workspace --test loops simulation -- --ignored";
    for_each_seed(command, 150, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&["n1", "n2"]);
    for (id, subnet) in [
        ("ingress", "10.1.0.0/24"),
        ("tiny", "10.2.0.0/30"),
        ("back", "10.3.0.0/24"),
    ] {
        cluster.create(overlay(id, &[subnet]));
    }
    let (replicas, parallelism, starts_first) =
        (1 + random.below(6), 1 + random.below(2), random.one_in(3));
    let policy = Some(UpdateConfig {
        parallelism: parallelism as u64,
        failure_action: random
            .pick(&[FailureAction::Pause, FailureAction::Rollback])
            .unwrap()
            .into(),
        order: if starts_first {
            UpdateOrder::StartFirst
        } else {
            UpdateOrder::StopFirst
        }
        .into(),
        ..UpdateConfig::default()
    });
    let service = with_placement(
        replicated("web", replicas as u64),
        &Placement {
            max_replicas: 2,
            ..Placement::default()
        },
    );
    cluster.create(with_spec(service, |spec| {
        (spec.update, spec.rollback) = (policy, policy);
    }));
    cluster.obey();
    cluster.advance(100 * SECOND);
    let before = count_running(&cluster, "web");
    assert_eq!(before, replicas.min(4));

    let kind = random.below(6);
    cluster.update("web", |spec| release(spec, kind));
    let can_work = kind < 3 && !(starts_first && before == 4);
    let fewest = if can_work && !starts_first {
        before.saturating_sub(parallelism)
    } else {
        before
    };
    for _ in 0..150 {
        match random.below(8) {
            0 => cluster.crash(random.below(4)),
            1..4 => _ = cluster.step(),
            _ => cluster.obey_one(random.below(8)),
        }
        assert!(
            count_running(&cluster, "web") >= fewest,
            "release {kind}: {:?}",
            cluster.states("web")
        );
    }
    cluster.obey();
    cluster.advance(60 * SECOND);
    cluster.obey();
    let (status, tasks) = (cluster.update_status("web"), cluster.wanted("web"));
    assert_eq!(
        count_running(&cluster, "web"),
        before,
        "release {kind}: {status:?}"
    );
    for task in &tasks {
        assert!(
            state(task) == TaskState::Running || !err(task).is_empty(),
            "waits without a reason: {task:?}"
        );
    }
    if can_work {
        assert_eq!(
            status.state(),
            UpdateState::Completed,
            "release {kind}: {status:?}"
        );
        assert!(tasks.iter().all(|task| image(task) == "v2"));
    } else if kind < 3 {
        // The release asks no more of a node, and only lacks a spare one.
        assert!(
            status.state() == UpdateState::Updating && status.message.contains("waits for a node"),
            "release {kind}: {status:?}"
        );
    } else {
        let cause = ["no free address", "above 65535", "no suitable node"][kind - 3];
        assert!(
            [UpdateState::Paused, UpdateState::RollbackCompleted].contains(&status.state())
                && status.message.contains(cause),
            "release {kind}: {status:?}"
        );
    }
}

/// The first three kinds can work.
fn release(spec: &mut ServiceSpec, kind: usize) {
    set_image("v2")(spec);
    match kind {
        0 => {}
        1 => set_networks(&["back"])(spec),
        2 => set_ports(&[(8080, 80)])(spec),
        3 => set_networks(&["tiny"])(spec),
        4 => set_ports(&[(70_000, 80)])(spec),
        _ => {
            spec.task
                .as_mut()
                .unwrap()
                .placement
                .as_mut()
                .unwrap()
                .constraints = vec!["node.id == typo".to_owned()];
        }
    }
}
