//! Removes a node, and updates its tasks and the certificate blacklist.

use std::collections::BTreeMap;

use control_authority::Certificate;
use proposer_raft::RequestError;
use prost_types::Timestamp;
use store_core::{Read as _, WriteTx};
use store_objects::wire::node_status::State;
use store_objects::wire::{BlacklistedCertificate, Cluster, Node, NodeRole, NodeSpec};
use store_objects::{Id, Orchestration, task};

use super::bootstrap::cluster_object;
use super::orphans::orphan;
use crate::refusal::{NodeRefusal, Refusal};

/// How long a certificate stays on the blacklist after it has expired, because clocks differ.
const BLACKLIST_SECONDS: i64 = 7 * 24 * 60 * 60;
/// SwarmKit's text for the status of the node's tasks.
const ORPHANED: &str = "Task belonged to a node that has been deleted";

/// Removes a node, in the order of SwarmKit's rules.
pub(crate) fn remove_node(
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
    tx.delete::<Node>(Id::new(id))?;
    Ok(())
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
    forget_ended(list, now);
    tx.update(cluster)?;
    Ok(())
}

/// Removes certificates from the blacklist that expired long enough ago. Certificates without an expiry date stay.
pub(crate) fn forget_ended(list: &mut BTreeMap<String, BlacklistedCertificate>, now: Timestamp) {
    list.retain(|_, listed| {
        listed
            .expiry
            .is_none_or(|expiry| expiry.seconds.saturating_add(BLACKLIST_SECONDS) >= now.seconds)
    });
}
