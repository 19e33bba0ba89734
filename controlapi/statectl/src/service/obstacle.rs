//! What keeps a task from getting a node, and what the operator can do about it.
//!
//! The scheduler counts the nodes that each of its filters refuses, in SwarmKit's words. This module adds the values and the advice.

use store_objects::pairing::is_manager_process;
use store_objects::phrases::{
    HOST_PORT_IN_USE, INSUFFICIENT_RESOURCES, MANAGER_ABSENT, MAX_REPLICAS, MISSING_PLUGIN,
    VOLUME_UNAVAILABLE,
};
use store_objects::placement::{Constraint, has_platform};
use store_objects::wire::generic_resource::Resource;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{Node, NodeSpec, Platform, Resources, ServiceSpec, Task, TaskSpec};

use crate::connect::Client;
use crate::kind::Kind as _;
use crate::printable::printable;
use crate::quantity::amounts;
use crate::task::Nodes;

/// A message names at most this many nodes, constraints or ports.
const NAMED_MAX: usize = 3;

/// What a task asks of a node, and the nodes that run an engine.
pub(super) struct Needs<'a> {
    constraints: Vec<Constraint>,
    platforms: &'a [Platform],
    max_replicas: u64,
    reserved: Resources,
    engines: Vec<&'a Node>,
}

impl<'a> Needs<'a> {
    /// `node` is the only node that the task may get, or empty.
    pub(super) fn new(spec: Option<&'a TaskSpec>, node: &str, nodes: &'a Nodes) -> Self {
        let placement = spec.and_then(|spec| spec.placement.as_ref());
        Self {
            constraints: spec.map_or_default(Constraint::of_task),
            platforms: placement.map_or(&[], |placement| &placement.platforms),
            max_replicas: placement.map_or(0, |placement| placement.max_replicas),
            reserved: reservations(spec),
            engines: engines(nodes)
                .filter(|engine| node.is_empty() || engine.id == node)
                .collect(),
        }
    }

    /// Returns the nodes that would suit the task if they were available and empty.
    pub(super) fn candidates(&self) -> impl Iterator<Item = &'a Node> {
        self.allowed()
            .filter(|node| has_platform(node, self.platforms) && self.is_large_enough(node))
    }

    /// Returns the advice for each cause in the reason why a task waits.
    pub(super) fn advice(&self, task: &Task, reason: &str) -> String {
        if Constraint::flaw(&self.constraints).is_some() {
            // The reason describes the flaw.
            return "change the constraints with `statectl service update --constraint-rm`"
                .to_owned();
        }
        if let Some(advice) = self.no_node() {
            return advice;
        }
        let says = |cause| reason.contains(cause);
        let advice = [
            self.unavailable(),
            says(INSUFFICIENT_RESOURCES).then(|| {
                format!("it reserves {}, and other tasks leave too little: stop them, add a node, or reserve less", self.amounts())
            }),
            says(MISSING_PLUGIN).then(|| "install the plugin on a node, or choose another driver".to_owned()),
            says(HOST_PORT_IN_USE).then(|| {
                let ports = list(host_ports(task).map(|(_, port)| port.to_string()));
                format!("only one task on a node can publish port {ports} in host mode: stop the other task, add a node, or use another port")
            }),
            says(MAX_REPLICAS).then(|| {
                format!("raise --replicas-max-per-node from {}, add a node, or run fewer replicas", self.max_replicas)
            }),
            says(MANAGER_ABSENT).then(|| "start or unlock that manager; `statectl node ls` shows it as DOWN".to_owned()),
            says(VOLUME_UNAVAILABLE).then(|| "this server cannot publish cluster volumes: remove the mount with --mount-rm".to_owned()),
        ];
        let advice: Vec<_> = advice.into_iter().flatten().collect();
        if advice.is_empty() {
            "it starts when a node suits it: see `statectl node ls`, or update the service"
                .to_owned()
        } else {
            advice.join("; ")
        }
    }

    /// Returns why a global service has no task, and what to do.
    pub(super) fn why_nowhere(&self) -> String {
        let flaw = Constraint::flaw(&self.constraints);
        flaw.or_else(|| self.no_node())
            .or_else(|| self.unavailable())
            .unwrap_or_else(|| "see `statectl node ls`".to_owned())
    }

    /// Returns why there are no [candidates](Self::candidates), and what to do.
    fn no_node(&self) -> Option<String> {
        Some(if self.engines.is_empty() {
            "no worker has joined, and the tasks start when one does: start `stated` with --engine, or see `statectl cluster join-token worker`".to_owned()
        } else if self.allowed().next().is_none() {
            let is_unmet = |constraint: &&Constraint| {
                !self.engines.iter().any(|node| constraint.matches(node))
            };
            let unmet = match self.constraints.iter().find(is_unmet) {
                Some(constraint) => constraint.to_string(),
                None => format!(
                    "all of {}",
                    list(self.constraints.iter().map(Constraint::to_string))
                ),
            };
            format!(
                "no node meets {unmet}: add such a node, label one with `statectl node update --label-add`, or use --constraint-rm"
            )
        } else if !self
            .allowed()
            .any(|node| has_platform(node, self.platforms))
        {
            let names = list(
                self.platforms
                    .iter()
                    .map(|asked| format!("{}/{}", asked.os, asked.architecture)),
            );
            format!(
                "it needs the platform {names}: add such a node, or change the image and spec.task.placement.platforms"
            )
        } else if self.candidates().next().is_none() {
            format!(
                "it reserves {}, which is more than a node has: reserve less, or add a larger node",
                self.amounts()
            )
        } else {
            return None;
        })
    }

    /// Names the candidates that take no new tasks, with advice for each.
    fn unavailable(&self) -> Option<String> {
        let advice = self.candidates().filter_map(|node| {
            let name = node.display_name();
            let availability = node.spec.as_ref().map(NodeSpec::availability);
            let state = match availability.unwrap_or_default() {
                Availability::Drain => "drained",
                Availability::Pause => "paused",
                Availability::Active if has_state(node, State::Ready) => return None,
                Availability::Active => {
                    return Some(format!(
                        "node {name} is down: start its engine, or check its connection"
                    ));
                }
            };
            Some(format!(
                "node {name} is {state}: run `statectl node activate {name}`"
            ))
        });
        let advice: Vec<_> = advice.take(NAMED_MAX).collect();
        (!advice.is_empty()).then(|| advice.join("; "))
    }

    fn allowed(&self) -> impl Iterator<Item = &'a Node> {
        self.engines
            .iter()
            .copied()
            .filter(|node| Constraint::all_match(&self.constraints, node))
    }

    fn is_large_enough(&self, node: &Node) -> bool {
        let nothing = Resources::default();
        let description = node.description.as_ref();
        let offered = description
            .and_then(|known| known.resources.as_ref())
            .unwrap_or(&nothing);
        offered.nano_cpus >= self.reserved.nano_cpus
            && offered.memory_bytes >= self.reserved.memory_bytes
            && units(&self.reserved).all(|(kind, wanted)| {
                let of_kind = units(offered).filter(|(other, _)| *other == kind);
                of_kind.map(|(_, count)| count).fold(0, i64::saturating_add) >= wanted
            })
    }

    fn amounts(&self) -> String {
        let generic = units(&self.reserved).map(|(kind, count)| format!("{count} {kind}"));
        let all = [amounts(Some(&self.reserved))].into_iter().chain(generic);
        list(all.filter(|amount| !amount.is_empty()))
    }
}

/// Returns warnings about a spec that cannot work.
pub(crate) async fn warnings(client: &mut Client, spec: &ServiceSpec) -> Vec<String> {
    let warnings = controlapi_rpc::warnings::of_service(&mut client.control, spec).await;
    warnings.iter().map(|warning| printable(warning)).collect()
}

/// Whether the end of another task on the right node would free something that a task lacks.
pub(super) fn competes(task: &Task, other: &Task) -> bool {
    let reserves = |task: &Task| reservations(task.spec.as_deref()) != Resources::default();
    (reserves(task) && reserves(other))
        || host_ports(task).any(|port| host_ports(other).any(|taken| taken == port))
}

/// Returns the nodes that can run tasks: not managers, nor the certificates of operators.
pub(super) fn engines(nodes: &Nodes) -> impl Iterator<Item = &Node> {
    nodes
        .values()
        .filter(|node| node.description.is_some() && !is_manager_process(node))
}

pub(super) fn has_state(node: &Node, state: State) -> bool {
    node.status
        .as_ref()
        .is_some_and(|status| status.state() == state)
}

fn reservations(spec: Option<&TaskSpec>) -> Resources {
    spec.and_then(|spec| spec.resources.as_ref()?.reservations.clone())
        .unwrap_or_default()
}

/// Returns the generic resources as kinds and numbers. A named item counts as one.
fn units(resources: &Resources) -> impl Iterator<Item = (&str, i64)> {
    resources
        .generic
        .iter()
        .filter_map(|generic| match generic.resource.as_ref()? {
            Resource::DiscreteResourceSpec(some) => Some((&*some.kind, some.value)),
            Resource::NamedResourceSpec(item) => Some((&*item.kind, 1)),
        })
}

/// Returns the fixed ports that a task publishes on its node, with their protocols.
fn host_ports(task: &Task) -> impl Iterator<Item = (i32, u32)> {
    let ports = task.endpoint.iter().flat_map(|endpoint| &endpoint.ports);
    ports
        .filter(|port| port.publish_mode() == PublishMode::Host && port.published_port != 0)
        .map(|port| (port.protocol, port.published_port))
}

fn list(items: impl Iterator<Item = String>) -> String {
    let mut items: Vec<_> = items.take(NAMED_MAX + 1).collect();
    if let Some(more) = items.get_mut(NAMED_MAX) {
        "...".clone_into(more);
    }
    items.join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    /// Node `a` is drained, and `b` is down. Both are small.
    fn nodes() -> Nodes {
        let node = |id: &str, availability, state| {
            let node = json!({
                "id": id,
                "spec": {"availability": availability},
                "status": {"state": state},
                "description": {"hostname": id, "resources": {"memoryBytes": 1024}, "platform": {"os": "linux"}},
            });
            (id.to_owned(), from_value(node).unwrap())
        };
        [
            node("a", "DRAIN", "READY"),
            node("b", "ACTIVE", "DOWN"),
            node("c", "ACTIVE", "READY"),
        ]
        .into()
    }

    fn task(spec: &Value) -> Task {
        let endpoint = json!({"ports": [{"publishedPort": 80, "publishMode": "HOST"}]});
        from_value(json!({"spec": spec, "endpoint": endpoint})).unwrap()
    }

    #[test]
    fn each_cause_has_its_values_and_its_advice() {
        let only = |constraints: &[&str]| json!({"placement": {"constraints": constraints}});
        let reserve = |reserved| json!({"resources": {"reservations": reserved}});
        let gpu = json!({"generic": [{"discreteResourceSpec": {"kind": "gpu", "value": 2}}]});
        let nodes = nodes();
        // The first filter that refuses a node is not always the one that matters.
        for (spec, reason, expected) in [
            (
                only(&["node.id==a"]),
                "not satisfied",
                "`statectl node activate a`",
            ),
            (only(&["node.id==b"]), "not satisfied", "node b is down"),
            (
                only(&["node.id!=a", "node.id==x"]),
                "insufficient resources on 1 node",
                "no node meets node.id==x:",
            ),
            (
                only(&["node.id==a", "node.hostname==b"]),
                "",
                "all of node.id==a, node.hostname==b",
            ),
            (only(&["node.name==a"]), "", "--constraint-rm"),
            (
                reserve(json!({"memoryBytes": 2048})),
                "not available",
                "2KiB, which is more than a node has",
            ),
            (
                reserve(gpu),
                "insufficient resources on 1 node",
                "2 gpu, which is more",
            ),
            (
                reserve(json!({"memoryBytes": 1024})),
                "insufficient resources on 1 node",
                "other tasks leave too little",
            ),
            (
                json!({"placement": {"platforms": [{"os": "windows"}]}}),
                "",
                "platform windows/",
            ),
            (
                json!({"placement": {"maxReplicas": 2}}),
                "max replicas per node limit exceed",
                "--replicas-max-per-node from 2",
            ),
            (
                json!({}),
                "host-mode port already in use",
                "port 80 in host mode",
            ),
            (json!({}), "missing plugin", "install the plugin"),
            (
                json!({}),
                "cannot fulfill requested CSI volume mounts",
                "--mount-rm",
            ),
        ] {
            let task = task(&spec);
            let advice = Needs::new(task.spec.as_deref(), "", &nodes).advice(&task, reason);
            assert!(advice.contains(expected), "{spec}: {advice}");
        }
    }

    #[test]
    fn a_task_competes_only_for_what_it_needs() {
        let publishing = task(&json!({}));
        let reserving = Task {
            endpoint: None,
            ..task(&json!({"resources": {"reservations": {"memoryBytes": 1}}}))
        };
        assert!(competes(&publishing, &publishing) && competes(&reserving, &reserving));
        assert!(!competes(&publishing, &reserving) && !competes(&reserving, &publishing));
    }
}
