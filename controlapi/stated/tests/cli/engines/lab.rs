//! Machines for real engines and managers: namespaces on one switch, 10.77.0.0/24, with no way out.

use std::env;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, getuid, kill_process};
use stated_testing::{Stated, command, inside, socket_in, spawn, until_blocking};
use tempfile::TempDir;

use crate::statectl::Terminal;

/// An image without a registry: pulling it fails at once, and the engine uses its own copy.
pub(crate) const IMAGE: &str = "127.0.0.1:1/busybox:1";

/// Namespaces for the network, the host name and mounts. They end with their last process.
pub(crate) struct Machine {
    holder: Child,
    engine: Option<Child>,
    directory: TempDir,
    pub(crate) address: String,
}

impl Machine {
    /// Returns the switch.
    pub(crate) fn switch() -> Self {
        let finds = |program: &&str| {
            env::split_paths(&env::var_os("PATH").unwrap_or_default())
                .any(|directory| directory.join(program).exists())
        };
        assert!(
            getuid().is_root()
                && ["dockerd", "docker", "busybox", "ip", "nsenter"]
                    .iter()
                    .all(finds),
            "this test needs root, and Debian's docker.io, busybox-static and iproute2"
        );
        let switch = Self::new(0);
        switch.ok("ip link add br0 type bridge && ip link set br0 up");
        switch
    }

    fn new(number: u8) -> Self {
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "--uts", "--mount", "sh", "-c", "echo; exec cat"]);
        let mut holder = spawn(unshare.stdin(Stdio::piped()).stdout(Stdio::piped()));
        // From now on, the process is in its own namespaces.
        holder
            .stdout
            .as_mut()
            .unwrap()
            .read_exact(&mut [0])
            .unwrap();
        Self {
            holder,
            engine: None,
            directory: tempfile::tempdir().unwrap(),
            address: format!("10.77.0.{number}"),
        }
    }

    /// Returns a new machine on this switch.
    pub(crate) fn plug(&self, number: u8) -> Self {
        let machine = Self::new(number);
        self.ok(&format!("ip link add p{number} type veth peer name eth0 netns {} && ip link set p{number} master br0 up", machine.holder.id()));
        machine.ok(&format!(
            "hostname m{number} && ip link set lo up && ip addr add {}/24 dev eth0 && ip link set eth0 up && ip route add default dev eth0",
            machine.address
        ));
        machine
    }

    pub(crate) fn socket(&self) -> String {
        format!("unix://{}/engine.sock", self.directory.path().display())
    }

    /// Returns a command whose arguments run on this machine.
    pub(crate) fn enter(&self) -> Command {
        let mut command = Command::new("nsenter");
        command
            .args(["--net", "--uts", "--mount", "--target"])
            .arg(self.holder.id().to_string());
        command
            .env("DOCKER_HOST", self.socket())
            .env_remove("DOCKER_CONTEXT")
            .env("D", self.directory.path());
        command
    }

    /// Runs a script, in which `docker` uses this machine's engine. Returns its output, or its errors.
    pub(crate) fn run(&self, script: &str) -> Result<String, String> {
        let output = self
            .enter()
            .args(["timeout", "90", "sh", "-c", script])
            .output()
            .unwrap();
        let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
        if output.status.success() {
            Ok(text(&output.stdout))
        } else {
            Err(text(&output.stderr))
        }
    }

    #[track_caller]
    pub(crate) fn ok(&self, script: &str) -> String {
        self.run(script)
            .unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Runs a script in this machine's container of a service. Returns nothing if that fails.
    pub(crate) fn inside(&self, service: &str, script: &str) -> String {
        self.run(&format!("docker exec $(docker ps -ql -f status=running -f name={service}) /busybox sh -c '{script}'")).unwrap_or_default()
    }

    pub(crate) fn start_engine(&mut self) {
        let log = File::create(self.directory.path().join("log")).unwrap();
        let line = "exec dockerd --data-root $D/data --exec-root $D/exec --pidfile $D/pid --host $DOCKER_HOST";
        self.engine = Some(spawn(
            self.enter()
                .args(["sh", "-c", line])
                .stdout(Stdio::null())
                .stderr(log),
        ));
        until_blocking("the engine answers", || self.run("docker ps").is_ok());
        self.ok(&format!("docker image inspect {IMAGE} || tar -ch -C $(dirname $(command -v busybox)) busybox | docker import - {IMAGE}"));
    }

    pub(crate) fn stop_engine(&mut self) {
        if let Some(mut engine) = self.engine.take() {
            kill_process(Pid::from_child(&engine), Signal::TERM).unwrap();
            engine.wait().unwrap();
        }
    }

    /// Starts a server on this machine, with settings as environment variables.
    pub(crate) fn start_server(&self, directory: &Path, settings: &[(&str, &str)]) -> Stated {
        let socket = socket_in(directory);
        let mut server = command(&directory.join("state"), &socket);
        server.envs(settings.iter().copied());
        Stated::start_by(inside(self.enter(), &server), socket)
    }

    /// Starts a manager, paired with the engine if one runs here. It joins `first`, or founds a cluster.
    pub(crate) fn start_manager(&self, first: Option<&Terminal>) -> Terminal {
        let (directory, socket) = (tempfile::tempdir().unwrap(), self.socket());
        let mut settings = vec![if self.engine.is_some() {
            ("STATED_ENGINE", &*socket)
        } else {
            ("STATED_LISTEN_REMOTE", "0.0.0.0:2377")
        }];
        let join = first.map(|first| {
            (
                first.server.remote(),
                first.ok("cluster join-token manager -q"),
            )
        });
        settings.extend(join.iter().flat_map(|(address, token)| {
            [("STATED_JOIN", *address), ("STATED_TOKEN", token.trim())]
        }));
        Terminal {
            server: self.start_server(directory.path(), &settings),
            directory,
        }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(self.directory.path().join("log")).unwrap_or_default();
            log.lines()
                .filter(|line| line.contains("level=error") && !line.contains("ipv4.vs"))
                .for_each(|line| eprintln!("{}: {line}", self.address));
        }
        self.stop_engine();
        // Closes its input, which ends it.
        let _ = self.holder.wait();
    }
}
