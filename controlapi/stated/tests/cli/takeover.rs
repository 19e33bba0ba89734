//! Takes over swarms of real Docker Engines, and goes back, by the steps of `docs/server/migrating.md`.
//! `cargo xtask verify takeover` runs this.

use std::fs;

use stated_testing::{stated, until_blocking};

use crate::engines::lab::{IMAGE, Machine};
use crate::statectl::Terminal;

const SWARM: &str = "$D/data/swarm";

#[test]
#[ignore = "needs root and Docker: cargo xtask verify takeover"]
fn one_manager_with_autolock() {
    take_over(false);
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify takeover"]
fn three_managers() {
    take_over(true);
}

/// The machines `m2` and `m3` run the tasks that must not notice. They are managers if `has_three` is set, and the swarm is locked if not.
fn take_over(has_three: bool) {
    let switch = Machine::switch();
    let [mut first, mut late] = [1, 4].map(|number| switch.plug(number));
    let mut others = [2, 3].map(|number| switch.plug(number));
    others
        .iter_mut()
        .chain([&mut first])
        .for_each(Machine::start_engine);
    let (join, key) = found(&first, &others, has_three);
    let containers = |machines: &[Machine; 2]| {
        machines
            .each_ref()
            .map(|machine| machine.ok("docker ps -q -f name=web"))
    };
    let before = containers(&others);
    start_pings(&others);

    let directory = tempfile::tempdir().unwrap();
    let key_file = directory.path().join("key");
    fs::write(&key_file, key.as_deref().unwrap_or_default()).unwrap();
    let mut import = format!(
        "{} import {SWARM} --state-dir {}/state --engine",
        stated().display(),
        directory.path().display()
    );
    if key.is_some() {
        import = format!("{import} --unlock-key-file {}", key_file.display());
    }
    let plan = first.ok(&format!("{import} --dry-run"));
    assert!(
        plan.contains("restarts: admin.1 on m1") && !plan.contains("web"),
        "{plan}"
    );
    assert_eq!(plan.contains("docker node demote m2"), has_three, "{plan}");
    assert!(
        first
            .run(&import)
            .unwrap_err()
            .contains("Docker is running")
    );
    for name in ["m2", "m3"].iter().filter(|_| has_three) {
        first.ok(&format!("docker node demote {name}"));
        until_blocking("the demotion is complete", || {
            first
                .run(&format!(
                    "docker node inspect -f '{{{{.ManagerStatus}}}}' {name}"
                ))
                .is_ok_and(|status| status == "<nil>")
        });
    }
    let node = first.ok("docker info -f '{{.Swarm.NodeID}}'");
    first.stop_engine();
    let done = first.ok(&import);
    assert!(!done.contains("warning"), "{done}");

    let (socket, key_file) = (first.socket(), key_file.display().to_string());
    let mut settings = vec![
        ("STATED_ENGINE", &*socket),
        ("STATED_LISTEN_REMOTE", "10.77.0.1:2377"),
    ];
    settings.extend(
        key.is_some()
            .then_some(("STATED_UNLOCK_KEY_FILE", &*key_file)),
    );
    let server = first.start_server(directory.path(), &settings);
    let manager = Terminal { server, directory };
    first.start_engine();
    assert_eq!(first.ok("docker info -f '{{.Swarm.NodeID}}'"), node);
    let joined = others
        .iter()
        .filter(|_| has_three)
        .map(|machine| machine.start_manager(Some(&manager)));
    let joined: Vec<_> = joined.collect();
    until_blocking(
        "the engines are paired, and the manager's task runs again",
        || {
            manager.ok("node ls").matches("PAIRED").count() == 1 + joined.len()
                && !first.ok("docker ps -q -f name=admin").is_empty()
        },
    );
    let tasks = manager.ok("service ps admin");
    assert!(!tasks.contains("REJECTED"), "{tasks}");

    manager.ok("service update --force --detach=false everywhere");
    late.start_engine();
    late.ok(&join);
    until_blocking("the new worker runs a task with the old secret", || {
        late.inside("everywhere", "/busybox cat /run/secrets/word") == "sesame"
    });
    late.ok("docker swarm leave");
    assert_eq!(containers(&others), before);

    if has_three {
        demote(&manager, &others);
    }
    drop((manager, joined));
    go_back(&mut first, key.as_deref());
    assert_eq!(containers(&others), before);
    assert_no_ping_is_lost(&others[0]);
}

/// Starts a swarm under Docker's managers. Returns the command with which a worker joins, and the unlock key.
fn found(first: &Machine, others: &[Machine; 2], has_three: bool) -> (String, Option<String>) {
    first.ok(&format!(
        "docker swarm init --advertise-addr 10.77.0.1 --autolock={}",
        !has_three
    ));
    let join = |role| {
        format!(
            "docker swarm join --token {} 10.77.0.1:2377",
            first.ok(&format!("docker swarm join-token -q {role}"))
        )
    };
    for machine in others {
        machine.ok(&join(if has_three { "manager" } else { "worker" }));
    }
    first
        .ok("docker network create -d overlay back && printf sesame | docker secret create word -");
    for options in [
        "web --mode global --constraint node.hostname!=m1 --constraint node.hostname!=m4",
        "admin --constraint node.role==manager --constraint node.hostname==m1",
        "everywhere --mode global --secret word --update-parallelism 0",
    ] {
        first.ok(&format!(
            "docker service create -q --no-resolve-image --stop-grace-period 0s --network back --name {options} {IMAGE} /busybox sleep 1000"
        ));
    }
    (
        join("worker"),
        (!has_three).then(|| first.ok("docker swarm unlock-key -q")),
    )
}

/// Regression: an engine kept calling the stopped managers, so Docker's manager took it for down and replaced its tasks.
fn demote(manager: &Terminal, others: &[Machine; 2]) {
    for name in ["m2", "m3"] {
        let demoted = manager.run(&format!("node demote {name}"));
        assert_eq!(demoted.code, 0, "{demoted:?}");
    }
    for machine in others {
        until_blocking("the engine knows only the first manager", || {
            let known = "docker info -f '{{range .Swarm.RemoteManagers}}{{.Addr}}{{end}}'";
            machine.ok(known) == "10.77.0.1:2377"
        });
    }
}

fn go_back(first: &mut Machine, key: Option<&str>) {
    first.stop_engine();
    first.ok(&format!(
        "mv {SWARM} {SWARM}.after-import && mv {SWARM}.before-import {SWARM}"
    ));
    first.start_engine();
    if let Some(key) = key {
        first.ok(&format!("echo {key} | docker swarm unlock"));
    }
    until_blocking("Docker's manager updates the tasks on all nodes", || {
        first
            .run("docker service update -q --force everywhere")
            .is_ok()
    });
    assert_eq!(
        first.ok("docker node ls --format '{{.Status}}'"),
        "Ready\nReady\nReady"
    );
}

fn start_pings([from, to]: &[Machine; 2]) {
    let address = to.ok("docker inspect -f '{{.NetworkSettings.Networks.back.IPAddress}}' $(docker ps -q -f name=web)");
    until_blocking("the tasks reach each other", || {
        !from
            .inside("web", &format!("/busybox ping -c 1 {address}"))
            .is_empty()
    });
    from.ok(&format!("docker exec -d $(docker ps -q -f name=web) /busybox sh -c 'echo $$ >/pid; exec /busybox ping -i 0.5 {address} >/pings'"));
}

fn assert_no_ping_is_lost(from: &Machine) {
    let pings = from.inside(
        "web",
        "kill -INT $(/busybox cat /pid); /busybox sleep 1; /busybox cat /pings",
    );
    let sent = pings
        .lines()
        .find_map(|line| line.split_once(" packets transmitted"));
    let sent: usize = sent.unwrap_or_else(|| panic!("{pings}")).0.parse().unwrap();
    let answered = pings.matches("bytes from").count();
    println!("{answered} of {sent} pings were answered");
    // The last one may be under way.
    assert!(answered + 1 >= sent && sent > 10, "{pings}");
}
