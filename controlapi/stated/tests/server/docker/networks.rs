//! Networks through Docker's API, and the options for their traffic.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::thread;

use serde_json::{Value, json};
use stated_testing::docker::Server;
use stated_testing::worker::start_all;
use stated_testing::{PATIENCE, Stated, command, socket_in, until};
use store_objects::wire::{
    Annotations, CreateNetworkRequest, ListClustersRequest, ListNodesRequest, NetworkSpec,
};
use tonic::Code;

/// Serves an engine that never joins, and has the local network `back`. Returns the bodies of the requests to join.
fn pretend_engine(socket: &Path) -> Receiver<Value> {
    let (listener, (joins, received)) = (UnixListener::bind(socket).unwrap(), mpsc::channel());
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let lines = reader.by_ref().lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let answer = match head.first().and_then(|line| line.split(' ').nth(1)) {
                Some("/networks") => json!([
                    {"Id": "local1", "Name": "back", "Scope": "local"},
                    {"Id": "swarm1", "Name": "removed", "Scope": "swarm"},
                ]),
                Some("/swarm/join") => {
                    let body = serde_json::Deserializer::from_reader(reader).into_iter();
                    body.take(1).flatten().for_each(|body| _ = joins.send(body));
                    Value::Null
                }
                _ => json!({"Swarm": {"LocalNodeState": "inactive"}}),
            };
            let answer = answer.to_string();
            let length = answer.len();
            let _ = write!(
                &stream,
                "HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n{answer}"
            );
        }
    });
    received
}

#[tokio::test]
async fn the_paired_engine_gets_its_data_path_and_keeps_the_names_of_its_networks() {
    let directory = tempfile::tempdir().unwrap();
    let (engine, file) = (directory.path().join("e"), directory.path().join("toml"));
    let joins = pretend_engine(&engine);
    let options = format!(
        "engine = 'unix://{}'\nlisten-remote = '127.0.0.1:0'\ndata-path-addr = 'eth1'\ndata-path-port = 7789",
        engine.display()
    );
    std::fs::write(&file, options).unwrap();
    let server = Server::start(&["--config", file.to_str().unwrap()]);
    assert_eq!(
        joins.recv_timeout(PATIENCE).unwrap()["DataPathAddr"],
        "eth1"
    );
    assert_eq!(server.api.get("/swarm")["DataPathPort"], 7789);

    let create = |name: &str| {
        let body = json!({"Name": name, "Driver": "overlay"}).to_string();
        server.api.send("POST /networks/create", &body)
    };
    let taken = json!({"message": "network with name back already exists"});
    assert_eq!(create("back"), (409, taken));
    assert_eq!((create("bac").0, create("removed").0), (201, 201));
    let spec = Some(NetworkSpec {
        annotations: Some(Annotations {
            name: "back".to_owned(),
            ..Annotations::default()
        }),
        ..NetworkSpec::default()
    });
    let mut control = server.stated.control().await;
    let refused = control.create_network(CreateNetworkRequest { spec }).await;
    assert_eq!(refused.unwrap_err().code(), Code::AlreadyExists);
}

#[tokio::test]
async fn nodes_get_the_data_path_port_which_is_fixed_from_then_on() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let with = |options: &[&str]| {
        let mut command = command(&directory.path().join("state"), &socket);
        command.arg("--listen-remote=127.0.0.1:0").args(options);
        command
    };
    let start = |options: &[&str]| Stated::start_by(with(options), socket.clone());
    drop(start(&[]));
    let server = start(&["--data-path-port=7789"]);
    let mut control = server.control().await;
    let clusters = control.list_clusters(ListClustersRequest::default()).await;
    let root = clusters.unwrap().into_inner().clusters.remove(0).root_ca;
    let token = root.unwrap().join_tokens.unwrap().worker;
    drop(start_all(server.remote(), &token, 1).await.unwrap());
    let nodes = control.list_nodes(ListNodesRequest::default()).await;
    let nodes = nodes.unwrap().into_inner().nodes;
    let ports: Vec<_> = nodes.iter().map(|node| node.vxlanudp_port).collect();
    assert_eq!(ports, [7_789; 2]);
    drop(server);

    for (option, text) in [
        ("--data-path-port=4789", "use UDP port 7789"),
        ("--data-path-port=80", "1024..=49151"),
        ("--data-path-addr=eth1", "needs --engine"),
        ("--data-path-addr=192.0.2.1:4789", "without a port"),
    ] {
        let output = with(&[option]).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.contains(text), "{option}: {error}");
        assert_eq!(output.status.code(), Some(2));
    }
    drop(start(&["--data-path-port=7789"]));
}

#[tokio::test]
async fn node_local_networks_get_no_addresses_and_impossible_ones_are_refused() {
    let server = Server::manager().await;
    let api = &server.api;
    for driver in ["bridge", "ipvlan", "macvlan"] {
        let name = format!("lan-{driver}");
        let from = json!({"Network": "settings"});
        let network = json!({"Name": name, "Driver": driver, "Scope": "swarm", "ConfigFrom": from});
        api.post("/networks/create", &network);
        let task = json!({"ContainerSpec": {"Image": "app"}, "Networks": [{"Target": name}]});
        api.post(
            "/services/create",
            &json!({"Name": name, "TaskTemplate": task}),
        );
        let mut attached = Value::Null;
        until("the task has its network", async || {
            let tasks = api.get(&format!(
                "/tasks?filters=%7B%22service%22:%5B%22{name}%22%5D%7D"
            ));
            attached = tasks[0]["NetworksAttachments"][0].clone();
            !attached.is_null()
        })
        .await;
        assert_eq!(attached["Network"]["DriverState"]["Name"], driver);
        assert_eq!(attached["Network"]["Spec"]["ConfigFrom"], from);
        assert_eq!(attached["Addresses"], Value::Null);
    }
    let vxlan = "com.docker.network.driver.overlay.vxlanid_list";
    for (subnets, ids, text) in [
        (&["10.1.0.1/32"][..], "", "no address for a gateway"),
        (&["10.1.0.0/16", "10.1.1.0/24"], "", "overlap"),
        (&[], "many", "is not a VXLAN ID"),
        (&[], "7,7", "VXLAN ID 7 twice"),
    ] {
        let configs: Vec<_> = subnets.iter().map(|it| json!({"Subnet": it})).collect();
        let network = json!({"Name": "n", "Driver": "overlay", "IPAM": {"Config": configs}, "Options": {vxlan: ids}});
        let (status, answer) = api.send("POST /networks/create", &network.to_string());
        assert!(
            status == 400 && answer.to_string().contains(text),
            "{status} {answer}"
        );
    }
}

#[tokio::test]
async fn the_status_of_a_network_counts_its_addresses() {
    let server = Server::manager().await;
    let api = &server.api;
    let config =
        json!([{"Subnet": "10.5.0.0/24", "IPRange": "10.5.0.16/28", "Gateway": "10.5.0.1"}]);
    api.post(
        "/networks/create",
        &json!({"Name": "back", "Driver": "overlay", "IPAM": {"Config": config}}),
    );
    let task = json!({"ContainerSpec": {"Image": "app"}, "Networks": [{"Target": "back"}]});
    api.post(
        "/services/create",
        &json!({"Name": "web", "TaskTemplate": task}),
    );
    // Three addresses are reserved outside of the range. The task and the service have one each.
    let status =
        json!({"IPAM": {"Subnets": {"10.5.0.0/24": {"IPsInUse": 5, "DynamicIPsAvailable": 14}}}});
    until("the addresses are counted", async || {
        api.get("/networks/back")["Status"] == status
    })
    .await;
    assert_eq!(api.get("/v1.51/networks/back")["Status"], Value::Null);
}
