//! What the placement in a task's spec says about nodes: constraints, platforms and spread preferences.
//!
//! The control loops decide by these rules, and clients use them to explain why a task waits.

mod constraint;
mod node_label;

use crate::wire::placement_preference::Preference;
use crate::wire::{Node, Platform, TaskSpec};

pub use self::constraint::{Constraint, ConstraintError};
pub use self::node_label::NodeLabel;

/// Returns the labels over which tasks are spread, the most important first. Other descriptors are ignored.
#[must_use]
pub fn spread_labels(spec: &TaskSpec) -> Vec<NodeLabel<'_>> {
    descriptors(spec).filter_map(NodeLabel::parse).collect()
}

/// Whether a node has one of the platforms. An empty list matches every node, and so do the empty fields of a platform.
#[must_use]
pub fn has_platform(node: &Node, platforms: &[Platform]) -> bool {
    let description = node.description.as_ref();
    let own = description.and_then(|known| known.platform.as_ref());
    platforms.is_empty()
        || own.is_some_and(|own| {
            platforms.iter().any(|asked| {
                (asked.os.is_empty() || asked.os == own.os)
                    && (asked.architecture.is_empty()
                        || architecture(&asked.architecture) == architecture(&own.architecture))
            })
        })
}

/// Returns warnings about a valid placement that cannot work: constraints that no node can ever meet, and a preference that is ignored.
#[must_use]
pub fn warnings(spec: &TaskSpec) -> Vec<String> {
    let ignored = descriptors(spec).find(|name| NodeLabel::parse(name).is_none());
    let ignored = ignored.map(|name| {
        format!("the preference to spread over `{name:.100}` has no effect; use node.labels.NAME or engine.labels.NAME")
    });
    let flaw = Constraint::flaw(&Constraint::of_task(spec));
    flaw.into_iter().chain(ignored).collect()
}

fn descriptors(spec: &TaskSpec) -> impl Iterator<Item = &str> {
    let preferences = spec.placement.iter().flat_map(|all| &all.preferences);
    let spreads = preferences.filter_map(|preference| preference.preference.as_ref());
    spreads.map(|Preference::Spread(over)| &*over.spread_descriptor)
}

/// Returns the common name of an architecture.
fn architecture(name: &str) -> &str {
    match name {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        name => name,
    }
}
