//! A cluster with too few subnets, addresses and ports: nothing waits that could go on, and each waiting task says why.
//!
//! The allocator retries an object only when it thinks that the object's obstacle is gone. A new leader tries all objects, so it finds
//! those that were forgotten.

use std::sync::Arc;

use orchestrator::{Allocator, Change, ControlLoop as _, Plan, TaskChange};
use proposer::testing::{Random, for_each_seed};
use store_core::{Query, Read as _};
use store_objects::wire::node_status::State;
use store_objects::wire::{Cluster as ClusterObject, Network, Node, Service, Task, TaskState};
use store_objects::{Id, network, service};

use super::addresses::check_one_owner;
use crate::support::*;

const NETWORKS: [&str; 4] = ["a", "b", "c", "ingress"];
const NODES: [&str; 3] = ["n1", "n2", "n3"];

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn nothing_waits_that_a_new_leader_could_allocate() {
    let command = "cargo test --workspace --test loops scarcity -- --ignored";
    for_each_seed(command, 30, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&NODES);
    let pool = |cluster: &mut ClusterObject| {
        (cluster.default_address_pool, cluster.subnet_size) = (vec!["10.5.0.0/28".into()], 29);
    };
    let store = &cluster.store;
    store
        .update(|tx| tx.modify(Id::new("cluster5"), pool))
        .unwrap();
    for step in 0..60 {
        change(&cluster, random, step);
        cluster.obey();
        check_one_owner(&cluster);
        check_nothing_is_forgotten(&cluster);
        check_reasons(&cluster);
    }
}

fn change(cluster: &Cluster, random: &mut Random, step: usize) {
    let view = cluster.view();
    let (name, node) = (
        random.pick(&NETWORKS).unwrap(),
        random.pick(&NODES).unwrap(),
    );
    let networks: Vec<_> = view
        .find(Query::<Network>::all())
        .map(|it| &*it.id)
        .collect();
    let network = random.pick(&networks);
    let service = format!("s{}", random.below(5));
    let exists = view.get::<Service>(Id::new(&service)).is_some();
    match (random.below(10), network) {
        (0 | 1, _) | (_, None) if !networks.iter().any(|id| id.starts_with(name)) => {
            let mut new = overlay(name, &["10.5.0.8/29"][..random.below(5) / 4]);
            // No ID is used twice.
            new.id = format!("{name}{step}");
            cluster.create(new);
        }
        (2, Some(network)) if !is_used(cluster, network) => cluster.delete::<Network>(network),
        (3, _) => {
            let state = random.pick(&[State::Ready, State::Ready, State::Down]);
            cluster.node(node, set_state(state.unwrap()));
        }
        (4, _) => {
            let address = random
                .pick(&["10.5.0.3", "192.0.2.1", "192.0.2.2"])
                .unwrap();
            cluster.node(node, |node| {
                address.clone_into(&mut node.status.as_mut().unwrap().addr);
            });
        }
        (5 | 6, _) if exists => cluster.delete::<Service>(&service),
        (_, _) if exists => cluster.update(&service, set_replicas(random.below(4) as u64)),
        (_, network) => {
            let ports = &[(80, 80), (0, 443)][..random.below(5).saturating_sub(2)];
            let new = with_spec(replicated(&service, 2), set_networks(network.as_slice()));
            cluster.create(with_spec(new, set_ports(ports)));
        }
    }
}

/// Whether the server would refuse to remove a network, or a task still has a copy of it.
fn is_used(cluster: &Cluster, network: &str) -> bool {
    let view = cluster.view();
    let mut attached = view
        .find(Query::<Task>::all())
        .flat_map(|task| &task.networks);
    attached.any(|attached| attached.network.as_ref().unwrap().id == network)
        || view.count(service::BY_NETWORK.eq(Id::new(network))) > 0
        || (network.starts_with("ingress") && view.count(service::BY_INGRESS.eq(&true)) > 0)
}

/// The allocator of a new leader may word a reason differently, but has nothing to allocate.
fn check_nothing_is_forgotten(cluster: &Cluster) {
    let (view, mut plan) = (cluster.view(), Plan::new(cluster.now()));
    let mut allocator = Allocator::default();
    allocator.resume(&view);
    allocator.plan(&view, &mut plan);
    let is_reason = |change: &Change| {
        matches!(
            change,
            Change::Task {
                change: TaskChange::Explain(_),
                ..
            }
        )
    };
    assert!(plan.steps().iter().flatten().all(is_reason), "{plan:?}");
    // The addresses of networks and nodes come before the steps.
    plan.truncate(1);
    assert!(plan.is_empty() || !plan.steps().is_empty(), "{plan:?}");
}

/// Each task that waits has a reason, and does not blame what has been repaired.
fn check_reasons(cluster: &Cluster) {
    let view = cluster.view();
    let is_down = |node: &Arc<Node>| node.status.as_ref().unwrap().state() == State::Down;
    let has_lost_nodes = view.find(Query::<Node>::all()).any(is_down);
    let waits =
        |task: &&Arc<Task>| state(task) == TaskState::New && desired(task) <= TaskState::Running;
    for reason in view
        .find(Query::<Task>::all())
        .filter(waits)
        .map(|task| err(task))
    {
        assert!(!reason.is_empty());
        assert!(!reason.contains("node rm") || has_lost_nodes, "{reason}");
        assert!(
            !reason.contains("is missing") || network::ingress(&view).is_none(),
            "{reason}"
        );
    }
}
