//! Invalid requests to a real server: each gets the right code, and a text that says what to do.

use std::future::poll_fn;
use std::time::Duration;

use futures_util::future::join_all;
use http_body_util::Full;
use stated_testing::{Stated, create, service};
use store_objects::wire::{
    Annotations, CreateServiceRequest, GetServiceRequest, UpdateServiceRequest, Version,
};
use tokio::time::{sleep, timeout};
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::codegen::{Bytes, Service as _};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

#[track_caller]
fn refused<T: std::fmt::Debug>(answer: Result<T, Status>, code: Code, text: &str) -> Status {
    let status = answer.unwrap_err();
    assert_eq!((status.code(), status.message()), (code, text));
    status
}

#[tokio::test]
async fn the_code_the_text_and_the_details_of_an_error_reach_the_client() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut client = server.control().await;
    let made = client
        .create_service(create("web"))
        .await
        .unwrap()
        .into_inner()
        .service
        .unwrap();
    let (id, version) = (made.id, made.meta.unwrap().version.unwrap());

    let taken = client.create_service(create("WEB")).await;
    let status = taken.unwrap_err();
    assert_eq!(status.code(), Code::AlreadyExists);
    assert_eq!(
        status.get_details_error_info().unwrap().metadata["holder"],
        id
    );

    let stale = UpdateServiceRequest {
        service_id: id,
        service_version: Some(Version {
            index: version.index - 1,
        }),
        spec: Some(service("web")),
        rollback: 0,
    };
    let status = client.update_service(stale).await.unwrap_err();
    assert_eq!(status.code(), Code::Aborted);
    let info = status.get_details_error_info().unwrap();
    assert_eq!(
        (info.reason.as_str(), &info.metadata["stored"]),
        ("VERSION_CONFLICT", &version.index.to_string())
    );

    let empty = client.create_service(CreateServiceRequest::default()).await;
    let status = refused(
        empty,
        Code::InvalidArgument,
        "invalid argument; spec: must be given",
    );
    assert_eq!(
        status.get_details_bad_request().unwrap().field_violations[0].field,
        "spec"
    );
}

#[tokio::test]
async fn requests_that_are_too_large_are_errors() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut client = server.control().await;
    let labelled = |bytes: usize| {
        let mut spec = service("large");
        let labels = [("padding".to_owned(), "x".repeat(bytes))].into();
        spec.annotations = Some(Annotations {
            name: "large".to_owned(),
            labels,
            ..Annotations::default()
        });
        CreateServiceRequest { spec: Some(spec) }
    };
    let request = labelled(5 << 20);
    let bytes = prost::Message::encoded_len(&request);
    let text = format!("grpc: received message larger than max ({bytes} vs. 4194304)");
    refused(
        client.create_service(request).await,
        Code::ResourceExhausted,
        &text,
    );

    let status = client.create_service(labelled(2 << 20)).await.unwrap_err();
    assert_eq!(status.code(), Code::ResourceExhausted, "{status:?}");
    let text = "raft: raft message is too large and can't be sent; service \"large\" has ";
    assert!(status.message().starts_with(text), "{}", status.message());

    // The server still works.
    client.create_service(labelled(1 << 20)).await.unwrap();
}

/// Regression: 4 MB of empty entries took 400 MiB once they were decoded.
#[tokio::test]
async fn entries_are_counted_before_a_request_is_decoded() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start_with(directory.path(), &[("STATED_RECEIVE_MIB_MAX", "4")]);
    let mut channel = server.channel().await;
    for (method, entry, entries, is_refused) in [
        ("Dispatcher/UpdateTaskStatus", b"\x1a\0", 1 << 17, false),
        ("Dispatcher/UpdateTaskStatus", b"\x1a\0", 1 << 20, true),
        ("Watch/Watch", b"\x0a\0", 1 << 20, true),
    ] {
        let length = u32::try_from(2 * entries).unwrap().to_be_bytes();
        let body = Bytes::from([&[0][..], &length, &entry.repeat(entries)].concat());
        let request = Request::post(format!("http://server/docker.swarmkit.v1.{method}"))
            .header("content-type", "application/grpc")
            .body(Body::new(Full::new(body)));
        poll_fn(|context| channel.poll_ready(context))
            .await
            .unwrap();
        let answer = channel.call(request.unwrap()).await.unwrap();
        let status = Status::from_header_map(answer.headers()).unwrap();
        let is_too_long = status.message().contains("more than 131072 entries");
        assert_eq!(is_too_long, is_refused, "{method}: {status}");
    }
}

#[tokio::test]
async fn the_error_for_an_unknown_method_names_it() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut grpc = tonic::client::Grpc::new(server.channel().await);
    grpc.ready().await.unwrap();
    let codec = tonic_prost::ProstCodec::<GetServiceRequest, GetServiceRequest>::default();
    let path =
        tonic::codegen::http::uri::PathAndQuery::from_static("/docker.swarmkit.v1.Control/Fly");
    let answer = grpc
        .unary(
            tonic::Request::new(GetServiceRequest::default()),
            path,
            codec,
        )
        .await;
    refused(
        answer,
        Code::Unimplemented,
        "unknown method Fly for service docker.swarmkit.v1.Control",
    );
}

/// Most clients also end a request themselves, so this one speaks plain HTTP/2.
#[tokio::test]
async fn a_request_ends_at_its_deadline() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let socket = tokio::net::UnixStream::connect(server.socket()).await;
    let (mut client, connection) = h2::client::handshake(socket.unwrap()).await.unwrap();
    tokio::spawn(connection);
    let request = hyper::Request::post("http://localhost/docker.swarmkit.v1.Control/CreateService");
    let request = request.header("grpc-timeout", "20m").body(()).unwrap();
    let (response, _never_sent) = client.send_request(request, false).unwrap();
    let status = Status::from_header_map(response.await.unwrap().headers()).unwrap();
    assert_eq!(status.code(), Code::DeadlineExceeded);
    assert!(status.message().starts_with("Timeout expired"), "{status}");
}

/// Regression: the server closed a connection with more than 20 cancelled requests that it had not read yet. The clients of a follower
/// share a connection to the leader, so the timeouts of one client failed the writes of all clients.
#[tokio::test]
async fn cancelled_requests_do_not_end_the_others_of_their_connection() {
    const SENDING: Duration = Duration::from_millis(100);
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut patient = server.control().await;
    patient.create_service(create("first")).await.unwrap();
    server.pause();
    let writes = (0..1_000).map(|number| {
        let mut hasty = patient.clone();
        async move { hasty.create_service(create(&format!("s{number}"))).await }
    });
    let mut cancelling = Box::pin(join_all(writes));
    let stalling = async {
        // The first poll begins all requests, which takes a busy machine longer than the timeout.
        for _ in 0..2 {
            timeout(SENDING, &mut cancelling).await.unwrap_err();
        }
        drop(cancelling);
        sleep(SENDING).await;
        server.resume();
    };
    let (created, ()) = tokio::join!(patient.create_service(create("last")), stalling);
    created.unwrap();
}
