//! What happens to the machine of a manager and its engine: new addresses, expired certificates, a dead manager.
//!
//! `cargo xtask verify machines` runs each situation with `stated`, which must recover, and with Docker's own manager, whose outcome is
//! only printed.

use std::thread::sleep;
use std::time::{Duration, Instant};

use stated_testing::{Stated, until_blocking};
use tempfile::TempDir;

use crate::engines::lab::{IMAGE, Machine};

/// The time that a machine gets to recover.
const RECOVERY_MAX: Duration = Duration::from_secs(90);

/// An engine checks the dates before the signature.
const EXPIRE_CERTIFICATE: &str = "cd $D/data/swarm/certificates && openssl genrsa -out other.key && mv swarm-node.crt old.crt && \
    faketime '-100 days' openssl x509 -in old.crt -signkey other.key -days 90 -out swarm-node.crt";

type Outcome = Result<(), String>;

/// A machine as the package sets it up, or one with Docker alone.
struct Host {
    server: Option<Stated>,
    machine: Machine,
    directory: TempDir,
    has_stated: bool,
    settings: Vec<(&'static str, &'static str)>,
}

impl Host {
    fn new(switch: &Machine, number: u8, has_stated: bool) -> Self {
        let mut host = Self {
            server: None,
            machine: switch.plug(number),
            directory: tempfile::tempdir().unwrap(),
            has_stated,
            settings: Vec::new(),
        };
        host.boot();
        host
    }

    fn start_server(&mut self) {
        let engine = self.machine.socket();
        let mut settings = vec![
            ("STATED_ENGINE", &*engine),
            ("STATED_AWAIT_CLUSTER", "true"),
        ];
        settings.extend(&self.settings);
        self.server = None;
        self.server = self
            .has_stated
            .then(|| self.machine.start_server(self.directory.path(), &settings));
    }

    fn boot(&mut self) {
        self.start_server();
        self.machine.start_engine();
    }

    /// Runs a script while the machine is off.
    fn reboot_after(&mut self, script: &str) {
        self.server = None;
        self.machine.stop_engine();
        self.machine.ok(script);
        self.boot();
    }

    /// Runs `docker` at the socket that manages the swarm.
    fn docker(&self, line: &str) -> Result<String, String> {
        let own = format!(
            "-H unix://{}/stated-docker.sock",
            self.directory.path().display()
        );
        let host = if self.has_stated { &own } else { "" };
        self.machine.run(&format!("docker {host} {line}"))
    }

    fn join(&self, first: &Self, role: &str, address: &str) -> Outcome {
        let token = first.docker(&format!("swarm join-token -q {role}"))?;
        self.docker(&format!("swarm join --token {token} {address}:2377"))
            .map(drop)
    }

    fn create(&self, options: &str) -> Outcome {
        let options = format!("-d --no-resolve-image --stop-grace-period 0s --name {options}");
        self.docker(&format!(
            "service create {options} {IMAGE} /busybox sleep 1000"
        ))
        .map(drop)
    }

    /// Waits until `docker info` reports this text, and follows the advice.
    fn rejoin_after(&mut self, text: &str) -> Outcome {
        let mut report = String::new();
        within("`docker info` names the cause", || {
            report = self
                .docker("info -f '{{.Swarm.Error}}'")
                .unwrap_or_default();
            report.contains(text)
        })?;
        // After a move, an engine may time out while it leaves. The advice is to repeat the command.
        let leave = report.split('`').nth(1).unwrap_or("false");
        within("the engine leaves", || self.machine.run(leave).is_ok())?;
        self.start_server();
        Ok(())
    }

    fn runs(&self, service: &str) -> bool {
        self.machine
            .run(&format!("docker ps -q -f name={service}"))
            .is_ok_and(|ids| !ids.is_empty())
    }
}

fn within(what: &str, mut holds: impl FnMut() -> bool) -> Outcome {
    let end = Instant::now() + RECOVERY_MAX;
    while !holds() {
        if Instant::now() > end {
            return Err(format!("never happens: {what}"));
        }
        sleep(Duration::from_secs(1));
    }
    Ok(())
}

/// Runs a situation with both managers. Its arguments are the switch, and whether the machines have `stated`.
fn compare(name: &str, situation: impl Fn(&Machine, bool) -> Outcome) {
    let [ours, dockers] = [true, false].map(|has_stated| situation(&Machine::switch(), has_stated));
    println!("{name}: stated {ours:?}, Docker {dockers:?}");
    ours.unwrap();
}

/// Founds a swarm on `m1` with these options, and pins a task to that machine. After the `event`, that task must run on the same node, and
/// reach the task of another machine if there is one.
fn recovers(name: &str, managers: &[u8], init: &str, event: impl Fn(&mut Host) -> Outcome) {
    for &count in managers {
        compare(
            &format!("{name}, {count} managers"),
            |switch, has_stated| {
                let mut hosts: Vec<_> = (1..=count)
                    .map(|number| Host::new(switch, number, has_stated))
                    .collect();
                let (first, others) = hosts.split_first_mut().unwrap();
                first.docker(&format!("swarm init {init}"))?;
                for other in &*others {
                    other.join(first, "manager", "10.77.0.1")?;
                }
                let node = first.docker("info -f '{{.Swarm.NodeID}}'")?;
                first.docker(&format!("node update --label-add disk=fast {node}"))?;
                first.docker("network create -d overlay back")?;
                first.create(&format!("db --network back --constraint node.labels.disk==fast --constraint node.id=={node} --constraint node.role==manager"))?;
                if count > 1 {
                    first.create("web --network back --constraint node.hostname==m2")?;
                }
                until_blocking("the task runs", || first.runs("db"));
                event(first)?;
                // Only an engine with a session gets a new task.
                within("a new task runs", || {
                    let _ = first.create(&format!("new --constraint node.id=={node}"));
                    first.runs("new") && first.runs("db")
                })?;
                within("all nodes are ready, and nothing is reported", || {
                    first.docker("node ls --format '{{.Status}}'")
                        == Ok(vec!["Ready"; count.into()].join("\n"))
                        && first.docker("info -f '{{.Swarm.Error}}'").as_deref() == Ok("")
                })?;
                let address =
                    first.docker(&format!("node inspect -f '{{{{.Status.Addr}}}}' {node}"))?;
                assert!(!(has_stated && address.starts_with("127.")), "{address}");
                within("the overlay network works", || {
                    count == 1
                        || !first
                            .machine
                            .inside("db", "/busybox ping -c 1 -W 2 tasks.web")
                            .is_empty()
                })
            },
        );
    }
}

fn move_to_new_address(host: &mut Host) -> Outcome {
    host.reboot_after("ip addr flush dev eth0 && ip addr add 10.77.0.77/24 dev eth0 && ip route replace default dev eth0");
    within("the manager answers", || host.docker("node ls").is_ok())
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn a_detected_address_changes() {
    recovers("new address", &[1, 3], "", |host| {
        move_to_new_address(host)?;
        let invitation = host.docker("swarm join-token worker")?;
        assert!(
            !host.has_stated || invitation.ends_with("10.77.0.77:2377"),
            "{invitation}"
        );
        Ok(())
    });
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn a_chosen_address_is_gone() {
    recovers(
        "old address",
        &[1],
        "--advertise-addr 10.77.0.1",
        move_to_new_address,
    );
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn the_advertised_address_is_out_of_reach() {
    recovers(
        "foreign address",
        &[1],
        "--advertise-addr 192.0.2.7",
        |host| {
            host.reboot_after("true");
            Ok(())
        },
    );
}

/// The engine of a single machine knows no address that is left. One of three still has a session, and tells the others an old address.
#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn the_operator_chooses_another_address() {
    for managers in [1, 3] {
        let init = "--listen-addr 10.77.0.1 --advertise-addr 10.77.0.1";
        recovers("other address", &[managers], init, |host| {
            host.settings
                .push(("STATED_LISTEN_REMOTE", "10.77.0.77:2377"));
            move_to_new_address(host)?;
            if host.has_stated && managers > 1 {
                host.rejoin_after("reach it at 10.77.0.1")?;
            }
            Ok(())
        });
    }
}

/// Regression: the manager made the engine leave, which cut off these containers.
#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn containers_of_docker_run_outlast_a_new_address_and_the_advised_repair() {
    compare("docker run", |switch, has_stated| {
        let mut host = Host::new(switch, 1, has_stated);
        host.docker("swarm init --advertise-addr 10.77.0.1")?;
        host.docker("network create -d overlay --attachable shared")?;
        host.machine.ok("docker network create app");
        host.create("web --network shared --endpoint-mode dnsrr")?;
        for (name, network) in [("proxy", "shared"), ("db", "app"), ("client", "app")] {
            host.docker(&format!(
                "run -d --restart always --stop-timeout 0 --name {name} --network {network} {IMAGE} /busybox sleep 1000"
            ))?;
        }
        let all_work = |host: &Host| {
            let pings = "docker exec proxy /busybox ping -c 1 -W 2 web && docker exec client /busybox ping -c 1 -W 2 db";
            within("the containers reach each other", || {
                host.machine.run(pings).is_ok()
            })
        };
        all_work(&host)?;
        host.settings.push(("STATED_ADVERTISE", "10.77.0.77:2377"));
        move_to_new_address(&mut host)?;
        all_work(&host)?;
        if has_stated {
            host.reboot_after(EXPIRE_CERTIFICATE);
            host.machine.ok("docker stop proxy db client");
            host.rejoin_after("certificate")?;
            within("the task is back", || host.runs("web"))?;
            host.machine.ok("docker start proxy db client");
        }
        all_work(&host)
    });
}

/// Regression: the manager kept its public address, and published it when it became the leader.
#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn a_private_interface_comes_late() {
    compare("late interface", |switch, has_stated| {
        let [mut first, mut second] = [1, 2].map(|number| Host::new(switch, number, has_stated));
        // The first machine reaches the public address, too.
        second.machine.ok(
            "ip link add public up type veth peer name far && ip link set far up && ip addr add 192.168.250.2/24 dev public && \
             ip route replace default dev eth0 src 192.168.250.2",
        );
        first.docker("swarm init")?;
        second.join(&first, "manager", "10.77.0.1")?;
        let is_at = |first: &Host, address: &str| {
            within(&format!("the manager is reachable at {address}"), || {
                first.docker(
                    "node inspect -f '{{.ManagerStatus.Addr}} {{.ManagerStatus.Reachability}}' m2",
                ) == Ok(format!("{address}:2377 reachable"))
            })
        };
        second.reboot_after("ip addr del 10.77.0.2/24 dev eth0 && ip route replace default dev eth0 src 192.168.250.2");
        if has_stated {
            is_at(&first, "192.168.250.2")?;
        }
        second.machine.ok("ip addr add 10.77.0.2/24 dev eth0");
        is_at(&first, "10.77.0.2")?;
        first.reboot_after("true");
        is_at(&first, "10.77.0.2")
    });
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn the_certificate_of_the_engine_has_expired() {
    recovers("expired certificate", &[1, 3], "", |host| {
        host.reboot_after(EXPIRE_CERTIFICATE);
        within("`docker info` names the cause", || {
            host.docker("info -f '{{.Swarm.Error}}'")
                .is_ok_and(|error| error.contains("certificate"))
        })
    });
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn a_worker_reaches_the_manager_on_its_second_interface() {
    compare("two interfaces", |switch, has_stated| {
        let [mut manager, worker] = [1, 2].map(|number| Host::new(switch, number, has_stated));
        manager.machine.ok(
            "ip link add nat up type veth peer name far && ip link set far up && ip addr add 192.168.250.15/24 dev nat && \
             ip route replace default dev nat && echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore",
        );
        manager.docker("swarm init")?;
        if has_stated {
            let refusal = worker.join(&manager, "manager", "10.77.0.1").unwrap_err();
            assert!(refusal.contains("192.168.250.15"), "{refusal}");
        }
        worker.join(&manager, "worker", "10.77.0.1")?;
        manager.reboot_after("true");
        manager.create("new --constraint node.hostname==m2")?;
        within("the worker is back", || worker.runs("new"))
    });
}

#[test]
#[ignore = "needs root and Docker: cargo xtask verify machines"]
fn a_manager_is_dead() {
    compare("dead manager", |switch, has_stated| {
        let [first, second, mut third] =
            [1, 2, 3].map(|number| Host::new(switch, number, has_stated));
        first.docker("swarm init")?;
        second.join(&first, "manager", "10.77.0.1")?;
        third.join(&first, "manager", "10.77.0.1")?;
        if third.server.take().is_none() {
            third.machine.stop_engine();
        }
        let missed = if has_stated { "Unreachable" } else { "Down" };
        within("it is missed", || {
            first
                .docker("node ls")
                .is_ok_and(|nodes| nodes.contains(missed))
        })?;
        first.create(
            "proxy --replicas 3 --mount type=bind,src=/var/run/docker.sock,dst=/docker.sock",
        )?;
        let mut nodes = String::new();
        within("all tasks have a node", || {
            nodes = first
                .docker("service ps -f desired-state=running --format '{{.Node}}' proxy")
                .unwrap_or_default();
            nodes.matches('m').count() == 3
        })?;
        if nodes.contains("m3") {
            Err(nodes)
        } else {
            Ok(())
        }
    });
}
