//! A service with a spread preference is as even as its nodes allow, after placing, replacing and scaling in both directions.
//!
//! The clusters have nested groups of different sizes, nodes without a label, and nodes that fill up.

use std::collections::BTreeMap;

use proposer::testing::{Random, for_each_seed};
use store_objects::wire::update_config::UpdateOrder;
use store_objects::wire::{TaskState, UpdateConfig};

use crate::support::*;

const LABELS: [&str; 2] = ["region", "zone"];

struct Machine {
    /// The values of the labels that the service is spread over, then the node's id.
    path: Vec<String>,
    /// How many tasks of the service fit.
    room: usize,
}

#[test]
fn a_service_is_as_even_as_its_nodes_allow() {
    let command = "cargo test --workspace --test loops simulation";
    for_each_seed(command, 15, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&[]);
    let labels = &LABELS[..=random.below(2)];
    // A task that starts first needs room beside its predecessor, so a full node cannot keep its share.
    let order = random
        .pick(&[UpdateOrder::StopFirst, UpdateOrder::StartFirst])
        .unwrap();
    let rooms = if order == UpdateOrder::StopFirst {
        &[0, 1, 2, 99, 99][..]
    } else {
        &[0, 99, 99]
    };
    let mut machines = Vec::new();
    for number in 0..2 + random.below(6) {
        let id = format!("n{number}");
        let room = if number == 0 {
            99
        } else {
            random.pick(rooms).unwrap()
        };
        cluster.create(ready(&id));
        cluster.node(&id, set_memory(room.try_into().unwrap()));
        let mut path = Vec::new();
        for label in labels {
            let value = random.pick(&["", "a", "b"]).unwrap();
            if !value.is_empty() {
                cluster.node(&id, set_label(label, value));
            }
            path.push(value.to_owned());
        }
        path.push(id);
        machines.push(Machine { path, room });
    }
    cluster.create(replicated("other", random.below(4) as u64));
    let parallelism = random.below(3) as u64;
    cluster.create(with_spec(
        replicated("web", 1 + random.below(9) as u64),
        |spec| {
            spread_over(labels)(spec);
            reserve_memory(1)(spec);
            spec.update = Some(UpdateConfig {
                parallelism,
                order: order.into(),
                ..UpdateConfig::default()
            });
        },
    ));
    let mut history = Vec::new();
    for _ in 0..7 {
        for _ in 0..random.below(12) {
            match random.below(6) {
                0 => cluster.change_leader(),
                1 | 2 => _ = cluster.step(),
                _ => cluster.obey_one(random.below(8)),
            }
        }
        cluster.obey();
        cluster.advance(10 * SECOND);
        cluster.obey();
        let tasks = cluster.wanted("web");
        assert!(tasks.iter().all(|task| state(task) == TaskState::Running));
        let count = |machine: &Machine| {
            tasks
                .iter()
                .filter(|task| machine.path.last() == Some(&task.node_id))
                .count()
        };
        history.push(format!(
            "{:?}",
            machines.iter().map(count).collect::<Vec<_>>()
        ));
        if let Some(gap) = gap(&machines, count) {
            let nodes: Vec<_> = machines
                .iter()
                .map(|machine| (&machine.path, machine.room))
                .collect();
            panic!(
                "{gap:?} has too few tasks; {order:?}, {parallelism} at a time, on {nodes:?}: {history:#?}"
            );
        }
        let change = random
            .pick(&["update", "failure", "scaling", "scaling"])
            .unwrap();
        match change {
            "update" => cluster.update("web", force),
            "failure" => cluster.report(&tasks[random.below(tasks.len())].id, TaskState::Failed),
            _ => cluster.update("web", set_replicas(1 + random.below(11) as u64)),
        }
        history.push(change.to_owned());
    }
}

/// Returns a group or node that has room, and at least two tasks fewer than another one in the same group.
fn gap(machines: &[Machine], count: impl Fn(&Machine) -> usize) -> Option<&[String]> {
    let mut groups: BTreeMap<&[String], (usize, bool)> = BTreeMap::new();
    for machine in machines {
        for depth in 0..machine.path.len() {
            let (tasks, has_room) = groups.entry(&machine.path[..=depth]).or_default();
            *tasks += count(machine);
            *has_room |= count(machine) < machine.room;
        }
    }
    let gap = groups.iter().find(|(path, (tasks, has_room))| {
        let mut siblings = groups.iter().filter(|(other, _)| {
            other.len() == path.len() && other.starts_with(&path[..path.len() - 1])
        });
        *has_room && siblings.any(|(_, (more, _))| *more > tasks + 1)
    });
    gap.map(|(path, _)| *path)
}
