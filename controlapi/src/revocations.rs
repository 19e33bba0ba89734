//! The nodes whose certificates are revoked.
//!
//! The cluster object lists them, but the log stores that whole object for each change. So a long list is rewritten only for many
//! revocations at once. Until then, each revocation waits in a record of its own, and is in force all the same.
//!
//! # Wrong clocks
//! A revocation ends a week after its certificate. But the clock may be ahead, so an ended revocation only returns from the list to a
//! record. There it stays in force, and is listed again after a correction. The leader deletes it once its clock has agreed for hours.
//!
//! # Records
//! A record is an extension, which no request lists. The leader moves the records into the list every minute. The revocations of managers
//! and operators go straight into the list if the transaction has room.

use std::mem::replace;
use std::sync::Arc;
use std::time::SystemTime;

use prost::Message as _;
use prost_types::Timestamp;
use store_core::{Query, Read, Store, WriteTx};
use store_objects::pairing::is_manager_process;
use store_objects::wire::{
    Annotations, BlacklistedCertificate, Cluster, Extension, Node, NodeRole,
};
use store_objects::{Annotated as _, Id, Orchestration, extension};

use crate::authority;
use crate::cluster::{CLUSTER_NAME, cluster_object};
use crate::orphans::write_while_room;
use crate::refusal::Refusal;
use crate::write::object_bytes_max;

/// Begins the id of a record; the id of the node follows. Clients cannot choose the ids of their extensions.
pub const RECORD_PREFIX: &str = store_objects::internal::reserved::REVOKED_PREFIX;
/// A revocation causes about this many entries of the list to be rewritten, however long the list is.
const ENTRIES_PER_REVOCATION: usize = 16;
/// Further records stay outside of the list, so that it takes about half of a transaction.
const LISTED_MAX: usize = 20_000;
/// Upper bound of what an entry of the list needs besides the node's id.
const ENTRY_BYTES: usize = 24;
/// How long a revocation is kept after the certificate has expired, because clocks differ.
const KEPT_SECONDS: i64 = 7 * 24 * 60 * 60;

/// Whether the certificates of a node are revoked.
pub fn is_revoked(state: &impl Read<Schema = Orchestration>, node: &str) -> bool {
    let record = format!("{RECORD_PREFIX}{node}");
    state.get::<Extension>(Id::new(&record)).is_some()
        || cluster_object(state)
            .is_ok_and(|cluster| cluster.blacklisted_certificates.contains_key(node))
}

/// Adds the waiting revocations to a cluster that a client gets. The state must not be newer than the cluster.
pub(crate) fn show(
    state: &impl Read<Schema = Orchestration>,
    cluster: &mut Cluster,
    now: SystemTime,
) {
    if cluster.name().eq_ignore_ascii_case(CLUSTER_NAME) {
        let now = now.into();
        let waiting = state.find(records()).map(|record| entry(record));
        let waiting = waiting.filter(|(_, listed)| !has_ended(listed, now));
        cluster.blacklisted_certificates.extend(waiting);
    }
}

/// Revokes the certificates of a node. Rewrites the list only if the transaction has room for it.
pub(crate) fn revoke(
    tx: &mut WriteTx<'_, Orchestration>,
    node: &Node,
    now: Timestamp,
) -> Result<(), Refusal> {
    let issued = node.certificate.as_ref();
    // Without an expiry date if the certificate cannot be parsed.
    let expiry = issued.and_then(|issued| authority::expiry(&issued.certificate));
    let cluster = cluster_object(tx)?;
    let listed = cluster.blacklisted_certificates.len();
    let is_due = || (tx.count(records()) + 1) * ENTRIES_PER_REVOCATION > listed;
    if (may_manage(node) || listed < LISTED_MAX && is_due())
        && tx.bytes() + cluster.encoded_len() < object_bytes_max(tx)
    {
        let mut cluster = Cluster::clone(cluster);
        let list = &mut cluster.blacklisted_certificates;
        list.insert(node.id.clone(), BlacklistedCertificate { expiry });
        take_records(tx, &mut cluster, now)?;
        tx.update(cluster)?;
    } else if !is_revoked(tx, &node.id) {
        record(tx, &node.id, expiry)?;
    }
    Ok(())
}

/// Adds the present revocations to a backup. The caller must store the backup's cluster in the same transaction.
pub(crate) fn merge(
    present: &impl Read<Schema = Orchestration>,
    saved: &mut WriteTx<'_, Orchestration>,
    cluster: &mut Cluster,
) -> Result<(), Refusal> {
    // Both lists together could be too long.
    let listed = &cluster_object(present)?.blacklisted_certificates;
    let earlier = replace(&mut cluster.blacklisted_certificates, listed.clone());
    let waiting = present.find(records()).map(|record| entry(record));
    for (node, entry) in waiting.chain(earlier) {
        if !listed.contains_key(&node) {
            record(saved, &node, entry.expiry)?;
        }
    }
    Ok(())
}

/// Stores the record of a revocation, unless it exists.
fn record(
    tx: &mut WriteTx<'_, Orchestration>,
    node: &str,
    expiry: Option<Timestamp>,
) -> Result<(), Refusal> {
    let id = format!("{RECORD_PREFIX}{node}");
    if tx.get::<Extension>(Id::new(&id)).is_none() {
        tx.create(Extension {
            annotations: Some(Annotations {
                name: id.clone(),
                ..Annotations::default()
            }),
            id,
            description: expiry.as_ref().map_or_default(Timestamp::to_string),
            ..Extension::default()
        })?;
    }
    Ok(())
}

/// Whether any revocation waits outside of the list.
#[must_use]
pub fn has_records(store: &Store<Orchestration>) -> bool {
    store.partial_view().find(records()).next().is_some()
}

/// Moves as many records into the list as it and the transaction have room for.
///
/// # Errors
/// If there is no cluster object, or the store rejects a change.
pub fn list(tx: &mut WriteTx<'_, Orchestration>) -> Result<(), Refusal> {
    let stored = Arc::clone(cluster_object(tx)?);
    let mut cluster = Cluster::clone(&stored);
    take_records(tx, &mut cluster, tx.now().into())?;
    if cluster != *stored {
        tx.update(cluster)?;
    }
    Ok(())
}

/// Deletes the records that had ended at a time which has certainly passed, as far as the transaction has room.
///
/// # Errors
/// If the store rejects a change.
pub fn forget(tx: &mut WriteTx<'_, Orchestration>, passed: SystemTime) -> Result<(), Refusal> {
    let is_ended = |record: &&Arc<Extension>| has_ended(&entry(record).1, passed.into());
    let ended: Vec<_> = tx.find(records()).filter(is_ended).cloned().collect();
    write_while_room(tx, &ended, |tx, record| {
        tx.delete::<Extension>(Id::new(&record.id)).map(drop)
    })?;
    Ok(())
}

/// Moves the ended revocations of a cluster to records, as far as the transaction has room. The caller must store the cluster in the same
/// transaction. Certificates without an expiry date stay.
pub(crate) fn unlist_ended(
    tx: &mut WriteTx<'_, Orchestration>,
    cluster: &mut Cluster,
    now: Timestamp,
) -> Result<(), Refusal> {
    let bytes = cluster.encoded_len();
    let list = &mut cluster.blacklisted_certificates;
    let mut ended = list.extract_if(.., |_, listed| has_ended(listed, now));
    while tx.bytes() + bytes < object_bytes_max(tx)
        && let Some((node, listed)) = ended.next()
    {
        record(tx, &node, listed.expiry)?;
    }
    Ok(())
}

/// Deletes records, and adds them to a cluster that the caller must store in the same transaction.
fn take_records(
    tx: &mut WriteTx<'_, Orchestration>,
    cluster: &mut Cluster,
    now: Timestamp,
) -> Result<(), Refusal> {
    unlist_ended(tx, cluster, now)?;
    let mut bytes = cluster.encoded_len();
    let waiting: Vec<_> = tx.find(records()).cloned().collect();
    for record in waiting {
        if tx.bytes() + bytes >= object_bytes_max(tx) {
            break;
        }
        let (node, listed) = entry(&record);
        if has_ended(&listed, now) || cluster.blacklisted_certificates.len() >= LISTED_MAX {
            continue;
        }
        bytes += node.len() + ENTRY_BYTES;
        cluster.blacklisted_certificates.insert(node, listed);
        // If a table of the program refers to the record, it stays beside the entry. That revokes the same certificates.
        drop(tx.delete::<Extension>(Id::new(&record.id)));
    }
    Ok(())
}

fn records() -> Query<Extension> {
    extension::BY_ID.prefix(RECORD_PREFIX)
}

fn entry(record: &Extension) -> (String, BlacklistedCertificate) {
    let node = record.id[RECORD_PREFIX.len()..].to_owned();
    let expiry = record.description.parse().ok();
    (node, BlacklistedCertificate { expiry })
}

fn has_ended(listed: &BlacklistedCertificate, now: Timestamp) -> bool {
    let end = |expiry: Timestamp| expiry.seconds.saturating_add(KEPT_SECONDS);
    listed
        .expiry
        .is_some_and(|expiry| end(expiry) < now.seconds)
}

/// Whether a node may have the certificate of a manager, also if it was demoted.
fn may_manage(node: &Node) -> bool {
    let manager = i32::from(NodeRole::Manager);
    let certificate = node.certificate.as_ref();
    node.role == manager
        || is_manager_process(node)
        || certificate.is_some_and(|certificate| certificate.role == manager)
}

#[cfg(test)]
mod tests {
    use proposer::Loopback;

    use super::*;

    #[test]
    fn a_recorded_revocation_is_in_force_until_its_expiry() {
        let node = "b3fych5kysk5dytm1ufp9xghj";
        let recorded = include_str!("../stated/tests/fixtures/revocation-1.json");
        let record: Extension = serde_json::from_str(recorded).unwrap();
        let store = Store::<Orchestration>::new(Loopback::new()).unwrap();
        store.update(|tx| tx.create(record.clone())).unwrap();
        assert!(is_revoked(&store.view(), node) && !is_revoked(&store.view(), "other"));
        let expiry = Timestamp::date_time(2027, 3, 26, 10, 29, 0).ok();
        assert_eq!(
            entry(&record),
            (node.to_owned(), BlacklistedCertificate { expiry })
        );
    }
}
