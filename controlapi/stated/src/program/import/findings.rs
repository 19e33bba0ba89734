//! What an import finds in a swarm: its objects, the containers that restart, and what this server cannot take.

use std::collections::BTreeMap;
use std::fmt;

use controlapi::internal::is_to_be_worker;
use controlapi_authority::Issuer;
use controlapi_import::Swarm;
use orchestrator::Constraint;
use store_objects::StoreObject;
use store_objects::pairing::mounts_docker_socket;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{Node, Task, TaskState};

use super::conversion::as_worker;
use super::failure::refused;
use crate::program::error::RunError;

/// The network drivers that are part of every engine. Any other is a plugin.
const NETWORK_DRIVERS: [&str; 6] = ["", "overlay", "bridge", "host", "macvlan", "ipvlan"];

#[derive(Default)]
pub(super) struct Findings {
    cluster: String,
    manager: String,
    /// Where the workers look for the manager.
    pub(super) address: String,
    counts: BTreeMap<&'static str, usize>,
    warnings: Vec<String>,
    restarts: Vec<String>,
    obstacles: Vec<String>,
}

impl Findings {
    /// Examines a swarm, as the manager with the node `own` has stored it.
    pub(super) fn of(swarm: &Swarm, own: &str) -> Result<Self, RunError> {
        let (mut findings, mut managers) = (Self::default(), BTreeMap::new());
        for object in &swarm.objects {
            *findings.counts.entry(object.table()).or_default() += 1;
            findings.obstacles.extend(obstacle(object));
            match object {
                StoreObject::Cluster(cluster) => findings.cluster.clone_from(&cluster.id),
                // Docker changes the observed role of a demoted manager only some time after it has left the log.
                StoreObject::Node(node) if node.id == own || !is_to_be_worker(node) => {
                    managers.insert(&*node.id, as_worker(node));
                    if node.id == own {
                        let address = swarm.addresses.get(own).cloned().unwrap_or_default();
                        (findings.manager, findings.address) = (host(node), address);
                    }
                }
                _ => {}
            }
        }
        if findings.cluster.is_empty() || findings.address.is_empty() {
            return Err(refused(format!(
                "the state in this directory does not list its own node {} as a manager, so it is incomplete or out of date; use the directory of the leader",
                own.escape_debug()
            )));
        }
        for object in &swarm.objects {
            if let StoreObject::Task(task) = object
                && let Some(node) = managers.get(&*task.node_id)
            {
                findings.restarts.extend(restart(task, node, own));
            }
        }
        findings.restarts.sort();
        let others = managers.values().filter(|node| node.id != own);
        findings.warnings.extend(others.map(|node| {
            let name = host(node);
            format!("{name} is a manager, too; run `docker node demote {name}` before you stop Docker here, or never start its Docker on this swarm again")
        }));
        if swarm.torn_bytes > 0 {
            findings.warnings.push(format!(
                "the log ends with an incomplete write of {} bytes, which is left out; the manager had not acknowledged it",
                swarm.torn_bytes
            ));
        }
        if swarm.is_last_file_full {
            findings.warnings.push(
                "the last file in raft/wal-v3-encrypted has just become full; if this directory is a copy, check that the original has no \
                 later file, whose changes would be lost"
                    .to_owned(),
            );
        }
        Ok(findings)
    }

    /// Fails if the swarm has something that this server cannot take.
    pub(super) fn check(&self) -> Result<(), RunError> {
        match self.obstacles.as_slice() {
            [] => Ok(()),
            [only] => Err(refused(only)),
            all => Err(refused(format!(
                "{} things cannot be imported; remove them in Docker, and try again",
                all.len()
            ))),
        }
    }
}

impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (cluster, address) = (self.cluster.escape_debug(), self.address.escape_debug());
        writeln!(
            f,
            "swarm {cluster}, from the manager {} at {address}",
            self.manager
        )?;
        let counts = self.counts.iter().filter(|(table, _)| **table != "cluster");
        let counts = counts
            .map(|(table, count)| format!("{count} {table}{}", if *count == 1 { "" } else { "s" }));
        writeln!(f, "found: {}", counts.collect::<Vec<_>>().join(", "))?;
        if self.restarts.is_empty() {
            writeln!(f, "no container of a task restarts")?;
        }
        for (title, lines) in [
            ("restarts", &self.restarts),
            ("warning", &self.warnings),
            ("cannot import", &self.obstacles),
        ] {
            for line in lines {
                writeln!(f, "{title}: {line}")?;
            }
        }
        Ok(())
    }
}

/// Says why the container of a task on a manager restarts, if it does. `node` is that manager as a worker.
fn restart(task: &Task, node: &Node, own: &str) -> Option<String> {
    let runs = task.status.as_ref()?.state() == TaskState::Running
        && task.desired_state() <= TaskState::Running;
    let service = task
        .service_annotations
        .as_ref()
        .filter(|_| runs && !task.service_id.is_empty())?;
    let constraints = task
        .spec
        .iter()
        .flat_map(|spec| &spec.placement)
        .flat_map(|placement| &placement.constraints);
    let cause = if node.id == own {
        "Docker stops there"
    } else if constraints
        .flat_map(|text| Constraint::parse(text))
        .any(|constraint| !constraint.matches(node))
    {
        "the demotion breaks its constraint"
    } else if mounts_docker_socket(task.spec.as_deref()) {
        "it mounts Docker's socket, and gets that of the new manager"
    } else {
        return None;
    };
    let slot = if task.slot == 0 {
        String::new()
    } else {
        format!(".{}", task.slot)
    };
    Some(format!(
        "{}{slot} on {}, because {cause}",
        service.name.escape_debug(),
        host(node)
    ))
}

/// Says why an object cannot be imported, and what to do.
fn obstacle(object: &StoreObject) -> Option<String> {
    let name = object
        .annotations()
        .map_or("", |annotations| &annotations.name)
        .escape_debug();
    match object {
        StoreObject::Volume(_) => Some(format!(
            "the cluster volume {name}, because this server has no volume drivers; remove it with `docker volume rm`"
        )),
        StoreObject::Secret(secret) => {
            let driver = secret
                .spec
                .as_ref()?
                .driver
                .as_ref()
                .filter(|driver| !driver.name.is_empty())?;
            Some(format!(
                "the secret {name}, because it comes from the driver {}; replace it by an ordinary secret",
                driver.name.escape_debug()
            ))
        }
        StoreObject::Service(service) => {
            match service.spec.as_ref()?.task.as_ref()?.runtime.as_ref()? {
                Runtime::Generic(_) => Some(format!(
                    "the service {name}, because it installs a plugin; remove it, and install the plugin on each engine"
                )),
                _ => None,
            }
        }
        StoreObject::Network(network) => {
            let spec = network.spec.as_ref()?;
            let own = spec
                .driver_config
                .as_ref()
                .filter(|driver| !NETWORK_DRIVERS.contains(&&*driver.name));
            let ipam = spec.ipam.as_ref().and_then(|ipam| ipam.driver.as_ref());
            let plugin = own.or(ipam.filter(|driver| !["", "default"].contains(&&*driver.name)))?;
            Some(format!(
                "the network {name}, because it uses the plugin {}; replace it by an overlay network",
                plugin.name.escape_debug()
            ))
        }
        StoreObject::Cluster(cluster) => {
            let config = cluster
                .spec
                .as_ref()
                .and_then(|spec| spec.ca_config.as_ref());
            let external = config.and_then(|config| config.external_cas.first());
            let external = external.map(|authority| {
                format!("it uses the external CA {}", authority.url.escape_debug())
            });
            let cause = external.or_else(|| Issuer::of(cluster).err().map(str::to_owned))?;
            Some(format!(
                "the root certificate, because {cause}; give the swarm a root of its own with `docker swarm ca --rotate`"
            ))
        }
        _ => None,
    }
}

/// Returns the name of a node, ready to be printed.
fn host(node: &Node) -> String {
    let name = node
        .description
        .as_ref()
        .map(|description| &*description.hostname);
    name.filter(|name| !name.is_empty())
        .unwrap_or(&node.id)
        .escape_debug()
        .to_string()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};
    use store_objects::wire::{Cluster, Network, Secret, Service, Volume};

    use super::*;

    fn named(mut spec: Value) -> Value {
        spec["annotations"] = json!({"name": "a\nb"});
        json!({"spec": spec})
    }

    #[test]
    fn each_object_that_needs_a_plugin_or_an_external_ca_is_an_obstacle() {
        let secret = |spec| StoreObject::Secret(from_value::<Secret>(named(spec)).unwrap().into());
        let network =
            |spec| StoreObject::Network(from_value::<Network>(named(spec)).unwrap().into());
        let service = |task| {
            StoreObject::Service(
                from_value::<Service>(named(json!({"task": task})))
                    .unwrap()
                    .into(),
            )
        };
        let volume = from_value::<Volume>(named(json!({}))).unwrap();
        let external = json!({"caConfig": {"externalCas": [{"url": "https://ca.example"}]}});
        let cluster = from_value::<Cluster>(named(external)).unwrap();
        for (object, text) in [
            (
                StoreObject::Volume(volume.into()),
                "the cluster volume a\\nb",
            ),
            (
                StoreObject::Cluster(cluster.into()),
                "the external CA https://ca.example",
            ),
            (
                secret(json!({"driver": {"name": "vault"}})),
                "the driver vault",
            ),
            (
                network(json!({"driverConfig": {"name": "weave"}})),
                "the plugin weave",
            ),
            (
                network(json!({"ipam": {"driver": {"name": "dhcp"}}})),
                "the plugin dhcp",
            ),
            (
                service(json!({"generic": {"kind": "plugin"}})),
                "installs a plugin",
            ),
        ] {
            let findings = Findings {
                obstacles: obstacle(&object).into_iter().collect(),
                ..Findings::default()
            };
            let refusal = findings.check().expect_err(text).to_string();
            assert!(refusal.contains(text), "{refusal}");
        }
        for object in [
            secret(json!({"driver": {}})),
            network(
                json!({"driverConfig": {"name": "overlay"}, "ipam": {"driver": {"name": "default"}}}),
            ),
            service(json!({"container": {}})),
        ] {
            assert_eq!(obstacle(&object), None);
        }
    }
}
