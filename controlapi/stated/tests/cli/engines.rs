//! Overlay networks on real Docker Engines. These tests take minutes and need root: `cargo xtask verify networks` runs them.
//!
//! Traffic to virtual IPs and ingress ports needs a kernel with IPVS, so that command tests it in an emulated machine.

mod attachments;
mod docker_api;
mod drivers;
pub(crate) mod lab;
mod reference;

use std::collections::BTreeSet;

use serde_json::Value;
use stated_testing::until_blocking;

use self::lab::{IMAGE, Machine};
use crate::statectl::Terminal;

#[test]
#[ignore = "needs root and Docker: cargo xtask verify networks"]
fn engines_find_each_other_through_the_forwarder() {
    let switch = Machine::switch();
    let (mut engines, mut others) = (
        [1, 2].map(|number| switch.plug(number)),
        [3, 4, 5].map(|number| switch.plug(number)),
    );
    engines.iter_mut().for_each(Machine::start_engine);
    let leader = others[0].start_manager(None);
    let followers = [1, 2].map(|at| others[at].start_manager(Some(&leader)));
    for engine in &engines {
        engine.ok(&leader.ok("cluster join-token worker"));
    }
    survives_faults(&leader, &followers[0], &mut engines);

    let gossip = |machine: &Machine| machine.ok("ss -Hltnp sport = :7946");
    assert!(!gossip(&others[1]).is_empty());
    others[1].start_engine();
    others[1].ok(&followers[0].ok("cluster join-token worker"));
    until_blocking("an engine beside a manager gets the port", || {
        gossip(&others[1]).contains("dockerd")
    });
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify networks"]
fn managers_pair_with_their_engines() {
    let switch = Machine::switch();
    let (mut engines, third) = ([1, 2].map(|number| switch.plug(number)), switch.plug(3));
    engines.iter_mut().for_each(Machine::start_engine);
    let leader = engines[0].start_manager(None);
    leader.ok(&format!("service create --detach=false --name alone --constraint node.role==manager --stop-grace-period 0 {IMAGE} /busybox sleep 1000"));
    leader.ok("service rm alone");
    let followers = [&engines[1], &third].map(|machine| machine.start_manager(Some(&leader)));
    until_blocking("both are paired", || {
        leader.ok("node ls").matches("PAIRED").count() == 2
    });
    survives_faults(&leader, &followers[0], &mut engines);
}

fn survives_faults(leader: &Terminal, follower: &Terminal, engines: &mut [Machine; 2]) {
    follower.ok("network create --attachable back");
    follower.ok(&format!("service create --name web --mode global --network back --publish 8080:80 --stop-grace-period 0 {IMAGE} /busybox httpd -f -h /etc"));
    check(follower, engines);
    let container = engines[0].ok(&format!(
        "docker run --rm --network back {IMAGE} /busybox nslookup -type=a tasks.web. 127.0.0.11"
    ));
    assert_eq!(answers(&container), task_addresses(follower));

    // The node has no address on these networks yet.
    for number in 0..6 {
        follower.ok(&format!("network create --attachable new{number}"));
        engines[0].ok(&format!(
            "docker run --rm --network new{number} {IMAGE} /busybox true"
        ));
    }
    until_blocking("all managers vote", || {
        follower.ok("node ls").matches(" REACHABLE").count() == 3
    });
    leader.server.kill();
    check(follower, engines);

    engines.iter_mut().for_each(Machine::stop_engine);
    engines.iter_mut().for_each(Machine::start_engine);
    check(follower, engines);
}

/// Checks that the tasks find and reach each other, also with the new addresses after an update.
fn check(manager: &Terminal, engines: &[Machine; 2]) {
    let before = reach_each_other(manager, engines);
    manager.ok("service update --force --detach=false web");
    assert!(before.is_disjoint(&reach_each_other(manager, engines)));
}

/// Returns the addresses of the tasks.
fn reach_each_other(manager: &Terminal, engines: &[Machine; 2]) -> BTreeSet<String> {
    let get = |host: &str, port| {
        format!(r#"printf "GET /hostname HTTP/1.0\r\n\r\n" | busybox nc -w 3 {host} {port}"#)
    };
    for engine in engines {
        let look_up = |name| {
            answers(&engine.inside(
                "web",
                &format!("/busybox nslookup -type=a {name}. 127.0.0.11"),
            ))
        };
        until_blocking("tasks.web has both addresses", || {
            Some(look_up("tasks.web"))
                == Some(task_addresses(manager)).filter(|addresses| addresses.len() == 2)
        });
        for address in task_addresses(manager) {
            until_blocking("a task answers", || {
                engine.inside("web", &get(&address, 80)).contains("200 OK")
            });
        }
        assert_eq!(
            look_up("web"),
            [without_prefix(
                &manager.json("service inspect web")["endpoint"]["virtualIps"][1]["addr"]
            )]
            .into()
        );
    }
    task_addresses(manager)
}

fn task_addresses(manager: &Terminal) -> BTreeSet<String> {
    let tasks = manager.json("task ls --filter service=web");
    let running = tasks
        .as_array()
        .unwrap()
        .iter()
        .filter(|task| task["status"]["state"] == "RUNNING");
    running
        .map(|task| without_prefix(&task["networks"][1]["addresses"][0]))
        .collect()
}

fn without_prefix(address: &Value) -> String {
    address
        .as_str()
        .unwrap()
        .split('/')
        .next()
        .unwrap()
        .to_owned()
}

/// Returns the addresses in the output of `nslookup`.
fn answers(output: &str) -> BTreeSet<String> {
    output
        .lines()
        .filter_map(|line| line.strip_prefix("Address: "))
        .map(str::to_owned)
        .collect()
}
