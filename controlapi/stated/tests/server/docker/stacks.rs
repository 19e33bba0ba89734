//! Deploys the recorded stack files with the real `docker`.

use std::collections::BTreeSet;

use serde_json::Value;
use stated_testing::docker::{Api, Server, docker_version, recorded};
use stated_testing::{Need, skip, until};

const STACKS: [&str; 12] = [
    "agent", "database", "edge", "hardened", "jobs", "legacy", "logs", "metrics", "networks",
    "objects", "poll", "workers",
];

#[tokio::test]
#[ignore = "needs docker: cargo xtask ci ignored"]
async fn stacks_are_deployed_twice_and_removed() {
    let Some(version) = docker_version() else {
        return;
    };
    let server = Server::start(&[]);
    let api = &server.api;
    for network in ["data", "web", "old-net"] {
        api.docker(&format!("network create -d overlay --attachable {network}"));
    }
    api.docker("secret create shop_token files/password.txt");
    let objects = || {
        ["/services", "/networks", "/secrets", "/configs", "/tasks"]
            .map(|kind| api.list(kind).len())
    };
    let before = objects();
    for stack in STACKS {
        if version < 23 && stack == "jobs" {
            // Older clients cannot deploy jobs.
            skip(Need::DOCKER_23);
            continue;
        }
        let deploy = format!("stack deploy --prune -c {stack}.yml {stack}");
        api.docker(&deploy);
        for object in recorded(&format!("stacks/{stack}.objects.jsonl")) {
            let (kind, shown) = (object["kind"].as_str().unwrap(), &object["docker"]);
            let name = shown["Name"]
                .as_str()
                .or(shown["Spec"]["Name"].as_str())
                .unwrap();
            let ours = api.get(&format!("/{kind}s/{name}"));
            for member in ["Labels", "Mode", "UpdateConfig", "Data"] {
                assert_eq!(ours["Spec"][member], shown["Spec"][member], "{name}");
            }
        }
        let tasks = replicas(api).await;
        api.docker(&deploy);
        assert_eq!(replicas(api).await, tasks, "{stack}");
        for service in api.list("/services") {
            assert_eq!(
                service["Spec"]["TaskTemplate"],
                service["PreviousSpec"]["TaskTemplate"]
            );
        }
        for listing in [
            "ls".to_owned(),
            format!("services {stack}"),
            format!("ps {stack}"),
        ] {
            assert!(api.docker(&format!("stack {listing}")).contains(stack));
        }
        api.docker(&format!("stack rm {stack}"));
        until("the stack is gone", async || objects() == before).await;
    }
}

/// Waits until all replicated services have tasks of their current spec, and returns their IDs. Jobs run again at each update.
async fn replicas(api: &Api) -> BTreeSet<String> {
    let count = |service: &Value| service["Spec"]["Mode"]["Replicated"]["Replicas"].as_u64();
    let wanted: u64 = api.list("/services").iter().filter_map(count).sum();
    let current =
        || api.list(r#"/tasks?filters={"_up-to-date":["true"],"desired-state":["running"]}"#);
    until("all tasks exist", async || current().len() as u64 == wanted).await;
    current()
        .iter()
        .map(|task| task["ID"].to_string())
        .collect()
}
