//! Parts of messages by which clients recognize a cause. The code that writes a message and the code that reads it use the same constant.
//!
//! A task's status has only a text, and servers of earlier releases send these errors without a reason in their details. Clients of
//! earlier releases search for the same words, so never change them.

/// In a task's error: a node has too few free resources.
pub const INSUFFICIENT_RESOURCES: &str = "insufficient resources";
/// In a task's error: a node lacks a plugin.
pub const MISSING_PLUGIN: &str = "missing plugin";
/// In a task's error: another task on a node publishes the same port in host mode.
pub const HOST_PORT_IN_USE: &str = "host-mode port already in use";
/// In a task's error: a node already has as many tasks of the service as it may.
pub const MAX_REPLICAS: &str = "max replicas per node limit exceed";
/// In a task's error: a node cannot mount a cluster volume.
pub const VOLUME_UNAVAILABLE: &str = "cannot fulfill requested CSI volume mounts";
/// In a task's error: the task mounts Docker's socket, and the manager that would answer there is absent.
pub const MANAGER_ABSENT: &str = "the manager behind Docker's socket is down or locked";
/// In a task's error: other objects hold the address, subnet, VXLAN ID or ingress port that the task needs.
pub const TAKEN: &str = "taken";
/// In a task's error: the task was stopped because its node has changed.
pub const CONSTRAINTS_NO_LONGER_MET: &str = "assigned node no longer meets constraints";

/// In a service's update status: the rollback is automatic.
pub const ROLLED_BACK: &str = "update rolled back";
/// Ends a service's update status while the update cannot go on.
pub const WAITS_FOR_NODE: &str =
    "; it waits for a node, because no available node suits the service and has room";

/// Begins the error for an update that was made from an outdated version.
pub const OUT_OF_SEQUENCE: &str = "update out of sequence";
/// Begins the error for a watch from a version that does not exist yet.
pub const VERSIONS_OUT_OF_ORDER: &str = "versions are out of order";
/// In the error for a request to a demoted manager, or with the certificate of one.
pub const WAS_DEMOTED: &str = "was demoted";
/// In the error for the removal of a network. The table and the ID of the network's user follow, each after a space.
pub const IN_USE_BY: &str = "is in use by";
