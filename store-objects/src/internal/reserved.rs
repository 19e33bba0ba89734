//! All names that Statehouse reserves in the fields of `SwarmKit`'s messages. They are stored, so never change them.
//! `docs/internals/formats.md` describes them.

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
pub const EVICTED_LABEL: &str = "statehouse.evicted";
pub const UPDATE_LABEL: &str = "statehouse.update";

// The beginning of the ID and the name of an extension.
pub const REVOKED_PREFIX: &str = "statehouse.revoked.";
