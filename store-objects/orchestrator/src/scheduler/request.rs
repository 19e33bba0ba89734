//! What a task needs of a node, and why a node does not suit it. The order of the filters and their texts are SwarmKit's.

use store_objects::pairing::{has_dead_socket, mounts_docker_socket};
use store_objects::phrases::{
    HOST_PORT_IN_USE, INSUFFICIENT_RESOURCES, MANAGER_ABSENT, MAX_REPLICAS, MISSING_PLUGIN,
    VOLUME_UNAVAILABLE,
};
use store_objects::placement::{Constraint, NodeLabel, has_platform, spread_labels};
use store_objects::wire::mount::Type;
use store_objects::wire::{Node, Platform, Resources, Shared, Task, TaskSpec, Version, task_spec};

use super::host::{Host, host_ports};
use super::resources::reservations;
use crate::nodes::accepts_tasks;
use crate::work::count_step;

/// The needs of a task, or of a group of equal ones.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Request {
    pub(super) service: String,
    pub(super) spec_version: Option<Version>,
    pub(super) labels: Labels,
    /// In the order of the checks.
    pub(super) conditions: Vec<Condition>,
}

/// The labels over which the tasks of a spec are spread.
#[derive(Clone, Debug)]
pub(super) struct Labels(Option<Shared<TaskSpec>>);

/// One thing that a task needs of a node.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Condition {
    Available,
    /// The reserved processors, rounded down to a power of two. Services with similar reservations can share a ranking for this condition.
    Cpus(i64),
    /// The same for memory.
    Memory(i64),
    Resources(Resources),
    /// A type and a name.
    Plugin(&'static str, String),
    Constraint(Constraint),
    Platforms(Vec<Platform>),
    /// A protocol and a port.
    Port((i32, u32)),
    /// A service, and its limit for each node.
    MaxReplicas(String, u64),
    Volumes,
    DockerSocket,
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
    DockerSocket,
}

impl Request {
    pub(super) fn of(task: &Task) -> Self {
        let spec = task.spec.as_deref();
        let placement = spec.and_then(|spec| spec.placement.as_ref());
        let mut conditions = vec![Condition::Available];
        if let Some(wanted) = reservations(task) {
            let rounded = |amount: i64| Some(1 << amount.checked_ilog2()?);
            conditions.extend(rounded(wanted.nano_cpus).map(Condition::Cpus));
            conditions.extend(rounded(wanted.memory_bytes).map(Condition::Memory));
            conditions.push(Condition::Resources(wanted.clone()));
        }
        let plugins = plugins(task).into_iter();
        conditions.extend(plugins.map(|(kind, name)| Condition::Plugin(kind, name.to_owned())));
        let constraints = spec.map_or_default(Constraint::of_task);
        conditions.extend(constraints.into_iter().map(Condition::Constraint));
        if let Some(placement) = placement.filter(|it| !it.platforms.is_empty()) {
            conditions.push(Condition::Platforms(placement.platforms.clone()));
        }
        conditions.extend(host_ports(task).map(Condition::Port));
        if let Some(placement) = placement.filter(|it| it.max_replicas > 0) {
            let service = task.service_id.clone();
            conditions.push(Condition::MaxReplicas(service, placement.max_replicas));
        }
        if mounts(task).any(|mount| mount.r#type == i32::from(Type::Cluster)) {
            conditions.push(Condition::Volumes);
        }
        if mounts_docker_socket(spec) {
            conditions.push(Condition::DockerSocket);
        }
        Self {
            service: task.service_id.clone(),
            spec_version: task.spec_version,
            labels: Labels(task.spec.clone().filter(|it| !spread_labels(it).is_empty())),
            conditions,
        }
    }

    /// Returns the conditions that a node does not meet, each with its index.
    pub(super) fn unmet(&self, host: &Host) -> impl Iterator<Item = (usize, &Condition)> {
        let conditions = self.conditions.iter().enumerate();
        conditions.filter(|(_, condition)| !condition.holds(host))
    }

    /// Returns what SwarmKit's reasons leave out, beginning with `; `: constraints that no node can ever meet, or a plugin among the
    /// `unmet` conditions.
    pub(super) fn details<'a>(&self, unmet: impl IntoIterator<Item = &'a Condition>) -> String {
        let constraints = self.conditions.iter().filter_map(|it| match it {
            Condition::Constraint(constraint) => Some(constraint.clone()),
            _ => None,
        });
        let missing = || {
            unmet.into_iter().find_map(|condition| match condition {
                Condition::Plugin(kind, name) => Some(format!(
                    "the task needs the {} plugin `{name:.100}`",
                    kind.to_lowercase()
                )),
                _ => None,
            })
        };
        let details = Constraint::flaw(&constraints.collect::<Vec<_>>()).or_else(missing);
        details.map_or_else(String::new, |details| format!("; {details}"))
    }
}

impl Labels {
    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the values that a node has for the labels, then its ID.
    pub(super) fn path<'a>(&self, node: &'a Node) -> Vec<&'a str> {
        let values = self.list().into_iter().map(|label| label.value(node));
        values.chain([&*node.id]).collect()
    }

    fn list(&self) -> Vec<NodeLabel<'_>> {
        self.0.as_deref().map_or_default(spread_labels)
    }
}

impl PartialEq for Labels {
    fn eq(&self, other: &Self) -> bool {
        self.list() == other.list()
    }
}

impl Condition {
    /// Whether each node that meets this condition meets another one, too.
    pub(super) fn implies(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Cpus(own), Self::Cpus(other)) | (Self::Memory(own), Self::Memory(other)) => {
                own >= other
            }
            (Self::Resources(own), Self::Resources(other)) => {
                own.nano_cpus >= other.nano_cpus
                    && own.memory_bytes >= other.memory_bytes
                    && other.generic.iter().all(|it| own.generic.contains(it))
            }
            (Self::Platforms(own), Self::Platforms(other)) => {
                own.iter().all(|it| other.contains(it))
            }
            (Self::MaxReplicas(_, own), Self::MaxReplicas(_, other)) => own <= other,
            _ => self == other,
        }
    }

    pub(super) fn holds(&self, host: &Host) -> bool {
        count_step();
        let node = &*host.node;
        match self {
            Self::Available => accepts_tasks(node),
            Self::Cpus(wanted) => *wanted <= host.reserved.left(node).0,
            Self::Memory(wanted) => *wanted <= host.reserved.left(node).1,
            Self::Resources(wanted) => host.reserved.claim(node, wanted).is_some(),
            Self::Plugin(kind, name) => has_plugin(node, (kind, name)),
            Self::Constraint(constraint) => constraint.matches(node),
            Self::Platforms(platforms) => has_platform(node, platforms),
            Self::Port(port) => !host.has_port(*port),
            Self::MaxReplicas(service, limit) => (host.tasks_of(service) as u64) < *limit,
            // No plugin can provide a cluster volume yet.
            Self::Volumes => false,
            Self::DockerSocket => !has_dead_socket(node),
        }
    }

    /// Whether the tasks on a node matter. Otherwise, only the node's object does.
    pub(super) const fn depends_on_tasks(&self) -> bool {
        matches!(
            self.mismatch(),
            Mismatch::Resources | Mismatch::Port | Mismatch::MaxReplicas
        )
    }

    pub(super) const fn mismatch(&self) -> Mismatch {
        match self {
            Self::Available => Mismatch::Unavailable,
            Self::Cpus(_) | Self::Memory(_) | Self::Resources(_) => Mismatch::Resources,
            Self::Plugin(..) => Mismatch::Plugin,
            Self::Constraint(_) => Mismatch::Constraints,
            Self::Platforms(_) => Mismatch::Platform,
            Self::Port(_) => Mismatch::Port,
            Self::MaxReplicas(..) => Mismatch::MaxReplicas,
            Self::Volumes => Mismatch::Volumes,
            Self::DockerSocket => Mismatch::DockerSocket,
        }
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
            Self::Resources => format!("{INSUFFICIENT_RESOURCES} on {nodes}"),
            Self::Plugin => format!("{MISSING_PLUGIN} on {nodes}"),
            Self::Constraints => format!("scheduling constraints not satisfied on {nodes}"),
            Self::Platform => format!("unsupported platform on {nodes}"),
            Self::Port => format!("{HOST_PORT_IN_USE} on {nodes}"),
            Self::MaxReplicas => MAX_REPLICAS.to_owned(),
            Self::Volumes => format!("{VOLUME_UNAVAILABLE} on {nodes}"),
            Self::DockerSocket => format!("{MANAGER_ABSENT} on {nodes}"),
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
