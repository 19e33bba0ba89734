//! Compares what a worker gets from this manager and from Docker's own, field by field. That covers virtual IPs and ingress ports on
//! kernels that cannot carry their traffic.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::thread;
use std::time::Duration;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use serde_json::{Value, json};
use stated::server::root_certificate;
use stated_testing::worker::{Worker, certify, connect};
use stated_testing::{spawn, until_blocking};
use store_objects::wire::assignment::Item;
use store_objects::wire::node_spec::Availability;
use tokio::runtime::Runtime;
use tokio::time::sleep;

use super::lab::{IMAGE, Machine};

const NETWORKS: [&str; 2] = [
    "back",
    "--opt encrypted --attachable --subnet 10.9.0.0/24 --ip-range 10.9.0.128/25 --gateway 10.9.0.1 own",
];
const SERVICES: [&str; 5] = [
    "--name vip --network name=back,alias=db --network own",
    "--name ports --network back -p 8080:80 -p 53/udp",
    "--name rr --network back --endpoint-mode dnsrr -p mode=host,target=80,published=81",
    "--name local --network host",
    "--name plain",
];

#[test]
#[ignore = "needs root and Docker: cargo xtask verify networks"]
fn a_worker_gets_the_same_as_from_dockers_manager() {
    let switch = Machine::switch();
    let mut machines = [1, 2].map(|number| switch.plug(number));
    machines.iter_mut().for_each(Machine::start_engine);
    machines[0].ok("docker swarm init --advertise-addr eth0");
    let manager = machines[1].start_manager(None);
    until_blocking("the engine is paired", || {
        manager.ok("node ls").contains("PAIRED")
    });
    let ours = format!(
        "docker -H unix://{}/stated-docker.sock",
        manager.directory.path().display()
    );
    let (theirs, ours) = (
        received(&machines[0], "docker"),
        received(&machines[1], &ours),
    );
    let paths: Vec<_> = theirs
        .keys()
        .chain(ours.keys().filter(|path| !theirs.contains_key(*path)))
        .collect();
    let differences: Vec<_> = paths
        .iter()
        .filter(|path| theirs.get(**path) != ours.get(**path))
        .map(|path| {
            format!(
                "{path}: {:?}, here {:?}",
                theirs.get(*path),
                ours.get(*path)
            )
        })
        .collect();
    assert!(differences.is_empty(), "{differences:#?}");
    eprintln!("{} fields are equal", paths.len());
}

/// Joins a worker, creates the services for it, and returns all that it gets about networks.
fn received(machine: &Machine, docker: &str) -> BTreeMap<String, String> {
    let (address, token) = (
        tunnel(machine),
        machine.ok(&format!("{docker} swarm join-token -q worker")),
    );
    machine.ok(&format!("{docker} swarm update --dispatcher-heartbeat 1m"));
    let mut fields = BTreeMap::new();
    Runtime::new().unwrap().block_on(async {
        let root = root_certificate(&address, &token).await.unwrap();
        let own = certify(connect(&address, &root, None).await.unwrap(), &token, Availability::Active).await.unwrap();
        let client = DispatcherClient::new(connect(&address, &root, Some(&own)).await.unwrap());
        let first = Worker::open(client.clone(), "probe", "").await.unwrap();
        for network in NETWORKS {
            machine.ok(&format!("{docker} network create -d overlay {network}"));
        }
        for service in SERVICES {
            let id = machine.ok(&format!("{docker} service create -d --no-resolve-image --constraint node.hostname==probe {service} {IMAGE}"));
            until_blocking("the task is assigned", || machine.ok(&format!("{docker} service ps {id}")).contains("Assigned"));
            // Addresses depend on the order, and the node's come a moment later.
            sleep(Duration::from_secs(1)).await;
        }
        let mut worker = Worker::open(client, "probe", &first.session.session_id).await.unwrap();
        let keys = worker.session.network_bootstrap_keys.iter().map(|key| (&key.subsystem, key.algorithm, key.key.len()));
        flatten("keys", &json!(keys.collect::<Vec<_>>()), &mut fields);
        flatten("node", &json!(worker.session.node.as_ref().unwrap().attachments), &mut fields);
        for change in worker.assignments().await.unwrap().message().await.unwrap().unwrap().changes {
            if let Some(Item::Task(task)) = change.assignment.unwrap().item {
                flatten(&task.service_annotations.as_ref().unwrap().name, &json!({"networks": task.networks, "endpoint": task.endpoint}), &mut fields);
            }
        }
    });
    fields
}

/// Lists all values by their paths, without ids and times. Sorts lists, because Docker orders them by chance.
fn flatten(path: &str, value: &Value, fields: &mut BTreeMap<String, String>) {
    match value {
        Value::Object(parts) if !parts.is_empty() => {
            for (name, part) in parts
                .iter()
                .filter(|(name, _)| !["id", "networkId", "meta"].contains(&name.as_str()))
            {
                flatten(&format!("{path}.{name}"), part, fields);
            }
        }
        Value::Array(items) => {
            let mut items = items.clone();
            items.sort_by_key(|item| {
                item.get("addresses")
                    .or(item.get("addr"))
                    .unwrap_or(item)
                    .to_string()
            });
            items
                .iter()
                .enumerate()
                .for_each(|(at, item)| flatten(&format!("{path}[{at}]"), item, fields));
        }
        _ => _ = fields.insert(path.to_owned(), value.to_string()),
    }
}

/// Returns a local address that leads to the manager on a machine.
fn tunnel(machine: &Machine) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, mut relay) = (listener.local_addr().unwrap(), machine.enter());
    relay.args(["busybox", "nc", &machine.address, "2377"]);
    thread::spawn(move || {
        for client in listener.incoming().flatten().map(OwnedFd::from) {
            let mut process = spawn(relay.stdin(client.try_clone().unwrap()).stdout(client));
            thread::spawn(move || process.wait());
        }
    });
    address.to_string()
}
