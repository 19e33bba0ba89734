//! Removes a node.
//!
//! One transaction deletes the node and revokes its certificate, so neither happens without the other.

use proposer::RequestError;
use prost_types::Timestamp;
use store_core::{Read as _, WriteTx};
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, NodeRole, NodeSpec};
use store_objects::{Id, Orchestration, task};

use crate::orphans::{orphan, write_while_room};
use crate::refusal::{NodeRefusal, Refusal};
use crate::revocations::revoke;

/// Removes a node, in the order of SwarmKit's rules. Orphans as many of its tasks as the transaction has room for, and leaves the others
/// to the control loops.
///
/// # Errors
/// Those of [`Control::remove_node`](crate::Control::remove_node).
pub fn remove_node(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    force: bool,
    now: Timestamp,
) -> Result<(), Refusal> {
    let node = tx
        .get::<Node>(Id::new(id))
        .ok_or_else(|| Refusal::not_found::<Node>(id))?;
    if node.manager_status.is_some() {
        let (id, role) = (
            id.to_owned(),
            node.spec.as_ref().map(NodeSpec::desired_role),
        );
        return Err(match role {
            Some(NodeRole::Worker) => {
                NodeRefusal::Membership(RequestError::ChangeInProgress).into()
            }
            _ => Refusal::MemberRemoval { id },
        });
    }
    let state = node.status.as_ref().map_or(0, |status| status.state);
    if !force && state == i32::from(State::Ready) {
        return Err(Refusal::NodeUp { id: id.to_owned() });
    }
    let node = tx.delete::<Node>(Id::new(id))?;
    revoke(tx, &node, now)?;
    let tasks = tx.find(task::BY_NODE.eq(Id::new(id)));
    let tasks: Vec<_> = tasks.map(|task| task.id.clone()).collect();
    write_while_room(tx, &tasks, |tx, task| {
        orphan(tx, task, now, task::ORPHANED_BY_REMOVAL)
    })?;
    Ok(())
}
