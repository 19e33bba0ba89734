//! Removes a node, and updates its tasks and the certificate blacklist.

use prost_types::Timestamp;
use store_core::{Read as _, WriteTx};
use store_objects::wire::node_status::State;
use store_objects::wire::{BlacklistedCertificate, Cluster, Node, NodeRole, NodeSpec};
use store_objects::{Id, Orchestration, task};

use crate::authority::Certificate;
use crate::bootstrap::cluster_object;
use crate::control::backend::{self, stored};
use crate::control::clusters;
use crate::orphans::orphan;
use crate::refusal::Refusal;

/// SwarmKit's text for the status of the node's tasks.
const ORPHANED: &str = "Task belonged to a node that has been deleted";

/// Removes a node, in the order of SwarmKit's rules.
pub(crate) fn remove(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    force: bool,
    now: Timestamp,
) -> Result<(), Refusal> {
    let node = stored::<Node>(tx, id)?;
    if node.manager_status.is_some() {
        let (id, role) = (
            id.to_owned(),
            node.spec.as_ref().map(NodeSpec::desired_role),
        );
        return Err(match role {
            Some(NodeRole::Worker) => Refusal::BeingDemoted { id },
            _ => Refusal::MemberRemoval { id },
        });
    }
    let state = node.status.as_ref().map_or(0, |status| status.state);
    if !force && state == i32::from(State::Ready) {
        return Err(Refusal::NodeUp { id: id.to_owned() });
    }
    let certificates = node
        .certificate
        .as_ref()
        .and_then(|issued| Certificate::read_all(&issued.certificate));
    // Without an expiry date if the certificate cannot be parsed.
    let expiry = certificates.map(|certificates| certificates[0].not_after());
    blacklist(tx, id, expiry, now)?;
    let tasks = tx.find(task::BY_NODE.eq(Id::new(id)));
    let tasks: Vec<_> = tasks.map(|task| task.id.clone()).collect();
    for task in tasks {
        orphan(tx, &task, now, ORPHANED)?;
    }
    backend::delete::<Node>(tx, id)
}

fn blacklist(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    expiry: Option<Timestamp>,
    now: Timestamp,
) -> Result<(), Refusal> {
    let mut cluster = Cluster::clone(cluster_object(tx)?);
    let list = &mut cluster.blacklisted_certificates;
    list.insert(id.to_owned(), BlacklistedCertificate { expiry });
    clusters::forget_ended(list, now);
    tx.update(cluster)?;
    Ok(())
}
