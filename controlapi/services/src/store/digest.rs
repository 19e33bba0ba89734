//! The digest of this member's state at a version that others choose.
//!
//! Members that commit different versions at a time must be compared at the same one. So each begins with a snapshot, tells its
//! version, and follows the changes up to the newest of these versions.

use control_core::Refusal;
use store_core::{Digest, Snapshot, Store, SubscriptionStream, Version, Watch};
use store_objects::Orchestration;
use tokio::task::spawn_blocking;
use tokio_stream::StreamExt as _;

/// A state, and all changes that follow.
pub(super) struct Followed {
    view: Snapshot<Orchestration>,
    changes: SubscriptionStream<Orchestration>,
}

impl Followed {
    /// Begins with the committed state.
    pub(super) fn begin(store: &Store<Orchestration>) -> Self {
        let (view, changes) = store.view_and_watch(Watch::everything());
        Self {
            view,
            changes: changes.into_stream(),
        }
    }

    /// Returns the version of the state.
    pub(super) fn version(&self) -> Version {
        self.view.version()
    }

    /// Returns the digest at this version or a later one, as soon as the store has committed it.
    ///
    /// # Errors
    /// If the version is older than the state, or the store skips it because another member has sent it a whole state.
    pub(super) async fn digest_at(mut self, version: Version) -> Result<Digest, Refusal> {
        let mut reached = self.version();
        let mut transactions = Vec::new();
        while reached < version
            && let Some(Ok(transaction)) = self.changes.next().await
        {
            reached = transaction.version();
            transactions.push(transaction);
        }
        let skipped = Refusal::VersionSkipped { version, reached };
        if reached != version {
            return Err(skipped);
        }
        // Encodes every object, which takes seconds for a large state.
        let digest = spawn_blocking(move || {
            let first = self.view.digest();
            transactions.iter().try_fold(first, Digest::after)
        });
        let digest = digest.await;
        let digest = digest.map_err(|error| Refusal::Unforeseen(error.to_string()))?;
        digest.ok_or(skipped)
    }
}
