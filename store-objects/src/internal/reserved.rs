//! All names that Statehouse reserves in the fields of `SwarmKit`'s messages. They are stored, so never change them.
//!
//! - The node of a paired engine has the custom index entries `statehouse.manager`, `statehouse.docker-socket` and
//!   `statehouse.docker-socket-id`, and can have `statehouse.manager-absent`. The node of its manager has the engine label
//!   `statehouse.engine`, and can have `statehouse.local-addresses`, `statehouse.former-addresses` and `statehouse.engine-problem`.
//! - The engine label `statehouse.new-address` holds a manager's unconfirmed address (`docs/server/operating.md`), and
//!   `statehouse.searching` marks an engine that has not connected since a forced new cluster (`docs/server/recovery.md`).
//! - The labels `statehouse.ran`, `statehouse.overdue` and `statehouse.engine-restarted` of a task hold the facts by which an update
//!   (`docs/server/services.md`) judges it. Their values are nanoseconds.
//! - The label `statehouse.update` of one task on each node records the slots of a global update, as `START/ROLE`. `START` is the update's
//!   `started_at` in nanoseconds. `ROLE` is `judged`, or `unplaced` if the old task had no room. The label that is written last ends with
//!   `/SLOTS`, the base of the ratio, and completes the record. If there is no slot, that label has the role `outside`. A leader that finds
//!   no complete record writes one. If the update has already created tasks, the nodes that await their turn get the role `inherited`, and
//!   the base is all nodes with a task. A failure then pauses the update instead of rolling it back.
//! - A service's `update_status.completed_at` equals its `meta.updated_at` as long as only the control loops have written the service since
//!   the update completed. Rule 1 (`docs/server/services.md`) holds only then. So the loops move `completed_at` forward with each of their
//!   writes, and any other write of the service ends that rule for its update.
//! - A revocation that is not in the cluster's list is an extension. Its ID and name are `statehouse.revoked.` and the ID of the node. Its
//!   description is the end of the certificate in RFC 3339, or empty if that is unknown.
//! - A node's attachment may have only the ID of its network, without `driver_state`. Engines read no more than that, except for the
//!   ingress network, which is always whole.
//! - The cluster's `encryption_key_lamport_clock` is the Unix time of the last rotation of the network keys. The keys' own Lamport times
//!   only order them.
//! - An unlock key encrypts directories only if its Lamport time is 1.

// Custom index entries in the spec of a paired engine.
pub const MANAGER_KEY: &str = "statehouse.manager";
pub const DOCKER_SOCKET_KEY: &str = "statehouse.docker-socket";
pub const SOCKET_ID_KEY: &str = "statehouse.docker-socket-id";
pub const ABSENT_KEY: &str = "statehouse.manager-absent";

// Engine labels in the description of a manager.
pub const ENGINE_LABEL: &str = "statehouse.engine";
pub const LOCAL_ADDRESSES_LABEL: &str = "statehouse.local-addresses";
pub const FORMER_ADDRESSES_LABEL: &str = "statehouse.former-addresses";
pub const PROBLEM_LABEL: &str = "statehouse.engine-problem";
pub const NEW_ADDRESS_LABEL: &str = "statehouse.new-address";

// An engine label in the description of a worker.
pub const SEARCHING_LABEL: &str = "statehouse.searching";

// Labels of a task.
pub const RAN_LABEL: &str = "statehouse.ran";
pub const OVERDUE_LABEL: &str = "statehouse.overdue";
pub const ENGINE_RESTARTED_LABEL: &str = "statehouse.engine-restarted";
pub const UPDATE_LABEL: &str = "statehouse.update";

// The beginning of the ID and the name of an extension.
pub const REVOKED_PREFIX: &str = "statehouse.revoked.";
