//! Every node can be removed, and the server enforces and lists the revocation of its certificate.

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::log_broker_client::LogBrokerClient;
use orchestrator::TRANSACTION_BYTES_MAX;
use proposer_journal::{Journal, JournalOptions};
use serde_json::{from_value, json};
use stated::bootstrap;
use stated_testing::{Stated, until};
use store_core::{Query, Read as _, Store};
use store_objects::wire::{
    Cluster, Extension, ListClustersRequest, ListTasksRequest, ListenSubscriptionsRequest, Node,
    RemoveExtensionRequest, RemoveNodeRequest, Task, TaskState,
};
use store_objects::{IdSource, Orchestration, task};
use tonic::Code;
use tonic::transport::Channel;

use super::harness::Server;

type Control = ControlClient<Channel>;
type Durable = Store<Orchestration>;

async fn remove(control: &mut Control, node: &str) {
    let request = RemoveNodeRequest {
        node_id: node.to_owned(),
        force: true,
    };
    control.remove_node(request).await.unwrap();
}

async fn shown(control: &mut Control) -> Cluster {
    let listed = control.list_clusters(ListClustersRequest::default()).await;
    listed.unwrap().into_inner().clusters.remove(0)
}

/// Returns a server whose list has this many entries, and an operator's client.
async fn with_list(entries: usize) -> (Server, Control) {
    let server = Server::start();
    let operator = server.join(&server.tokens().manager).await.unwrap();
    let channel = server.connect(Some(&operator)).await.unwrap();
    server.change_cluster(|cluster| {
        let list = (0..entries).map(|number| (format!("{number:025}"), <_>::default()));
        cluster.blacklisted_certificates.extend(list);
    });
    (server, ControlClient::new(channel))
}

fn open(directory: &tempfile::TempDir) -> Durable {
    let log = Journal::open_or_create(directory.path().join("state"), JournalOptions::default());
    Store::new(log.unwrap()).unwrap()
}

/// Regression: one transaction orphaned all tasks, and the log refused it. It also refused to delete a node that nearly filled it.
#[tokio::test]
async fn a_node_is_removed_whatever_it_and_its_tasks_weigh() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory);
    bootstrap(&store, &IdSource::new()).unwrap();
    let hostname = "x".repeat(TRANSACTION_BYTES_MAX - 100);
    let node = json!({ "id": "n", "status": { "state": "DOWN" }, "description": { "engine": { "engineVersion": hostname } } });
    let node: Node = from_value(node).unwrap();
    store.update(|tx| tx.create(node.clone())).unwrap();
    for number in 0..40 {
        let spec = json!({ "container": { "env": ["x".repeat(50_000)] } });
        let task = json!({ "id": number.to_string(), "nodeId": "n", "spec": spec, "status": { "state": "RUNNING" }, "desiredState": "RUNNING" });
        let task: Task = from_value(task).unwrap();
        store.update(|tx| tx.create(task.clone())).unwrap();
    }
    store.close();
    drop(store);

    let server = Stated::start(directory.path());
    let mut control = server.control().await;
    remove(&mut control, "n").await;
    let list = shown(&mut control).await.blacklisted_certificates;
    assert!(list.contains_key("n"));
    until("all tasks are orphaned", async || {
        let listed = control.list_tasks(ListTasksRequest::default()).await;
        let tasks = listed.unwrap().into_inner().tasks;
        (tasks.iter()).all(|one| task::state(one) == i32::from(TaskState::Orphaned))
    })
    .await;
}

/// A full list takes no further workers, so that their revocations stay in their records.
#[tokio::test]
async fn a_revocation_outside_of_the_list_is_in_force_and_shown() {
    let (server, mut control) = with_list(20_000).await;
    let worker = server.join(&server.tokens().worker).await.unwrap();
    let mut logs = LogBrokerClient::new(server.connect(Some(&worker)).await.unwrap());
    remove(&mut control, &worker.node).await;
    let refused = logs.listen_subscriptions(ListenSubscriptionsRequest {});
    let refused = refused.await.unwrap_err();
    assert!(refused.message().contains("was removed"), "{refused}");
    let expiry = shown(&mut control).await.blacklisted_certificates[&worker.node].expiry;

    let extension_id = format!("statehouse.revoked.{}", worker.node);
    let view = server.store.view();
    let record = view.find(Query::<Extension>::all()).next().unwrap();
    assert_eq!(
        (&record.id, &record.description),
        (&extension_id, &expiry.unwrap().to_string())
    );
    let removed = control.remove_extension(RemoveExtensionRequest { extension_id });
    assert_eq!(removed.await.unwrap_err().code(), Code::InvalidArgument);

    let operator = server.join(&server.tokens().manager).await.unwrap();
    remove(&mut control, &operator.node).await;
    let list = server.cluster().blacklisted_certificates;
    assert!(list.contains_key(&operator.node) && !list.contains_key(&worker.node));
}
