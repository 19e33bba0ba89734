//! The error of a restore.

use proposer::{AbortReason, RestoreError, Term};

use crate::object::error::TransactionError;

/// Why a backup was not restored.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreStateError {
    /// The backup cannot be read.
    #[error(transparent)]
    Saved(#[from] RestoreError),
    /// The transaction was not committed.
    #[error("{}", not_committed(.0))]
    Transaction(TransactionError<!>),
    /// The state is from another history, and the proposer's [`Cluster`](proposer::Cluster) has not raised its fencing token. Nothing was changed.
    #[error(
        "the cluster leads term {term}, but the history of the backup may have used fencing tokens up to {passed}; implement `Quorum::raise_term` in the proposer"
    )]
    TermNotRaised {
        /// The term that the cluster leads.
        term: Term,
        /// The term that it must exceed.
        passed: Term,
    },
}

impl From<TransactionError<!>> for RestoreStateError {
    fn from(error: TransactionError<!>) -> Self {
        Self::Transaction(error)
    }
}

/// Adapts the log's advice, which is meant for an ordinary transaction.
fn not_committed(error: &TransactionError<!>) -> String {
    match error {
        TransactionError::Aborted(AbortReason::TooLarge { size, max }) => format!(
            "the backup differs from the current state by {size} bytes, and the log takes {max} at most; nothing was changed. Start a \
             new store from the backup instead, with `init --from`, `Journal::bootstrap_from`, `Database::create_from` or `RaftBuilder::backup`"
        ),
        TransactionError::Aborted(AbortReason::NoSpace { path, bytes }) => format!(
            "the disk of {path} has no room for a transaction of {bytes} bytes and the restored state; nothing was changed. Free space \
             there, and in a cluster on every member, then try again"
        ),
        other => other.to_string(),
    }
}
