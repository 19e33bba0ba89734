//! Whether a node is, or is about to be, demoted to a worker.

use store_core::Read;
use store_objects::wire::{Node, NodeRole, NodeSpec};
use store_objects::{Id, Orchestration, node};

/// Whether a node must not act as a manager.
///
/// That holds as soon as the demotion is committed, even if the node still has a vote. The exception is a cluster whose voters are all
/// to be demoted, as after a restore: they go on, or nobody could promote one.
pub fn is_demoted(state: &impl Read<Schema = Orchestration>, id: &str) -> bool {
    let has_lasting_voter = || {
        let mut managers = state.find(node::BY_ROLE.eq(&NodeRole::Manager.into()));
        managers.any(|node| node.manager_status.is_some() && !is_to_be_worker(node))
    };
    state.get::<Node>(Id::new(id)).is_some_and(|node| {
        is_to_be_worker(node) && (node.manager_status.is_none() || has_lasting_voter())
    })
}

/// Whether the spec of a node asks for the role of a worker.
#[must_use]
pub fn is_to_be_worker(node: &Node) -> bool {
    node.spec.as_ref().map(NodeSpec::desired_role) == Some(NodeRole::Worker)
}
