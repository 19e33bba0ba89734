//! `docker swarm init`, `join` and `leave` on a server with `--await-cluster`.

mod keeper;
mod kills;
mod machine;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::{fs, thread};

use serde_json::{Value, json};
use stated::server::root_certificate;
use stated_testing::docker::{Server, head, service};
use stated_testing::worker::{certify, connect};
use stated_testing::{PATIENCE, is_linux_or_skip, until_blocking};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{ListNodesRequest, Node};

use self::machine::{Machine, RUNTIME};

const INIT: &str = "POST /swarm/init";
const JOIN: &str = "POST /swarm/join";
const LEAVE: &str = "POST /swarm/leave";
const NO_BODY: &Value = &Value::Null;
const JOINED: &str = "This node is already part of a swarm.";

/// Returns all nodes, also those that Docker's API does not list.
fn stored_nodes(machine: &Machine) -> Result<Vec<Node>, tonic::Status> {
    RUNTIME.block_on(async {
        let mut control = machine.stated.control().await;
        Ok(control
            .list_nodes(ListNodesRequest::default())
            .await?
            .into_inner()
            .nodes)
    })
}

#[test]
fn a_waiting_server_is_ready_and_leaves_a_docker_swarm_alone() {
    if !is_linux_or_skip() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let systemd = UnixDatagram::bind(dir.path().join("notify")).unwrap();
    systemd.set_read_timeout(Some(PATIENCE)).unwrap();
    let machine =
        Machine::start_with(|command| _ = command.env("NOTIFY_SOCKET", dir.path().join("notify")));
    for expected in ["STATUS=this server manages no cluster", "READY=1"] {
        let mut message = [0; 500];
        systemd.recv(&mut message).unwrap();
        assert!(message.starts_with(expected.as_bytes()), "{expected}");
    }
    machine.assert_waits(0);
    assert_eq!(machine.api.get("/networks/a")["Asked"], "/networks/a");
    machine.refuses(LEAVE, NO_BODY, 503, "This node is not part of a swarm");
    let advice = stored_nodes(&machine).unwrap_err();
    assert!(
        advice.message().contains("stated-docker.sock swarm init"),
        "{advice}"
    );

    let managing = json!({ "LocalNodeState": "active", "NodeID": "n", "ControlAvailable": true });
    machine.engine().swarm = managing.clone();
    let request =
        machine.request(json!({ "ForceNewCluster": true, "RemoteAddrs": [machine.address] }));
    for (call, status) in [
        (INIT, 503),
        (JOIN, 503),
        ("POST /swarm/leave?force=1", 409),
        ("DELETE /services/a", 503),
    ] {
        machine.refuses(call, &request, status, "`stated import`");
    }
    assert_eq!(machine.engine().swarm, managing);
    assert!(!machine.state().exists());
}

/// Regression: after a restore that lacked its engine's node, the manager exited at each start.
#[test]
fn a_manager_serves_beside_an_unknown_worker_and_pairs_with_it_once_it_has_left() {
    if !is_linux_or_skip() {
        return;
    }
    let mut machine = Machine::start();
    machine.init();
    machine.stated.kill();
    machine.engine().leave();
    machine.engine().swarm = json!({ "LocalNodeState": "active", "NodeID": "stranger" });
    machine.restart();
    let before = machine.engine().requests;
    until_blocking("the manager keeps asking", || {
        machine.engine().requests > before + 3
    });
    assert_eq!(machine.engine().swarm["NodeID"], "stranger");
    machine.engine().leave();
    until_blocking("the engine joins again", || {
        machine.engine().swarm["NodeID"].is_string()
    });
}

/// Regression: the engine was sent to the advertised address, and came back as a second node without its labels.
#[test]
fn an_engine_needs_no_advertised_address_and_joins_again_as_the_same_node() {
    if !is_linux_or_skip() {
        return;
    }
    let mut machine = Machine::start();
    let request = machine.request(json!({ "AdvertiseAddr": "192.0.2.7" }));
    let node = machine.api.post("/swarm/init", &request);
    assert_eq!(
        machine.engine().joined_with["RemoteAddrs"][0],
        *machine.address
    );
    machine.stated.kill();
    machine.engine().leave();
    machine.restart();
    until_blocking("the engine joins again", || {
        machine.engine().swarm["NodeID"].is_string()
    });
    assert_eq!(machine.engine().swarm["NodeID"], node);
    assert_eq!(stored_nodes(&machine).unwrap().len(), 2);

    let token = machine.engine().joined_with["JoinToken"]
        .as_str()
        .unwrap()
        .to_owned();
    let again = RUNTIME.block_on(async {
        let root = root_certificate(&machine.address, &token).await.unwrap();
        let channel = connect(&machine.address, &root, None).await.unwrap();
        certify(channel, &token, Availability::Active).await
    });
    assert_eq!(
        again.unwrap_err().code(),
        tonic::Code::InvalidArgument,
        "the token works only once"
    );

    machine.engine().swarm = json!({ "LocalNodeState": "error", "Error": "disk on fire" });
    until_blocking("`docker info` says why nothing runs", || {
        let error = machine.api.get("/info")["Swarm"]["Error"].to_string();
        error.contains("disk on fire") && error.contains("docker -H unix://")
    });
}

#[test]
fn the_options_of_init_survive_a_restart_and_the_state_survives_leave() {
    if !is_linux_or_skip() {
        return;
    }
    let mut machine = Machine::start();
    let request = machine.request(json!({
        "DataPathAddr": "eth1", "DataPathPort": 4242, "Availability": "drain", "DefaultAddrPool": ["10.20.0.0/16"], "SubnetSize": 26,
        "Spec": {
            "Orchestration": { "TaskHistoryRetentionLimit": 0 },
            "Dispatcher": { "HeartbeatPeriod": 7_000_000_000_u64 },
            "CAConfig": { "NodeCertExpiry": 7_200_000_000_000_u64, "ForceRotate": 3 },
        },
    }));
    let node = machine.api.post("/swarm/init", &request);
    let nodes = machine.api.list("/nodes");
    assert!(nodes.len() == 1 && nodes[0]["ID"] == node, "{nodes:?}");
    assert_eq!(nodes[0]["Spec"]["Availability"], "drain");
    assert_eq!(nodes[0]["ManagerStatus"]["Leader"], true);
    assert_eq!(machine.engine().joined_with["DataPathAddr"], "eth1");
    machine.api.post("/services/create", &service("web"));

    machine.restart();
    assert_eq!(machine.stated.remote(), machine.address);
    let swarm = machine.api.get("/swarm");
    for pointer in [
        "/DataPathPort",
        "/DefaultAddrPool",
        "/SubnetSize",
        "/Spec/Orchestration",
        "/Spec/Dispatcher",
        "/Spec/CAConfig",
    ] {
        assert_eq!(
            swarm.pointer(pointer),
            request.pointer(pointer),
            "{pointer}"
        );
    }
    assert_eq!(swarm["RootRotationInProgress"], false);
    machine.refuses(INIT, &request, 503, JOINED);
    machine.refuses(LEAVE, NO_BODY, 503, "Removing the last manager");
    machine.api.post("/swarm/leave?force=1", NO_BODY);
    machine.assert_waits(1);

    // The way back, as the manual describes it.
    machine.stated.kill();
    move_back(&machine);
    machine.restart();
    assert_eq!(machine.stated.remote(), machine.address);
    assert_eq!(machine.api.list("/services").len(), 1);
}

/// A state that is still being moved or copied into the directory is incomplete, so only a start may open one.
#[test]
fn a_server_that_has_left_opens_no_state_until_its_restart() {
    if !is_linux_or_skip() {
        return;
    }
    let mut machine = Machine::start();
    machine.init();
    machine.api.post("/services/create", &service("web"));
    thread::scope(|scope| {
        let leaving = scope.spawn(|| machine.api.post("/swarm/leave?force=1", NO_BODY));
        // `leave` removes this file last, so that is the earliest moment for a state to return.
        let enrollment = machine.state().join("enrollment.json");
        while enrollment.exists() && !leaving.is_finished() {
            thread::yield_now();
        }
        move_back(&machine);
    });
    let request = machine.request(json!({}));
    machine.refuses(INIT, &request, 503, "restart the server");
    machine.restart();
    assert_eq!(machine.api.list("/services").len(), 1);
}

/// Moves the files of the only former state up into the state directory.
fn move_back(machine: &Machine) {
    let former = machine.state().join(&machine.files()[0]);
    for file in fs::read_dir(former).unwrap().flatten() {
        fs::rename(file.path(), machine.state().join(file.file_name())).unwrap();
    }
}

#[test]
fn a_refused_init_leaves_nothing_behind() {
    if !is_linux_or_skip() {
        return;
    }
    let machine = Machine::start_with(|command| _ = command.arg("--data-path-port=5000"));
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let ca = |config| json!({ "Spec": { "CAConfig": config } });
    for (members, status, text) in [
        (
            json!({ "ListenAddr": "missing0" }),
            400,
            "listen address must be",
        ),
        (
            json!({ "ListenAddr": taken.local_addr().unwrap() }),
            500,
            "--listen-addr",
        ),
        (
            json!({ "AdvertiseAddr": "0.0.0.0" }),
            400,
            "advertise address must be",
        ),
        (
            json!({ "Availability": "busy" }),
            400,
            "invalid Availability",
        ),
        (
            json!({ "DefaultAddrPool": ["10.0.0.0/25"] }),
            400,
            "smaller than one /24",
        ),
        (
            json!({ "DefaultAddrPool": ["fd00::/8"] }),
            400,
            "invalid base pool",
        ),
        (json!({ "SubnetSize": 30 }), 400, "from 8 to 29"),
        (json!({ "DataPathPort": 80 }), 400, "from 1024 to 49151"),
        (
            json!({ "DataPathPort": 5001 }),
            400,
            "stated runs with --data-path-port 5000",
        ),
        (json!({ "Spec": { "Name": "other" } }), 400, "must be named"),
        (
            ca(json!({ "NodeCertExpiry": 1 })),
            400,
            "minimum certificate expiry",
        ),
        (
            ca(json!({ "ExternalCAs": [{ "Protocol": "cfssl", "URL": "x" }] })),
            501,
            "external CAs",
        ),
        (
            ca(json!({ "SigningCACert": "x" })),
            400,
            "invalid root certificates",
        ),
        // These two fail after the state was written.
        (
            ca(json!({ "SigningCAKey": "x" })),
            400,
            "cert must also be provided",
        ),
        (
            json!({ "DataPathAddr": "missing0" }),
            400,
            "no such interface",
        ),
    ] {
        machine.refuses(INIT, &machine.request(members), status, text);
        machine.assert_waits(0);
    }
    machine.init();
    assert_eq!(machine.api.get("/swarm")["DataPathPort"], 5000);
}

#[test]
fn one_of_two_inits_wins_and_open_connections_go_on() {
    if !is_linux_or_skip() {
        return;
    }
    let machine = Machine::start();
    let mut connection = BufReader::new(UnixStream::connect(&machine.api.0).unwrap());
    let mut status = || {
        connection
            .get_mut()
            .write_all(b"GET /nodes HTTP/1.1\r\n\r\n")
            .unwrap();
        let head = head(&mut connection);
        connection.read_line(&mut String::new()).unwrap();
        head[9..12].to_owned()
    };
    assert_eq!(status(), "503");
    let request = machine.request(json!({})).to_string();
    let mut statuses = thread::scope(|scope| {
        let inits = [(); 2].map(|()| scope.spawn(|| machine.api.send(INIT, &request).0));
        inits.map(|init| init.join().unwrap())
    });
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 503]);
    assert_eq!(status(), "200");
    machine.api.post("/swarm/leave?force=1", NO_BODY);
    assert_eq!(status(), "503");
}

#[test]
fn a_machine_joins_as_a_worker_is_promoted_and_leaves_after_its_demotion() {
    if !is_linux_or_skip() {
        return;
    }
    let (first, mut second) = (Machine::start(), Machine::start());
    first.init();
    let (as_worker, as_manager) = (
        first.invite(&second, "Worker"),
        first.invite(&second, "Manager"),
    );
    let token = as_manager["JoinToken"].as_str().unwrap();
    for (member, value, status, text) in [
        ("RemoteAddrs", json!([]), 400, "at least 1 RemoteAddr"),
        (
            "RemoteAddrs",
            json!([second.address]),
            503,
            "cannot reach a manager",
        ),
        ("JoinToken", json!("x"), 400, "invalid join token"),
        (
            "JoinToken",
            json!(format!("{}-", &token[..token.len() - 26]) + &"0".repeat(25)),
            400,
            "valid join token",
        ),
        ("DataPathAddr", json!("missing0"), 400, "no such interface"),
        // The first manager finds itself there, after the engine has joined.
        (
            "AdvertiseAddr",
            json!(first.address),
            400,
            "could not connect to prospective",
        ),
    ] {
        let mut request = as_manager.clone();
        request[member] = value;
        second.refuses(JOIN, &request, status, text);
        second.assert_waits(0);
        assert_eq!(stored_nodes(&first).unwrap().len(), 2, "{member}");
    }

    second.api.post("/swarm/join", &as_worker);
    second.restart();
    assert_eq!(second.standing(), ("active".to_owned(), false));
    assert_eq!(second.files(), [""; 0]);
    second.refuses("GET /nodes", NO_BODY, 503, "Worker nodes can't");
    second.refuses(INIT, &second.request(json!({})), 503, JOINED);
    second.refuses(JOIN, &as_worker, 503, JOINED);

    let node = format!(
        "/nodes/{}",
        second.engine().swarm["NodeID"].as_str().unwrap()
    );
    second.api.post("/swarm/join", &as_manager);
    assert_eq!(
        second.api.get(&node)["ManagerStatus"]["Addr"],
        second.address
    );
    second.refuses(LEAVE, NO_BODY, 503, "participating as a manager");

    first
        .api
        .update(&node, |spec| spec["Role"] = "worker".into());
    until_blocking("it counts as a worker", || {
        second.api.send("GET /info", "").1["Swarm"] == second.engine().swarm
    });
    second.api.post("/swarm/leave", NO_BODY);
    assert_eq!(second.standing(), ("inactive".to_owned(), false));
    first.api.post("/services/create", &service("web"));
}

#[test]
fn a_worker_of_another_swarm_does_not_become_a_manager() {
    if !is_linux_or_skip() {
        return;
    }
    let (first, second) = (Machine::start(), Machine::start());
    first.init();
    second.engine().swarm = json!({ "LocalNodeState": "active", "NodeID": "stranger" });
    second.refuses(JOIN, &first.invite(&second, "Manager"), 503, JOINED);
    assert_eq!(stored_nodes(&first).unwrap().len(), 2);
    second.api.post("/swarm/leave", NO_BODY);
    second.assert_waits(0);
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_locked_manager_leaves_by_force_and_the_other_continues_alone() {
    if !is_linux_or_skip() {
        return;
    }
    let (first, mut second) = (Machine::start(), Machine::start());
    first.api.post(
        "/swarm/init",
        &first.request(json!({ "AutoLockManagers": true })),
    );
    let key = first.api.get("/swarm/unlockkey");
    second
        .api
        .post("/swarm/join", &first.invite(&second, "Manager"));
    second.restart();
    assert_eq!(second.standing().0, "locked");
    second.refuses(INIT, &json!({}), 503, JOINED);
    second.refuses(LEAVE, NO_BODY, 503, "Swarm is encrypted and locked");
    second.api.post("/swarm/leave?force=1", NO_BODY);
    second.assert_waits(1);

    first.refuses(
        INIT,
        &json!({ "ForceNewCluster": true, "DataPathPort": 5000 }),
        400,
        "keeps the address pools",
    );
    let unasked = json!({ "EncryptionConfig": { "AutoLockManagers": false } });
    first.api.post(
        "/swarm/init",
        &json!({ "ForceNewCluster": true, "ListenAddr": "0.0.0.0:2377", "Spec": unasked }),
    );
    first.api.post("/services/create", &service("web"));
    assert_eq!(
        first.api.get("/info")["Swarm"]["RemoteManagers"][0]["Addr"],
        first.address
    );
    assert_eq!(first.api.get("/swarm/unlockkey"), key);
}

#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_manager_without_an_engine_waits_again_after_its_removal() {
    if !is_linux_or_skip() {
        return;
    }
    let (first, second) = (Machine::start(), Server::start(&["--await-cluster"]));
    first.init();
    let join = |role| {
        let mut request = first.invite(&first, role);
        request["ListenAddr"] = "127.0.0.1:0".into();
        second.api.send(JOIN, &request.to_string())
    };
    assert!(join("Worker").1.to_string().contains("has no engine"));
    assert_eq!(join("Manager").0, 200);
    let node = format!(
        "/nodes/{}",
        second.api.get("/info")["Swarm"]["NodeID"].as_str().unwrap()
    );
    first
        .api
        .update(&node, |spec| spec["Role"] = "worker".into());
    assert_eq!(first.api.send(&format!("DELETE {node}?force=1"), "").0, 200);
    until_blocking("it waits", || {
        second
            .api
            .exchange("GET /_ping HTTP/1.0\r\n\r\n")
            .1
            .contains("inactive")
    });
    assert_eq!(join("Manager").0, 200);
}

/// Regression: docker-py reads the cluster, fetches the key, and rotates it. And it retries only if the error ends with Docker's text.
#[test]
fn fetching_the_unlock_key_does_not_outdate_a_version() {
    let server = Server::start(&["--await-cluster"]);
    let api = &server.api;
    api.post(
        "/swarm/init",
        &json!({ "ListenAddr": "127.0.0.1:0", "AutoLockManagers": true }),
    );
    let version = || api.get("/swarm")["Version"]["Index"].clone();
    let seen = version();
    let key = api.get("/swarm/unlockkey");
    until_blocking("the key is confirmed", || version() != seen);
    let rotate = format!("POST /swarm/update?rotateManagerUnlockKey=1&version={seen}");
    assert_eq!(api.send(&rotate, "{}").0, 200);
    assert_ne!(api.get("/swarm/unlockkey"), key);
    assert_eq!(
        api.send(&rotate, "{}").1["message"],
        "rpc error: code = Unknown desc = update out of sequence"
    );
}
