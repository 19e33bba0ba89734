//! `statectl node`, with nodes that the test writes to the state: the server creates none.

use std::path::Path;
use std::sync::PoisonError;

use proposer_journal::{Journal, JournalOptions};
use serde_json::{Value, json};
use stated_testing::{STARTING, Stated};
use store_core::{Kind, Store};
use store_objects::Orchestration;
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, NodeDescription, NodeRole, NodeSpec, NodeStatus, Shared};

use crate::statectl::Terminal;

/// Returns a node that is ready.
fn node(name: &str, role: NodeRole) -> Node {
    Node {
        id: format!("{name}-id"),
        spec: Some(NodeSpec {
            desired_role: role.into(),
            ..NodeSpec::default()
        }),
        description: Some(Shared::new(NodeDescription {
            hostname: name.to_owned(),
            ..NodeDescription::default()
        })),
        status: Some(NodeStatus {
            state: State::Ready.into(),
            ..NodeStatus::default()
        }),
        role: role.into(),
        ..Node::default()
    }
}

/// Writes a state that contains these objects.
pub(crate) fn write<O: Kind<Orchestration> + Clone>(state_dir: &Path, objects: Vec<O>) {
    let _no_process_starts = STARTING.lock().unwrap_or_else(PoisonError::into_inner);
    let journal: Journal = Journal::open_or_create(state_dir, JournalOptions::default()).unwrap();
    let store = Store::new(journal).unwrap();
    for object in objects {
        store.update(|tx| tx.create(object.clone())).unwrap();
    }
    store.close();
}

fn open(nodes: Vec<Node>) -> Terminal {
    let directory = tempfile::tempdir().unwrap();
    write(&directory.path().join("state"), nodes);
    Terminal {
        server: Stated::start(directory.path()),
        directory,
    }
}

/// Returns the role that a node has, and the one that it should have.
fn roles(terminal: &Terminal, node: &str) -> [String; 2] {
    let node = terminal.json(&format!("node inspect {node}"));
    // JSON omits the default.
    let name = |role: &Value| role.as_str().unwrap_or("WORKER").to_owned();
    [name(&node["role"]), name(&node["spec"]["desiredRole"])]
}

#[test]
fn a_worker_can_be_changed_and_removed() {
    let terminal = open(vec![node("east", NodeRole::Worker)]);
    let spec = || terminal.json("node inspect east")["spec"].take();

    assert_eq!(terminal.ok("node drain east"), "east-id\n");
    assert_eq!(spec()["availability"], "DRAIN");
    terminal.ok("node activate east");
    terminal.ok("node update east --label zone=a");
    assert_eq!(spec()["annotations"]["labels"], json!({"zone": "a"}));
    terminal.ok("node update --availability pause --label-add rack=1 --label-rm zone east");
    assert_eq!(spec()["availability"], "PAUSE");
    assert_eq!(spec()["annotations"]["labels"], json!({"rack": "1"}));

    assert_eq!(terminal.ok("node rm --force east"), "east-id\n");
    assert_eq!(terminal.ok("node ls --quiet"), "");
    let cluster = terminal.json("cluster inspect default");
    assert_eq!(
        cluster["blacklistedCertificates"],
        json!({"east-id": {}}),
        "without a certificate, the entry has no end"
    );
}

/// Nodes never become managers here, so a promotion never completes by itself.
#[test]
fn a_promotion_can_be_undone() {
    let terminal = open(vec![node("east", NodeRole::Worker)]);
    terminal.ok("node promote east");
    assert_eq!(roles(&terminal, "east"), ["WORKER", "MANAGER"]);
    terminal.ok("node update --role worker east");
    assert_eq!(roles(&terminal, "east"), ["WORKER", "WORKER"]);
}

#[test]
fn managers_can_be_demoted_except_the_last_one() {
    let terminal = open(vec![
        node("north", NodeRole::Manager),
        node("south", NodeRole::Manager),
    ]);
    terminal.ok("node demote north");
    assert_eq!(roles(&terminal, "north"), ["WORKER", "WORKER"]);
    let (code, error) = terminal.fails("node demote south");
    assert_eq!(
        (code, error.as_str()),
        (
            1,
            "error: attempting to demote the last manager of the swarm; node south-id is the only one \
             (FailedPrecondition)\n"
        )
    );
    // Removing it revokes its certificate.
    terminal.ok("node rm --force south");
}

/// Regression: after a demotion, the name of the machine was ambiguous.
#[test]
fn a_demoted_manager_and_its_engine_keep_one_name() {
    let engine = node("east", NodeRole::Worker);
    let description = json!({"hostname": "east", "engine": {"engineVersion": "stated 0.2.2", "labels": {"statehouse.engine": engine.id}}});
    let manager =
        json!({"id": "manager-id", "spec": {"availability": "DRAIN"}, "description": description});
    let terminal = open(vec![engine, serde_json::from_value(manager).unwrap()]);
    assert_eq!(terminal.ok("node drain east"), "east-id\n");
    assert_eq!(terminal.ok("node demote east"), "manager-id\n");
    assert_eq!(terminal.ok("node rm --force east"), "manager-id\neast-id\n");
    assert_eq!(terminal.ok("node ls --quiet"), "");
}
