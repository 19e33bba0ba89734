//! A server whose disk hangs says so, until the disk works again.

use std::io::{BufRead as _, BufReader};
use std::sync::Arc;

use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::statehouse::{FLUSH_OVERDUE_HEADER, StatusRequest};
use stated_testing::hanging_disk::HangingDisk;
use stated_testing::managers::{Host, start_on};
use stated_testing::{Stated, command, create, is_linux_or_skip, socket_in, until};
use tonic::Code;

use crate::monitoring::get;

/// Returns the addresses of the members whose disks hang, according to a server.
async fn hanging(server: &Stated) -> Vec<String> {
    let mut store = StoreClient::new(server.channel().await);
    let (headers, status, _) = store.status(StatusRequest {}).await.unwrap().into_parts();
    let ids = headers.get_all(FLUSH_OVERDUE_HEADER);
    let members = status
        .members
        .into_iter()
        .filter(|member| ids.iter().any(|id| *id == member.id));
    members.map(|member| member.address).collect()
}

async fn until_reported(server: &Stated) {
    until("it is not ready", async || {
        get(server, "/readyz").1.contains("the disk hangs")
    })
    .await;
    assert!(
        get(server, "/metrics")
            .1
            .contains("\nstore_flush_overdue 1\n")
    );
    // A restart would not help.
    assert_eq!(get(server, "/healthz").1, "ok\n");
}

async fn until_cleared(server: &Stated) {
    until("it is ready", async || get(server, "/readyz").1 == "ok\n").await;
    assert!(
        get(server, "/metrics")
            .1
            .contains("\nstore_flush_overdue 0\n")
    );
    assert!(hanging(server).await.is_empty());
}

#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_single_server_reports_its_disk() {
    if !is_linux_or_skip() {
        return;
    }
    let (directory, disk) = (tempfile::tempdir().unwrap(), HangingDisk::new());
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    disk.attach(command.args(["--listen-metrics", "127.0.0.1:0"]));
    let mut server = Stated::start_unread(command, socket);
    let mut control = server.control().await;
    disk.hang();
    let write = tokio::spawn(async move { control.create_service(create("web")).await });

    until_reported(&server).await;
    assert_eq!(hanging(&server).await.len(), 1);
    let mut log = BufReader::new(server.stderr()).lines();
    assert!(log.any(|line| line.unwrap().contains("the disk hangs")));
    disk.resume();
    write.await.unwrap().unwrap();
    until_cleared(&server).await;
}

/// Regression: the server only closed the connection, which clients report as `Unavailable`: nothing has changed.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_write_that_outlasts_the_shutdown_has_an_unknown_outcome() {
    if !is_linux_or_skip() {
        return;
    }
    let (directory, disk) = (tempfile::tempdir().unwrap(), HangingDisk::new());
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    disk.attach(command.args(["--drain-seconds", "1"]));
    let server = Stated::start_by(command, socket);
    let mut control = server.control().await;
    control.create_service(create("before")).await.unwrap();
    disk.hang();
    let write = tokio::spawn(async move { control.create_service(create("web")).await });
    until("a flush hangs", async || !hanging(&server).await.is_empty()).await;
    server.ask_to_end();
    let lost = write.await.unwrap().unwrap_err();
    assert_eq!(lost.code(), Code::DeadlineExceeded, "{lost}");
}

/// Nothing showed that only two managers stored the writes. When one of them stopped, the error was "only 2 of 3 members answer, but 2
/// are needed".
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_leader_hands_over_and_errors_name_its_disk() {
    if !is_linux_or_skip() {
        return;
    }
    let disk = HangingDisk::new();
    let [mut sick, second, mut third] =
        start_on([Host::Hanging(Arc::clone(&disk)), Host::Here, Host::Here]).await;
    let address = sick.server.remote().to_owned();
    let mut control = second.server.control().await;
    disk.hang();
    control.create_service(create("during")).await.unwrap();

    until_reported(&sick.server).await;
    until("another manager leads", async || {
        second
            .leader()
            .await
            .is_some_and(|leader| leader != address)
    })
    .await;
    until("the others know", async || {
        hanging(&second.server).await == [&*address]
    })
    .await;
    third.kill();
    let refused = control.create_service(create("refused")).await.unwrap_err();
    let text = refused.message();
    assert!(text.contains(&format!("the disk of {address}")), "{text}");
    assert!(
        text.contains(&format!("start {}", third.server.remote())),
        "{text}"
    );

    disk.resume();
    until_cleared(&sick.server).await;
    until("it has caught up", async || {
        sick.has_service("during").await
    })
    .await;
    sick.kill();
    let log = sick.log();
    assert!(log.contains("hangs; handing over"), "{log}");
}
