//! The default limits that the durable logs share.

/// Maximum size of a payload in bytes: `SwarmKit`'s limit for a transaction.
pub const PAYLOAD_BYTES_MAX: usize = 1_572_864;
/// Entries to keep in memory. Older ones are read from disk.
pub const MEMORY_ENTRIES_MAX: usize = 4_096;
/// Their total size in bytes.
pub const MEMORY_BYTES_MAX: usize = 16 << 20;
/// A thread of a log that makes no step for this long stands still. Even a starved machine gives it a turn sooner.
pub const STANDSTILL_AFTER: std::time::Duration = std::time::Duration::from_mins(1);
