//! A task on a healthy node is replaced only because its spec, its node or an operator demands it.
//!
//! No change here demands it, except that scaling down removes exactly the surplus. The nodes are too small for all tasks, so some wait.

use std::collections::BTreeSet;

use proposer::testing::{Random, for_each_seed};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Service, ServiceSpec, TaskState, UpdateConfig};

use crate::support::*;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

#[test]
fn harmless_changes_stop_no_task() {
    let command = "cargo test --workspace --test loops simulation";
    for_each_seed(command, 10, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&NODES);
    for node in NODES {
        cluster.node(node, set_memory(4));
    }
    cluster.create(overlay("ingress", &[]));
    cluster.create(overlay("back", &[]));
    let mut services = Vec::new();
    for step in 0..80 {
        let before = started(&cluster, &services);
        let node = random.pick(&NODES).unwrap();
        let change = if services.len() < 2 {
            0
        } else {
            random.below(14)
        };
        let index = random.below(services.len().max(1));
        match change {
            0 if services.len() < 6 => {
                let service = new_service(&format!("s{step}"), random);
                services.push(service.id.clone());
                cluster.create(service);
            }
            1 => cluster.node(node, set_label("zone", random.pick(&["a", "b"]).unwrap())),
            2 => cluster.node(
                node,
                set_state(
                    random
                        .pick(&[State::Unknown, State::Ready, State::Ready])
                        .unwrap(),
                ),
            ),
            3 => {
                let all = [
                    Availability::Pause,
                    Availability::Active,
                    Availability::Active,
                ];
                cluster.node(node, set_availability(random.pick(&all).unwrap()));
            }
            4 | 5 if !services[index].ends_with("job") => {
                let kind = random.below(5);
                cluster.update(&services[index], |spec| edit(spec, kind, step));
            }
            6 => {
                scale(&mut cluster, &services, &services[index], random.below(5));
                continue;
            }
            7 => cluster.change_leader(),
            8 => cluster.crash(random.below(4)),
            9 => cluster.advance(100 * SECOND),
            10 => cluster.obey(),
            11 => cluster.obey_one(random.below(8)),
            _ => _ = cluster.step(),
        }
        let after = started(&cluster, &services);
        assert!(
            before.is_subset(&after),
            "change {change} stops {:?}",
            before.difference(&after).collect::<Vec<_>>()
        );
    }
}

/// Returns the services and ids of the tasks that have a node and should run.
fn started(cluster: &Cluster, services: &[String]) -> BTreeSet<(String, String)> {
    let tasks = services.iter().flat_map(|id| cluster.wanted(id));
    tasks
        .filter(|task| (TaskState::Assigned..=TaskState::Running).contains(&state(task)))
        .map(|task| (task.service_id.clone(), task.id.clone()))
        .collect()
}

/// Scales a replicated service. It keeps as many of its tasks as it may, and the other services keep all.
fn scale(cluster: &mut Cluster, services: &[String], id: &str, replicas: usize) {
    if !matches!(
        cluster.service(id).spec.as_ref().unwrap().mode,
        Some(Mode::Replicated(_))
    ) {
        return;
    }
    let before = started(cluster, services);
    cluster.update(id, set_replicas(replicas as u64));
    cluster.settle();
    let own = before.iter().filter(|(service, _)| service == id).count();
    let stopped = before.difference(&started(cluster, services)).count();
    assert_eq!(
        stopped,
        own.saturating_sub(replicas),
        "scaling {id} from {own} to {replicas}"
    );
}

/// Changes a part of the spec that the running tasks do not contradict.
fn edit(spec: &mut ServiceSpec, kind: usize, step: u64) {
    match kind {
        0 => {
            spec.annotations
                .as_mut()
                .unwrap()
                .labels
                .insert("step".to_owned(), step.to_string());
        }
        1 => {
            spec.update = Some(UpdateConfig {
                parallelism: step % 3,
                ..UpdateConfig::default()
            });
        }
        2 => placement(spec).constraints = vec![format!("node.labels.zone != z{step}")],
        3 => placement(spec).max_replicas = 4 + step % 3,
        _ => spread_over(&["zone"])(spec),
    }
}

fn new_service(id: &str, random: &mut Random) -> Service {
    let service = match random.below(6) {
        0 | 1 => global(id),
        2 => global_job(&format!("{id}job")),
        _ => replicated(id, 1 + random.below(4) as u64),
    };
    let memory = random.pick(&[0, 1, 2, 3]).unwrap();
    let (networks, ports) = (random.below(2), random.below(3));
    with_spec(service, |spec| {
        reserve_memory(memory)(spec);
        set_networks(&["back"][..networks])(spec);
        if let Some(ports) = [(0, 80)].get(..ports) {
            set_ports(ports)(spec);
        }
    })
}
