//! Applies an update to a cluster.

use std::sync::Arc;

use controlapi_rules::{Code, Invalid};
use prost_types::Timestamp;
use store_core::WriteTx;
use store_objects::Orchestration;
use store_objects::wire::{Cluster, ClusterSpec, EncryptionKey, KeyRotation, Version};

use crate::authority;
use crate::cluster::{MANAGERS, new_key};
use crate::refusal::Refusal;
use crate::revocations::unlist_ended;
use crate::write::{self, stored};

/// The parts of an update request.
pub(super) struct Update<'a> {
    pub(super) spec: &'a ClusterSpec,
    pub(super) seen: Version,
    pub(super) rotation: KeyRotation,
    pub(super) now: Timestamp,
    pub(super) supports_autolock: bool,
}

impl Update<'_> {
    /// Replaces the spec of a cluster and everything that depends on it, in the order of SwarmKit's rules.
    ///
    /// Creates and signs keys and certificates while holding the writer lock. That takes a few tenths of a millisecond, but
    /// happens only a few times in the life of a cluster.
    pub(super) fn run(
        &self,
        tx: &mut WriteTx<'_, Orchestration>,
        id: &str,
    ) -> Result<Arc<Cluster>, Refusal> {
        let mut cluster = Cluster::clone(stored::<Cluster>(tx, id)?);
        let config = self.spec.ca_config.clone().unwrap_or_default();
        authority::update_root(&mut cluster, &config, self.rotation, self.now)?;
        self.set_unlock_key(&mut cluster.unlock_keys)?;
        cluster.spec = Some(self.spec.clone());
        cluster.meta.get_or_insert_default().version = Some(self.seen);
        unlist_ended(tx, &mut cluster, self.now)?;
        write::update(tx, cluster)
    }

    /// Creates, rotates or removes the managers' unlock key, as the spec and the request ask. Other keys stay unchanged.
    fn set_unlock_key(&self, keys: &mut Vec<EncryptionKey>) -> Result<(), Refusal> {
        let config = self.spec.encryption_config.unwrap_or_default();
        let is_there = keys.iter().any(|key| key.subsystem == MANAGERS);
        if config.auto_lock_managers && is_there && !self.rotation.manager_unlock_key {
            return Ok(());
        }
        if config.auto_lock_managers && !self.supports_autolock {
            let text = "this program cannot lock its managers, so its data would stay unencrypted";
            let refusal = Invalid::new(Code::Unimplemented, text)
                .at("spec.encryption_config.auto_lock_managers")
                .advise("leave autolock off, and open the log with a key");
            return Err(refusal.into());
        }
        keys.retain(|key| key.subsystem != MANAGERS);
        if config.auto_lock_managers {
            keys.push(new_key());
        }
        Ok(())
    }
}
