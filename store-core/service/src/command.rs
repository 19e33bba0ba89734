//! A command, its limits, and why it can fail.

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::{Schema, WriteTx};

use crate::failure::Failure;

/// Maximum size of an encoded command in bytes. Its changes must also fit into one transaction of the log.
pub const COMMAND_BYTES_MAX: usize = 1 << 20;
/// Maximum size of an encoded reply in bytes. Receipts store it, so read larger results from the store.
pub const REPLY_BYTES_MAX: usize = 64 << 10;

/// A transaction as a value, which any member can send to the leader. A program has one type of them, usually an enum.
///
/// The leader applies the decoded command, and the caller gets the decoded reply, also if the caller leads. If either cannot be decoded,
/// the call fails and changes nothing.
///
/// # Correctness
/// Equal commands must have equal encodings, or a retry counts as another command. So use a `BTreeMap` instead of a `HashMap`.
pub trait Command: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The tables. They must include [`Receipt`](crate::Receipt).
    type Schema: Schema;
    /// What the caller gets.
    type Reply: Serialize + DeserializeOwned + Send;

    /// Makes the changes, on the leader. The log replicates the changes, not the command, so this may read clocks and random numbers.
    ///
    /// It may run several times for one commit, so it must change nothing but `tx`. Other writers wait meanwhile, but readers do not:
    /// see [`Commands`](crate::Commands).
    ///
    /// # Errors
    /// An error undoes the changes, and the caller gets its text as [`CallError::Refused`].
    fn apply(&self, tx: &mut WriteTx<'_, Self::Schema>) -> Result<Self::Reply, Failure>;
}

/// Options of [`Commands`](crate::Commands). All members should have the same.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CommandOptions {
    /// How long a call may take, including its retries. Default: 10 s, enough for several elections.
    pub timeout: Duration,
    /// Number of receipts to keep, at least 1. Keep it well above the number of concurrent calls. Default: 100 000.
    pub receipts_max: usize,
    /// Their total size in bytes. Each counts with its ID, its reply and 128 bytes. Default: 64 MiB.
    pub receipt_bytes_max: u64,
}

impl Default for CommandOptions {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(10),
            receipts_max: 100_000,
            receipt_bytes_max: 64 << 20,
        }
    }
}

/// Why a call returns no reply. Except after [`Unknown`](CallError::Unknown) and [`Unreadable`](CallError::Unreadable), this call has not
/// applied the command and never will.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// [`Command::apply`] returned an error, whose text this is, up to 4 KiB. A retry with the same ID gets the same error.
    #[error("{0}")]
    Refused(String),
    /// The ID belongs to another command.
    #[error("the request ID was already used for another command; use a new ID")]
    IdReused,
    /// The command panicked, or it or its reply cannot be encoded or decoded, or exceeds a limit.
    #[error("the command failed: {0}")]
    Failed(String),
    /// The cluster cannot take the command now. A retry is safe.
    #[error("the command was not applied: {0}")]
    Unavailable(String),
    /// The command may be applied, now or later. A retry is safe only with the same ID, while the receipt is kept.
    #[error("it is not known whether the command was applied: {0}")]
    Unknown(String),
    /// The command was applied, but this program cannot decode the reply.
    #[error(
        "the command was applied, but its reply cannot be decoded: {0}; install the leader's release here, too"
    )]
    Unreadable(String),
}
