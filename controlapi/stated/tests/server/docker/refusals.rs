//! A request that is refused changes nothing, also if it concerns both nodes of a machine.

use controlapi_rpc::dispatcher_client::DispatcherClient;
use fastrand::Rng;
use serde_json::{Value, json};
use stated::server::root_certificate;
use stated_testing::docker::{Api, Server, fake_engine, service};
use stated_testing::managers::{Host, Manager, are_complete, tokens};
use stated_testing::until;
use stated_testing::worker::{Worker, certify, connect};
use store_objects::pairing::manager_of;
use store_objects::wire::node_spec::Availability;

const KINDS: [&str; 4] = ["services", "secrets", "configs", "networks"];

/// Returns all that clients decide. The server changes other fields by itself.
async fn decided(manager: &Manager, api: &Api) -> Vec<Value> {
    let nodes = manager.nodes().await.unwrap().into_iter().map(|node| {
        let spec = node.spec.unwrap();
        json!([
            node.id,
            spec.desired_role,
            spec.availability,
            spec.annotations.unwrap_or_default().labels
        ])
    });
    let objects = KINDS.iter().flat_map(|kind| api.list(&format!("/{kind}")));
    let objects = objects.chain([api.get("/swarm"), api.get("/swarm/unlockkey")]);
    let fields = ["ID", "Id", "Spec", "JoinTokens", "UnlockKey"];
    nodes
        .chain(objects.map(|object| json!(fields.map(|field| &object[field]))))
        .collect()
}

fn pick<'a>(random: &mut Rng, words: &[&'a str]) -> &'a str {
    words[random.usize(..words.len())]
}

/// Returns a call and its body. Each part of it may be wrong.
fn request(random: &mut Rng, api: &Api, engines: &[&str]) -> (String, Value) {
    let path = match random.u8(..4) {
        0 => "/swarm".to_owned(),
        1 => format!("/{}/{}", pick(random, &KINDS), pick(random, &["a", "b"])),
        _ => format!("/nodes/{}", pick(random, engines)),
    };
    let (status, mut object) = api.send(&format!("GET {path}"), "");
    if status == 404 {
        let (kind, name) = path.rsplit_once('/').unwrap();
        let mut spec = service(name);
        spec["Driver"] = if kind == "/networks" {
            json!("overlay")
        } else {
            Value::Null
        };
        spec["Data"] = pick(random, &["eA==", "eA==", ""]).into();
        spec["TaskTemplate"]["Networks"] = json!([{ "Target": pick(random, &["a", "b"]) }]);
        return (format!("POST {kind}/create"), spec);
    }
    if random.u8(..5) == 0 {
        return (format!("DELETE {path}"), Value::Null);
    }
    let version = object["Version"]["Index"].as_u64().unwrap_or_default();
    let version = version.saturating_sub((random.u8(..4) == 0).into());
    let mut call = format!("POST {path}/update?version={version}");
    let mut spec = object["Spec"].take();
    spec["Labels"] = json!({ "round": random.u32(..).to_string() });
    if path == "/swarm" {
        for flag in ["rotateWorkerToken", "rotateManagerToken"] {
            call = format!(
                "{call}&{flag}={}",
                pick(random, &["0", "1", "1", "perhaps"])
            );
        }
        spec["Name"] = pick(random, &["default", "default", "other"]).into();
    } else if path.starts_with("/nodes") {
        spec["Role"] = pick(random, &["manager", "worker"]).into();
        spec["Availability"] = pick(random, &["active", "pause", "drain", "asleep"]).into();
    } else if random.bool() {
        spec["Name"] = "other".into();
    }
    (call, spec)
}

/// Regression: the refused demotion of the last manager changed the labels of its engine, and the refused removal of a machine removed
/// its manager.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long: cargo xtask ci ignored"]
async fn a_refused_request_changes_nothing() {
    let mut first = Manager::start(Host::Here, None);
    let tokens = tokens(&first).await;
    let api = Api(first.directory.path().join("api.sock"));
    let root = root_certificate(first.server.remote(), &tokens.worker)
        .await
        .unwrap();
    let anonymous = connect(first.server.remote(), &root, None).await.unwrap();
    let mut workers = Vec::new();
    for _ in 0..3 {
        workers.push(
            certify(anonymous.clone(), &tokens.worker, Availability::Active)
                .await
                .unwrap(),
        );
    }
    let engines: Vec<_> = workers.iter().map(|worker| &*worker.node).collect();
    let restart_with_engine = |manager: &mut Manager, id: &str| {
        let socket = manager.directory.path().join("engine.sock");
        let engine = fake_engine(
            &socket,
            &json!({ "LocalNodeState": "active", "NodeID": id }),
        );
        manager.kill();
        manager.arguments.extend(["--engine".to_owned(), engine]);
        manager.start_again();
    };
    first
        .arguments
        .extend(["--docker-socket".to_owned(), api.host()]);
    restart_with_engine(&mut first, engines[0]);
    let mut second = Manager::start(Host::Here, Some((&first, &tokens.manager)));
    restart_with_engine(&mut second, engines[1]);
    for own in &workers {
        let channel = connect(first.server.remote(), &root, Some(own))
            .await
            .unwrap();
        let client = DispatcherClient::new(channel);
        until("the worker has a session", async || {
            let opened = Worker::open(client.clone(), &own.node, "").await;
            opened.map(|worker| tokio::spawn(worker.run())).is_ok()
        })
        .await;
    }
    until("there are two pairs", async || {
        let nodes = first.nodes().await.unwrap();
        are_complete(&nodes, 2) && nodes.iter().filter_map(manager_of).count() == 2
    })
    .await;
    // The second manager never gets its vote back, so the first one cannot be demoted.
    let machine = format!("/nodes/{}", engines[1]);
    api.update(&machine, |spec| spec["Role"] = "worker".into());
    until("it has no vote", async || {
        api.get(&machine)["ManagerStatus"].is_null()
    })
    .await;
    second.kill();

    let nodes = first.nodes().await.unwrap();
    let hidden = nodes.iter().filter(|node| node.certificate.is_none());
    let hidden: Vec<_> = hidden.map(|node| &*node.id).collect();
    assert_eq!(hidden.len(), 2);
    let (_, answer) = api.send(&format!("DELETE /nodes/{}", engines[0]), "");
    let advice = format!("`docker node demote {}`", engines[0]);
    assert!(answer.to_string().contains(&advice), "{answer}");

    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
    let (mut random, mut refused) = (Rng::with_seed(seed), 0);
    let mut before = decided(&first, &api).await;
    for _ in 0..80 {
        let (call, body) = request(&mut random, &api, &engines);
        let (status, answer) = api.send(&call, &body.to_string());
        let after = decided(&first, &api).await;
        if status >= 400 {
            assert_eq!(before, after, "SEED={seed}: {call} {body}: {answer}");
            let text = answer.to_string();
            assert!(
                !hidden.iter().any(|id| text.contains(id)),
                "SEED={seed}: {text}"
            );
            refused += 1;
        }
        before = after;
    }
    assert!((15..75).contains(&refused), "SEED={seed}: {refused}");
    assert_eq!(api.list("/nodes").len(), 3, "a demoted pair is one node");

    api.update(&machine, |spec| spec["Role"] = "worker".into());
    assert_eq!(api.send(&format!("DELETE {machine}?force=1"), "").0, 200);
    assert_eq!(first.nodes().await.unwrap().len(), 3);
}

/// Regression: `service rm db` removed the service whose ID began with `db`.
#[tokio::test]
async fn a_prefix_of_an_id_needs_six_characters() {
    let server = Server::manager().await;
    let api = &server.api;
    for (kind, spec) in [
        ("services", service("billing")),
        ("secrets", json!({ "Name": "billing", "Data": "eA==" })),
        ("configs", json!({ "Name": "billing", "Data": "eA==" })),
        (
            "networks",
            json!({ "Name": "billing", "Driver": "overlay" }),
        ),
    ] {
        let created = api.post(&format!("/{kind}/create"), &spec);
        let id = created["ID"].as_str().or(created["Id"].as_str()).unwrap();
        let (status, answer) = api.send(&format!("DELETE /{kind}/{id:.5}"), "");
        assert!(
            status == 404 && answer.to_string().contains("at least 6 characters"),
            "{answer}"
        );
        let (status, answer) = api.send(&format!("DELETE /{kind}/{id:.6}"), "");
        assert!(status < 300, "{answer}");
    }
}

/// Regression: a typing error in a constraint stopped every task of a global service.
#[tokio::test]
async fn an_update_adds_no_constraint_that_no_node_can_meet() {
    let server = Server::manager().await;
    let api = &server.api;
    let mut spec = service("agent");
    spec["TaskTemplate"]["Placement"] = json!({ "Constraints": ["node.label.disk==ssd"] });
    api.post("/services/create", &spec);
    api.update("/services/agent", |spec| {
        spec["Labels"] = json!({ "a": "b" });
    });
    let stored = api.get("/services/agent");
    spec["TaskTemplate"]["Placement"] = json!({ "Constraints": ["node.label.disk==nvme"] });
    let call = format!(
        "POST /services/agent/update?version={}",
        stored["Version"]["Index"]
    );
    let (status, answer) = api.send(&call, &spec.to_string());
    assert!(
        status == 400 && answer.to_string().contains("node.labels.NAME"),
        "{answer}"
    );
    assert_eq!(api.get("/services/agent")["Spec"], stored["Spec"]);
}
