//! A demotion ends the power of a manager, and a promotion brings it back.

use std::fs;
use std::io::Read as _;
use std::path::Path;

use controlapi_rpc::ca_client::CaClient;
use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::logs_client::LogsClient;
use controlapi_rpc::statehouse::SaveRequest;
use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::watch_client::WatchClient;
use serde_json::{from_value, json};
use stated::server::root_certificate;
use stated_testing::docker::Api;
use stated_testing::managers::{Host, Manager, are_complete, start_three, tokens};
use stated_testing::worker::{Credentials, Worker, certify, connect};
use stated_testing::{PATIENCE, command, create, socket_in, until};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{
    GetUnlockKeyRequest, ListClustersRequest, NodeRole, RemoveNodeRequest, SubscribeLogsRequest,
    UpdateClusterRequest, WatchMessage, WatchRequest,
};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use crate::cluster::set_role;

/// Returns the certificate of a manager.
fn certificate(manager: &Manager) -> Credentials {
    let text = fs::read_to_string(manager.directory.path().join("state/manager.pem")).unwrap();
    let own = controlapi_authority::Credentials::read(&text).unwrap();
    Credentials {
        node: own.identity.node,
        certificate: own.certificates,
        key: String::from_utf8(own.key).unwrap(),
    }
}

const fn removal(node_id: String) -> RemoveNodeRequest {
    RemoveNodeRequest {
        node_id,
        force: true,
    }
}

async fn until_voters(at: &Manager, voters: usize) {
    until("the managers have their votes", async || {
        at.nodes()
            .await
            .is_ok_and(|nodes| are_complete(&nodes, voters))
    })
    .await;
}

async fn watch(channel: Channel) -> Result<Streaming<WatchMessage>, Status> {
    let entries = json!([{ "kind": "service", "action": "WATCH_ACTION_CREATE" }]);
    let request: WatchRequest = from_value(json!({ "entries": entries })).unwrap();
    let mut watch = WatchClient::new(channel).watch(request).await?.into_inner();
    watch.message().await?;
    Ok(watch)
}

#[track_caller]
fn assert_demoted<T>(result: Result<T, Status>) {
    let status = result.map(drop).unwrap_err();
    assert_eq!(status.code(), Code::PermissionDenied, "{status}");
    assert!(status.message().contains("was demoted"), "{status}");
}

async fn assert_ends<T>(mut stream: Streaming<T>) {
    assert_demoted(timeout(PATIENCE, stream.message()).await.unwrap());
}

async fn assert_refuses_everything(channel: Channel) {
    let mut control = ControlClient::new(channel.clone());
    assert_demoted(control.list_clusters(ListClustersRequest::default()).await);
    assert_demoted(control.create_service(create("refused")).await);
    assert_demoted(
        StoreClient::new(channel.clone())
            .save(SaveRequest::default())
            .await,
    );
    assert_demoted(
        CaClient::new(channel.clone())
            .get_unlock_key(GetUnlockKeyRequest {})
            .await,
    );
    assert_demoted(watch(channel).await);
}

/// Whether any file below a path contains a text.
fn contains(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| contains(&entry.path(), text)),
        Err(_) => fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)),
    }
}

/// Regression: a demoted manager created secrets, read the managers' token, and promoted itself.
#[tokio::test]
async fn a_demoted_manager_has_no_power_until_it_is_promoted() {
    let first = Manager::start(Host::Here, None);
    let tokens = tokens(&first).await;
    let mut second = Manager::start(Host::Here, Some((&first, &tokens.manager)));
    let api = Api(second.directory.path().join("api.sock"));
    second.kill();
    second
        .arguments
        .extend(["--docker-socket".to_owned(), api.host()]);
    second.start_again();
    until_voters(&first, 2).await;
    let (own, root) = (
        certificate(&second),
        root_certificate(first.server.remote(), &tokens.manager)
            .await
            .unwrap(),
    );
    let remote = async |at: &Manager, with| connect(at.server.remote(), &root, with).await.unwrap();
    let mut control = first.server.control().await;
    let web = second
        .server
        .control()
        .await
        .create_service(create("before-the-demotion"))
        .await;
    let web = web.unwrap().into_inner().service.unwrap().id;

    let (local, with_certificate) = (
        second.server.channel().await,
        remote(&first, Some(&own)).await,
    );
    let watches = [
        watch(local.clone()).await,
        watch(with_certificate.clone()).await,
    ];
    let request = json!({ "selector": { "serviceIds": [web] }, "options": { "follow": true } });
    let request: SubscribeLogsRequest = from_value(request).unwrap();
    let logs = LogsClient::new(local.clone()).subscribe_logs(request).await;
    let worker = certify(
        remote(&second, None).await,
        &tokens.worker,
        Availability::Drain,
    )
    .await
    .unwrap();
    let dispatcher = DispatcherClient::new(remote(&second, Some(&worker)).await);
    let session = Worker::open(dispatcher, "worker", "").await.unwrap();
    let (_, mut events) = api.open("GET /events", "");

    // It gets the answer to its own demotion.
    set_role(&second, &own.node, NodeRole::Worker)
        .await
        .unwrap();
    until_voters(&first, 1).await;
    // A repeated request waits until the demotion is complete, whichever manager is the leader.
    set_role(&first, &own.node, NodeRole::Worker).await.unwrap();
    control
        .create_service(create("after-the-demotion"))
        .await
        .unwrap();
    for watch in watches {
        assert_ends(watch.unwrap()).await;
    }
    let logs = timeout(PATIENCE, logs.unwrap().into_inner().message()).await;
    let session = timeout(PATIENCE, session.run()).await;
    for end in [logs.unwrap().unwrap_err(), session.unwrap()] {
        // These streams also end with the leadership, which two busy managers may lose at any time.
        if end.code() != Code::Unavailable {
            assert_demoted::<()>(Err(end));
        }
    }
    events.read_to_end(&mut Vec::new()).unwrap();
    assert_refuses_everything(local).await;
    assert_refuses_everything(with_certificate).await;
    assert_refuses_everything(remote(&second, Some(&certificate(&first))).await).await;
    for call in ["GET /swarm", "GET /events?since=0", "POST /secrets/create"] {
        let (status, answer) = api.send(call, "");
        assert_eq!(status, 503, "{call}: {answer}");
    }
    assert_eq!(api.send("GET /_ping", "").0, 200);
    assert_eq!(api.send("POST /swarm/leave?force=1", "").0, 501);
    let state = second.directory.path().join("state");
    assert!(contains(&state, "before-the-demotion") && !contains(&state, "after-the-demotion"));

    set_role(&first, &own.node, NodeRole::Manager)
        .await
        .unwrap();
    until_voters(&second, 2).await;
    assert!(second.has_service("after-the-demotion").await);
    assert_eq!(api.list("/services").len(), 2);
}

/// Regression: two demotions in quick succession were both accepted.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn the_leader_can_be_demoted_and_a_new_root_locks_it_out() {
    let first = Manager::start(Host::Here, None);
    let token = tokens(&first).await.manager;
    let second = Manager::start(Host::Here, Some((&first, &token)));
    until_voters(&first, 2).await;
    let root = root_certificate(first.server.remote(), &token)
        .await
        .unwrap();
    let own = certificate(&second);
    let leader = certificate(&first).node;
    set_role(&first, &leader, NodeRole::Worker).await.unwrap();
    assert_refuses_everything(first.server.channel().await).await;
    assert!(
        set_role(&second, &own.node, NodeRole::Worker)
            .await
            .is_err()
    );
    until_voters(&second, 1).await;

    let mut control = second.server.control().await;
    until("the root is new", async || {
        let clusters = control.list_clusters(ListClustersRequest::default()).await;
        let mut cluster = clusters.unwrap().into_inner().clusters.remove(0);
        let config = cluster
            .spec
            .get_or_insert_default()
            .ca_config
            .get_or_insert_default();
        if std::mem::replace(&mut config.force_rotate, 1) == 0 {
            let request = UpdateClusterRequest {
                cluster_id: cluster.id,
                cluster_version: cluster.meta.unwrap().version,
                spec: cluster.spec,
                rotation: None,
            };
            // The next round repeats it after a conflict.
            let _ = control.update_cluster(request).await;
        }
        cluster.root_ca.unwrap().ca_cert != root
    })
    .await;
    let refused = set_role(&second, &leader, NodeRole::Manager)
        .await
        .unwrap_err();
    assert!(refused.message().contains("cannot come back"), "{refused}");
    control.remove_node(removal(leader)).await.unwrap();
}

#[tokio::test]
async fn a_manager_that_has_missed_its_demotion_learns_of_it_and_remembers() {
    let [mut first, mut second, mut third] = start_three().await;
    let id = certificate(&third).node;
    third.kill();
    until("it is demoted", async || {
        set_role(&first, &id, NodeRole::Worker).await.is_ok()
    })
    .await;
    until_voters(&second, 2).await;
    third.start_again();
    let file = third.directory.path().join("state/demoted");
    until("it has saved that", async || file.exists()).await;
    assert_refuses_everything(third.server.channel().await).await;

    for manager in [&mut first, &mut second, &mut third] {
        manager.kill();
    }
    third.start_again();
    assert_refuses_everything(third.server.channel().await).await;
    third.kill();
    fs::write(&file, include_bytes!("../fixtures/demoted-1")).unwrap();
    third.start_again();
    assert_refuses_everything(third.server.channel().await).await;

    // After a disaster, it can still be the one that continues.
    third.kill();
    let directory = third.directory.path();
    let mut force = command(&directory.join("state"), &socket_in(directory));
    assert!(
        force
            .arg("--force-new-cluster")
            .output()
            .unwrap()
            .status
            .success()
    );
    third.start_again();
    until_voters(&third, 1).await;
}

#[tokio::test]
async fn a_demotion_or_a_removal_ends_the_watches_of_an_operator() {
    let manager = Manager::start(Host::Here, None);
    let (address, token) = (manager.server.remote(), tokens(&manager).await.manager);
    let root = root_certificate(address, &token).await.unwrap();
    let anonymous = connect(address, &root, None).await.unwrap();
    let own = certify(anonymous, &token, Availability::Drain)
        .await
        .unwrap();
    let channel = connect(address, &root, Some(&own)).await.unwrap();
    let open = watch(channel.clone()).await.unwrap();
    set_role(&manager, &own.node, NodeRole::Worker)
        .await
        .unwrap();
    assert_ends(open).await;
    assert_refuses_everything(channel.clone()).await;

    set_role(&manager, &own.node, NodeRole::Manager)
        .await
        .unwrap();
    let mut open = watch(channel).await.unwrap();
    let mut control = manager.server.control().await;
    control.remove_node(removal(own.node)).await.unwrap();
    let ended = timeout(PATIENCE, open.message())
        .await
        .unwrap()
        .unwrap_err();
    assert!(ended.message().contains("was removed"), "{ended}");
}
