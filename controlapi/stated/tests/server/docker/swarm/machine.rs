//! A server with `--await-cluster`, and an engine that joins and leaves as a simulated worker.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::process::{self, Command};
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, mpsc};
use std::thread;
use std::time::Duration;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use serde_json::{Value, json};
use stated::server::root_certificate;
use stated_testing::docker::{Api, head};
use stated_testing::worker::{Failure, Worker, certify, connect};
use stated_testing::{PATIENCE, Stated, command, socket_in};
use store_objects::wire::node_spec::Availability;
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio::time::sleep;

pub(super) static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(1).enable_all().build().unwrap()
});

pub(super) struct Machine {
    pub(super) stated: Stated,
    pub(super) api: Api,
    /// For the remote port. No other test has its IP address, so the port is free again after a restart.
    pub(super) address: String,
    engine: Arc<Mutex<Engine>>,
    directory: TempDir,
}

#[derive(Default)]
pub(super) struct Engine {
    /// Its part of `/info`.
    pub(super) swarm: Value,
    /// Its host name, which it gets when it first joins.
    name: Option<String>,
    /// The last request to join.
    pub(super) joined_with: Value,
    /// The number of requests so far, and of those to leave.
    pub(super) requests: usize,
    pub(super) leaves: usize,
    /// Its containers. Each has the members of both the list and the details.
    pub(super) containers: Vec<Value>,
    /// Its `DockerRootDir`.
    pub(super) root: PathBuf,
    /// The connections that it has accepted.
    pub(super) connections: Vec<UnixStream>,
    /// The path of a request that gets no answer, whether that request takes effect, and the channel that gets its connection.
    stall: Option<(&'static str, bool, mpsc::Sender<UnixStream>)>,
    worker: JoinSet<()>,
}

impl Machine {
    pub(super) fn start() -> Self {
        Self::start_with(|_| ())
    }

    pub(super) fn start_with(change: impl FnOnce(&mut Command)) -> Self {
        static NEXT: AtomicU8 = AtomicU8::new(1);
        let directory = tempfile::tempdir().unwrap();
        let listener = UnixListener::bind(directory.path().join("engine.sock")).unwrap();
        let engine = Arc::new(Mutex::new(Engine::default()));
        engine.lock().unwrap().leave();
        engine.lock().unwrap().root = directory.path().join("docker");
        let shared = Arc::downgrade(&engine);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let Some(engine) = shared.upgrade() else {
                    break;
                };
                engine
                    .lock()
                    .unwrap()
                    .connections
                    .extend(stream.try_clone());
                thread::spawn(move || while answer(&engine, &stream).unwrap_or(false) {});
            }
        });
        let mut command = Self::command(&directory);
        change(&mut command);
        let ([.., high, low], own) = (
            process::id().to_be_bytes(),
            NEXT.fetch_add(1, Ordering::Relaxed),
        );
        Self {
            stated: Stated::start_by(command, socket_in(directory.path())),
            api: Api(directory.path().join("stated-docker.sock")),
            address: format!("127.{}.{low}.{own}:12377", high.max(1)),
            engine,
            directory,
        }
    }

    fn command(directory: &TempDir) -> Command {
        let dir = directory.path();
        let mut command = command(&dir.join("state"), &socket_in(dir));
        let engine = format!("--engine=unix://{}/engine.sock", dir.display());
        command.args(["--await-cluster", &engine]);
        command
    }

    /// Kills the server, and starts it with the same command line.
    pub(super) fn restart(&mut self) {
        self.restart_with(&[]);
    }

    pub(super) fn restart_with(&mut self, options: &[&str]) {
        self.stated.kill();
        let mut command = Self::command(&self.directory);
        command.args(options);
        self.stated = Stated::start_by(command, socket_in(self.directory.path()));
    }

    pub(super) fn engine(&self) -> MutexGuard<'_, Engine> {
        self.engine.lock().unwrap()
    }

    /// Leaves the engine's next request for `path` unanswered. The channel gets its connection.
    pub(super) fn stall(
        &self,
        path: &'static str,
        takes_effect: bool,
    ) -> mpsc::Receiver<UnixStream> {
        let (sender, stalled) = mpsc::channel();
        self.engine().stall = Some((path, takes_effect, sender));
        stalled
    }

    /// Sends a request, and kills the server while it waits for the engine's answer to `path`.
    pub(super) fn kill_during(
        &self,
        request: &str,
        body: &Value,
        path: &'static str,
        takes_effect: bool,
    ) {
        let stalled = self.stall(path, takes_effect);
        let (mut client, body) = (UnixStream::connect(&self.api.0).unwrap(), body.to_string());
        write!(
            client,
            "POST {request} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
        .unwrap();
        let _unanswered = stalled.recv_timeout(PATIENCE).unwrap();
        self.stated.kill();
    }

    pub(super) fn state(&self) -> PathBuf {
        self.directory.path().join("state")
    }

    /// Returns the names in the state directory, in order.
    pub(super) fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.state()).into_iter().flatten();
        let mut names: Vec<_> = entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    /// Returns a request with this machine's address, and these further members.
    pub(super) fn request(&self, mut members: Value) -> Value {
        if members.get("ListenAddr").is_none() {
            members["ListenAddr"] = self.address.clone().into();
        }
        members
    }

    pub(super) fn init(&self) -> Value {
        self.api.post("/swarm/init", &self.request(json!({})))
    }

    /// Returns the request with which `other` joins this manager as a `Worker` or a `Manager`.
    pub(super) fn invite(&self, other: &Self, role: &str) -> Value {
        let token = &self.api.get("/swarm")["JoinTokens"][role];
        other.request(json!({ "RemoteAddrs": [self.address], "JoinToken": token }))
    }

    /// Returns the state of the node, and whether it is a manager, as `docker info` shows them.
    pub(super) fn standing(&self) -> (String, bool) {
        let swarm = &self.api.get("/info")["Swarm"];
        (
            swarm["LocalNodeState"].as_str().unwrap().to_owned(),
            swarm["ControlAvailable"] == true,
        )
    }

    #[track_caller]
    pub(super) fn refuses(&self, call: &str, body: &Value, status: u16, text: &str) {
        let answer = self.api.send(call, &body.to_string());
        let message = answer.1["message"].as_str().unwrap_or_default();
        assert!(
            answer.0 == status && message.contains(text),
            "{call} {body}: {answer:?}"
        );
    }

    /// Checks that neither the server nor its engine is in a cluster, and that the directory has only this many former states.
    #[track_caller]
    pub(super) fn assert_waits(&self, former_states: usize) {
        assert_eq!(self.standing(), ("inactive".to_owned(), false));
        self.refuses(
            "GET /nodes",
            &Value::Null,
            503,
            "This node is not a swarm manager. Use",
        );
        let files = self.files();
        assert!(
            files.len() == former_states && files.iter().all(|name| name.starts_with("left-")),
            "{files:?}"
        );
    }
}

impl Engine {
    pub(super) fn end_session(&mut self) {
        self.worker.abort_all();
    }

    pub(super) fn leave(&mut self) {
        self.end_session();
        self.swarm = json!({ "LocalNodeState": "inactive" });
    }

    fn join(&mut self, request: Value) -> Result<(), Failure> {
        if request["DataPathAddr"] == "missing0" {
            return Err("no such interface".into());
        }
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let (address, token) = (
            text(&request["RemoteAddrs"][0]),
            text(&request["JoinToken"]),
        );
        let availability =
            Availability::from_str_name(&text(&request["Availability"]).to_uppercase());
        let (root, own) = RUNTIME.block_on(async {
            let root = root_certificate(&address, &token).await?;
            let channel = connect(&address, &root, None).await?;
            Ok::<_, Failure>((
                root,
                certify(channel, &token, availability.unwrap_or_default()).await?,
            ))
        })?;
        self.swarm = json!({ "LocalNodeState": "active", "NodeID": own.node });
        self.joined_with = request;
        let name = self.name.get_or_insert_with(|| own.node.clone()).clone();
        let work = async move {
            loop {
                if let Ok(channel) = connect(&address, &root, Some(&own)).await
                    && let Ok(worker) =
                        Worker::open(DispatcherClient::new(channel), &name, "").await
                {
                    worker.run().await;
                }
                sleep(Duration::from_millis(200)).await;
            }
        };
        self.worker.spawn_on(work, RUNTIME.handle());
        Ok(())
    }
}

/// Answers one request. Returns whether another may follow.
fn answer(engine: &Mutex<Engine>, mut stream: &UnixStream) -> io::Result<bool> {
    let mut input = BufReader::new(stream.try_clone()?);
    if input.fill_buf()?.is_empty() {
        return Ok(false);
    }
    let head = head(&mut input);
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    input.read_exact(&mut body)?;
    let target = head.split([' ', '?']).nth(1).unwrap();
    let mut engine = engine.lock().unwrap();
    engine.requests += 1;
    let stall = engine.stall.take_if(|(path, ..)| *path == target);
    let outcome = match target {
        _ if matches!(stall, Some((_, false, _))) => Ok(()),
        "/swarm/join" => engine.join(serde_json::from_slice(&body)?),
        "/swarm/leave" => {
            engine.leaves += 1;
            engine.leave();
            Ok(())
        }
        _ => Ok(()),
    };
    if let Some((.., stalled)) = stall {
        stalled
            .send(stream.try_clone()?)
            .map_err(io::Error::other)?;
        return Ok(false);
    }
    let is_asked = |container: &&Value| container["Id"].as_str() == target.split('/').nth(2);
    let (status, answer) = match outcome {
        Ok(()) if target == "/containers/json" => (200, json!(engine.containers)),
        Ok(()) if let Some(container) = engine.containers.iter().find(is_asked) => {
            (200, container.clone())
        }
        Ok(()) => (
            200,
            json!({ "Asked": target, "Name": engine.name, "DockerRootDir": engine.root, "Swarm": engine.swarm }),
        ),
        Err(error) => (400, json!({ "message": error.to_string() })),
    };
    let answer = answer.to_string();
    write!(
        stream,
        "HTTP/1.1 {status} Status\r\nContent-Length: {}\r\n\r\n{answer}",
        answer.len()
    )?;
    Ok(true)
}
