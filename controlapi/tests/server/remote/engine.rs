//! A real Docker Engine as a worker. Needs root, `dockerd`, `docker` and a static `busybox` (Debian: `docker.io` and
//! `busybox-static`); skipped elsewhere.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, getuid, kill_process};
use store_core::{Query, Read as _};
use store_objects::Id;
use store_objects::wire::node_status::State;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Annotations, ContainerSpec, Node, Shared, Task, TaskSpec, TaskState, TaskStatus,
};
use tempfile::TempDir;
use tokio::task::spawn_blocking;

use super::harness::{Server, until};

/// An image without a registry: pulling it fails at once, and the engine uses its own copy.
const IMAGE: &str = "127.0.0.1:1/busybox:1";

/// A running engine.
struct Engine {
    daemon: Child,
    directory: TempDir,
}

impl Engine {
    /// Starts an engine, or says why it cannot be started here.
    fn start() -> Result<Self, &'static str> {
        let finds = |program: &str| {
            let path = std::env::var_os("PATH").unwrap_or_default();
            std::env::split_paths(&path).any(|directory| directory.join(program).exists())
        };
        if !getuid().is_root() {
            return Err("only root can start dockerd");
        }
        if !["dockerd", "docker", "busybox"].into_iter().all(finds) {
            return Err("dockerd, docker or busybox is not installed");
        }
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        let log = File::create(at("log")).unwrap();
        let daemon = Command::new("dockerd")
            .args(["--iptables=false", "--ip6tables=false", "--bridge=none"])
            .args(["--storage-driver=vfs", "--host"])
            .arg(format!("unix://{}", at("docker.sock").display()))
            .arg("--data-root")
            .arg(at("data"))
            .arg("--exec-root")
            .arg(at("exec"))
            .arg("--pidfile")
            .arg(at("pid"))
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        Ok(Self { daemon, directory })
    }

    fn docker(&self) -> Command {
        let mut docker = Command::new("docker");
        let socket = self.directory.path().join("docker.sock");
        docker
            .arg("--host")
            .arg(format!("unix://{}", socket.display()));
        docker
    }

    /// Runs a command of the client, and returns what it prints.
    fn run(&self, arguments: &[&str]) -> String {
        let output = self.docker().args(arguments).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert!(
            output.status.success(),
            "docker {arguments:?}: {}\n{}",
            text(&output.stderr),
            fs::read_to_string(self.directory.path().join("log")).unwrap()
        );
        text(&output.stdout)
    }

    /// Creates an image that contains only `busybox`.
    fn import_image(&self) {
        let root = self.directory.path().join("image");
        fs::create_dir_all(root.join("bin")).unwrap();
        let busybox = Command::new("which")
            .arg("busybox")
            .output()
            .unwrap()
            .stdout;
        let busybox = String::from_utf8(busybox).unwrap();
        fs::copy(Path::new(busybox.trim()), root.join("bin/busybox")).unwrap();
        let mut tar = Command::new("tar")
            .arg("-C")
            .arg(&root)
            .args(["-c", "."])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let layer = tar.stdout.take().unwrap();
        let import = self
            .docker()
            .args(["import", "-", IMAGE])
            .stdin(layer)
            .output();
        assert!(import.unwrap().status.success());
        assert!(tar.wait().unwrap().success());
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // Fails if it has ended already.
        let _ = kill_process(Pid::from_child(&self.daemon), Signal::TERM);
        let _ = self.daemon.wait();
    }
}

fn sleeper(id: &str, node: &str) -> Task {
    let container = ContainerSpec {
        image: IMAGE.to_owned(),
        command: ["/bin/busybox", "sleep", "1000"]
            .map(str::to_owned)
            .to_vec(),
        stop_grace_period: Duration::from_secs(1).try_into().ok(),
        ..ContainerSpec::default()
    };
    Task {
        id: id.to_owned(),
        node_id: node.to_owned(),
        slot: 1,
        service_annotations: Some(Shared::new(Annotations {
            name: "web".to_owned(),
            ..Annotations::default()
        })),
        spec: Some(Shared::new(TaskSpec {
            runtime: Some(Runtime::Container(container)),
            ..TaskSpec::default()
        })),
        status: Some(TaskStatus {
            state: TaskState::Assigned.into(),
            ..TaskStatus::default()
        }),
        desired_state: TaskState::Running.into(),
        ..Task::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_docker_engine_joins_and_runs_a_task() {
    let engine = match Engine::start() {
        Ok(engine) => engine,
        Err(reason) => {
            eprintln!("skipped: {reason}");
            return;
        }
    };
    let server = Server::start();
    until("the engine answers", || {
        let info = engine.docker().arg("info").output().unwrap();
        info.status.success()
    })
    .await;
    let join = [
        "swarm",
        "join",
        "--advertise-addr=127.0.0.1",
        "--listen-addr=127.0.0.1:0",
        "--token",
        &server.tokens().worker,
        &server.address,
    ];
    let engine = spawn_blocking({
        let join = join.map(str::to_owned);
        move || {
            engine.import_image();
            engine.run(&join.each_ref().map(String::as_str));
            engine
        }
    })
    .await
    .unwrap();
    let node = || {
        let view = server.store.view();
        let node = view.find(Query::<Node>::all()).next();
        node.map(|node| Node::clone(node)).unwrap()
    };
    until("the node is ready", || {
        node().status.unwrap_or_default().state() == State::Ready
    })
    .await;

    let task = sleeper("t1", &node().id);
    server.store.update(|tx| tx.create(task.clone())).unwrap();
    let state = || {
        let view = server.store.view();
        let task = view.get::<Task>(Id::new("t1")).unwrap();
        task.status.clone().unwrap().state()
    };
    until("the task runs", || state() == TaskState::Running).await;
    assert_eq!(
        engine.run(&["ps", "--format={{.Names}}"]).trim(),
        "web.1.t1"
    );

    server
        .store
        .update(|tx| {
            let mut task = Task::clone(tx.get::<Task>(Id::new("t1")).unwrap());
            task.desired_state = TaskState::Shutdown.into();
            tx.update(task)
        })
        .unwrap();
    until("the task is stopped", || state() == TaskState::Shutdown).await;
    assert_eq!(engine.run(&["ps", "--format={{.Names}}"]).trim(), "");
    engine.run(&["swarm", "leave"]);
}
