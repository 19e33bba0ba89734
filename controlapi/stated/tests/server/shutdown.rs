//! On a signal, the server finishes running requests, ends watches, removes its socket and exits with 0.

use std::os::unix::net::UnixStream;
use std::time::Instant;

use controlapi_rpc::health_client::HealthClient as SwarmkitHealthClient;
use stated_testing::{PATIENCE, Stated, command, create, socket_in};
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{self, ListServicesRequest, WatchRequest};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;
use tonic_types::StatusExt as _;

#[tokio::test]
async fn a_signal_shuts_the_server_down_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let mut server = Stated::start(directory.path());
    let mut client = server.control().await;
    let made = client
        .create_service(create("web"))
        .await
        .unwrap()
        .into_inner()
        .service
        .unwrap();
    let entry = WatchEntry {
        kind: "service".to_owned(),
        action: 7,
        filters: Vec::new(),
    };
    let request = WatchRequest {
        entries: vec![entry],
        ..WatchRequest::default()
    };
    let mut watch = server
        .watch()
        .await
        .watch(request)
        .await
        .unwrap()
        .into_inner();
    watch
        .message()
        .await
        .unwrap()
        .expect("the first message is empty");

    let asked = Instant::now();
    server.ask_to_end();
    let status = timeout(PATIENCE, watch.message())
        .await
        .expect("the watch ends")
        .unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status:?}");
    assert!(
        status
            .message()
            .starts_with("the watch ended: the server is shutting down; resume it from version ")
    );
    // The control loops commit, too.
    let version = made.meta.unwrap().version.unwrap().index;
    let details = status.get_details_error_info().unwrap();
    assert!(details.metadata["resume_from"].parse::<u64>().unwrap() >= version);

    // Open connections do not delay the shutdown.
    let socket = server.socket().to_owned();
    assert_eq!(server.ended().code(), Some(0));
    assert!(!socket.exists());
    assert!(asked.elapsed() < PATIENCE);

    let server = Stated::start(directory.path());
    let services = server
        .control()
        .await
        .list_services(ListServicesRequest::default())
        .await
        .unwrap();
    assert_eq!(services.into_inner().services, [made]);
}

/// Regression: a client that had connected and said nothing delayed the exit by `--drain-seconds`.
#[test]
fn idle_connections_do_not_delay_the_exit() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    // Neither of the two limits may end the connection.
    command.args(["--drain-seconds", "3600", "--greeting-seconds", "3600"]);
    let mut server = Stated::start_by(command, socket);
    let _silent = UnixStream::connect(server.socket()).unwrap();
    server.ask_to_end();
    assert_eq!(server.ended().code(), Some(0));
}

/// Regression: a full pipe for its log blocked all threads of the server.
#[tokio::test]
async fn the_server_answers_and_exits_while_nobody_reads_its_log() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    command.args(["--log", "trace"]);
    let mut server = Stated::start_unread(command, socket);
    let mut client = server.control().await;
    // Their lines fill the pipe many times over.
    for _ in 0..500 {
        let request = client.list_services(ListServicesRequest::default());
        timeout(PATIENCE, request).await.unwrap().unwrap();
    }
    server.ask_to_end();
    let ended = spawn_blocking(move || server.ended());
    let ended = timeout(PATIENCE, ended).await.expect("it ends").unwrap();
    assert_eq!(ended.code(), Some(0));
}

#[tokio::test]
async fn the_server_supports_health_checks_and_reflection() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut health = HealthClient::new(server.channel().await);
    let services = reflected_services(&server).await;
    for service in services
        .iter()
        .map(String::as_str)
        .chain(["", "ControlAPI"])
    {
        let answer = health
            .check(HealthCheckRequest {
                service: service.to_owned(),
            })
            .await
            .unwrap();
        assert_eq!(
            answer.into_inner().status(),
            ServingStatus::Serving,
            "{service:?}"
        );
    }
    let unknown = health
        .check(HealthCheckRequest {
            service: "Unknown".to_owned(),
        })
        .await
        .unwrap_err();
    assert_eq!(unknown.code(), Code::NotFound);

    let mut health = SwarmkitHealthClient::new(server.channel().await);
    let mut check = async |service: &str| {
        let request = wire::HealthCheckRequest {
            service: service.to_owned(),
        };
        health.check(request).await
    };
    for service in ["", "ControlAPI"] {
        let status = check(service).await.unwrap().into_inner().status();
        assert_eq!(status, wire::health_check_response::ServingStatus::Serving);
    }
    let unknown = check("Raft").await.unwrap_err();
    assert_eq!(
        (unknown.code(), unknown.message()),
        (Code::NotFound, "unknown service")
    );

    for service in [
        "docker.swarmkit.v1.CA",
        "docker.swarmkit.v1.Health",
        "docker.swarmkit.v1.Control",
        "docker.swarmkit.v1.Watch",
        "grpc.health.v1.Health",
    ] {
        assert!(services.iter().any(|name| name == service), "{services:?}");
    }
}

/// Returns the services that a server lists by reflection.
async fn reflected_services(server: &Stated) -> Vec<String> {
    let request = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    };
    let mut client = ServerReflectionClient::new(server.channel().await);
    let answers = client
        .server_reflection_info(tokio_stream::once(request))
        .await
        .expect("it reflects");
    let answer = answers
        .into_inner()
        .message()
        .await
        .expect("it answers")
        .expect("once");
    match answer.message_response {
        Some(MessageResponse::ListServicesResponse(list)) => list
            .service
            .into_iter()
            .map(|service| service.name)
            .collect(),
        other => panic!("{other:?} is not a list of services"),
    }
}
