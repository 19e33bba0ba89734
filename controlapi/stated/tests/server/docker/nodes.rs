//! Which nodes Docker's clients see.

use std::io::BufRead as _;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use serde_json::{Value, json};
use stated::server::root_certificate;
use stated_testing::docker::Server;
use stated_testing::worker::{Worker, certify, connect};
use store_objects::wire::node_spec::Availability;

/// An operator's certificate was listed as a manager without a host name, which emptied Ansible's inventory.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_appears_once_it_has_described_itself() {
    let server = Server::manager().await;
    let (api, address) = (&server.api, server.stated.remote());
    let (_, events) = api.open(r#"GET /events?filters={"type":["node"]}"#, "");
    let tokens = api.get("/swarm")["JoinTokens"].take();
    let token = |role: &str| tokens[role].as_str().unwrap();
    let root = root_certificate(address, token("Worker")).await.unwrap();
    let channel = connect(address, &root, None).await.unwrap();
    let join = async |role| {
        certify(channel.clone(), token(role), Availability::Drain)
            .await
            .unwrap()
    };
    let (operator, worker) = (join("Manager").await, join("Worker").await);
    let counts = || {
        let swarm = &api.get("/info")["Swarm"];
        json!([api.list("/nodes").len(), swarm["Nodes"], swarm["Managers"]])
    };
    assert_eq!(counts(), json!([1, 1, 1]));

    // A rotation waits for these nodes, so `docker info` must name them.
    api.update("/swarm", |spec| spec["CAConfig"]["ForceRotate"] = 1.into());
    let warnings = || api.get("/info")["Warnings"].to_string();
    let advice = format!("`docker node rm {}`", operator.node);
    assert!(warnings().contains(&advice), "{}", warnings());

    let path = format!("/nodes/{}", operator.node);
    api.update(&path, |spec| spec["Role"] = "worker".into());
    assert_eq!(api.send(&format!("DELETE {path}"), "").0, 200);
    assert!(!warnings().contains(&advice), "{}", warnings());

    let channel = connect(address, &root, Some(&worker)).await.unwrap();
    let _session = Worker::open(DispatcherClient::new(channel), "east", "")
        .await
        .unwrap();
    let own = api.get("/info")["Swarm"]["NodeID"].take();
    let mut events = events
        .lines()
        .map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap())
        .filter(|event| event["Actor"]["ID"] != own);
    let created = events.next().unwrap();
    assert_eq!(created["Action"], "create");
    assert_eq!(
        created["Actor"],
        json!({ "ID": worker.node, "Attributes": { "name": "east" } })
    );
    assert!(events.any(|event| event["Actor"]["Attributes"]["state.new"] == "ready"));
    assert_eq!(counts(), json!([2, 2, 1]));
}
