//! What happens to the nodes of a story, and what its service needs of them.

use proposer::testing::Random;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{Node, PortConfig, ServiceSpec};

use crate::support::*;

/// A story has the first two to four of these nodes. At first, each has the label `a`, and none has `b`.
pub(super) const NODES: [&str; 4] = ["n1", "n2", "n4", "n5"];
/// A node that may join during a story. It can pull no image during its first seconds.
pub(super) const JOINER: &str = "n6";
const LABELS: [&str; 2] = ["a", "b"];
pub(super) const CONSTRAINTS: [&str; 4] = [
    "node.labels.a==yes",
    "node.labels.a == yes",
    "node.labels.b==yes",
    MISTYPED,
];
/// No node can ever meet it.
pub(super) const MISTYPED: &str = "node.label.a==yes";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeEvent {
    Set(Availability),
    Becomes(State),
    /// Adds or removes a label.
    Label(&'static str, bool),
}

/// Why a node has room for only one task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exclusion {
    HostPort,
    Limit,
}

impl NodeEvent {
    pub(super) const REPAIRS: [Self; 2] =
        [Self::Becomes(State::Ready), Self::Set(Availability::Active)];

    pub(super) fn new(random: &mut Random) -> Self {
        match random.below(10) {
            0 | 1 => Self::Set(Availability::Drain),
            2 => Self::Set(Availability::Pause),
            3 => Self::Becomes(State::Down),
            4 | 5 => Self::Label("a", false),
            6 => Self::Label(random.pick(&LABELS).unwrap(), !random.one_in(3)),
            _ => random.pick(&Self::REPAIRS).unwrap(),
        }
    }

    pub(super) fn apply(self, node: &mut Node) {
        match self {
            Self::Set(availability) => set_availability(availability)(node),
            Self::Becomes(state) => set_state(state)(node),
            Self::Label(label, true) => set_label(label, "yes")(node),
            Self::Label(label, false) => {
                _ = node
                    .spec
                    .get_or_insert_default()
                    .annotations
                    .get_or_insert_default()
                    .labels
                    .remove(label);
            }
        }
    }

    pub(super) fn command(self, node: &str) -> String {
        let option = match self {
            Self::Becomes(state) => return format!("# {node} becomes {state:?}"),
            Self::Set(availability) => format!("--availability {availability:?}").to_lowercase(),
            Self::Label(label, true) => format!("--label-add {label}=yes"),
            Self::Label(label, false) => format!("--label-rm {label}"),
        };
        format!("docker node update {option} {node}")
    }
}

impl Exclusion {
    pub(super) fn apply(self, spec: &mut ServiceSpec) {
        match self {
            Self::Limit => placement(spec).max_replicas = 1,
            Self::HostPort => spec
                .endpoint
                .get_or_insert_default()
                .ports
                .push(PortConfig {
                    published_port: 80,
                    target_port: 80,
                    publish_mode: PublishMode::Host.into(),
                    ..PortConfig::default()
                }),
        }
    }

    pub(super) const fn option(self) -> &'static str {
        match self {
            Self::Limit => " --replicas-max-per-node 1",
            Self::HostPort => " -p mode=host,published=80,target=80",
        }
    }
}
