//! Starts a real server in its own directory, and connects clients to it.

#![allow(
    dead_code,
    unreachable_pub,
    reason = "each test uses its own part of this"
)]

pub mod disk;
pub mod managers;
pub mod network;
pub mod usage;

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use control_rpc::control_client::ControlClient;
use control_rpc::watch_client::WatchClient;
use rustix::process::{Pid, Signal, kill_process};
use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Annotations, ConfigSpec, ContainerSpec, CreateConfigRequest, CreateServiceRequest,
    ReplicatedService, ServiceSpec, Shared, TaskSpec,
};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

use self::usage::Usage;

/// Timeout for everything in the tests: far longer than anything takes on a slow machine.
pub const PATIENCE: Duration = Duration::from_mins(1);

/// A running server. Dropping it kills the server.
pub struct Stated {
    child: Child,
    socket: PathBuf,
    remote: Option<String>,
    metrics: Option<String>,
    /// The address of the page, with its token.
    pub inspect: Option<String>,
}

impl Stated {
    /// Starts a server with state and socket in `directory`, and returns once it listens.
    pub fn start(directory: &Path) -> Self {
        let socket = socket_in(directory);
        let command = command(&directory.join("state"), &socket);
        Self::start_by(command, socket)
    }

    /// Starts a server with this command, and returns once it listens.
    pub fn start_by(mut command: Command, socket: PathBuf) -> Self {
        let mut child = command
            .stdout(Stdio::piped())
            .spawn()
            .expect("stated starts");
        let stdout = child.stdout.take().expect("its stdout is piped");
        let (sender, greeting) = mpsc::channel();
        thread::spawn(move || {
            for line in BufReader::new(stdout).lines() {
                // Sending fails once the test has found its line.
                let _ = sender.send(line.expect("it prints text"));
            }
        });
        let (mut remote, mut metrics, mut inspect) = (None, None, None);
        loop {
            match greeting.recv_timeout(PATIENCE) {
                Ok(line) if line.starts_with("try: ") => {
                    return Self {
                        child,
                        socket,
                        remote,
                        metrics,
                        inspect,
                    };
                }
                Ok(line) => {
                    let address = line.strip_prefix("nodes join at: ");
                    remote = remote.or(address.map(str::to_owned));
                    let address = line.strip_prefix("metrics: http://");
                    let address = address.and_then(|address| address.strip_suffix("/metrics"));
                    metrics = metrics.or(address.map(str::to_owned));
                    inspect = inspect.or(line.strip_prefix("inspect: http://").map(str::to_owned));
                }
                Err(error) => panic!(
                    "stated did not print its address: {error}; it ended with {:?}",
                    child.try_wait()
                ),
            }
        }
    }

    /// Returns the path of the server's socket.
    pub fn socket(&self) -> &Path {
        &self.socket
    }

    /// Returns the address of the remote port.
    pub fn remote(&self) -> &str {
        self.remote.as_deref().expect("it has a remote port")
    }

    /// Returns the address for metrics and health.
    pub fn metrics(&self) -> &str {
        self.metrics.as_deref().expect("it has a port for metrics")
    }

    /// Opens a new connection.
    pub async fn channel(&self) -> Channel {
        self.try_channel().await.expect("it listens")
    }

    /// Opens a new connection, if the server listens.
    pub async fn try_channel(&self) -> Result<Channel, Status> {
        let address = format!("unix://{}", self.socket.display());
        let endpoint = Endpoint::from_shared(address).expect("it is an address");
        let channel = endpoint.connect().await;
        channel.map_err(|error| Status::unavailable(error.to_string()))
    }

    pub async fn control(&self) -> ControlClient<Channel> {
        ControlClient::new(self.channel().await).max_decoding_message_size(usize::MAX)
    }

    pub async fn watch(&self) -> WatchClient<Channel> {
        WatchClient::new(self.channel().await)
    }

    pub fn usage(&self) -> Usage {
        Usage(self.child.id())
    }

    /// Kills the server without a chance to shut down.
    pub fn kill(&self) {
        self.signal(Signal::KILL);
    }

    /// Stops the server, as if its machine had no time for it.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Continues after a pause.
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    /// Signals the server to shut down.
    pub fn ask_to_end(&self) {
        self.signal(Signal::TERM);
    }

    /// Signals the server to read its configuration file again.
    pub fn reload(&self) {
        self.signal(Signal::HUP);
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("it runs");
    }

    /// Waits until the server has exited.
    pub fn ended(&mut self) -> ExitStatus {
        self.child.wait().expect("it can be waited for")
    }

    /// Returns the server's stderr. The command must have piped it.
    pub fn stderr(&mut self) -> ChildStderr {
        self.child.stderr.take().expect("it is piped")
    }
}

impl Drop for Stated {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the path of the socket for a server in `directory`.
pub fn socket_in(directory: &Path) -> PathBuf {
    directory.join("stated.sock")
}

/// Runs a server that is expected not to start, and returns its output.
pub fn run(state_dir: &Path, socket: &Path) -> Output {
    command(state_dir, socket).output().expect("stated starts")
}

/// The server that was built with the tests.
pub const STATED: &str = env!("CARGO_BIN_EXE_stated");

pub fn command(state_dir: &Path, socket: &Path) -> Command {
    command_of(Path::new(STATED), state_dir, socket)
}

fn command_of(program: &Path, state_dir: &Path, socket: &Path) -> Command {
    let mut command = Command::new(program);
    command
        .arg("--state-dir")
        .arg(state_dir)
        .arg("--listen")
        .arg(format!("unix://{}", socket.display()));
    command.env_remove("RUST_LOG").args(["--log", "warn"]);
    command
}

/// Returns the services that a server lists by reflection.
pub async fn reflected_services(server: &Stated) -> Vec<String> {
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

/// Returns the spec of a small service.
pub fn service(name: &str) -> ServiceSpec {
    ServiceSpec {
        annotations: Some(Annotations {
            name: name.to_owned(),
            ..Annotations::default()
        }),
        task: Some(Shared::new(TaskSpec {
            runtime: Some(Runtime::Container(ContainerSpec {
                image: "nginx:1.25".to_owned(),
                ..ContainerSpec::default()
            })),
            ..TaskSpec::default()
        })),
        mode: Some(replicated(1)),
        ..ServiceSpec::default()
    }
}

/// Returns a request that creates a config with this name and size.
pub fn create_config(name: &str, bytes: usize) -> CreateConfigRequest {
    CreateConfigRequest {
        spec: Some(ConfigSpec {
            annotations: Some(Annotations {
                name: name.to_owned(),
                ..Annotations::default()
            }),
            data: vec![b'x'; bytes],
            ..ConfigSpec::default()
        }),
    }
}

pub fn replicated(replicas: u64) -> Mode {
    Mode::Replicated(ReplicatedService { replicas })
}

pub fn create(name: &str) -> CreateServiceRequest {
    CreateServiceRequest {
        spec: Some(service(name)),
    }
}
