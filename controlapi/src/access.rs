//! Keeps the present access to a cluster when one of its backups is restored. Otherwise, the restore would undo each measure after a leak.

use store_core::{Query, Read as _, WriteError, WriteTx};
use store_objects::pairing::is_manager_process;
use store_objects::wire::{CaConfig, Cluster, Node};
use store_objects::{Id, Orchestration};
use store_specs::internal::restore::{Addresses, keep_tasks, put};

use crate::cluster::cluster_object;
use crate::refusal::Refusal;
use crate::revocations::{self, is_revoked};

type State<'a> = WriteTx<'a, Orchestration>;

/// Edits a backup before it replaces the present state.
///
/// A backup of this cluster gets the present root, join tokens, keys, autolock, revocations and nodes, and the tasks that may run on those.
/// A backup of another cluster brings its own, but does not turn autolock off.
///
/// # Errors
/// If the store rejects a change.
pub fn keep_access(present: &State<'_>, saved: &mut State<'_>) -> Result<(), Refusal> {
    let (Ok(now), Ok(stored)) = (cluster_object(present), cluster_object(saved).cloned()) else {
        return Ok(());
    };
    let mut cluster = Cluster::clone(&stored);
    let is_own = now.id == cluster.id;
    if is_own || (is_locked(now) && !is_locked(&cluster)) {
        keep_autolock(now, &mut cluster);
    }
    if is_own {
        keep_keys(now, &mut cluster);
        revocations::merge(present, saved, &mut cluster)?;
    }
    if cluster != *stored {
        saved.update(cluster)?;
    }
    if is_own {
        keep_nodes(present, saved)?;
        keep_tasks(present, saved).map_err(|error| unforeseen(&error))?;
    }
    Ok(())
}

fn unforeseen(error: &WriteError) -> Refusal {
    Refusal::Unforeseen(error.to_string())
}

fn is_locked(cluster: &Cluster) -> bool {
    !cluster.unlock_keys.is_empty()
}

fn keep_autolock(now: &Cluster, saved: &mut Cluster) {
    saved.unlock_keys.clone_from(&now.unlock_keys);
    saved.spec.get_or_insert_default().encryption_config =
        now.spec.as_ref().and_then(|spec| spec.encryption_config);
}

/// The join tokens contain the digest of the root, and a rotation of the root revokes all its certificates. So the root stays, too.
fn keep_keys(now: &Cluster, saved: &mut Cluster) {
    saved.root_ca.clone_from(&now.root_ca);
    // The settings must still describe that root, or the next update would rotate it.
    let config = &mut saved.spec.get_or_insert_default().ca_config;
    let node_cert_expiry = config.as_ref().and_then(|it| it.node_cert_expiry);
    let present = now.spec.as_ref().and_then(|spec| spec.ca_config.clone());
    *config = present.map(|present| CaConfig {
        node_cert_expiry,
        ..present
    });
    saved
        .network_bootstrap_keys
        .clone_from(&now.network_bootstrap_keys);
    saved.encryption_key_lamport_clock = now.encryption_key_lamport_clock;
}

fn keep_nodes(present: &State<'_>, saved: &mut State<'_>) -> Result<(), Refusal> {
    let addresses = Addresses::of(saved);
    for node in present.find(Query::<Node>::all()) {
        let kept = match saved.get::<Node>(Id::new(&node.id)) {
            _ if holds_rights(node) => Node::clone(node),
            Some(stored) => Node {
                // A later revocation must last as long as the engine's newest certificate.
                certificate: node.certificate.clone(),
                // No successor would wait for the tasks of a node that was down at the time of the backup.
                status: node.status.clone(),
                ..Node::clone(stored)
            },
            None => {
                let mut node = Node::clone(node);
                node.attachments.retain(|it| addresses.allow(saved, it));
                node
            }
        };
        put(saved, kept).map_err(|error| unforeseen(&error))?;
    }
    let nodes = saved.find(Query::<Node>::all()).map(|node| node.id.clone());
    let revoked: Vec<_> = nodes.filter(|id| is_revoked(saved, id)).collect();
    // The control loops orphan their tasks.
    for id in revoked {
        saved.delete::<Node>(Id::new(&id))?;
    }
    Ok(())
}

/// Whether a node is a manager or an operator, even a demoted one. Without the node, its certificate would have a manager's rights.
fn holds_rights(node: &Node) -> bool {
    // Only engines and managers describe their nodes.
    is_manager_process(node) || (node.certificate.is_some() && node.description.is_none())
}
