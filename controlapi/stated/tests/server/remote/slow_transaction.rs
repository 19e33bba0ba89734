//! A slow transaction delays only writers.

use std::future::pending;
use std::sync::mpsc;
use std::thread;

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::statehouse::RestoreRequest;
use controlapi_rpc::statehouse::store_client::StoreClient;
use proposer::Loopback;
use stated::bootstrap;
use stated::server::{self, Limits, Listeners, MonitoringPort, Remote, bind};
use stated_testing::worker::{Worker, certify, connect, update};
use stated_testing::{PATIENCE, create_config, until};
use store_core::{Query, Read as _, Store};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{Cluster, ListNodesRequest, TaskState};
use store_objects::{IdSource, Orchestration};
use tokio::runtime::Builder;
use tokio::time::timeout;
use tonic::transport::Endpoint;

use super::dispatcher::task;
use crate::monitoring::get_from;

/// Each request that waited for the writer lock blocked a worker of the runtime.
#[test]
fn a_server_with_one_worker_answers_while_every_kind_of_writer_waits() {
    let mut runtime = Builder::new_multi_thread();
    let runtime = runtime.worker_threads(1).enable_all().build().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("s");
    let store = Store::<Orchestration>::new(Loopback::new()).unwrap();
    bootstrap(&store, &IdSource::new()).unwrap();
    let (local, _file) = runtime.block_on(async { bind(&socket) }).unwrap();
    let remote = runtime
        .block_on(async { Remote::bind("127.0.0.1:0", None) })
        .unwrap();
    let monitoring = MonitoringPort::bind("127.0.0.1:0").unwrap();
    let (address, metrics) = (remote.address().to_owned(), monitoring.address().unwrap());
    let listeners = Listeners {
        local,
        remote: Some(remote),
        monitoring: Some(monitoring),
    };
    runtime.spawn(server::serve(
        store.clone(),
        listeners,
        pending(),
        Limits::default(),
    ));

    let clients = Builder::new_current_thread().enable_all().build().unwrap();
    clients.block_on(async {
        let local = Endpoint::from_shared(format!("unix://{}", socket.display()));
        let local = local.unwrap().connect().await.unwrap();
        let view = store.view();
        let root = view.find(Query::<Cluster>::all()).next().unwrap();
        let root = root.root_ca.clone().unwrap();
        let token = root.join_tokens.unwrap().worker;
        let stranger = connect(&address, &root.ca_cert, None).await.unwrap();
        let join = || {
            let (stranger, token) = (stranger.clone(), token.clone());
            async move { certify(stranger, &token, Availability::Active).await }
        };
        let node = join().await.unwrap();
        let channel = connect(&address, &root.ca_cert, Some(&node)).await.unwrap();
        let dispatcher = DispatcherClient::new(channel);
        let mut worker = Worker::open(dispatcher.clone(), "host", "").await.unwrap();
        store
            .update(|tx| tx.create(task("t1", &node.node)))
            .unwrap();
        let mut saved = Vec::new();
        store.save(&mut saved).unwrap();

        // Dropping the sender ends the transaction, also if the test fails.
        let (end, may_end) = mpsc::channel::<()>();
        let slow = store.clone();
        let (has_begun, begun) = mpsc::channel();
        thread::spawn(move || slow.update(|_| has_begun.send(()).map(|()| may_end.recv())));
        begun.recv().unwrap();
        let waiting = async |writers| {
            until("the writer waits", async || {
                store.stats().waiting_for_lock >= writers
            })
            .await;
        };

        // A loop's batch, the handlers of three services, and a restore.
        worker
            .report(vec![update("t1", TaskState::Running)])
            .await
            .unwrap();
        waiting(1).await;
        let mut control = ControlClient::new(local.clone());
        let mut writer = control.clone();
        let created =
            tokio::spawn(async move { writer.create_config(create_config("c", 1)).await });
        waiting(2).await;
        tokio::spawn(join());
        waiting(3).await;
        tokio::spawn(Worker::open(dispatcher, "other host", ""));
        waiting(4).await;
        let parts = tokio_stream::once(RestoreRequest { data: saved.into() });
        let restored = tokio::spawn(async move { StoreClient::new(local).restore(parts).await });
        waiting(5).await;

        let listed = timeout(PATIENCE, control.list_nodes(ListNodesRequest::default()));
        assert!(!listed.await.unwrap().unwrap().into_inner().nodes.is_empty());
        assert_eq!(
            get_from(&metrics.to_string(), "/metrics").0,
            "HTTP/1.1 200 OK"
        );
        drop(end);
        created.await.unwrap().unwrap();
        restored.await.unwrap().unwrap();
    });
}
