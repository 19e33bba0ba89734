//! Global services: one task on each suitable node.

use crate::support::*;
use store_objects::wire::TaskState::{Failed, Running, Shutdown};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::{Node, Placement};

fn nodes(cluster: &Cluster) -> Vec<String> {
    let mut nodes: Vec<_> = cluster
        .wanted("agent")
        .iter()
        .map(|task| task.node_id.clone())
        .collect();
    nodes.sort_unstable();
    nodes
}

#[test]
fn each_node_gets_a_task_when_it_joins() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(global("agent"));
    cluster.obey();
    cluster.create(ready("n2"));
    cluster.obey();
    assert_eq!(nodes(&cluster), ["n1", "n2"]);
    cluster.delete::<Node>("n1");
    cluster.obey();
    assert_eq!(
        cluster.states("agent"),
        [(Running, Running)],
        "nothing is left of a deleted node"
    );
}

/// Also without restarts: the manager stopped the task, so the restart policy does not apply.
#[test]
fn a_node_that_returns_gets_its_task_back() {
    for condition in [RestartCondition::Any, RestartCondition::None] {
        let away = [
            (State::Ready, Availability::Drain),
            (State::Down, Availability::Active),
        ];
        for (state, availability) in away {
            let mut cluster = Cluster::new(&["n1", "n2"]);
            let policy = restart(condition.into(), SECOND, 1);
            cluster.create(with_restart(global("agent"), policy));
            cluster.obey();
            cluster.node("n1", |node| {
                set_state(state)(node);
                set_availability(availability)(node);
            });
            cluster.obey();
            cluster.update("agent", force);
            cluster.obey();
            assert_eq!(nodes(&cluster), ["n2"]);
            cluster.node("n1", |node| {
                *node = Node {
                    meta: node.meta,
                    ..ready("n1")
                }
            });
            cluster.obey();
            assert_eq!(nodes(&cluster), ["n1", "n2"], "{condition:?}");
        }
    }
}

#[test]
fn a_paused_node_keeps_its_task_but_gets_no_new_one() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(global("agent"));
    cluster.obey();
    cluster.node("n1", set_availability(Availability::Pause));
    cluster.update("agent", set_image("v2"));
    cluster.obey();
    assert_eq!(cluster.states("agent"), [(Running, Running)]);
    cluster.report(&cluster.tasks("agent")[0].id, Failed);
    cluster.advance(60 * SECOND);
    assert_eq!(cluster.states("agent"), [(Failed, Shutdown)]);
}

#[test]
fn constraints_select_the_nodes() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    let placement = Placement {
        constraints: vec!["node.labels.gpu == yes".to_owned()],
        ..Placement::default()
    };
    cluster.create(with_placement(global("agent"), &placement));
    cluster.obey();
    assert!(nodes(&cluster).is_empty());
    let label = |value: &str| {
        let value = value.to_owned();
        move |node: &mut Node| {
            let annotations = node
                .spec
                .as_mut()
                .unwrap()
                .annotations
                .get_or_insert_default();
            annotations.labels.insert("gpu".to_owned(), value.clone());
        }
    };
    cluster.node("n2", label("yes"));
    cluster.obey();
    assert_eq!(nodes(&cluster), ["n2"]);
    cluster.node("n2", label("no"));
    cluster.obey();
    assert!(nodes(&cluster).is_empty());
}

#[test]
fn a_second_task_on_the_same_node_is_stopped() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(global("agent"));
    cluster.obey();
    let mut copy = store_objects::wire::Task::clone(&cluster.tasks("agent")[0]);
    copy.id = "copy".to_owned();
    cluster.create(copy);
    cluster.obey();
    assert_eq!(nodes(&cluster), ["n1"]);
}
