//! The loops keep summaries of nodes and slots. After any changes, these must equal what a new leader builds from the store.
//!
//! [`Cluster::settle`] checks that in every test. Here, room is scarce, updates change the placement, and the loops plan with snapshots
//! that are ahead of their events.

use proposer::testing::{Random, for_each_seed};
use store_core::{Query, Read as _};
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::{Node, ServiceSpec, Task, UpdateConfig};

use super::users::change_node;
use super::workers::Workers;
use crate::support::large::publish;
use crate::support::*;

const NODES: [&str; 4] = ["n1", "n2", "n3", "n4"];
const SERVICES: [&str; 4] = ["web", "db", "agent", "job"];

#[test]
fn the_loops_know_what_a_new_leader_would() {
    let command = "cargo test --workspace --test loops summaries";
    for_each_seed(command, 8, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&NODES);
    for node in NODES {
        cluster.node(node, set_memory(4));
    }
    let [web, db, agent, batch] = SERVICES;
    for service in [
        replicated(web, 7),
        replicated(db, 3),
        global(agent),
        job(batch, 2, 20),
    ] {
        cluster.create(with_spec(service, change_spec(random)));
    }
    let mut workers = Workers::default();
    for _ in 0..120 {
        let service = random.pick(&SERVICES).unwrap();
        match random.below(20) {
            0 | 1 => cluster.update(service, change_spec(random)),
            2 => cluster.update(web, set_replicas(random.below(10) as u64)),
            3 => change_node(&cluster, &mut workers, random),
            4 => {
                let (view, zone) = (cluster.view(), random.pick(&["a", "b"]).unwrap());
                if let Some(node) = view.find(Query::<Node>::all()).nth(random.below(4)) {
                    cluster.node(&node.id, set_label("zone", zone));
                }
            }
            5 => {
                if let Some(task) = cluster.tasks(service).get(random.below(8)) {
                    cluster.delete::<Task>(&task.id);
                }
            }
            6..9 => cluster.advance(SECOND * random.pick(&[1, 4, 30]).unwrap()),
            9..12 => cluster.step_behind(random.below(3)),
            12..15 => cluster.settle(),
            _ => workers.work(&cluster, Some(random)),
        }
        workers.deliver(&cluster, Some(random));
    }
    cluster.settle();
}

fn change_spec(random: &mut Random) -> impl Fn(&mut ServiceSpec) + use<> {
    let actions = [
        FailureAction::Continue,
        FailureAction::Pause,
        FailureAction::Rollback,
    ];
    let orders = [UpdateOrder::StopFirst, UpdateOrder::StartFirst];
    let config = UpdateConfig {
        parallelism: random.below(3) as u64,
        delay: random.one_in(3).then(|| (3 * SECOND).try_into().unwrap()),
        failure_action: random.pick(&actions).unwrap().into(),
        max_failure_ratio: 0.5,
        order: random.pick(&orders).unwrap().into(),
        ..UpdateConfig::default()
    };
    let (part, amount) = (random.below(6), random.pick(&[0_u8, 1, 2]).unwrap());
    move |spec| {
        (spec.update, spec.rollback) = (Some(config), Some(config));
        match part {
            0 => reserve_memory(amount.into())(spec),
            1 => placement(spec).max_replicas = amount.into(),
            2 => {
                let zone = ["a", "b", "c"][usize::from(amount)];
                placement(spec).constraints = vec![format!("node.labels.zone!={zone}")];
            }
            3 => spread_over(&["zone"])(spec),
            4 => publish(amount.into())(spec),
            _ => force(spec),
        }
    }
}
