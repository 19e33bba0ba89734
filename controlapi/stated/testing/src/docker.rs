//! Two clients of the Docker socket: plain HTTP, and the program `docker`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{Need, PATIENCE, Stated, command, skip, socket_in, until};

/// A server with a Docker socket.
#[derive(Debug)]
pub struct Server {
    /// The process.
    pub stated: Stated,
    /// The Docker socket.
    pub api: Api,
    /// Holds the state and the sockets.
    pub directory: TempDir,
}

impl Server {
    /// Starts a server with these additional options.
    pub fn start(options: &[&str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (socket, api) = (
            socket_in(directory.path()),
            Api(directory.path().join("api.sock")),
        );
        let mut command = command(&directory.path().join("state"), &socket);
        command.arg("--docker-socket").arg(api.host());
        crate::add_arguments(&mut command, options);
        Self {
            stated: Stated::start_by(command, socket),
            api,
            directory,
        }
    }

    /// Starts a server that is a node, and waits until it shows itself as the leader.
    pub async fn manager() -> Self {
        let server = Self::start(&["--listen-remote", "127.0.0.1:0"]);
        until("it leads", async || {
            server.api.get("/nodes")[0]["ManagerStatus"]["Leader"] == true
        })
        .await;
        server
    }
}

/// The path of a socket with Docker's API.
#[derive(Clone, Debug)]
pub struct Api(pub PathBuf);

impl Api {
    /// Returns the address for `docker --host`.
    pub fn host(&self) -> String {
        format!("unix://{}", self.0.display())
    }

    /// Sends these bytes, and returns the status, the headers and the rest of the connection.
    pub fn exchange(&self, request: &str) -> (u16, String, BufReader<UnixStream>) {
        let mut stream = UnixStream::connect(&self.0).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut stream = BufReader::new(stream);
        let head = head(&mut stream);
        (head[9..12].parse().unwrap(), head, stream)
    }

    /// Begins a call such as `GET /events`. In HTTP/1.0, the body has no chunks and ends with the connection.
    pub fn open(&self, call: &str, body: &str) -> (u16, BufReader<UnixStream>) {
        let length = body.len();
        let (status, _, rest) = self.exchange(&format!("{call} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"));
        (status, rest)
    }

    /// Returns the status and the body, which is `null` unless it is JSON.
    pub fn send(&self, call: &str, body: &str) -> (u16, Value) {
        let (status, mut rest) = self.open(call, body);
        let mut answer = String::new();
        rest.read_to_string(&mut answer).unwrap();
        (status, serde_json::from_str(&answer).unwrap_or_default())
    }

    /// Returns the body of a `GET` that must succeed.
    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        let (status, answer) = self.send(&format!("GET {path}"), "");
        assert_eq!(status, 200, "{path}: {answer}");
        answer
    }

    /// Like [`Self::get`], for a body that is an array.
    #[track_caller]
    pub fn list(&self, path: &str) -> Vec<Value> {
        serde_json::from_value(self.get(path)).unwrap()
    }

    /// Returns the body of a `POST` that must succeed.
    #[track_caller]
    pub fn post(&self, path: &str, body: &Value) -> Value {
        let (status, answer) = self.send(&format!("POST {path}"), &body.to_string());
        assert!(status < 300, "{path}: {status} {answer}");
        answer
    }

    /// Changes the spec of an object. Tries again if the server has changed the object in the meantime.
    pub fn update(&self, path: &str, change: impl Fn(&mut Value)) {
        loop {
            let mut object = self.get(path);
            change(&mut object["Spec"]);
            let call = format!("POST {path}/update?version={}", object["Version"]["Index"]);
            match self.send(&call, &object["Spec"].to_string()) {
                (200, _) => return,
                (_, answer) => assert!(answer.to_string().contains(CONFLICT), "{answer}"),
            }
        }
    }

    /// Runs `docker` in the directory of the stack files, and returns whether it has succeeded, and its output. Repeats it after a
    /// conflict.
    pub fn try_docker(&self, line: &str) -> (bool, String) {
        let mut command = Command::new("docker");
        command
            .args(["--host", &self.host(), "--config"])
            .arg(self.0.with_extension("config"));
        command
            .args(shlex::split(line).unwrap())
            .current_dir(fixtures().join("stacks"));
        command
            .env_clear()
            .envs(std::env::vars_os().filter(|(name, _)| name == "PATH"))
            .envs([("FROM_SHELL", "here"), ("TAG", "1.4.2")]);
        loop {
            let output = command.output().unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            if !text.contains(CONFLICT) {
                return (output.status.success(), text);
            }
        }
    }

    /// Returns the output of a `docker` command that must succeed.
    #[track_caller]
    pub fn docker(&self, line: &str) -> String {
        let (succeeded, output) = self.try_docker(line);
        assert!(succeeded, "docker {line}: {output}");
        output
    }
}

/// Pretends to be an engine whose `/info` has this `Swarm`, and returns the address for `--engine`.
pub fn fake_engine(socket: &Path, swarm: &Value) -> String {
    let (listener, info) = (
        UnixListener::bind(socket).unwrap(),
        json!({ "Swarm": swarm }),
    );
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            // Fails if the server was killed.
            let _ = client
                .read(&mut [0; 4096])
                .and_then(|_| write!(client, "HTTP/1.1 200 OK\r\n\r\n{info}"));
        }
    });
    format!("unix://{}", socket.display())
}

/// The error for an update of an outdated version.
pub const CONFLICT: &str = "update out of sequence";

/// Reads the first line and the headers of a message.
pub fn head(stream: &mut BufReader<UnixStream>) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(stream.read_line(&mut head).unwrap(), 0, "{head}");
    }
    head
}

/// Returns the major version of the program `docker`, or skips the test.
pub fn docker_version() -> Option<u32> {
    let version = Command::new("docker")
        .arg("--version")
        .output()
        .ok()
        .and_then(|output| {
            let text = String::from_utf8(output.stdout).ok()?;
            text.strip_prefix("Docker version ")?
                .split('.')
                .next()?
                .parse()
                .ok()
        });
    if version.is_none() {
        skip(Need::DOCKER);
    }
    version
}

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docker/tests/fixtures")
}

/// Returns the values in a file of the fixtures, which has one on each line.
pub fn recorded(file: &str) -> Vec<Value> {
    let text = std::fs::read_to_string(fixtures().join(file)).unwrap();
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// Returns the spec of a small service, in Docker's JSON.
pub fn service(name: &str) -> Value {
    json!({ "Name": name, "TaskTemplate": { "ContainerSpec": { "Image": "nginx" } } })
}
