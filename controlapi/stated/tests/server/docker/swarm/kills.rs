//! Kills the server at the steps of `init`, `join` and `leave`. For steps that involve only files, a test leaves those files behind.

use std::fs;

use serde_json::{Value, json};
use stated_testing::{is_linux_or_skip, run, socket_in, until_blocking};

use super::NO_BODY;
use super::machine::Machine;

/// Sets the step of a server that is down.
fn set_step(machine: &Machine, step: Value) {
    let file = machine.state().join("enrollment.json");
    let mut enrollment: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    enrollment["step"] = step;
    fs::write(file, enrollment.to_string()).unwrap();
}

/// Waits until the machine is one node with the role of a manager, and returns that node.
fn own_node(machine: &Machine) -> Value {
    let mut node = Value::Null;
    until_blocking("the manager and its engine are one node", || {
        let id = machine.engine().swarm["NodeID"].clone();
        node = machine
            .api
            .send(&format!("GET /nodes/{}", id.as_str().unwrap_or("none")), "")
            .1;
        node["ManagerStatus"]["Addr"] == machine.address
    });
    node
}

#[test]
fn an_init_is_completed_once_the_certificate_exists() {
    if !is_linux_or_skip() {
        return;
    }
    for has_engine_joined in [false, true] {
        let mut machine = Machine::start();
        let request = machine.request(json!({ "Availability": "pause" }));
        machine.kill_during("/swarm/init", &request, "/swarm/join", has_engine_joined);
        if !has_engine_joined {
            set_step(&machine, json!({ "entering": { "join": null } }));
        }
        machine.restart();
        assert_eq!(own_node(&machine)["Spec"]["Availability"], "pause");
    }
}

#[test]
fn an_init_without_a_certificate_is_moved_aside() {
    if !is_linux_or_skip() {
        return;
    }
    let mut machine = Machine::start();
    machine.kill_during(
        "/swarm/init",
        &machine.request(json!({})),
        "/swarm/join",
        false,
    );
    set_step(&machine, json!({ "entering": { "join": null } }));
    let state = machine.state();
    fs::rename(state.join("manager.pem"), state.join("manager.part")).unwrap();
    machine.restart();
    machine.assert_waits(1);
    machine.init();
}

#[test]
fn a_join_can_be_repeated_and_a_restart_completes_it() {
    if !is_linux_or_skip() {
        return;
    }
    let (first, mut second) = (Machine::start(), Machine::start());
    first.init();
    let request = first.invite(&second, "Manager");
    second.kill_during("/swarm/join", &request, "/swarm/join", true);
    second.restart();
    assert_eq!(second.standing(), ("active".to_owned(), false));
    let engine = second.engine().swarm["NodeID"].clone();

    second.api.post("/swarm/join", &request);
    // The cluster has taken the manager, which has not recorded that yet.
    second.stated.kill();
    set_step(&second, json!({ "entering": { "join": first.address } }));
    second.restart();
    assert_eq!(own_node(&second)["ID"], engine);
}

#[test]
fn a_leave_is_completed_and_spares_an_engine_that_has_moved_on() {
    if !is_linux_or_skip() {
        return;
    }
    let mut machine = Machine::start();
    let state = machine.state();
    for (round, has_engine_left) in [false, true].into_iter().enumerate() {
        machine.init();
        machine.kill_during(
            "/swarm/leave?force=1",
            NO_BODY,
            "/swarm/leave",
            has_engine_left,
        );
        let without_option = run(&state, &socket_in(&state.join("..")));
        assert!(
            String::from_utf8_lossy(&without_option.stderr)
                .contains("`docker swarm leave` was interrupted")
        );
        if has_engine_left {
            // The first file has moved, too.
            let enrollment: Value =
                serde_json::from_slice(&fs::read(state.join("enrollment.json")).unwrap()).unwrap();
            let kept = state.join(enrollment["step"]["leaving"]["keep_as"].as_str().unwrap());
            fs::create_dir(&kept).unwrap();
            fs::rename(state.join("manager.pem"), kept.join("manager.pem")).unwrap();
            machine.engine().swarm = json!({ "LocalNodeState": "active", "NodeID": "stranger" });
        }
        machine.restart();
        if has_engine_left {
            assert_eq!(machine.engine().swarm["NodeID"], "stranger");
            machine.api.post("/swarm/leave", NO_BODY);
        }
        machine.assert_waits(round + 1);
        let kept = state.join(&machine.files()[round]);
        assert!(kept.join("manager.pem").exists() && kept.join("log").exists());
    }
}
