//! Applies an update to a cluster.

use std::sync::Arc;

use control_authority::{Root, evaluated, join_token};
use prost_types::Timestamp;
use store_core::WriteTx;
use store_objects::Orchestration;
use store_objects::wire::{Cluster, ClusterSpec, EncryptionKey, KeyRotation, RootCa, Version};

use crate::manager::autolock::{MANAGERS, new_key};
use crate::manager::revocations::forget_ended;
use crate::refusal::Refusal;
use crate::services::control::backend;
use crate::services::control::backend::stored;

/// The parts of an update request.
pub(super) struct Update<'a> {
    pub(super) spec: &'a ClusterSpec,
    pub(super) seen: Version,
    pub(super) rotation: KeyRotation,
    pub(super) now: Timestamp,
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
        let mut root = cluster.root_ca.take().unwrap_or_default();
        let current = Root::stored(&root).map_err(|why| Refusal::RootUnreadable {
            id: id.to_owned(),
            why,
        })?;
        forget_ended(&mut cluster.blacklisted_certificates, self.now);
        self.rotate_tokens(&mut root, cluster.fips);
        let config = self.spec.ca_config.clone().unwrap_or_default();
        cluster.root_ca = Some(evaluated(root, &current, &config, self.now)?);
        self.set_unlock_key(&mut cluster.unlock_keys);
        cluster.spec = Some(self.spec.clone());
        cluster.meta.get_or_insert_default().version = Some(self.seen);
        backend::update(tx, cluster)
    }

    fn rotate_tokens(&self, root: &mut RootCa, fips: bool) {
        let token = || join_token(&root.ca_cert, fips);
        let worker = self.rotation.worker_join_token.then(token);
        let manager = self.rotation.manager_join_token.then(token);
        let tokens = root.join_tokens.get_or_insert_default();
        if let Some(token) = worker {
            tokens.worker = token;
        }
        if let Some(token) = manager {
            tokens.manager = token;
        }
    }

    /// Creates, rotates or removes the managers' unlock key, as the spec and the request ask. Other keys stay unchanged.
    fn set_unlock_key(&self, keys: &mut Vec<EncryptionKey>) {
        let config = self.spec.encryption_config.unwrap_or_default();
        let is_there = keys.iter().any(|key| key.subsystem == MANAGERS);
        if config.auto_lock_managers && is_there && !self.rotation.manager_unlock_key {
            return;
        }
        keys.retain(|key| key.subsystem != MANAGERS);
        if config.auto_lock_managers {
            keys.push(new_key());
        }
    }
}
