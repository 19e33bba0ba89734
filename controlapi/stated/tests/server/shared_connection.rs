//! All clients of a follower share its connections to the leader. Nothing that one client does there may fail the requests of another.
//!
//! `STREAMS` is the number of streams of each kind that end in each way; `cargo xtask verify managers` sets it.

mod bystanders;
mod streams;

use std::time::Duration;

use controlapi_rpc::logs_client::LogsClient;
use futures_util::future::{select_all, try_join_all};
use h2::client::SendRequest;
use hyper::Request;
use stated_testing::managers::{Host, Manager, are_complete, start_steady, tokens};
use stated_testing::{PATIENCE, create_config, until};
use store_objects::wire::{LogSelector, LogSubscriptionOptions, SubscribeLogsRequest};
use tonic::codegen::Bytes;
use tonic::transport::Endpoint;
use tonic::{Code, Status};

use self::bystanders::Bystanders;
use self::streams::{ENDS, End, KINDS, Kind, Noise};

const REMOVE: &str = "http://localhost/docker.swarmkit.v1.Control/RemoveConfig";

/// Regression: the empty frame that ends an engine's stream of logs was forwarded, and the leader closed the connection after 100.
#[tokio::test]
#[ignore = "takes long: cargo xtask ci ignored"]
async fn no_stream_disturbs_the_other_clients_of_a_follower() {
    let count = std::env::var("STREAMS").map_or(20, |count| count.parse().unwrap());
    let [_leader, follower, _third] = &start_steady().await;
    let mut bystanders = Bystanders::start(follower).await;
    let mut noise = Noise::new(follower, bystanders.subscription()).await;
    for kind in KINDS {
        for end in ENDS {
            let is_regression = (kind, end) == (Kind::ClientStream, End::Normal);
            let count = if is_regression { count.max(110) } else { count };
            eprintln!("{count} of {kind:?} end as {end:?}");
            bystanders.work_during(noise.make(kind, end, count)).await;
        }
    }
}

/// A connection has room for 1 024 streams, and a window of 64 KiB for each.
#[tokio::test]
#[ignore = "takes long: cargo xtask ci ignored"]
async fn a_client_that_reads_none_of_its_many_streams_blocks_nobody() {
    let [_leader, follower, _third] = &start_steady().await;
    let mut bystanders = Bystanders::start(follower).await;
    let mut unread = Vec::new();
    for _ in 0..2 {
        let client = LogsClient::new(follower.server.channel().await);
        let subscribe = async |_| {
            client
                .clone()
                .subscribe_logs(subscription("none", true))
                .await
        };
        unread.push(try_join_all((0..550).map(subscribe)).await.unwrap());
    }
    let logs = bystanders.more_logs(follower).await;
    assert!(logs.flood(Duration::from_millis(300)).await);
    bystanders.work_during(async {}).await;
    drop((logs, unread));
    bystanders.work_during(async {}).await;
}

/// Regression: the leader disconnected the follower as a client that does not read, and with it all subscribers of that follower.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_leader_without_memory_for_responses_ends_only_the_unread_stream() {
    let mut leader = Manager::steady(Host::Here, None);
    leader.kill();
    leader.arguments.push("--send-mib-max=1".to_owned());
    leader.start_again();
    let token = tokens(&leader).await.manager;
    let follower = &Manager::steady(Host::Here, Some((&leader, &token)));
    until("both have a vote", async || {
        let nodes = follower.nodes().await;
        nodes.is_ok_and(|nodes| are_complete(&nodes, 2))
    })
    .await;
    let mut bystanders = Bystanders::start(follower).await;
    // The leader holds two lines of each stream.
    let mut all = Vec::new();
    for _ in 0..12 {
        all.push(bystanders.more_logs(follower).await);
    }
    let mut ended = 0;
    let flooding = async {
        let floods = all.iter().map(|logs| Box::pin(logs.flood(PATIENCE)));
        let has_waited;
        (has_waited, ended, _) = select_all(floods).await;
        assert!(!has_waited);
    };
    bystanders.work_during(flooding).await;
    assert_eq!(all.remove(ended).status().await.code(), Code::Unavailable);
}

/// Regression: after a request without a path, the follower could forward nothing any more.
#[tokio::test]
async fn odd_and_large_requests_disturb_nobody() {
    let [_leader, follower, _third] = &start_steady().await;
    let mut bystanders = Bystanders::start(follower).await;
    let client = plain_client(follower).await;
    let requests = async {
        let status = call(&client, Request::connect("localhost:1")).await;
        assert_eq!(status.unwrap().code(), Code::Unimplemented);
        let status = call(&client, Request::head(REMOVE)).await;
        assert_eq!(status.unwrap().code(), Code::NotFound);
        // HPACK needs 26 bits for this byte. Some of these headers are too large only with those that the follower adds.
        let mut answered = Vec::new();
        for bytes in (15_800..16_200).step_by(40) {
            let request = Request::post(REMOVE).header("filler", vec![0xff; bytes]);
            answered.push(call(&plain_client(follower).await, request).await.is_some());
        }
        assert!(answered[0] && !answered[9], "{answered:?}");
        let mut control = follower.server.control().await;
        let created = control.create_config(create_config("large", 1_000_000));
        let spec = created.await.unwrap().into_inner().config.unwrap().spec;
        assert_eq!(spec.unwrap().data.len(), 1_000_000);
    };
    bystanders.work_during(requests).await;
}

/// Regression: such a write ended as `Cancelled`, which means that nothing was changed, or the follower blamed a lost leader.
#[tokio::test]
async fn a_write_through_a_follower_says_that_its_deadline_has_passed() {
    let [leader, follower, third] = &mut start_steady().await;
    let client = plain_client(follower).await;
    let remove = |timeout| {
        call(
            &client,
            Request::post(REMOVE).header("grpc-timeout", timeout),
        )
    };
    assert_eq!(remove("1M").await.unwrap().code(), Code::NotFound);
    // Now nobody can answer.
    third.kill();
    leader.server.pause();
    for timeout in ["1n", "100u", "1m", "50m"] {
        let status = remove(timeout).await.unwrap();
        assert_eq!(status.code(), Code::DeadlineExceeded, "{timeout}: {status}");
        assert!(status.message().starts_with("Timeout expired"), "{status}");
    }
}

fn subscription(node: &str, follow: bool) -> SubscribeLogsRequest {
    SubscribeLogsRequest {
        selector: Some(LogSelector {
            node_ids: vec![node.to_owned()],
            task_ids: Vec::new(),
            service_ids: Vec::new(),
        }),
        options: Some(LogSubscriptionOptions {
            follow,
            ..LogSubscriptionOptions::default()
        }),
    }
}

fn socket(manager: &Manager) -> Endpoint {
    let address = format!("unix://{}", manager.server.socket().display());
    Endpoint::try_from(address).unwrap()
}

async fn plain_client(manager: &Manager) -> SendRequest<Bytes> {
    let socket = tokio::net::UnixStream::connect(manager.server.socket()).await;
    let (client, connection) = h2::client::handshake(socket.unwrap()).await.unwrap();
    tokio::spawn(connection);
    client
}

/// Sends a request that names a missing config. Returns the status, if the headers of the response have one.
async fn call(client: &SendRequest<Bytes>, head: hyper::http::request::Builder) -> Option<Status> {
    let mut client = client.clone().ready().await.unwrap();
    let (response, mut body) = client.send_request(head.body(()).unwrap(), false).unwrap();
    let message = Bytes::from_static(b"\0\0\0\0\x03\n\x01x");
    body.send_data(message, true).unwrap();
    Status::from_header_map(response.await.ok()?.headers())
}
