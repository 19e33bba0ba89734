//! gRPC libraries of other languages can connect with their default options, and get the same responses from every manager.
//!
//! `fixtures/clients` contains what each library sent to a unix socket until the end of its first request, a call of
//! `Control/ListServices`. Several send the path of the socket as `:authority`, which `h2` rejects.

use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::{fs, str};

use crate::frames::{self, DATA, END_STREAM, HEADERS};
use prost::Message as _;
use stated_testing::managers::{Host, Manager, tokens};
use stated_testing::{Need, PATIENCE, Stated, create, create_config, skip, until, worker};
use store_objects::task;
use store_objects::wire::{
    ListTasksRequest, LogSelector, RemoveConfigRequest, SubscribeLogsRequest, TaskState,
};

/// HTTP/2 frame types.
const RST_STREAM: u8 = 3;
const GOAWAY: u8 = 7;

/// Returns the next frame's type, flags, stream and payload.
fn frame(stream: &mut UnixStream) -> (u8, u8, u32, Vec<u8>) {
    let mut header = [0; 9];
    stream.read_exact(&mut header).expect("a frame follows");
    let [high, middle, low, kind, flags, id @ ..] = header;
    let mut payload = vec![0; u32::from_be_bytes([0, high, middle, low]) as usize];
    stream
        .read_exact(&mut payload)
        .expect("the frame is complete");
    (kind, flags, u32::from_be_bytes(id), payload)
}

/// SwarmKit's client sends the path of the socket as server name, which rustls used to reject with an alert.
#[cfg(feature = "swarmctl")]
#[test]
fn swarmctl_can_start_tls() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut stream = UnixStream::connect(server.socket()).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream
        .write_all(include_bytes!("../fixtures/swarmctl_client_hello.bin"))
        .unwrap();
    let mut answer = [0];
    stream.read_exact(&mut answer).unwrap();
    assert_eq!(answer, [0x16], "a handshake, not an alert");
}

#[test]
fn recorded_requests_are_answered() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/clients");
    let mut recorded = 0;
    for entry in fs::read_dir(fixtures).unwrap() {
        let path = entry.unwrap().path();
        let client = path.display();
        let mut stream = UnixStream::connect(server.socket()).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(&fs::read(&path).unwrap()).unwrap();
        let answer = loop {
            let (kind, _, id, payload) = frame(&mut stream);
            assert!(
                kind != GOAWAY && kind != RST_STREAM,
                "{client}: {payload:?}"
            );
            if kind == HEADERS && id == 1 {
                break payload;
            }
        };
        // `:status: 200`, the eighth entry of HPACK's static table.
        assert_eq!(answer[0], 0x88, "{client}");
        recorded += 1;
    }
    assert!(recorded >= 3, "only {recorded} clients are recorded");
}

/// Starts a leader and a follower, with a running task whose node has left.
async fn start_two() -> [Manager; 2] {
    let leader = Manager::start(Host::Here, None);
    let tokens = tokens(&leader).await;
    let _worker = worker::start_all(leader.server.remote(), &tokens.worker, 1)
        .await
        .unwrap();
    leader
        .server
        .control()
        .await
        .create_service(create("web"))
        .await
        .unwrap();
    until("the task runs", async || {
        running_task(&leader.server).await.is_some()
    })
    .await;
    let follower = Manager::start(Host::Here, Some((&leader, &tokens.manager)));
    [leader, follower]
}

async fn running_task(server: &Stated) -> Option<String> {
    let listed = server
        .control()
        .await
        .list_tasks(ListTasksRequest::default())
        .await;
    let mut tasks = listed.unwrap().into_inner().tasks.into_iter();
    Some(
        tasks
            .find(|task| task::state(task) >= i32::from(TaskState::Running))?
            .id,
    )
}

/// A method, a request, the frames of the response, and its status code with the number of messages.
type Case = (&'static str, Vec<u8>, &'static [u8], &'static str);

/// Returns a call for each form of response. Only the leader handles these methods.
async fn cases(server: &Stated) -> [Case; 8] {
    const STATUS: &[u8] = &[HEADERS];
    const MESSAGE: &[u8] = &[HEADERS, DATA, HEADERS];
    const NO_MESSAGE: &[u8] = &[HEADERS, HEADERS];
    let created = server
        .control()
        .await
        .create_config(create_config("c", 1))
        .await;
    let config_id = created.unwrap().into_inner().config.unwrap().id;
    let remove = RemoveConfigRequest { config_id }.encode_to_vec();
    let logs = |task: &str| {
        let selector = Some(LogSelector {
            task_ids: vec![task.to_owned()],
            ..LogSelector::default()
        });
        SubscribeLogsRequest {
            selector,
            options: None,
        }
        .encode_to_vec()
    };
    let task = running_task(server).await.unwrap();
    [
        ("CA/GetUnlockKey", vec![], MESSAGE, "OK 1"),
        // The message of this response is empty.
        ("Control/RemoveConfig", remove.clone(), MESSAGE, "OK 1"),
        ("Control/RemoveConfig", remove, STATUS, "NOT_FOUND 0"),
        ("Control/Fly", vec![], STATUS, "UNIMPLEMENTED 0"),
        ("Logs/SubscribeLogs", vec![], STATUS, "INVALID_ARGUMENT 0"),
        ("Logs/SubscribeLogs", logs("unknown"), NO_MESSAGE, "OK 0"),
        (
            "Logs/SubscribeLogs",
            logs(&task),
            NO_MESSAGE,
            "UNKNOWN 0: warning: incomplete log stream",
        ),
        (
            "LogBroker/PublishLogs",
            vec![],
            STATUS,
            "PERMISSION_DENIED 0",
        ),
    ]
}

/// Regression: a follower sent an empty DATA frame after the leader's error. Python, Node and Go then reported a broken stream instead.
#[tokio::test]
async fn the_frame_with_the_status_ends_every_response() {
    for Manager { server, .. } in &start_two().await {
        for (method, request, expected, outcome) in cases(server).await {
            let mut stream = frames::call(server.socket(), method, &request, 1);
            stream.set_read_timeout(Some(PATIENCE)).unwrap();
            let mut received = Vec::new();
            loop {
                let (kind, flags, 1, _) = frame(&mut stream) else {
                    continue;
                };
                received.push(kind);
                if flags & END_STREAM != 0 || kind == RST_STREAM {
                    break;
                }
            }
            assert_eq!(received, expected, "{method}, {outcome}");
        }
    }
}

#[tokio::test]
#[ignore = "needs grpcio: cargo xtask ci ignored"]
async fn python_gets_every_status_from_leader_and_follower() {
    let import = Command::new("python3").args(["-c", "import grpc"]).output();
    if !import.is_ok_and(|import| import.status.success()) {
        return skip(Need::GRPCIO);
    }
    for Manager { server, .. } in &start_two().await {
        let cases = cases(server).await;
        let mut python = Command::new("python3");
        python
            .args(["-c", include_str!("grpcio_client.py")])
            .arg(server.socket());
        for (method, request, ..) in &cases {
            let mut call = format!("{method}=");
            for byte in request {
                write!(call, "{byte:02x}").unwrap();
            }
            python.arg(call);
        }
        let output = python.output().unwrap();
        let lines: Vec<_> = str::from_utf8(&output.stdout).unwrap().lines().collect();
        assert_eq!(lines.len(), cases.len(), "{output:?}");
        for (line, (method, .., outcome)) in lines.into_iter().zip(cases) {
            assert!(line.starts_with(outcome), "{method}: {line}");
        }
    }
}
