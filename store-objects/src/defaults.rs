//! What holds if a spec leaves something out. The values are SwarmKit's.
//!
//! A policy that exists counts as it is, so its zero values mean "all tasks at once" and "never restart". To set one field of an absent
//! policy, start from the default here.

use std::time::Duration;

use crate::wire::restart_policy::RestartCondition;
use crate::wire::{Cluster, RestartPolicy, UpdateConfig};

/// How long a container may take to stop.
pub const STOP_GRACE_PERIOD: Duration = Duration::from_secs(10);
/// Pause before a restart.
pub const RESTART_DELAY: Duration = Duration::from_secs(5);
/// How long a new task must run before its update counts as successful.
pub const UPDATE_MONITOR: Duration = Duration::from_secs(5);
/// Prefix length of the subnets that networks get from the cluster's pools, in bits.
pub const SUBNET_BITS: u32 = 24;

/// Returns the restart policy: after any end, without a limit.
#[must_use]
pub fn restart() -> RestartPolicy {
    RestartPolicy {
        condition: RestartCondition::Any.into(),
        ..RestartPolicy::default()
    }
}

/// Returns the policy of updates and rollbacks: one task at a time, the old one stops first, and a failure pauses.
#[must_use]
pub fn update() -> UpdateConfig {
    UpdateConfig {
        parallelism: 1,
        ..UpdateConfig::default()
    }
}

/// Returns the pools from which a cluster takes the subnets of its networks, and the prefix length of these.
#[must_use]
pub fn address_pools(cluster: &Cluster) -> (Vec<String>, u32) {
    match (&cluster.default_address_pool[..], cluster.subnet_size) {
        ([], _) => (vec!["10.0.0.0/8".to_owned()], SUBNET_BITS),
        (pools, 0) => (pools.to_vec(), SUBNET_BITS),
        (pools, bits) => (pools.to_vec(), bits),
    }
}
