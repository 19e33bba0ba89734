//! Committed transactions, read back from the log.

use std::sync::Arc;

use crate::{Epoch, Payload, Proposal, Version};

/// One committed transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change<T = Arc<dyn Payload>> {
    /// Its version.
    pub version: Version,
    /// The history that it belongs to.
    pub epoch: Epoch,
    /// Its changes.
    pub payload: T,
}

impl Change {
    /// Returns the transaction that a proposal becomes when it is committed. Both share the payload.
    #[must_use]
    pub fn of(proposal: &Proposal) -> Self {
        Self {
            version: proposal.id.version,
            epoch: proposal.epoch,
            payload: Arc::clone(&proposal.payload),
        }
    }

    /// Returns the transaction with its payload as bytes, as a [`Follower`](crate::Follower) takes it.
    #[must_use]
    pub fn encoded(&self) -> Change<Vec<u8>> {
        Change {
            version: self.version,
            epoch: self.epoch,
            payload: self.payload.to_vec(),
        }
    }
}

/// Why a range of the history is not available.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// The log no longer reaches back that far. Read the current state, then watch from its version.
    #[error(
        "history after version {asked}{} is gone: the oldest that is kept follows version {oldest}, the current version is {current} of epoch {epoch}",
        of_epoch(*asked_epoch)
    )]
    Compacted {
        /// The version after which changes were requested.
        asked: Version,
        /// The history that was requested; [`Epoch::ZERO`] if the caller did not name one.
        asked_epoch: Epoch,
        /// The smallest version that can be requested.
        oldest: Version,
        /// The newest committed version.
        current: Version,
        /// The history that these versions belong to.
        epoch: Epoch,
    },
    /// The range ends after the newest committed version, or before it begins.
    #[error("{}", out_of_order(*after, *through, *current))]
    OutOfOrder {
        /// The version after which changes were requested.
        after: Version,
        /// The last requested version.
        through: Version,
        /// The newest committed version.
        current: Version,
    },
    /// The log could not be read.
    #[error("the log could not be read: {0}")]
    Failed(String),
    /// The replica has not received a state yet, so it has no history. Try again, or ask another replica.
    #[error("this member has not received a state yet; try again, or ask another member")]
    NoState,
}

fn out_of_order(after: Version, through: Version, current: Version) -> String {
    if after > current {
        format!("version {after} has not been committed here yet; the newest one is {current}")
    } else {
        format!(
            "there are no versions after {after} and up to {through}; the newest one is {current}"
        )
    }
}

fn of_epoch(epoch: Epoch) -> String {
    match epoch {
        Epoch::ZERO => String::new(),
        known => format!(" of epoch {known}"),
    }
}
