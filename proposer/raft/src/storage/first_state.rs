//! The first checkpoint of a cluster that does not begin empty. This module makes it from a backup, and `adoption.rs` from a journal.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use proposer::internal::backup;
use proposer::{FirstState, Key, Replica, StartError};

use crate::base::codec::Encode;
use crate::base::types::{LogId, Membership, SnapshotMeta, StoredMembership};
use crate::storage::Storage;
use crate::storage::checkpoints::Checkpoint;

/// A backup from which to found a cluster.
pub(crate) struct BackupFile {
    pub(crate) path: PathBuf,
    /// `None` stands for the key of the storage.
    pub(crate) key: Option<Key>,
}

impl BackupFile {
    /// Reads and checks the whole backup. Changes neither the storage nor the replica.
    pub(crate) fn read(
        &self,
        storage: &Storage,
        replica: &dyn Replica,
    ) -> Result<FirstState, StartError> {
        let key = self.key.clone().or_else(|| storage.vault.as_ref()?.key());
        backup::first_state(&self.path, key.as_ref(), replica)
    }
}

/// Writes a state that takes the place of the log's first entry, which would list the members. It has no effect until it is installed.
pub(crate) fn prepare(
    storage: &Storage,
    state: &FirstState,
    members: BTreeMap<u64, String>,
) -> io::Result<Checkpoint> {
    let first = LogId::new_term_index(state.passed_term().get(), 0);
    let description = describe(first, members)?;
    storage.states.write(0, &description, |out| state.save(out))
}

/// Returns the description of a state that ends with the entry `last`, and in which all members vote.
pub(crate) fn describe(last: LogId, members: BTreeMap<u64, String>) -> io::Result<Vec<u8>> {
    let members = Membership::new(vec![members.keys().copied().collect()], members);
    let mut description = Vec::new();
    description.snapshot_meta(&SnapshotMeta {
        last_log_id: Some(last),
        last_membership: StoredMembership::new(Some(last), members.map_err(io::Error::other)?),
    });
    Ok(description)
}
