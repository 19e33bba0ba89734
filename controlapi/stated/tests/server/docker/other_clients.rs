//! docker-py and Traefik. `cargo xtask verify docker` runs these tests.

use std::fs::{self, File};
use std::process::Command;

use serde_json::json;
use stated_testing::docker::{Server, service};
use stated_testing::until;
use stated_testing::worker::start_all;

#[tokio::test]
#[ignore = "needs docker-py: cargo xtask verify docker"]
async fn docker_py_lists_creates_updates_and_follows_events() {
    let server = Server::manager().await;
    let script = Command::new("python3")
        .args(["-c", include_str!("docker_py.py"), &server.api.host()])
        .current_dir(&server.directory)
        .status();
    assert!(script.unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Traefik: cargo xtask verify docker"]
async fn traefik_finds_the_tasks_of_a_service_by_its_labels() {
    let server = Server::manager().await;
    let api = &server.api;
    let token = api.get("/swarm")["JoinTokens"]["Worker"].take();
    let _workers = start_all(server.stated.remote(), token.as_str().unwrap(), 1)
        .await
        .unwrap();
    api.post(
        "/networks/create",
        &json!({ "Name": "front", "Driver": "overlay" }),
    );
    let mut spec = service("shop");
    spec["TaskTemplate"]["Networks"] = json!([{ "Target": "front" }]);
    spec["Labels"] = json!({
        "traefik.http.routers.shop.rule": "Host(`shop.example`)",
        "traefik.http.services.shop.loadbalancer.server.port": "8080",
    });
    api.post("/services/create", &spec);
    until("the task runs", async || {
        api.get("/tasks")[0]["Status"]["State"] == "running"
    })
    .await;
    let address = api.get("/tasks")[0]["NetworksAttachments"][0]["Addresses"][0].take();
    let (address, _) = address.as_str().unwrap().split_once('/').unwrap();

    let log = server.directory.path().join("traefik.log");
    let traefik = Command::new("traefik")
        .args([
            "--global.checkNewVersion=false",
            "--global.sendAnonymousUsage=false",
        ])
        .args(["--entryPoints.web.address=127.0.0.1:0", "--log.level=DEBUG"])
        .arg(format!("--providers.swarm.endpoint={}", api.host()))
        .stdout(File::create(&log).unwrap())
        .spawn();
    let _traefik = Killed(traefik.unwrap());
    until("Traefik has the route", async || {
        let log = fs::read_to_string(&log).unwrap();
        log.contains("Host(`shop.example`)") && log.contains(&format!("http://{address}:8080"))
    })
    .await;
}

/// A process that is killed when this value is dropped.
struct Killed(std::process::Child);

impl Drop for Killed {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
