//! Managers recover from a wrong clock and from pauses.
//!
//! The program `faketime` gives a server its own clock. Without it, the tests of wrong clocks are skipped.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use serde_json::{from_value, json};
use stated::server::root_certificate;
use stated_testing::managers::{Host, Manager, start_three, tokens};
use stated_testing::worker::{Worker, certify, connect, start_all};
use stated_testing::{command, socket_in, until};
use store_objects::wire::issuance_status::State;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State as NodeState;
use store_objects::wire::{
    Cluster, ClusterSpec, CreateServiceRequest, DispatcherConfig, ListClustersRequest,
    ListNodesRequest, ListTasksRequest, RemoveNodeRequest, TaskState, UpdateClusterRequest,
};
use tokio::time::sleep;
use tonic::Code;
use tonic::transport::Channel;
use x509_parser::pem::parse_x509_pem;

use super::dispatcher::next;
use super::fake_clock::Clock;
use super::harness::{restart, until_writable};

type Control = ControlClient<Channel>;

fn is_valid(certificate: &[u8]) -> bool {
    let (_, pem) = parse_x509_pem(certificate).unwrap();
    pem.parse_x509().unwrap().validity().is_valid()
}

/// Regression: the manager renewed its certificate in the future, and nobody could connect to it until that date.
#[tokio::test]
#[ignore = "needs faketime: cargo xtask ci ignored"]
async fn leader_and_follower_return_after_a_start_with_a_wrong_clock() {
    let Some(clock) = Clock::ahead() else { return };
    let [leader, follower, other] = start_three().await;
    let token = tokens(&leader).await.worker;
    let root = root_certificate(leader.server.remote(), &token)
        .await
        .unwrap();
    let mut managers = [follower, leader];
    for (index, offset) in [(0, "+100d"), (0, "-100d"), (1, "+100d")] {
        let manager = &mut managers[index];
        clock.set(offset);
        clock.restart(manager);
        let what = format!("the certificate of manager {index} follows a clock at {offset}");
        until(&what, async || {
            connect(manager.server.remote(), &root, None).await.is_err()
        })
        .await;
        until_writable(&other.server).await;
        restart(manager, |command| command);
        until_writable(&manager.server).await;
        connect(manager.server.remote(), &root, None).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "needs faketime: cargo xtask ci ignored"]
async fn a_cluster_founded_in_the_future_recovers_without_a_restart() {
    let Some(clock) = Clock::ahead() else { return };
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    command.args(["--listen-remote", "127.0.0.1:0"]);
    let server = clock.start(command, socket);
    let clusters = server
        .control()
        .await
        .list_clusters(ListClustersRequest::default())
        .await;
    let root = clusters
        .unwrap()
        .into_inner()
        .clusters
        .remove(0)
        .root_ca
        .unwrap();
    assert!(is_valid(&root.ca_cert));
    let token = root.join_tokens.unwrap().worker;
    let early = certify(server.channel().await, &token, Availability::Active)
        .await
        .unwrap();
    assert!(!is_valid(&early.certificate));

    clock.set("+0");
    let connect = || connect(server.remote(), &root.ca_cert, Some(&early));
    until("the server has a valid certificate", async || {
        connect().await.is_ok()
    })
    .await;
    let channel = connect().await.unwrap();
    let mut worker = Worker::open(DispatcherClient::new(channel.clone()), "w", "")
        .await
        .unwrap();
    loop {
        let certificate = worker.session.node.unwrap().certificate.unwrap();
        if certificate.status.as_ref().unwrap().state() == State::Rotate {
            break;
        }
        worker.session = next(&mut worker.messages).await;
    }
    let renewed = certify(channel, "", Availability::Active).await.unwrap();
    assert!(is_valid(&renewed.certificate));
}

/// Regression: the jump ended restart delays, and the next change of the cluster forgot the revoked certificates.
#[tokio::test]
#[ignore = "needs faketime: cargo xtask ci ignored"]
async fn a_clock_that_is_ahead_for_a_moment_loses_and_hastens_nothing() {
    let Some(clock) = Clock::ahead() else { return };
    clock.set("+0");
    let mut manager = Manager::start(Host::Here, None);
    clock.restart(&mut manager);
    until_writable(&manager.server).await;
    let (address, token) = (manager.server.remote(), tokens(&manager).await.worker);
    let root = root_certificate(address, &token).await.unwrap();
    let mut control = manager.server.control().await;
    let removed = certify(manager.server.channel().await, &token, Availability::Drain);
    let removed = removed.await.unwrap();
    let node_id = removed.node.clone();
    let removal = control.remove_node(RemoveNodeRequest {
        node_id,
        force: true,
    });
    removal.await.unwrap();
    let mut workers = start_all(address, &token, 1).await.unwrap();
    let crashing = run(&mut control, "false", TaskState::Ready).await;

    clock.set("+100d");
    until("its certificate follows the wrong clock", async || {
        connect(address, &root, None).await.is_err()
    })
    .await;
    change_cluster(&control, |_| ()).await;
    assert!(cluster(&control).await.blacklisted_certificates.is_empty());
    let healthy = run(&mut control, "early", TaskState::Running).await;

    clock.set("+0");
    until("the revocation is listed again", async || {
        let list = cluster(&control).await.blacklisted_certificates;
        list.contains_key(&removed.node) && connect(address, &root, None).await.is_ok()
    })
    .await;
    let channel = connect(address, &root, Some(&removed)).await.unwrap();
    let refused = Worker::open(DispatcherClient::new(channel), "removed", "").await;
    assert_eq!(refused.unwrap_err().code(), Code::PermissionDenied);
    run(&mut control, "late", TaskState::Running).await;
    let after = [
        tasks(&control, "false").await,
        tasks(&control, "early").await,
    ];
    assert_eq!(after, [crashing, healthy]);
    assert!(workers.try_join_next().is_none());
}

#[tokio::test]
#[ignore = "needs faketime: cargo xtask ci ignored"]
async fn a_root_that_was_rotated_in_the_future_works_after_the_correction() {
    let Some(clock) = Clock::ahead() else { return };
    let mut manager = Manager::start(Host::Here, None);
    let old = tokens(&manager).await.worker;
    clock.restart(&mut manager);
    until_writable(&manager.server).await;
    let control = manager.server.control().await;
    change_cluster(&control, |spec| {
        spec.ca_config.get_or_insert_default().force_rotate = 1;
    })
    .await;
    until("the rotation ends", async || {
        tokens(&manager).await.worker != old
    })
    .await;
    clock.set("+0");
    let token = tokens(&manager).await.worker;
    until("a worker joins", async || {
        start_all(manager.server.remote(), &token, 1).await.is_ok()
    })
    .await;
}

async fn cluster(control: &Control) -> Cluster {
    let request = ListClustersRequest::default();
    let listed = control.clone().list_clusters(request).await;
    listed.unwrap().into_inner().clusters.remove(0)
}

async fn change_cluster(control: &Control, change: fn(&mut ClusterSpec)) {
    until("the cluster is updated", async || {
        let mut cluster = cluster(control).await;
        change(cluster.spec.as_mut().unwrap());
        let request = UpdateClusterRequest {
            cluster_id: cluster.id,
            cluster_version: cluster.meta.unwrap().version,
            spec: cluster.spec,
            rotation: None,
        };
        control.clone().update_cluster(request).await.is_ok()
    })
    .await;
}

/// Creates a service that is named after its image and has a restart delay of an hour. Returns its tasks once one has reached a state.
async fn run(control: &mut Control, image: &str, state: TaskState) -> BTreeMap<String, TaskState> {
    let task = json!({ "container": { "image": image }, "restart": { "condition": "ANY", "delay": "3600s" } });
    let spec = json!({ "annotations": { "name": image }, "task": task, "replicated": { "replicas": "1" } });
    let request: CreateServiceRequest = from_value(json!({ "spec": spec })).unwrap();
    control.create_service(request).await.unwrap();
    until("a task reaches the state", async || {
        tasks(control, image).await.values().any(|&it| it == state)
    })
    .await;
    tasks(control, image).await
}

/// Returns the state of each task with an image.
async fn tasks(control: &Control, image: &str) -> BTreeMap<String, TaskState> {
    let listed = control
        .clone()
        .list_tasks(ListTasksRequest::default())
        .await;
    let tasks = listed.unwrap().into_inner().tasks.into_iter();
    tasks
        .filter(|task| task.service_annotations.as_ref().unwrap().name == image)
        .map(|task| (task.id, task.status.unwrap().state()))
        .collect()
}

/// Regression: after a pause of the manager, all nodes were down, and its log said nothing.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_pause_of_the_manager_does_not_count_against_a_node() {
    const PERIOD: Duration = Duration::from_secs(1);
    let mut manager = Manager::start(Host::Here, None);
    until_writable(&manager.server).await;
    let control = manager.server.control().await;
    change_cluster(&control, |spec| {
        let heartbeat_period = PERIOD.try_into().ok();
        spec.dispatcher = Some(DispatcherConfig { heartbeat_period });
    })
    .await;
    let token = tokens(&manager).await.worker;
    let mut workers = start_all(manager.server.remote(), &token, 1).await.unwrap();
    manager.server.pause();
    // Like an engine, the worker gives up its session, and does not return at once.
    workers.shutdown().await;
    sleep(4 * PERIOD).await;
    let resumed = Instant::now();
    manager.server.resume();
    let mut down = None;
    until("the node is down", async || {
        let listed = control
            .clone()
            .list_nodes(ListNodesRequest::default())
            .await;
        let mut nodes = listed.unwrap().into_inner().nodes.into_iter();
        down = nodes.find(|node| node.status.as_ref().unwrap().state() == NodeState::Down);
        down.is_some()
    })
    .await;
    assert!(resumed.elapsed() > 8 * PERIOD, "engines need that long");
    manager.server.ask_to_end();
    manager.server.ended();
    let log = manager.log();
    let line = log.lines().find(|line| line.contains("a node is DOWN"));
    assert!(line.unwrap().contains(&down.unwrap().id), "{log}");
}
