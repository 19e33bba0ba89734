//! The errors of the store that a client can cause, as a refusal.

use serde::{Deserialize, Serialize};
use store_core::{
    CreateError, DeleteError, Object, ReferenceError, RuleError, UpdateError, WriteError,
};

use crate::failure::{Failure, text};

/// A ready [`Refusal`](crate::Refusal) for the mistakes that a client can make, such as a missing object or a stale edit.
///
/// If it is the `Error` of a command, `?` on an operation of the transaction refuses the request in these cases. A table's rule refuses
/// it by returning a `StoreRefusal`. Other errors of rules and of encodings remain failures.
///
/// To add refusals of your own, put it into your enum:
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use store_service::{Refusal, StoreRefusal};
///
/// #[derive(Debug, Serialize, Deserialize, thiserror::Error)]
/// enum Denied {
///     #[error(transparent)]
///     Store(StoreRefusal),
///     #[error("the quota is used up")]
///     Quota,
/// }
///
/// impl Refusal for Denied {
///     fn from_store(refusal: StoreRefusal) -> Option<Self> {
///         Some(Self::Store(refusal))
///     }
///
///     fn http_status(&self) -> u16 {
///         match self {
///             Self::Store(refusal) => refusal.http_status(),
///             Self::Quota => 403,
///         }
///     }
/// }
/// ```
///
/// A key is its `Debug` text without the quotes of a string, cut after 4 KiB. Clients see it, so a refusal does not name the object that
/// holds a unique value, or that still refers to the target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum StoreRefusal {
    /// No object has this primary key. HTTP status 404.
    #[error("{table} {key} does not exist")]
    NotFound {
        /// The table.
        table: String,
        /// The primary key.
        key: String,
    },
    /// An object with this primary key exists. HTTP status 409.
    #[error("{table} {key} already exists")]
    Exists {
        /// The table.
        table: String,
        /// The primary key.
        key: String,
    },
    /// Another object has the same value in a unique index. HTTP status 409.
    #[error("another {table} has the same `{index}`")]
    Taken {
        /// The table.
        table: String,
        /// The unique index.
        index: String,
    },
    /// The target of a foreign key does not exist. HTTP status 422.
    #[error("the request refers to {table} {key}, which does not exist")]
    MissingTarget {
        /// The table of the target.
        table: String,
        /// The primary key that no object has.
        key: String,
    },
    /// A foreign key prevents the deletion of this object, which may be any object of a cascade. HTTP status 409.
    #[error("{table} {key} is in use: an object of table `{by}` refers to it")]
    InUse {
        /// The table.
        table: String,
        /// The primary key.
        key: String,
        /// The table of an object that refers to it.
        by: String,
    },
    /// The object has changed since the client has read it. HTTP status 409.
    #[error("{table} {key} has changed; read it again, and repeat the change")]
    Stale {
        /// The table.
        table: String,
        /// The primary key.
        key: String,
    },
    /// A key is too long, a cascade is too large for one transaction, or a rule has returned this. HTTP status 422.
    #[error("{reason}")]
    Invalid {
        /// What is wrong, for the client.
        reason: String,
    },
}

// The errors are `non_exhaustive`, so each match needs a wildcard. This lint fails if that wildcard covers any variant.
#[deny(
    clippy::wildcard_enum_match_arm,
    clippy::match_wildcard_for_single_variants
)]
#[expect(clippy::match_same_arms, reason = "each variant has an arm")]
impl StoreRefusal {
    /// Returns the refusal for a key that a read has not found: `tx.get::<Job>(id).ok_or_else(|| StoreRefusal::not_found::<Job>(id))?`.
    #[must_use]
    pub fn not_found<O: Object>(key: &O::Key) -> Self {
        let key = format!("{key:?}");
        let unquoted = key.strip_prefix('"').and_then(|key| key.strip_suffix('"'));
        Self::missing(O::TABLE, unquoted.unwrap_or(&key))
    }

    /// Returns the refusal for the failure of a command, if that is an error of the store which has one.
    pub(crate) fn of(failure: &Failure) -> Option<Self> {
        match failure.downcast_ref() {
            Some(WriteError::Create(error)) => Self::of_create(error),
            Some(WriteError::Update(error)) => Self::of_update(error),
            Some(WriteError::Delete(error)) => Self::of_delete(error),
            Some(WriteError::Other(error)) => Self::of(error),
            _ => (failure.downcast_ref().and_then(Self::of_create))
                .or_else(|| Self::of_update(failure.downcast_ref()?))
                .or_else(|| Self::of_delete(failure.downcast_ref()?))
                .or_else(|| Self::of_rule(failure.downcast_ref()?)),
        }
    }

    fn of_create(error: &CreateError) -> Option<Self> {
        match error {
            CreateError::Rule(error) => Self::of_rule(error),
            CreateError::Exists { table, key } => Some(Self::Exists {
                table: text(table),
                key: text(key),
            }),
            CreateError::Conflict { table, index, .. } => Some(Self::taken(table, index)),
            CreateError::KeyTooLong { .. } => Some(Self::invalid(error)),
            CreateError::Full { .. } => None,
            _ => None,
        }
    }

    fn of_update(error: &UpdateError) -> Option<Self> {
        match error {
            UpdateError::Rule(error) => Self::of_rule(error),
            UpdateError::NotFound { table, key } => Some(Self::missing(table, key)),
            UpdateError::Conflict { table, index, .. } => Some(Self::taken(table, index)),
            UpdateError::KeyTooLong { .. } => Some(Self::invalid(error)),
            UpdateError::OutOfSequence { table, key, .. } => Some(Self::Stale {
                table: text(table),
                key: text(key),
            }),
            // Faults of the program.
            UpdateError::KeyChanged { .. } | UpdateError::Superseded { .. } => None,
            _ => None,
        }
    }

    fn of_delete(error: &DeleteError) -> Option<Self> {
        match error {
            DeleteError::Rule(error) => Self::of_rule(error),
            DeleteError::NotFound { table, key } => Some(Self::missing(table, key)),
            // The command has asked for one portion too many.
            DeleteError::TransactionFull { .. } => None,
            _ => None,
        }
    }

    fn of_rule(error: &RuleError) -> Option<Self> {
        let Some(reference) = error.downcast_ref() else {
            return error.downcast_ref().cloned();
        };
        match reference {
            ReferenceError::Missing {
                target_table,
                target_key,
                ..
            } => Some(Self::MissingTarget {
                table: text(target_table),
                key: text(target_key),
            }),
            ReferenceError::InUse {
                table,
                target_table,
                target_key,
                ..
            } => Some(Self::InUse {
                table: text(target_table),
                key: text(target_key),
                by: text(table),
            }),
            // For a client, it is as good as gone.
            ReferenceError::Expiring { table, key, .. } => Some(Self::missing(table, key)),
            ReferenceError::CascadeTooLarge { .. } | ReferenceError::PortionTooLarge { .. } => {
                Some(Self::invalid(
                    &"too many objects depend on this one to delete them at once",
                ))
            }
            _ => None,
        }
    }

    fn missing(table: &str, key: &str) -> Self {
        let (table, key) = (text(table), text(key));
        Self::NotFound { table, key }
    }

    fn invalid(reason: &impl ToString) -> Self {
        let reason = text(reason);
        Self::Invalid { reason }
    }

    fn taken(table: &str, index: &str) -> Self {
        let (table, index) = (text(table), text(index));
        Self::Taken { table, index }
    }
}
