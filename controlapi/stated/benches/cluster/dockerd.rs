//! A Docker Engine in a network namespace, as a manager that runs no tasks.

use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::json;
use stated_testing::docker::Api;
use stated_testing::network::{Network, address};
use stated_testing::until;
use stated_testing::usage::Usage;
use std::os::unix::process::CommandExt as _;
use tempfile::TempDir;

pub(crate) struct Dockerd {
    child: Child,
    pub(crate) api: Api,
    pub(crate) address: String,
    _directory: TempDir,
}

impl Dockerd {
    pub(crate) fn is_installed() -> bool {
        Command::new("dockerd").arg("--version").output().is_ok()
    }

    /// Starts an engine on a host of the network. It founds a swarm, or joins that of `first`.
    pub(crate) async fn start(network: &Network, number: usize, first: Option<&Self>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        // A `/run` of its own keeps it away from the containerd of the machine.
        let line = "mount -t tmpfs run /run && exec dockerd --data-root $D/data --exec-root /run/exec --pidfile $D/pid \
                    --host unix://$D/engine.sock --storage-driver vfs --bridge none --iptables=false";
        // Not `ip netns exec`, which hides the cgroups.
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net=/run/netns/{}", network.namespace(number)))
            .args(["unshare", "--mount", "sh", "-c", line])
            .env("D", directory.path())
            .process_group(0)
            .stderr(Stdio::null());
        let engine = Self {
            child: command.spawn().unwrap(),
            api: Api(directory.path().join("engine.sock")),
            address: format!("{}:2377", address(number)),
            _directory: directory,
        };
        until("dockerd starts", async || {
            UnixStream::connect(&engine.api.0).is_ok()
        })
        .await;
        let mut request = json!({ "ListenAddr": engine.address, "AdvertiseAddr": engine.address, "Availability": "drain" });
        if let Some(first) = first {
            request["RemoteAddrs"] = json!([first.address]);
            request["JoinToken"] = first.token("Manager").into();
            engine.api.post("/swarm/join", &request);
        } else {
            engine.api.post("/swarm/init", &request);
            // Its /24 is too small for the workers, and the manager would retry for each of them.
            until("the ingress network is removed", async || {
                engine.api.send("DELETE /networks/ingress", "").0 < 300
            })
            .await;
        }
        engine
    }

    /// Returns the join token for the role `Manager` or `Worker`.
    pub(crate) fn token(&self, role: &str) -> String {
        self.api.get("/swarm")["JoinTokens"][role]
            .as_str()
            .unwrap()
            .to_owned()
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage(self.child.id())
    }
}

impl Drop for Dockerd {
    /// Kills the engine. Its containerd ends with it.
    fn drop(&mut self) {
        let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        let _ = self.child.wait();
    }
}
