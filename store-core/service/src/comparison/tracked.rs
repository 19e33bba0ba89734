//! A member's state at a version that another member chooses. `stated` uses it, too.
//!
//! Members commit a version at different times, but must be compared at the same one. So each takes a snapshot, tells its version, and
//! follows the changes up to the newest of these versions. Nothing is written, and no writer waits.

use futures_util::StreamExt as _;
use store_core::plumbing::SubscriptionStream;
use store_core::{Digest, EventBatch, Schema, Snapshot, Store, Version, Watch};

/// The number of transactions that may commit until the version is chosen: those of a busy cluster during two slow round trips.
const TRANSACTIONS_MAX: usize = 16_384;

/// A state, and all changes that follow.
#[derive(Debug)]
#[doc(hidden)]
pub struct TrackedState<S: Schema> {
    view: Snapshot<S>,
    changes: SubscriptionStream<S>,
}

/// A state, and its changes up to the chosen version. Its methods encode every object, so call them on a blocking thread.
#[derive(Debug)]
#[doc(hidden)]
pub struct ReachedState<S: Schema> {
    view: Snapshot<S>,
    transactions: Vec<EventBatch<S>>,
}

impl<S: Schema> TrackedState<S> {
    /// Begins with the committed state.
    #[must_use]
    pub fn begin(store: &Store<S>) -> Self {
        let watch = Watch::everything().with_capacity(TRANSACTIONS_MAX);
        let (view, changes) = store.view_and_watch(watch.limited_in_bytes().with_merged_batches());
        Self {
            view,
            changes: changes.into_stream(),
        }
    }

    /// Returns the version of that state.
    #[must_use]
    pub fn version(&self) -> Version {
        self.view.version()
    }

    /// Waits until the store has committed a version.
    ///
    /// # Errors
    /// Returns another version if the state is already newer, the watch has ended, or a Raft snapshot has skipped the version.
    pub async fn reach(mut self, version: Version) -> Result<ReachedState<S>, Version> {
        let (mut reached, mut transactions) = (self.version(), Vec::new());
        while reached < version
            && let Some(Ok(transaction)) = self.changes.next().await
        {
            reached = transaction.version();
            transactions.push(transaction);
        }
        let view = self.view;
        if reached == version {
            Ok(ReachedState { view, transactions })
        } else {
            Err(reached)
        }
    }
}

impl<S: Schema> ReachedState<S> {
    /// Returns the digest of the whole state.
    #[must_use]
    pub fn digest(&self) -> Digest {
        complete(
            self.transactions
                .iter()
                .try_fold(self.view.digest(), Digest::after),
        )
    }

    pub(super) fn table_hashes(&self) -> Vec<(&'static str, u128)> {
        complete(self.view.table_hashes_after(&self.transactions))
    }
}

fn complete<T>(hashed: Option<T>) -> T {
    hashed.expect("all old objects because the watch has not resumed from the log")
}
