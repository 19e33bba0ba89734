//! What the placement in a task's spec says about nodes: constraints, platforms and spread preferences.
//!
//! The control loops decide by these rules, and clients use them to explain why a task waits.

mod constraint;
mod node_label;

use crate::wire::placement_preference::Preference;
use crate::wire::{Node, Platform, TaskSpec};

pub use self::constraint::{Constraint, ConstraintError};
pub use self::node_label::NodeLabel;

/// Only this many spread preferences count. Each is a level of recursion in the scheduler, and real services have two or three.
const SPREAD_LABELS_MAX: usize = 16;

/// Returns the labels over which tasks are spread, the most important first, and at most 16. Other descriptors are ignored.
#[must_use]
pub fn spread_labels(spec: &TaskSpec) -> Vec<NodeLabel<'_>> {
    labels(spec).take(SPREAD_LABELS_MAX).collect()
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

/// Returns warnings about a valid placement that cannot work: constraints that no node can ever meet, and ignored preferences.
#[must_use]
pub fn warnings(spec: &TaskSpec) -> Vec<String> {
    let ignored = descriptors(spec).find(|name| NodeLabel::parse(name).is_none());
    let ignored = ignored.map(|name| {
        format!("the preference to spread over `{name:.100}` has no effect; use node.labels.NAME or engine.labels.NAME")
    });
    let flaw = Constraint::flaw(&Constraint::of_task(spec));
    let excess = labels(spec).nth(SPREAD_LABELS_MAX).map(|_| {
        format!("only the first {SPREAD_LABELS_MAX} spread preferences have an effect; remove the others")
    });
    [flaw, ignored, excess].into_iter().flatten().collect()
}

fn labels(spec: &TaskSpec) -> impl Iterator<Item = NodeLabel<'_>> {
    descriptors(spec).filter_map(NodeLabel::parse)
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
