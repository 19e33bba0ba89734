//! Limits on all clients together: no client can stop the server.

use std::future::poll_fn;
use std::io::{ErrorKind, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::pin::Pin;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use crate::frames;
use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::watch_client::WatchClient;
use http_body::Frame;
use prost::Message as _;
use stated_testing::{
    PATIENCE, Stated, command, create_config, is_linux_or_skip, socket_in, until,
};
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    Annotations, ConfigSpec, CreateConfigRequest, GetConfigRequest, ListConfigsRequest,
    ListServicesRequest, WatchRequest,
};
use tokio::task::{JoinHandle, JoinSet, yield_now};
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::codegen::{Bytes, Service as _};
use tonic::{Code, Status};

/// Starts a server with additional options.
fn limited(directory: &Path, options: &[&str]) -> Stated {
    let socket = socket_in(directory);
    let mut command = command(&directory.join("state"), &socket);
    command.args(options);
    Stated::start_by(command, socket)
}

/// Returns a request that is below the size limit, but large enough to need a memory reservation.
fn large(name: &str) -> CreateConfigRequest {
    CreateConfigRequest {
        spec: Some(ConfigSpec {
            annotations: Some(Annotations {
                name: name.to_owned(),
                ..Annotations::default()
            }),
            data: vec![b'x'; 400_000],
            ..ConfigSpec::default()
        }),
    }
}

/// Announces a message of 4 MiB, but sends only a part of it.
struct Unfinished {
    chunks: usize,
    taken: Arc<AtomicUsize>,
}

impl http_body::Body for Unfinished {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.chunks == 0 {
            return Poll::Pending;
        }
        self.chunks -= 1;
        let first = self.taken.fetch_add(1, Ordering::Relaxed) == 0;
        let data: &[u8] = if first {
            &[0, 0, 0x40, 0, 0]
        } else {
            &[0; 16 << 10]
        };
        Poll::Ready(Some(Ok(Frame::data(Bytes::copy_from_slice(data)))))
    }
}

/// More than a client can send before the server reads. So once the last chunk is sent, the server has begun to read.
const CHUNKS_READ: usize = 20;

/// Starts a request that never completes, and returns once the client has sent this many chunks.
async fn unfinished(server: &Stated, chunks: usize) -> JoinHandle<Status> {
    let taken = Arc::new(AtomicUsize::new(0));
    let body = Unfinished {
        chunks,
        taken: Arc::clone(&taken),
    };
    let request = Request::post("http://server/docker.swarmkit.v1.Control/CreateConfig")
        .header("content-type", "application/grpc")
        .body(Body::new(body))
        .unwrap();
    let mut channel = server.channel().await;
    let answer = tokio::spawn(async move {
        poll_fn(|context| channel.poll_ready(context))
            .await
            .unwrap();
        let answer = channel.call(request).await.unwrap();
        Status::from_header_map(answer.headers()).expect("the response is an error")
    });
    while taken.load(Ordering::Relaxed) < chunks {
        yield_now().await;
    }
    answer
}

/// Regression: 200 connections, each with an incomplete request of 4 MiB, used 833 MB.
#[tokio::test]
async fn a_request_that_stops_arriving_loses_its_memory_to_others() {
    let directory = tempfile::tempdir().unwrap();
    let server = limited(directory.path(), &["--receive-mib-max", "4"]);
    let unfinished = unfinished(&server, CHUNKS_READ).await;
    let mut control = server.control().await;
    let made = timeout(PATIENCE, control.create_config(large("next"))).await;
    made.expect("it gets memory").unwrap();
    let refused = unfinished.await.unwrap();
    assert_eq!(refused.code(), Code::Unavailable, "{refused}");
    assert!(refused.message().contains("--receive-mib-max"), "{refused}");
}

/// Regression: clients that announced large requests and sent nothing took turns in holding all memory, 30 seconds each.
#[tokio::test]
async fn a_client_that_keeps_sending_gets_through_while_hundreds_stall() {
    let directory = tempfile::tempdir().unwrap();
    let server = limited(directory.path(), &["--receive-mib-max", "8"]);
    let mut stalled = Vec::new();
    for _ in 0..300 {
        stalled.push(unfinished(&server, 2).await);
    }
    let mut control = server.control().await;
    for name in ["a", "b", "c"] {
        let made = timeout(PATIENCE, control.create_config(large(name))).await;
        made.expect("it gets memory").unwrap();
    }
}

/// Requests that all wait for each other's memory must not stop each other.
#[tokio::test]
async fn many_large_requests_at_the_same_time_complete() {
    let directory = tempfile::tempdir().unwrap();
    let server = limited(directory.path(), &["--receive-mib-max", "5"]);
    let mut creating = JoinSet::new();
    for client in 0..4 {
        let control = server.control().await;
        for number in 0..10 {
            let mut control = control.clone();
            let request = large(&format!("{client}-{number}"));
            creating.spawn(async move { control.create_config(request).await });
        }
    }
    let all = timeout(PATIENCE, creating.join_all()).await;
    for made in all.expect("all get memory") {
        made.unwrap();
    }
}

/// Waits until the server has closed one of the connections, without reading from them.
async fn until_one_is_closed(connections: &[UnixStream]) {
    // Frames of unknown types are ignored.
    let is_closed = |mut stream: &UnixStream| {
        stream.set_nonblocking(true).unwrap();
        let written = stream.write(&[0, 0, 0, 0xff, 0, 0, 0, 0, 0]);
        written.is_err_and(|error| error.kind() != ErrorKind::WouldBlock)
    };
    until("a client is disconnected", async || {
        connections.iter().any(is_closed)
    })
    .await;
}

/// Regression: 60 clients that read nothing took five times `--send-mib-max`. All their lists were produced at once, and single objects
/// waited without being counted.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn many_clients_that_do_not_read_stay_within_the_limit() {
    if !is_linux_or_skip() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let server = limited(directory.path(), &["--send-mib-max", "32"]);
    let mut control = server.control().await;
    let mut get = GetConfigRequest::default();
    for number in 0..10 {
        let created = control
            .create_config(create_config(&number.to_string(), 900_000))
            .await;
        get.config_id = created.unwrap().into_inner().config.unwrap().id;
    }
    let before = server.usage().memory_peak();
    // Each kind asks for 540 MB.
    for (method, request, streams) in [
        ("Control/ListConfigs", Vec::new(), 1),
        ("Control/GetConfig", get.encode_to_vec(), 10),
    ] {
        let call = |_| frames::call(server.socket(), method, &request, streams);
        let silent: Vec<_> = (0..60).map(call).collect();
        until_one_is_closed(&silent).await;
        drop(silent);
        let listed = timeout(
            PATIENCE,
            control.list_configs(ListConfigsRequest::default()),
        )
        .await;
        listed.expect("the memory is free again").unwrap();
        // The allocator keeps freed memory for a while.
        let grown_mib = server.usage().memory_peak().saturating_sub(before) >> 20;
        assert!(grown_mib < 200, "{method} took {grown_mib} MiB");
    }
}

/// Regression: one client that asked for a long list a thousand times, and read no response, used all memory of the machine.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_client_that_does_not_read_its_responses_is_disconnected() {
    let directory = tempfile::tempdir().unwrap();
    let server = limited(directory.path(), &["--send-mib-max", "32"]);
    let mut control = server.control().await;
    for number in 0..20 {
        let mut config = large(&number.to_string());
        config.spec.as_mut().unwrap().data = vec![b'x'; 900_000];
        control.create_config(config).await.unwrap();
    }
    let silent = frames::call(server.socket(), "Control/ListConfigs", &[], 100);
    let list = || ListConfigsRequest::default();
    for _ in 0..10 {
        let listed = timeout(PATIENCE, control.list_configs(list())).await;
        let configs = listed.expect("others get responses").unwrap().into_inner();
        assert_eq!(configs.configs.len(), 20);
    }
    until_one_is_closed(&[silent]).await;
    if is_linux_or_skip() {
        let peak = server.usage().memory_peak();
        assert!(peak < 500 << 20, "the server used {peak} bytes");
    }
}

/// Regression: the end of a long list waited for the memory that the list itself took, so the server disconnected its only client.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_client_that_delays_no_other_gets_its_list_however_slowly_it_reads() {
    let directory = tempfile::tempdir().unwrap();
    let server = limited(directory.path(), &["--send-mib-max", "2"]);
    let mut control = server.control().await;
    for number in 0..10 {
        let created = control.create_config(create_config(&number.to_string(), 900_000));
        created.await.unwrap();
    }
    let mut slow = frames::call(server.socket(), "Control/ListConfigs", &[], 1);
    let (mut head, mut received) = ([0; 9], 0);
    while [head[3], head[4] & frames::END_STREAM] != [frames::HEADERS, frames::END_STREAM] {
        slow.read_exact(&mut head)
            .expect("the client stays connected");
        let len = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        received += std::io::copy(&mut (&slow).take(len.into()), &mut std::io::sink()).unwrap();
        // About 2 MB a second.
        std::thread::sleep(std::time::Duration::from_micros(u64::from(len) / 2));
    }
    assert!(received > 9_000_000);
}

#[tokio::test]
async fn a_request_that_does_not_arrive_in_time_loses_its_memory() {
    let directory = tempfile::tempdir().unwrap();
    let options = ["--receive-mib-max", "4", "--receive-seconds", "1"];
    let server = limited(directory.path(), &options);
    let unfinished = unfinished(&server, CHUNKS_READ).await;
    let mut control = server.control().await;
    let made = timeout(PATIENCE, control.create_config(large("next"))).await;
    made.expect("it gets memory").unwrap();
    let refused = unfinished.await.unwrap();
    assert_eq!(refused.code(), Code::Unavailable, "{refused}");
    assert!(refused.message().contains("--receive-seconds"), "{refused}");
}

/// Regression: requests without a body occupied all places for ever.
#[tokio::test]
async fn a_request_without_a_body_ends_in_time() {
    let directory = tempfile::tempdir().unwrap();
    let options = ["--requests-max", "1", "--receive-seconds", "1"];
    let server = limited(directory.path(), &options);
    let silent = Unfinished {
        chunks: 0,
        taken: Arc::default(),
    };
    let request = Request::post("http://server/docker.swarmkit.v1.Control/ListServices")
        .header("content-type", "application/grpc")
        .body(Body::new(silent))
        .unwrap();
    let mut channel = server.channel().await;
    poll_fn(|context| channel.poll_ready(context))
        .await
        .unwrap();
    let answer = timeout(PATIENCE, channel.call(request)).await;
    let answer = answer.expect("it ends").unwrap();
    let status = Status::from_header_map(answer.headers()).expect("the response is an error");
    assert_eq!(status.code(), Code::Unavailable, "{status}");
    drop(answer);
    let list = ListServicesRequest::default();
    let listed = server.control().await.list_services(list).await;
    listed.expect("its place is free");
}

#[tokio::test]
async fn requests_over_the_limit_fail_until_others_end() {
    let directory = tempfile::tempdir().unwrap();
    let server = limited(directory.path(), &["--requests-max", "1"]);
    let request = WatchRequest {
        entries: vec![WatchEntry {
            kind: "service".to_owned(),
            action: 7,
            filters: Vec::new(),
        }],
        ..WatchRequest::default()
    };
    let channel = server.channel().await;
    let watch = WatchClient::new(channel.clone()).watch(request).await;
    let watch = watch.unwrap();
    let mut control = ControlClient::new(channel);
    let refused = control.list_services(ListServicesRequest::default()).await;
    let refused = refused.unwrap_err();
    assert_eq!(refused.code(), Code::Unavailable, "{refused}");
    assert!(refused.message().contains("--requests-max"), "{refused}");
    let other = server
        .control()
        .await
        .list_services(ListServicesRequest::default())
        .await;
    other.expect("a connection without another request is exempt");
    drop(watch);
    let answered = async {
        while control
            .list_services(ListServicesRequest::default())
            .await
            .is_err()
        {
            yield_now().await;
        }
    };
    timeout(PATIENCE, answered)
        .await
        .expect("the watch has ended");
}

/// Regression: the server exited, because it could neither accept connections nor open the next file of its log.
#[tokio::test]
async fn a_lack_of_file_descriptors_stops_neither_clients_nor_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let socket = socket_in(directory.path());
    let stated = command(&directory.path().join("state"), &socket);
    let mut few_files = Command::new("sh");
    few_files
        .args(["-c", r#"ulimit -n 64; exec "$@""#, "sh"])
        .arg(stated.get_program())
        .args(stated.get_args());
    let server = Stated::start_by(few_files, socket);
    let connect = |_| UnixStream::connect(server.socket()).unwrap();
    let _idle: Vec<_> = (0..100).map(connect).collect();
    let mut control = timeout(PATIENCE, server.control()).await.unwrap();
    for number in 0..20 {
        let made = control.create_config(large(&number.to_string()));
        made.await.expect("the log can be written");
    }
}
