//! What a task needs of a node, and why a node does not suit it. The order of the filters and their texts are SwarmKit's.

use store_objects::placement::{Constraint, has_platform};
use store_objects::wire::mount::Type;
use store_objects::wire::{Node, Platform, Resources, Task, task_spec};

use super::host::Host;
use super::resources::reservations;
use crate::nodes::accepts_tasks;

/// The needs of a task, or of a group of equal ones.
pub(super) struct Request<'a> {
    pub(super) task: &'a Task,
    constraints: Vec<Constraint>,
    platforms: &'a [Platform],
    max_replicas: u64,
    /// Types and names.
    plugins: Vec<(&'static str, &'a str)>,
    has_volumes: bool,
}

/// Why a node does not suit a task, in the order of the checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mismatch {
    Unavailable,
    Resources,
    Plugin,
    Constraints,
    Platform,
    Port,
    MaxReplicas,
    Volumes,
}

impl<'a> Request<'a> {
    pub(super) fn of(task: &'a Task) -> Self {
        let spec = task.spec.as_deref();
        let placement = spec.and_then(|spec| spec.placement.as_ref());
        Self {
            task,
            constraints: spec.map(Constraint::of_task).unwrap_or_default(),
            platforms: placement.map_or(&[], |placement| &placement.platforms),
            max_replicas: placement.map_or(0, |placement| placement.max_replicas),
            plugins: plugins(task),
            has_volumes: mounts(task).any(|mount| mount.r#type == i32::from(Type::Cluster)),
        }
    }

    /// Returns the first reason why the node does not suit the task.
    pub(super) fn mismatch(&self, host: &Host) -> Option<Mismatch> {
        let node = &*host.node;
        let is_full = |wanted: &Resources| host.reserved.claim(node, wanted).is_none();
        Some(if !accepts_tasks(node) {
            Mismatch::Unavailable
        } else if reservations(self.task).is_some_and(is_full) {
            Mismatch::Resources
        } else if !self.plugins.iter().all(|plugin| has_plugin(node, *plugin)) {
            Mismatch::Plugin
        } else if !Constraint::all_match(&self.constraints, node) {
            Mismatch::Constraints
        } else if !has_platform(node, self.platforms) {
            Mismatch::Platform
        } else if host.has_port_of(self.task) {
            Mismatch::Port
        } else if self.max_replicas > 0
            && host.tasks_of(&self.task.service_id) as u64 >= self.max_replicas
        {
            Mismatch::MaxReplicas
        } else if self.has_volumes {
            // No plugin can provide a cluster volume yet.
            Mismatch::Volumes
        } else {
            return None;
        })
    }

    /// Returns what SwarmKit's reasons leave out, beginning with `; `: constraints that no node can ever meet, or a plugin that one of
    /// the nodes lacks.
    pub(super) fn details<'h>(&self, hosts: impl Iterator<Item = &'h Host>) -> String {
        let missing = || {
            let mut hosts = hosts.filter(|host| self.mismatch(host) == Some(Mismatch::Plugin));
            let node = &hosts.next()?.node;
            let (kind, name) = self
                .plugins
                .iter()
                .find(|plugin| !has_plugin(node, **plugin))?;
            Some(format!(
                "the task needs the {} plugin `{name:.100}`",
                kind.to_lowercase()
            ))
        };
        let details = Constraint::flaw(&self.constraints).or_else(missing);
        details.map_or_else(String::new, |details| format!("; {details}"))
    }
}

impl Mismatch {
    /// Returns the text for a number of nodes.
    pub(super) fn text(self, nodes: usize) -> String {
        let nodes = match nodes {
            1 => "1 node".to_owned(),
            nodes => format!("{nodes} nodes"),
        };
        match self {
            Self::Unavailable => format!("{nodes} not available for new tasks"),
            Self::Resources => format!("insufficient resources on {nodes}"),
            Self::Plugin => format!("missing plugin on {nodes}"),
            Self::Constraints => format!("scheduling constraints not satisfied on {nodes}"),
            Self::Platform => format!("unsupported platform on {nodes}"),
            Self::Port => format!("host-mode port already in use on {nodes}"),
            Self::MaxReplicas => "max replicas per node limit exceed".to_owned(),
            Self::Volumes => format!("cannot fulfill requested CSI volume mounts on {nodes}"),
        }
    }
}

fn mounts(task: &Task) -> impl Iterator<Item = &store_objects::wire::Mount> {
    let runtime = task.spec.as_ref().and_then(|spec| spec.runtime.as_ref());
    let container = match runtime {
        Some(task_spec::Runtime::Container(container)) => Some(container),
        _ => None,
    };
    container
        .into_iter()
        .flat_map(|container| &container.mounts)
}

fn plugins(task: &Task) -> Vec<(&'static str, &str)> {
    let volumes = mounts(task)
        .filter(|mount| mount.r#type == i32::from(Type::Volume))
        .filter_map(|mount| mount.volume_options.as_ref()?.driver_config.as_ref())
        .map(|driver| ("Volume", &*driver.name))
        .filter(|(_, name)| !["", "local"].contains(name));
    let networks = task
        .networks
        .iter()
        .filter_map(|attached| attached.network.as_ref()?.driver_state.as_ref())
        .map(|driver| ("Network", &*driver.name));
    let log = task.log_driver.iter().map(|driver| ("Log", &*driver.name));
    let log = log.filter(|(_, name)| !["", "none"].contains(name));
    volumes.chain(networks).chain(log).collect()
}

/// Whether a node has a plugin. A node that does not describe its engine is assumed to have it; so is one that lists no log drivers.
fn has_plugin(node: &Node, (kind, name): (&str, &str)) -> bool {
    let description = node.description.as_ref();
    let Some(engine) = description.and_then(|description| description.engine.as_ref()) else {
        return true;
    };
    let mut of_kind = engine
        .plugins
        .iter()
        .filter(|plugin| plugin.r#type == kind)
        .peekable();
    (kind == "Log" && of_kind.peek().is_none())
        || of_kind
            .any(|plugin| plugin.name == name || plugin.name.strip_suffix(":latest") == Some(name))
}
