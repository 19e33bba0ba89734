//! A command, its limits, and why it can fail.

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::{AbortReason, Schema, WriteTx};

use crate::refusal::{ExecuteError, Refusal};

/// The default of [`CommandOptions::command_bytes_max`].
pub const COMMAND_BYTES_MAX: usize = 1 << 20;
/// The default of [`CommandOptions::reply_bytes_max`].
pub const REPLY_BYTES_MAX: usize = 64 << 10;
/// Room for what travels with a forwarded command or reply: its ID, its notes, and the text of a refusal.
const ENVELOPE_BYTES: usize = 64 << 10;

/// A transaction as a value, which any member can send to the leader. A program has one command type, usually an enum. If it
/// needs its caller, or a state outside the store, implement [`ContextCommand`](crate::ContextCommand) instead.
///
/// The leader applies the decoded command, and the caller gets the decoded reply or refusal, also if the caller leads. If one of them
/// cannot be decoded, the call fails and changes nothing.
///
/// A value that survives `serde_json` arrives unchanged. A command or a reply fails if a `Some(None)` in it would arrive as `None`, so use
/// an enum to say "clear this field".
///
/// # Correctness
/// A retry must serialize the same values as the first request, or it counts as another command. The order of a list counts, but that of a
/// `HashMap` or a `HashSet` does not. So do not fill a `Vec` from a `HashSet`, and do not add the time of sending.
pub trait TypedCommand: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The tables. They must include [`Receipt`](crate::Receipt).
    type Schema: Schema;
    /// The caller gets this if the command is applied. Objects in it are converted if their table has got a new format since.
    type Reply: Serialize + DeserializeOwned + Send;
    /// The caller gets this if the command refuses the request. [`StoreRefusal`](crate::StoreRefusal) covers the errors of the store.
    /// Use `String` if it never refuses.
    type Error: Refusal;

    /// Makes the changes, on the leader. The log replicates the changes, not the command, so this may use `tx.now()` and random numbers.
    ///
    /// It may run several times for one commit, so it must change nothing but `tx`. Other writers wait meanwhile, but readers do not:
    /// see [`Commands`](crate::Commands).
    ///
    /// # Errors
    /// An error undoes the changes, and [`ExecuteError`] says what the caller gets.
    fn execute(
        &self,
        tx: &mut WriteTx<'_, Self::Schema>,
    ) -> Result<Self::Reply, ExecuteError<Self::Error>>;

    /// Whether this command may run without the fields that this release does not know. By default, such a request is turned down,
    /// because the field could be a `dry_run`.
    ///
    /// Return true for a report of an agent, so that it still counts after a rollback of the service. If its retry reaches another release
    /// than its first attempt, it may end as [`CommandError::IdReused`], but it never runs twice.
    fn drops_unknown_fields(&self) -> bool {
        false
    }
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
    /// For this long after a command, a retry with an ID [from text](crate::RequestId) never runs twice. Default: 60 s.
    ///
    /// If receipts are evicted sooner, the leader remembers up to 3.6 million of their IDs, in 38 MB. Beyond that, and in the first window
    /// of a new leader, it refuses such IDs as [unprotected](CommandError::Unprotected). So keep receipts for at least this long.
    pub retry_window: Duration,
    /// Maximum size of an encoded command in bytes. Its changes must also fit into one transaction of the log. Default: 1 MiB.
    ///
    /// This limit and the next are lowered, with a warning, to what the log forwards: 64 KiB less than 4 MiB on PostgreSQL, or than 16 MiB
    /// with Raft.
    pub command_bytes_max: usize,
    /// Maximum size of an encoded reply or refusal in bytes. Its receipt stores it, so it must fit into one transaction together with the
    /// changes, and it counts for `receipt_bytes_max`. Default: 64 KiB.
    pub reply_bytes_max: usize,
}

impl CommandOptions {
    /// Lowers the limits, so that a command that works on the leader also works through a follower.
    pub(crate) fn fit_into(&mut self, forward_bytes_max: usize) {
        let max = forward_bytes_max.saturating_sub(ENVELOPE_BYTES);
        for (option, limit) in [
            ("command_bytes_max", &mut self.command_bytes_max),
            ("reply_bytes_max", &mut self.reply_bytes_max),
        ] {
            if *limit > max {
                tracing::warn!(
                    "`{option}` is {limit}, but this log forwards at most {max} bytes, so that is the limit"
                );
                *limit = max;
            }
        }
    }
}

impl Default for CommandOptions {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(10),
            receipts_max: 100_000,
            receipt_bytes_max: 64 << 20,
            retry_window: Duration::from_mins(1),
            command_bytes_max: COMMAND_BYTES_MAX,
            reply_bytes_max: REPLY_BYTES_MAX,
        }
    }
}

/// Why a call returns no reply. Except after [`Unknown`](Self::Unknown) and [`UnreadableReply`](Self::UnreadableReply), this call has not
/// applied the command and never will.
///
/// The text leaves out each `cause`, which can name the objects of other clients. The member that made the call logs the cause with
/// `tracing`. `Unavailable` and `Unknown` can name directories and addresses, which `HttpError` of `store-inspect` keeps from clients.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError<E> {
    /// The command has refused the request. A retry with the same ID gets the same value.
    #[error("{0}")]
    Refused(E),
    /// The ID belongs to a command with other content. That command was applied or refused, so only a new command may get a new ID.
    #[error(
        "the request ID was already used for another command; if this is a retry, the first request was decided, so do not send it again"
    )]
    IdReused,
    /// The encoded command exceeds [`command_bytes_max`](CommandOptions::command_bytes_max).
    #[error("the command has {bytes} bytes; the maximum is {max}")]
    TooLarge {
        /// Its size.
        bytes: usize,
        /// The limit.
        max: usize,
    },
    /// The command has returned [`ExecuteError::Failed`] or panicked, or it or its result cannot be encoded or decoded.
    /// No receipt is stored.
    #[error("the command failed and changed nothing; the server's log has the cause")]
    Failed {
        /// The details, for the operator.
        cause: String,
    },
    /// The cluster cannot take the command now, for example because it has no leader, or the leader's release does not know the command
    /// or one of its fields. A retry is safe.
    #[error("the command was not applied: {0}")]
    Unavailable(String),
    /// The command may have been applied, and may still be until the next election. A retry is safe only with the same ID.
    /// See [Unknown outcomes](crate#unknown-outcomes).
    #[error("it is not known whether the command was applied: {0}")]
    Unknown(String),
    /// The command was applied, but this program cannot decode the reply, because another release has made it.
    #[error(
        "the command was applied, but its reply comes from another release of the server, and cannot be decoded"
    )]
    UnreadableReply {
        /// The error of the decoder.
        cause: String,
    },
    /// The command has refused the request, but another release has done that with another type, or with none. See [`Refusal::from_text`].
    #[error("another release of the server has refused the command: {text}")]
    UnreadableRefusal {
        /// The text of the refusal.
        text: String,
        /// Why it has no value of this release's type.
        cause: String,
    },
    /// The command would grow the state beyond the leader's [quota](store_core::Store::set_quota). No receipt is stored, so a retry with
    /// the same ID works once there is room.
    #[error("{}", AbortReason::OverQuota { size: *size, quota: *quota })]
    OverQuota {
        /// The encoded size that the state would have, in bytes.
        size: u64,
        /// The quota in bytes.
        quota: u64,
    },
    /// The changes of the command do not fit into one transaction of the log. No receipt is stored.
    #[error("the command would write {bytes} bytes, and the maximum is {max}; split it")]
    ChangesTooLarge {
        /// The encoded size of its changes and its receipt.
        bytes: usize,
        /// The limit of the log.
        max: usize,
    },
    /// The command exceeds [`transaction_changes_max`](store_core::StoreOptions::transaction_changes_max). No receipt is stored.
    #[error("the command would make {changes} changes, and the maximum is {max}; split it")]
    TooManyChanges {
        /// The number of its changes, including those of receipts.
        changes: usize,
        /// The limit of the store.
        max: usize,
    },
    /// The reply or the refusal exceeds the leader's [`reply_bytes_max`](CommandOptions::reply_bytes_max). No receipt is stored.
    #[error(
        "the command changed nothing, because its reply would have {bytes} bytes, and the maximum is {max}; ask for less"
    )]
    ReplyTooLarge {
        /// Its encoded size.
        bytes: usize,
        /// The limit.
        max: usize,
    },
    /// An earlier call with this ID may have run the command, and its receipt may be gone.
    #[error(
        "the command may have run before, and its receipt is gone, so it was not repeated; read the state before you send it with a new ID"
    )]
    ReceiptExpired {
        /// The version of this member.
        version: u64,
    },
    /// A command with this ID was applied or refused, and its receipt is gone.
    #[error(
        "a command with this request ID has already run, and its reply is gone, so it was not repeated; read the state"
    )]
    AlreadyRun,
    /// The ID [may be a retry](crate::RequestId), and the leader no longer knows all IDs of the [window](CommandOptions::retry_window).
    #[error(
        "the command was not run, because it may have run before: the server no longer knows all recent request IDs. Only if the ID is new, \
         send it with the header `statehouse-since: {version}`, or call `RequestId::assume_new`"
    )]
    Unprotected {
        /// The version of this member.
        version: u64,
    },
}

impl<E: Refusal> CommandError<E> {
    /// Returns the HTTP status of the error. After 503, a client sends the same request with the same ID again.
    ///
    /// | error | status |
    /// |---|---|
    /// | `Refused` | [`Refusal::http_status`] |
    /// | `IdReused`, `AlreadyRun`, `UnreadableRefusal` | 409 |
    /// | `ReceiptExpired` | 412 |
    /// | `TooLarge`, `ReplyTooLarge`, `ChangesTooLarge`, `TooManyChanges` | 413 |
    /// | `Unprotected` | 428 |
    /// | `Failed`, `UnreadableReply` | 500 |
    /// | `Unavailable`, `Unknown` | 503 |
    /// | `OverQuota` | 507 |
    #[must_use]
    pub fn http_status(&self) -> u16 {
        match self {
            Self::Refused(refusal) => refusal.http_status(),
            Self::IdReused | Self::AlreadyRun | Self::UnreadableRefusal { .. } => 409,
            Self::ReceiptExpired { .. } => 412,
            Self::Unprotected { .. } => 428,
            Self::TooLarge { .. }
            | Self::ReplyTooLarge { .. }
            | Self::ChangesTooLarge { .. }
            | Self::TooManyChanges { .. } => 413,
            Self::Failed { .. } | Self::UnreadableReply { .. } => 500,
            Self::Unavailable(_) | Self::Unknown(_) => 503,
            Self::OverQuota { .. } => 507,
        }
    }
}

impl<E> CommandError<E> {
    /// Whether the command, its changes or its reply exceed a limit.
    pub(crate) const fn is_about_size(&self) -> bool {
        matches!(
            self,
            Self::TooLarge { .. }
                | Self::ReplyTooLarge { .. }
                | Self::ChangesTooLarge { .. }
                | Self::TooManyChanges { .. }
        )
    }

    /// Returns the details that the text leaves out.
    pub(crate) fn hidden_cause(&self) -> Option<&str> {
        match self {
            Self::Failed { cause }
            | Self::UnreadableReply { cause }
            | Self::UnreadableRefusal { cause, .. } => Some(cause),
            _ => None,
        }
    }
}
