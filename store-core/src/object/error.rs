//! Errors of table operations and of whole transactions.
//!
//! A failed operation leaves its transaction unchanged.

use std::error::Error;
use std::fmt;

use proposer::{AbortReason, DecodeError, Version};

use crate::object::key::KEY_BYTES_MAX;

/// Why everything that needs a state fails on a member that has none.
pub(crate) const NO_STATE: &str = "this member has no state yet, because it waits to be added to its cluster, for the bootstrap, \
    or for its first transaction; try again, or ask another member";

/// A rule of the object's kind rejected the change, or the object does not survive its encoding. The source says why.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct RuleError(Box<dyn Error + Send + Sync>);

impl RuleError {
    /// Wraps the error of a rule.
    pub fn new(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self(source.into())
    }

    /// Returns the error of the rule, if it has this type.
    #[must_use]
    pub fn downcast_ref<E: Error + 'static>(&self) -> Option<&E> {
        let refused = self.0.downcast_ref::<Unwritable>();
        let source = refused.map_or(&self.0, |refused| &refused.cause);
        source.downcast_ref()
    }

    pub(crate) fn of_encoding(
        table: &'static str,
        key: String,
        what: &'static str,
        cause: DecodeError,
    ) -> Self {
        Self::new(Unwritable {
            table,
            key,
            what,
            cause,
        })
    }

    pub(crate) fn into_source(self) -> Box<dyn Error + Send + Sync> {
        self.0
    }
}

/// The store does not write an object, because it could not read it back.
#[derive(Debug, thiserror::Error)]
#[error("{table} {key} {what}: {cause}")]
struct Unwritable {
    table: &'static str,
    key: String,
    what: &'static str,
    cause: DecodeError,
}

/// A stored object has a format that this program knows, but cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[error(
    "{} (if only a former value has this fault, run `compact` with the previous release; see the guide \"Unreadable objects\"): {at}an \
     object of table `{table}` cannot be read: {cause}",
    explain_unreadable(*converted)
)]
pub(crate) struct Unreadable {
    table: &'static str,
    /// The format of the object, if an `older` struct reads that.
    converted: Option<u32>,
    /// Names the primary key, if the bytes show it.
    at: String,
    pub(crate) cause: DecodeError,
}

fn explain_unreadable(converted: Option<u32>) -> String {
    match converted {
        Some(format) => format!(
            "the conversion `older({format} = …)` rejects the data; correct the conversion, or change the object with the previous release"
        ),
        None => "the data does not fit its type; give a new field `#[serde(default)]`, and run the subcommands `rewrite` and `compact` \
                 before you delete code for old records"
            .to_owned(),
    }
}

impl Unreadable {
    #[cfg_attr(
        not(feature = "derive"),
        expect(unused_variables, reason = "only derived tables name their fields")
    )]
    pub(crate) fn new(
        table: &'static str,
        key_field: &str,
        converted: Option<u32>,
        bytes: &[u8],
        cause: DecodeError,
    ) -> Self {
        #[cfg(feature = "derive")]
        let key = super::stored_field::show(bytes, key_field);
        #[cfg(not(feature = "derive"))]
        let key = None::<String>;
        let at = key.map_or_default(|key| format!("at key `{key}`, "));
        Self {
            table,
            converted,
            at,
            cause,
        }
    }
}

/// Why an object was not created. If several reasons apply, the first in this order is returned.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CreateError {
    /// A rule or a [reference](crate::ReferenceError) rejected it, or it does not survive its [encoding](crate::Object).
    #[error(transparent)]
    Rule(#[from] RuleError),
    /// One of its keys is longer than [`KEY_BYTES_MAX`].
    #[error(
        "a key of {table} is too long; index {index} got {bytes} bytes, {KEY_BYTES_MAX} are the most"
    )]
    KeyTooLong {
        /// The table.
        table: &'static str,
        /// The index; `id` means the primary key.
        index: &'static str,
        /// Length of the encoded key.
        bytes: usize,
    },
    /// An object with this primary key exists.
    #[error("object already exists; {table} {key}")]
    Exists {
        /// The table.
        table: &'static str,
        /// The primary key.
        key: String,
    },
    /// Another object has the same key in a unique index.
    #[error("{index} conflicts with an existing object; {table} {holder} holds it")]
    Conflict {
        /// The table.
        table: &'static str,
        /// The unique index.
        index: &'static str,
        /// The primary key of the object that has the key.
        holder: String,
    },
    /// The table contains the maximum number of objects: 2^32 - 1.
    #[error("table {table} is full")]
    Full {
        /// The table.
        table: &'static str,
    },
}

/// Why an object was not updated. If several reasons apply, the first in this order is returned.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UpdateError {
    /// The closure of a modification has changed the primary key.
    #[error(
        "a modification must not change the primary key of {table} {key}; create another object, and delete this one"
    )]
    #[non_exhaustive]
    KeyChanged {
        /// The table.
        table: &'static str,
        /// The stored primary key.
        key: String,
    },
    /// The same transaction has written the object since the copy was read on which this update is based.
    #[error(
        "the update of {table} {key} would undo a later write of its own transaction; read the object again, or use `modify`"
    )]
    #[non_exhaustive]
    Superseded {
        /// The table.
        table: &'static str,
        /// The primary key.
        key: String,
    },
    /// A rule or a [reference](crate::ReferenceError) rejected it, or it does not survive its [encoding](crate::Object).
    #[error(transparent)]
    Rule(#[from] RuleError),
    /// One of its keys is longer than [`KEY_BYTES_MAX`].
    #[error(
        "a key of {table} is too long; index {index} got {bytes} bytes, {KEY_BYTES_MAX} are the most"
    )]
    KeyTooLong {
        /// The table.
        table: &'static str,
        /// The index; `id` means the primary key.
        index: &'static str,
        /// Length of the encoded key.
        bytes: usize,
    },
    /// Another object has the same key in a unique index.
    #[error("{index} conflicts with an existing object; {table} {holder} holds it")]
    Conflict {
        /// The table.
        table: &'static str,
        /// The unique index.
        index: &'static str,
        /// The primary key of the object that has the key.
        holder: String,
    },
    /// No object has this primary key.
    #[error("object does not exist; {table} {key}")]
    NotFound {
        /// The table.
        table: &'static str,
        /// The primary key.
        key: String,
    },
    /// The object has changed since the version on which this update is based.
    #[error(
        "update out of sequence; {table} {key} has version {stored}, the update was made from version {given}: \
         read it again and repeat the change"
    )]
    OutOfSequence {
        /// The table.
        table: &'static str,
        /// The primary key.
        key: String,
        /// The stored version.
        stored: Version,
        /// The version on which the update is based.
        given: Version,
    },
}

/// Why an object was not deleted. If several reasons apply, the first in this order is returned.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DeleteError {
    /// No object has this primary key.
    #[error("object does not exist; {table} {key}")]
    NotFound {
        /// The table.
        table: &'static str,
        /// The primary key.
        key: String,
    },
    /// A rule or a [reference](crate::ReferenceError) rejected it, or its encoding, which the log stores, cannot be decoded.
    #[error(transparent)]
    Rule(#[from] RuleError),
    /// A [portion](crate::WriteTx::delete_portion) cannot delete another object in this transaction.
    #[error(
        "the transaction has no room to delete more objects of table `{table}`; commit it and continue in the next one, or use \
         `Store::delete_where`"
    )]
    TransactionFull {
        /// The table.
        table: &'static str,
    },
}

/// The error of a transaction that mixes kinds of operations. The error of each operation converts to it, and so does a boxed error.
///
/// ```
/// # use store_core::{Kind, Schema, WriteError, WriteTx};
/// fn replace<S: Schema, O: Kind<S>>(tx: &mut WriteTx<'_, S>, old: &O::Key, new: O) -> Result<(), WriteError> {
///     tx.delete::<O>(old)?;
///     tx.create(new)?;
///     Ok(())
/// }
/// ```
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WriteError {
    /// An object was not created.
    #[error(transparent)]
    Create(#[from] CreateError),
    /// An object was not updated.
    #[error(transparent)]
    Update(#[from] UpdateError),
    /// An object was not deleted.
    #[error(transparent)]
    Delete(#[from] DeleteError),
    /// An error of the closure itself.
    #[error(transparent)]
    Other(#[from] Box<dyn Error + Send + Sync>),
}

macro_rules! rule_of {
    ($($error:ty),+) => {$(
        impl $error {
            /// Returns the error of the rule that has rejected the change, if it has this type. See [`WriteError::rule`].
            #[must_use]
            pub fn rule<E: Error + 'static>(&self) -> Option<&E> {
                match self {
                    Self::Rule(rule) => rule.downcast_ref(),
                    _ => None,
                }
            }
        }
    )+};
}

rule_of!(CreateError, UpdateError, DeleteError);

impl WriteError {
    /// Returns the error of the rule that has rejected the change, if it has this type: a [`ReferenceError`](crate::ReferenceError), or
    /// an error of your own [`Rules`](crate::Rules).
    #[must_use]
    pub fn rule<E: Error + 'static>(&self) -> Option<&E> {
        match self {
            Self::Create(error) => error.rule(),
            Self::Update(error) => error.rule(),
            Self::Delete(error) => error.rule(),
            Self::Other(_) => None,
        }
    }
}

/// Why a transaction was not committed, or is not known to be.
///
/// It is an error whenever `E` can be displayed, so `?` also works if the closure returns `anyhow::Error` or a boxed error. In return, it has
/// no `source`. To follow the causes of the closure's error, match [`Rejected`](Self::Rejected).
#[derive(Debug)]
#[non_exhaustive]
pub enum TransactionError<E> {
    /// The closure returned an error. Everything that it read is committed, and was current during the call.
    Rejected(E),
    /// The transaction was not committed and never will be. A retry is safe. Whether it helps depends on the reason: one that is
    /// too large must be split first.
    Aborted(AbortReason),
    /// The outcome is unknown: the transaction may be committed, now or later, but not after a later change. So a read that does not show
    /// it is final only once a later change is committed. A transaction that reads the state itself can be retried safely.
    Unknown {
        /// The version of the transaction, if it is committed.
        version: Version,
        /// Why the outcome is unknown.
        reason: AbortReason,
    },
}

impl<E: fmt::Display> fmt::Display for TransactionError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // In this form, `anyhow::Error` shows its causes.
            Self::Rejected(error) => write!(f, "{error:#}"),
            Self::Aborted(reason) => write!(f, "the transaction was not committed: {reason}"),
            Self::Unknown { version, reason } => write!(
                f,
                "it is not known whether the transaction is committed as version {version}: {reason}; it may still be committed, but not \
                 after a later change; read before trying again"
            ),
        }
    }
}

impl<E: fmt::Display + fmt::Debug> Error for TransactionError<E> {}

impl<E> TransactionError<E> {
    /// Whether this replica accepts no transactions any more: it does not lead, its cluster has removed it, the store was closed, or its
    /// log has failed.
    ///
    /// A loop that writes in the background ends then. After any other error, it can try again later.
    #[must_use]
    pub const fn ends_writes(&self) -> bool {
        use AbortReason::{Failed, NotLeader, Removed, Stopped};
        matches!(
            self,
            Self::Aborted(NotLeader { .. } | Removed | Stopped | Failed(_))
        )
    }
}
