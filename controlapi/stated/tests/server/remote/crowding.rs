//! Managers and operators get in while other clients fill the limits.

use std::error::Error as _;
use std::future::poll_fn;
use std::iter::successors;

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::log_broker_client::LogBrokerClient;
use controlapi_rpc::watch_client::WatchClient;
use http_body::Frame;
use http_body_util::{Full, StreamBody};
use prost::Message as _;
use stated::server::root_certificate;
use stated_testing::managers::{Host, Manager, tokens};
use stated_testing::worker::{Worker, certify, connect};
use stated_testing::{PATIENCE, create_config, until};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    ListenSubscriptionsRequest, LogMessage, PublishLogsMessage, WatchRequest,
};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_stream::pending;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::codegen::{Bytes, Service as _};
use tonic::transport::Endpoint;
use tonic::{Code, Status};

use super::harness::{Server, restart, until_writable};

/// Regression: when workers had filled `--connections-max`, followers could not write through the leader, and further workers hung.
#[tokio::test]
async fn workers_cannot_lock_out_managers_and_operators() {
    let mut leader = Manager::start(Host::Here, None);
    restart(&mut leader, |command| {
        command.args(["--connections-max=2", "--requests-max=3"])
    });
    let (address, tokens) = (leader.server.remote(), tokens(&leader).await);
    let root = root_certificate(address, &tokens.worker).await.unwrap();
    let join = async |token: &str| {
        let own = certify(leader.server.channel().await, token, Availability::Drain).await;
        connect(address, &root, Some(&own.unwrap())).await.unwrap()
    };
    let open =
        async || Worker::open(DispatcherClient::new(join(&tokens.worker).await), "w", "").await;
    let mut follower = Manager::start(Host::Here, Some((&leader, &tokens.manager)));
    // Unlike a session, this stream needs no heartbeats, and survives an election.
    let mut streams = Vec::new();
    for _ in 0..2 {
        let mut client = LogBrokerClient::new(join(&tokens.worker).await);
        streams.push(
            client
                .listen_subscriptions(ListenSubscriptionsRequest {})
                .await
                .unwrap(),
        );
    }
    let refused = timeout(PATIENCE, open()).await.unwrap().err().unwrap();
    assert_eq!(refused.code(), Code::Unavailable);
    assert!(refused.message().contains("--connections-max"), "{refused}");

    // More connections than the server keeps open. They never start TLS.
    let mut silent = Vec::new();
    for _ in 0..550 {
        silent.push(TcpStream::connect(address).await.unwrap());
    }
    let operator = join(&tokens.manager).await;
    let entry = WatchEntry {
        kind: "service".to_owned(),
        action: 7,
        filters: Vec::new(),
    };
    let watch = WatchRequest {
        entries: vec![entry],
        ..WatchRequest::default()
    };
    // Together with the workers' streams, this would fill `--requests-max`.
    let _watch = WatchClient::new(operator.clone())
        .watch(watch)
        .await
        .unwrap();
    ControlClient::new(operator)
        .create_config(create_config("c", 1))
        .await
        .unwrap();

    restart(&mut follower, |command| command);
    until_writable(&follower.server).await;
    drop(streams);
    until("a worker gets a free connection", async || {
        open().await.is_ok()
    })
    .await;
}

/// Regression: the streams of 2 700 workers filled the default of `--requests-max`, and then their heartbeats failed.
#[tokio::test]
async fn the_streams_of_workers_leave_room_for_their_requests() {
    let mut manager = Manager::start(Host::Here, None);
    restart(&mut manager, |command| {
        command.args(["--workers-max=3", "--requests-max=2"])
    });
    until_writable(&manager.server).await;
    let (address, token) = (manager.server.remote(), tokens(&manager).await.worker);
    let root = root_certificate(address, &token).await.unwrap();
    let mut workers = Vec::new();
    for number in 1..=4 {
        let own = certify(manager.server.channel().await, &token, Availability::Drain).await;
        let channel = connect(address, &root, Some(&own.unwrap())).await.unwrap();
        match Worker::open(DispatcherClient::new(channel), "w", "").await {
            Ok(mut worker) => {
                let assignments = worker.assignments().await.unwrap();
                worker.heartbeat().await.unwrap();
                workers.push((worker, assignments));
            }
            Err(refused) => assert!(
                number == 4 && refused.message().contains("--workers-max"),
                "{refused}"
            ),
        }
    }
    assert_eq!(workers.len(), 3);
}

/// Regression: unread responses filled the window of the follower's connection to the leader, which all its clients share.
#[tokio::test]
async fn a_client_that_does_not_read_does_not_block_a_follower() {
    let leader = Manager::start(Host::Here, None);
    let follower = Manager::start(Host::Here, Some((&leader, &tokens(&leader).await.manager)));
    let endpoint = Endpoint::from_shared(format!("unix://{}", follower.server.socket().display()));
    let mut silent = endpoint
        .unwrap()
        .initial_stream_window_size(1)
        .connect()
        .await
        .unwrap();
    let mut unread = Vec::new();
    for number in 0..8 {
        let message = create_config(&number.to_string(), 900_000).encode_to_vec();
        let length = u32::try_from(message.len()).unwrap().to_be_bytes();
        let body = Bytes::from([&[0][..], &length, &message].concat());
        let request = Request::post("http://server/docker.swarmkit.v1.Control/CreateConfig")
            .header("content-type", "application/grpc")
            .body(Body::new(Full::new(body)));
        poll_fn(|context| silent.poll_ready(context)).await.unwrap();
        unread.push(silent.call(request.unwrap()).await.unwrap());
    }
    until_writable(&follower.server).await;
}

/// Regression: clients without a certificate counted as workers, and kept their places with requests that never arrived.
#[tokio::test]
async fn clients_without_a_certificate_take_nothing_from_workers() {
    let mut manager = Manager::start(Host::Here, None);
    restart(&mut manager, |command| {
        command.args([
            "--workers-max=1",
            "--requests-max=2",
            "--receive-seconds=600",
        ])
    });
    until_writable(&manager.server).await;
    let (address, token) = (manager.server.remote(), tokens(&manager).await.worker);
    let root = root_certificate(address, &token).await.unwrap();
    let mut stranger = connect(address, &root, None).await.unwrap();
    let mut calls = JoinSet::new();
    for _ in 0..3 {
        let never = StreamBody::new(pending::<Result<Frame<Bytes>, Status>>());
        let request = Request::post("https://server/docker.swarmkit.v1.CA/GetRootCACertificate")
            .header("content-type", "application/grpc")
            .body(Body::new(never));
        poll_fn(|context| stranger.poll_ready(context))
            .await
            .unwrap();
        calls.spawn(stranger.call(request.unwrap()));
    }
    let refused = calls.join_next().await.unwrap().unwrap().unwrap();
    let refused = Status::from_header_map(refused.headers()).unwrap();
    assert!(refused.message().contains("--requests-max"), "{refused}");

    let own = certify(manager.server.channel().await, &token, Availability::Drain).await;
    let channel = connect(address, &root, Some(&own.unwrap())).await.unwrap();
    let worker = Worker::open(DispatcherClient::new(channel), "w", "");
    worker.await.unwrap().heartbeat().await.unwrap();
}

/// Regression: a message of a stream could have any number of entries.
#[tokio::test]
async fn the_entries_in_a_message_of_a_stream_are_limited() {
    let server = Server::start();
    let worker = server.join(&server.tokens().worker).await.unwrap();
    let mut logs = LogBrokerClient::new(server.connect(Some(&worker)).await.unwrap());
    let message = PublishLogsMessage {
        messages: vec![LogMessage::default(); 9_000],
        ..PublishLogsMessage::default()
    };
    let refused = logs.publish_logs(tokio_stream::once(message)).await;
    let refused = refused.unwrap_err();
    assert!(refused.message().contains("8192 entries"), "{refused}");
}

/// Resets that a client does not read use memory, so only a client that we know may cause any number of them.
#[tokio::test]
async fn invalid_streams_close_only_a_connection_without_a_certificate() {
    let server = Server::start();
    let worker = server.join(&server.tokens().worker).await.unwrap();
    for (credentials, closes) in [(None, true), (Some(&worker), false)] {
        let mut channel = server.connect(credentials).await.unwrap();
        let mut has_closed = false;
        for _ in 0..1_030 {
            // The request has no body, although it announces one.
            let request = Request::post("/grpc.health.v1.Health/Check").header("content-length", 5);
            poll_fn(|context| channel.poll_ready(context))
                .await
                .unwrap();
            let error = channel
                .call(request.body(Body::empty()).unwrap())
                .await
                .unwrap_err();
            let mut causes = successors(error.source(), |&cause| cause.source());
            let cause = causes.find_map(|cause| cause.downcast_ref::<h2::Error>());
            has_closed |= !cause.is_some_and(h2::Error::is_reset);
        }
        assert_eq!(has_closed, closes);
    }
}
