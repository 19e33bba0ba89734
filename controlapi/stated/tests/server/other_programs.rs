//! What a manager tells engines and Docker's managers, and what it makes of their answers.

use std::time::SystemTime;

use controlapi_authority::Issuer;
use controlapi_rpc::ca_server::CaServer;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::node_ca_server::NodeCaServer;
use proposer::Loopback;
use serde_json::json;
use stated::server::root_certificate;
use stated::{CaService, NodeCaService, bootstrap, shutdown};
use stated_testing::docker::fake_engine;
use stated_testing::managers::{Host, Manager, tokens};
use stated_testing::worker::{Worker, certify, connect};
use stated_testing::{PATIENCE, is_linux_or_skip, until_blocking};
use store_core::{Query, Read as _, Store};
use store_objects::IdSource;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{Cluster, Node};
use tokio::net::TcpSocket;
use tokio::time::timeout;
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Identity, Server, ServerTlsConfig};

use crate::cluster::refused;

/// Regression: the server tried for 30 seconds, and left a manager without a name in that swarm.
#[tokio::test(flavor = "multi_thread")]
async fn joining_a_docker_swarm_fails_before_it_creates_a_node() {
    let store = Store::new(Loopback::new()).unwrap();
    bootstrap(&store, &IdSource::new()).unwrap();
    let cluster = store
        .view()
        .find(Query::<Cluster>::all())
        .next()
        .cloned()
        .unwrap();
    let root = cluster.root_ca.clone().unwrap();
    let own = Issuer::of(&cluster)
        .unwrap()
        .issue_own("n1", &root.ca_cert, SystemTime::now())
        .unwrap();
    let listener = TcpIncoming::bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (_trigger, shutdown) = shutdown();
    // Like Docker's manager, it has SwarmKit's services and none of ours.
    let tls = ServerTlsConfig::new().identity(Identity::from_pem(own.certificates, own.key));
    let swarm = Server::builder()
        .tls_config(tls)
        .unwrap()
        .add_service(CaServer::new(CaService::new(store.clone())))
        .add_service(NodeCaServer::new(NodeCaService::new(
            store.clone(),
            shutdown,
        )));
    tokio::spawn(swarm.serve_with_incoming(listener));

    let (directory, token) = (
        tempfile::tempdir().unwrap(),
        root.join_tokens.unwrap().manager,
    );
    let arguments = [
        "--listen-remote",
        "127.0.0.1:0",
        "--join",
        &address,
        &stated_testing::with_token(&token),
    ];
    let (code, text) = refused(directory.path(), &arguments);
    assert!(
        code == Some(5) && text.contains("is Docker's own"),
        "{text}"
    );
    assert_eq!(store.view().len::<Node>(), 0);
}

/// Regression: engines repeat a failed exchange of gossip only with an IP address.
#[tokio::test]
async fn a_session_has_the_ip_address_of_a_manager_with_a_name() {
    if !is_linux_or_skip() {
        return;
    }
    // The name stands for 127.0.0.1 alone. Linux lets the server listen on the port of this socket, but gives it to nobody else.
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.set_reuseaddr(true).unwrap();
    reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = reserved.local_addr().unwrap().to_string();
    let name = address.replace("127.0.0.1", "localhost");
    let mut manager = Manager::start(Host::Here, None);
    manager.kill();
    manager.arguments = vec![
        format!("--listen-remote={address}"),
        format!("--advertise={name}"),
    ];
    manager.start_again();
    let token = tokens(&manager).await.worker;
    let root = root_certificate(&address, &token).await.unwrap();
    let anonymous = connect(&address, &root, None).await.unwrap();
    let own = certify(anonymous, &token, Availability::Active)
        .await
        .unwrap();
    let channel = connect(&address, &root, Some(&own)).await.unwrap();
    let mut worker = Worker::open(DispatcherClient::new(channel), "worker", "")
        .await
        .unwrap();
    while !worker
        .session
        .managers
        .iter()
        .map(|manager| &manager.peer.as_ref().unwrap().addr)
        .eq([&name, &address])
    {
        let next = timeout(PATIENCE, worker.messages.message()).await;
        worker.session = next.unwrap().unwrap().unwrap();
    }
}

/// Regression: the manager passed over such an engine in silence.
#[test]
fn the_error_of_an_engine_that_is_no_node_is_logged() {
    let mut manager = Manager::start(Host::Here, None);
    let swarm = json!({ "LocalNodeState": "error", "Error": "certificate has expired" });
    let engine = fake_engine(&manager.directory.path().join("engine.sock"), &swarm);
    manager.kill();
    manager.arguments.extend(["--engine".to_owned(), engine]);
    manager.start_again();
    until_blocking("the error is logged", || {
        manager.server.logged().contains("certificate has expired")
    });
}
