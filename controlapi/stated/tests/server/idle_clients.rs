//! Clients without a certificate take neither the files of the log nor the places of others.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use stated::server::root_certificate;
use stated_testing::worker::{Worker, certify, connect};
use stated_testing::{
    PATIENCE, Stated, command, create_config, is_linux_or_skip, socket_in, until,
};
use store_objects::wire::ListClustersRequest;
use store_objects::wire::node_spec::Availability;

const FILES: usize = 200;

fn is_answered(address: &str, path: &str) -> bool {
    let (mut stream, mut response) = (TcpStream::connect(address).unwrap(), String::new());
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n").is_ok()
        && stream.read_to_string(&mut response).is_ok()
        && response.starts_with("HTTP/1.0 200")
}

/// Regression: idle connections to `--listen-metrics` used up the files, and the server exited.
#[tokio::test]
async fn idle_connections_to_every_port_stop_nobody() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let stated = command(&directory.path().join("state"), &socket);
    let mut few_files = Command::new("sh");
    few_files
        .args(["-c", &format!(r#"ulimit -n {FILES}; exec "$@""#), "sh"])
        .arg(stated.get_program())
        .args(stated.get_args())
        .args(["metrics", "inspect", "remote"].map(|port| format!("--listen-{port}=127.0.0.1:0")));
    let server = Stated::start_by(few_files, socket);
    let mut control = server.control().await;
    let listed = control.list_clusters(ListClustersRequest::default()).await;
    let root = listed.unwrap().into_inner().clusters.remove(0).root_ca;
    let token = root.unwrap().join_tokens.unwrap().worker;
    let root = root_certificate(server.remote(), &token).await.unwrap();
    let page = server.inspect().unwrap().split_once('/').unwrap().0;

    let mut idle = Vec::new();
    for _ in 0..FILES / 2 {
        for address in [server.metrics(), page, server.remote()] {
            idle.push(TcpStream::connect(address).unwrap());
        }
    }
    until("metrics", async || {
        is_answered(server.metrics(), "/metrics")
    })
    .await;
    until("the page", async || is_answered(page, "/")).await;
    if is_linux_or_skip() {
        let open = std::fs::read_dir(format!("/proc/{}/fd", server.id()));
        let open = open.unwrap().count();
        assert!(open < FILES / 2 + 20, "{open} files are open");
    }

    let own = certify(server.channel().await, &token, Availability::Drain).await;
    let channel = connect(server.remote(), &root, Some(&own.unwrap())).await;
    let worker = Worker::open(DispatcherClient::new(channel.unwrap()), "w", "");
    worker.await.unwrap().heartbeat().await.unwrap();
    control.create_config(create_config("c", 1)).await.unwrap();
}
