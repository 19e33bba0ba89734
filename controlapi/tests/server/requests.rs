//! Invalid requests to a real server: each gets the right code, and a text that says what to do.

use std::time::Duration;

use control_testing::{Stated, create, service};
use futures_util::future::join_all;
use store_objects::wire::{
    Annotations, CreateServiceRequest, GetServiceRequest, RemoveServiceRequest,
    UpdateServiceRequest, Version,
};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

#[track_caller]
fn refused<T: std::fmt::Debug>(answer: Result<T, Status>, code: Code, text: &str) -> Status {
    let status = answer.unwrap_err();
    assert_eq!((status.code(), status.message()), (code, text));
    status
}

#[tokio::test]
async fn errors_name_the_problem() {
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
    let text = format!(
        "name conflicts with an existing object: service WEB already exists; service {id} has that name"
    );
    let status = refused(taken, Code::AlreadyExists, &text);
    assert_eq!(
        status.get_details_error_info().unwrap().metadata["holder"],
        id
    );

    let update = |seen| UpdateServiceRequest {
        service_id: id.clone(),
        service_version: Some(Version { index: seen }),
        spec: Some(service("web")),
        rollback: 0,
    };
    let stale = client.update_service(update(version.index - 1)).await;
    let text = format!(
        "update out of sequence; service {id} has version {}, the update was made from version {}: read it again and \
         repeat the change",
        version.index,
        version.index - 1
    );
    let status = refused(stale, Code::Aborted, &text);
    let info = status.get_details_error_info().unwrap();
    assert_eq!(
        (info.reason.as_str(), &info.metadata["stored"]),
        ("VERSION_CONFLICT", &version.index.to_string())
    );
    client.update_service(update(version.index)).await.unwrap();

    let unknown = GetServiceRequest {
        service_id: "nope".to_owned(),
        insert_defaults: false,
    };
    refused(
        client.get_service(unknown).await,
        Code::NotFound,
        "service nope not found",
    );
    let unknown = RemoveServiceRequest {
        service_id: "nope".to_owned(),
    };
    refused(
        client.remove_service(unknown).await,
        Code::NotFound,
        "service nope not found",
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
    let text = "raft: raft message is too large and can't be sent; the transaction has ";
    assert!(status.message().starts_with(text), "{}", status.message());

    // The server still works.
    client.create_service(labelled(1 << 20)).await.unwrap();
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
