//! What a manager does to the engine of its machine, and above all what it does not do.

use std::net::{Shutdown, SocketAddrV4};
use std::{fs, thread};

use serde_json::{Value, json};
use stated_testing::{PATIENCE, is_linux_or_skip, until_blocking};
use store_objects::pairing::engine_problem;

use super::machine::Machine;
use super::stored_nodes;

/// Returns what the manager reports about its engine. Unlike `docker info`, this does not call the engine.
fn problem(machine: &Machine) -> String {
    let nodes = stored_nodes(machine).unwrap_or_default();
    nodes.iter().filter_map(engine_problem).collect()
}

fn await_problem(machine: &Machine, text: &str) {
    until_blocking(text, || problem(machine).contains(text));
}

/// Waits until the manager has sent the engine this many further requests.
fn await_requests(machine: &Machine, count: usize) {
    let before = machine.engine().requests;
    until_blocking("the manager keeps asking", || {
        machine.engine().requests >= before + count
    });
}

/// Returns a machine that has been restarted, and whose engine has no session and this part of `/info`.
fn restarted(swarm: impl FnOnce(&Machine, Value) -> Value) -> Machine {
    let mut machine = Machine::start();
    let node = machine.init();
    machine.stated.kill();
    machine.engine().end_session();
    machine.engine().swarm = swarm(&machine, node);
    machine.restart();
    machine
}

/// Returns an address at which nothing listens.
fn unused_address(machine: &Machine) -> String {
    machine.address.replace(":12377", ":12378")
}

fn container(state: &str, network: &str, restart: &str) -> Value {
    json!({
        "Id": format!("{state}-{network}"), "State": state, "NetworkSettings": { "Networks": { network: {} } },
        "HostConfig": { "RestartPolicy": { "Name": restart } },
    })
}

/// Regression: the manager's regular question made systemd start the engine again.
#[test]
fn a_stopped_engine_is_not_called_until_it_starts() {
    if !is_linux_or_skip() {
        return;
    }
    let machine = restarted(|_, _| json!({ "LocalNodeState": "error", "Error": "disk on fire" }));
    await_problem(&machine, "disk on fire");
    for connection in machine.engine().connections.drain(..) {
        let _ = connection.shutdown(Shutdown::Both);
    }
    await_problem(&machine, "has stopped");
    assert!(machine.engine().connections.is_empty());
    fs::create_dir(&machine.engine().root).unwrap();
    await_problem(&machine, "disk on fire");
}

/// The manager acts only after 15 s, so all situations run at once.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn an_engine_leaves_only_if_it_can_get_no_session_and_no_container_suffers() {
    if !is_linux_or_skip() {
        return;
    }
    thread::scope(|scope| {
        scope.spawn(a_lost_engine_returns_as_the_same_node);
        scope.spawn(an_address_that_leads_to_a_manager_is_no_reason_to_leave);
        scope.spawn(tasks_end_only_after_their_node_is_down);
        scope.spawn(an_operators_join_is_left_alone);
        scope.spawn(a_working_engine_with_an_old_address_is_only_reported);
        for container in [
            container("running", "compose_default", "no"),
            container("restarting", "compose_default", "on-failure"),
            container("exited", "attachable", "always"),
        ] {
            scope.spawn(|| {
                let machine = lost(vec![container]);
                assert_stays(&machine, "has no session");
            });
        }
    });
}

/// Returns a machine whose engine looks for its manager where there is none.
fn lost(containers: Vec<Value>) -> Machine {
    restarted(|machine, node| {
        machine.engine().containers = containers;
        json!({ "LocalNodeState": "pending", "NodeID": node, "RemoteManagers": [{ "Addr": unused_address(machine) }] })
    })
}

/// Waits for a report, and for the end of the look that has made it.
fn assert_stays(machine: &Machine, text: &str) {
    let containers = machine.engine().containers.len();
    await_problem(machine, text);
    assert!(problem(machine).contains("engine.sock swarm leave`"));
    // A look that ends with leaving has at most this many further requests.
    await_requests(machine, 3 + containers);
    assert_eq!(machine.engine().leaves, 0, "{}", problem(machine));
}

fn a_lost_engine_returns_as_the_same_node() {
    let machine = lost(vec![
        container("running", "bridge", "always"),
        container("running", "host", "always"),
        container("exited", "compose_default", "no"),
    ]);
    let node = machine.engine().swarm["NodeID"].clone();
    until_blocking("it is back", || {
        machine.engine().swarm["LocalNodeState"] == "active"
    });
    assert_eq!(machine.engine().swarm["NodeID"], node);
    assert_eq!(machine.engine().leaves, 1);
}

fn tasks_end_only_after_their_node_is_down() {
    let mut task = container("running", "bridge", "");
    task["Labels"] = json!({ "com.docker.swarm.task": "" });
    let machine = lost(vec![task]);
    let _unanswered = machine
        .stall("/swarm/leave", false)
        .recv_timeout(PATIENCE)
        .unwrap();
    assert_eq!(machine.api.list("/nodes")[0]["Status"]["State"], "down");
}

fn an_address_that_leads_to_a_manager_is_no_reason_to_leave() {
    let machine = restarted(|machine, node| {
        // Like a name, this is another text for the manager's address.
        let address: SocketAddrV4 = machine.address.parse().unwrap();
        let alias = format!("{}:{}", address.ip().to_bits(), address.port());
        json!({ "LocalNodeState": "pending", "NodeID": node, "RemoteManagers": [{ "Addr": alias }] })
    });
    assert_stays(&machine, "has no session");
}

/// Regression: the manager ended a slow join to another swarm, and took the engine back.
fn an_operators_join_is_left_alone() {
    let machine = restarted(
        |machine, _| json!({ "LocalNodeState": "pending", "RemoteManagers": [{ "Addr": unused_address(machine) }] }),
    );
    // The manager asks once a second at first.
    await_requests(&machine, 17);
    assert_stays(&machine, "is no node yet");
    machine.engine().leave();
    await_problem(&machine, "no longer a node");
    assert_eq!(machine.engine().swarm["LocalNodeState"], "inactive");
}

/// Regression: a new `--advertise` made the engine leave, which removed healthy containers.
fn a_working_engine_with_an_old_address_is_only_reported() {
    let (mut machine, worker) = (Machine::start(), Machine::start());
    let request = machine.request(json!({ "AdvertiseAddr": "192.0.2.7" }));
    machine.api.post("/swarm/init", &request);
    worker
        .api
        .post("/swarm/join", &machine.invite(&worker, "Worker"));
    until_blocking("both engines are ready", || {
        let nodes = machine.api.list("/nodes");
        nodes
            .iter()
            .filter(|node| node["Status"]["State"] == "ready")
            .count()
            == 2
    });
    machine.engine().swarm["NodeAddr"] = "192.0.2.7".into();
    machine.restart_with(&["--advertise", &machine.address.clone()]);
    await_requests(&machine, 17);
    assert_stays(&machine, "reach it at 192.0.2.7");
}
