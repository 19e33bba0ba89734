//! Limits that the control API and the control loops share.

/// Maximum size of a transaction, in bytes: the default of both logs on disk, and SwarmKit's limit.
///
/// The control API and the control loops ask the store for the limit of its log. They use this one if the log has none.
pub const TRANSACTION_BYTES_MAX: usize = 1_572_864;

/// Maximum size, in bytes, to which clients may grow an object that the control loops change, with the default limit.
pub const OBJECT_BYTES_MAX: usize = TRANSACTION_BYTES_MAX / 32 * 30;

/// Maximum number of tasks of a replicated service or job. Each takes about a kilobyte in memory and in the log.
pub const TASKS_PER_SERVICE_MAX: u64 = 100_000;

/// Minimum length of a prefix that stands for an ID. A short name such as `db` could otherwise mean an object whose random ID begins so.
pub const ID_PREFIX_CHARS_MIN: usize = 6;
