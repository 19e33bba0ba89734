//! The cluster object, and the key in it that unlocks the managers.

use std::sync::Arc;

use store_core::Read;
use store_objects::wire::{Cluster, EncryptionKey};
use store_objects::{FoldedName, Orchestration, cluster};

use crate::refusal::Refusal;

/// Name of the only cluster object.
pub const CLUSTER_NAME: &str = "default";
/// The `subsystem` of the managers' unlock key, among the unlock keys of a cluster.
pub const MANAGERS: &str = "swarm-manager";
/// The Lamport time of an unlock key that no client has received yet.
pub const UNSEEN: u64 = 2;

/// Returns the cluster object.
///
/// # Errors
/// If there is none.
pub fn cluster_object(state: &impl Read<Schema = Orchestration>) -> Result<&Arc<Cluster>, Refusal> {
    let named = cluster::BY_NAME.eq(FoldedName::new(CLUSTER_NAME));
    state.find(named).next().ok_or(Refusal::NoCluster)
}

/// Returns a new unlock key. Its Lamport time distinguishes it from a legacy key.
///
/// # Panics
/// If the operating system provides no random numbers.
#[must_use]
pub fn new_key() -> EncryptionKey {
    let mut key = vec![0; 32];
    getrandom::fill(&mut key).expect("a key because the operating system provides random numbers");
    EncryptionKey {
        subsystem: MANAGERS.to_owned(),
        key,
        lamport_time: UNSEEN,
        ..EncryptionKey::default()
    }
}
