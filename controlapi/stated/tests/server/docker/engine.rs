//! Requests that involve the engine. A small server plays one that has the versions 1.44 to 1.50 of the API.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::{fs, thread};

use serde_json::{Value, json};
use stated_testing::docker::{Server, head, service};
use tempfile::TempDir;

const RAW_HEAD: &str = "HTTP/1.1 200 OK\r\nContent-Type: application/vnd.docker.raw-stream\r\n\r\n";

/// A manager and its engine.
struct Machine {
    server: Server,
    socket: PathBuf,
    _directory: TempDir,
}

impl Machine {
    fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("engine.sock");
        let listener = UnixListener::bind(&socket).unwrap();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                thread::spawn(move || answer(stream));
            }
        });
        let engine = format!("unix://{}", socket.display());
        Self {
            server: Server::start(&["--engine", &engine, "--listen-remote", "127.0.0.1:0"]),
            socket,
            _directory: directory,
        }
    }
}

/// Echoes the input of `exec` and `attach`. Other answers name the version that was asked for.
fn answer(mut stream: UnixStream) -> io::Result<()> {
    let mut input = BufReader::new(stream.try_clone()?);
    if input.fill_buf()?.is_empty() {
        return Ok(());
    }
    let head = head(&mut input);
    let target = head.split(' ').nth(1).unwrap();
    if target.contains("/exec/") || target.contains("/attach") {
        assert!(head.contains("connection: close"), "{head}");
        stream.write_all(RAW_HEAD.as_bytes())?;
        return io::copy(&mut input, &mut stream).map(drop);
    }
    let version = target
        .strip_prefix("/v1.")
        .map_or(50, |rest| rest[..2].parse().unwrap());
    let status = if (44..=50).contains(&version) {
        200
    } else {
        400
    };
    let body = json!({ "Asked": version, "ApiVersion": "1.50", "MinAPIVersion": "1.44", "Swarm": { "LocalNodeState": "inactive" } });
    let body = if target.contains("/networks") {
        json!([body])
    } else {
        body
    };
    write!(stream, "HTTP/1.0 {status} Status\r\n\r\n{body}\n")
}

/// The engine was asked without a version. Its events then lacked fields on which older clients crash.
#[test]
fn the_engine_answers_in_the_version_that_is_closest_to_the_clients() {
    let machine = Machine::start();
    let api = &machine.server.api;
    for (version, asked) in [("1.41", 44), ("1.47", 47), ("1.52", 50)] {
        let get = |path| api.get(&format!("/v{version}/{path}"));
        assert_eq!(get("info")["Asked"], asked);
        assert_eq!(
            get(r#"events?filters={"type":["container"]}"#)["Asked"],
            asked
        );
        assert_eq!(
            get(r#"networks?filters={"scope":["local"]}"#)[0]["Asked"],
            asked
        );
        assert_eq!(get("version")["MinAPIVersion"], "1.44");
    }
    let (status, answer) = api.send(
        &format!("GET /containers/json?a={}", "x".repeat(70_000)),
        "",
    );
    assert!(
        status == 414 && answer.to_string().contains("65534"),
        "{status} {answer}"
    );
}

/// A client that connected while the engine restarted never got an event of the engine.
#[test]
fn events_that_began_without_the_engine_end_when_it_is_back() {
    let machine = Machine::start();
    let api = &machine.server.api;
    let away = machine.socket.with_extension("away");
    fs::rename(&machine.socket, &away).unwrap();
    let (_, events) = api.open(r#"GET /events?filters={"type":["service"]}"#, "");
    let mut events = events
        .lines()
        .map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    api.post("/services/create", &service("web"));
    assert_eq!(events.next().unwrap()["Action"], "create");
    fs::rename(&away, &machine.socket).unwrap();
    assert!(events.all(|event| event["Type"] == "service"));
}

/// Without the header `Upgrade`, the input never reached the engine.
#[test]
fn exec_and_attach_need_no_upgrade() {
    let machine = Machine::start();
    for (path, body) in [
        ("/v1.44/exec/1/start", "{}"),
        ("/containers/1/attach?stdin=1", ""),
    ] {
        let length = body.len();
        let request =
            format!("POST {path} HTTP/1.1\r\nContent-Length: {length}\r\n\r\n{body}\"early\"");
        let (_, head, mut stream) = machine.server.api.exchange(&request);
        assert_eq!(head, RAW_HEAD);
        stream.get_mut().write_all(b" late").unwrap();
        stream.get_mut().shutdown(Shutdown::Write).unwrap();
        let mut output = String::new();
        stream.read_to_string(&mut output).unwrap();
        assert_eq!(output, format!("{body}\"early\" late"));
    }
}
