//! Compares the lists of Docker's API with those of Docker's own manager. Each service has ten tasks, which wait for a node.
//!
//! `cargo bench -p stated --bench docker [-- SERVICES]` (default: 1 000). Needs root, `dockerd` and `ip`.

use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, io};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use stated_testing::docker::{Api, Server, service};
use stated_testing::until;

const ROUNDS: usize = 21;

struct Dockerd(Child);

impl Drop for Dockerd {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.0), Signal::TERM);
        let _ = self.0.wait();
    }
}

#[tokio::main]
async fn main() {
    let services = env::args().skip(1).find(|argument| argument != "--bench");
    let services = services.map_or(1_000, |services| services.parse().unwrap());
    let server = Server::manager().await;
    let docker = Api(server.directory.path().join("engine.sock"));
    let line = "ip link set lo up && exec dockerd --data-root $D/data --exec-root $D/exec --pidfile $D/pid --host unix://$D/engine.sock";
    let mut command = Command::new("unshare");
    command
        .args(["--net", "--mount", "sh", "-c", line])
        .env("D", server.directory.path());
    let _dockerd = Dockerd(command.stderr(Stdio::null()).spawn().unwrap());
    until("dockerd starts, which needs root", async || {
        UnixStream::connect(&docker.0).is_ok()
    })
    .await;
    docker.post(
        "/swarm/init",
        &json!({ "ListenAddr": "127.0.0.1:2377", "AdvertiseAddr": "127.0.0.1", "Availability": "drain" }),
    );

    let both = [&server.api, &docker];
    for api in both {
        for number in 0..services {
            let mut spec = service(&format!("web-{number}"));
            spec["Mode"] = json!({ "Replicated": { "Replicas": 10 } });
            spec["TaskTemplate"]["ContainerSpec"]["Env"] = json!([format!("NUMBER={number}")]);
            api.post("/v1.41/services/create", &spec);
        }
        let waiting = || {
            api.list("/tasks")
                .iter()
                .filter(|task| task["Status"]["Err"].is_string())
                .count()
        };
        until("all tasks wait", async || waiting() == 10 * services).await;
    }
    for call in ["GET /services?status=true", "GET /tasks"] {
        let rounds = [(); ROUNDS].map(|()| both.map(|api| time(api, call)));
        let [ours, theirs] = [0, 1].map(|side| {
            *rounds
                .map(|round| round[side])
                .select_nth_unstable(ROUNDS / 2)
                .1
        });
        let factor = theirs.div_duration_f64(ours);
        println!("{call}, median: {ours:.1?}, Docker {theirs:.1?}: {factor:.1} times as fast");
    }
}

fn time(api: &Api, call: &str) -> Duration {
    let began = Instant::now();
    let (status, mut body) = api.open(call, "");
    assert_eq!(status, 200);
    io::copy(&mut body, &mut io::sink()).unwrap();
    began.elapsed()
}
