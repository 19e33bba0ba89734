//! Sets the quota of a store.

use crate::commit::quota::Quota;
use crate::schema::Schema;
use crate::store::Store;

/// # The quota
impl<S: Schema> Store<S> {
    /// Limits the [encoded size of the state](crate::Stats::state_bytes) to this many bytes, so that clients cannot fill the memory. `None`
    /// removes the quota. By default, there is none.
    ///
    /// A transaction that would grow the state beyond the quota fails with [`AbortReason::OverQuota`](crate::AbortReason::OverQuota).
    /// Transactions in flight count, and a restore is a transaction, too. Deletions always work, and so do updates that make nothing larger
    /// but the version and the times. The receipts of commands do not count, because they have a limit of their own. A transaction
    /// counts as a whole, so deletions fail together with larger creations in the same transaction or [batch](Store::batch).
    ///
    /// ```
    /// # use store_core::{AbortReason, Meta, Object, Store, TransactionError, schema};
    /// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta, script: String }
    /// # schema! { struct Tables { Job } }
    /// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
    /// store.set_quota(Some(1_000));
    /// let create = |id| store.update(|tx| tx.create(Job { id, script: "x".repeat(600), ..Job::default() }));
    /// create(1)?;
    /// assert!(matches!(create(2), Err(TransactionError::Aborted(AbortReason::OverQuota { quota: 1_000, .. }))));
    /// store.update(|tx| tx.delete::<Job>(&1))?;
    /// create(2)?;
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// The quota is not stored, so set it after each start, on every member. Only the writer checks it: a follower and a start never
    /// refuse data, and a quota below the current size is safe. A state takes several times its encoded size in memory; the guide "Memory"
    /// says how to choose the quota. A quota also [limits what watchers keep](Store::set_unread_bytes_max).
    ///
    /// # Panics
    /// If called by a predicate of this store's watches.
    ///
    /// # Blocking
    /// The first call measures all objects while nothing can commit, unless the log has done that. `Journal` and `Raft` have.
    pub fn set_quota(&self, bytes: Option<u64>) {
        self.replace_quota(bytes.map(|bytes| Quota {
            bytes,
            is_soft: false,
        }));
    }

    /// For `stated`: like [`Store::set_quota`], but only for the transactions that call `WriteTx::check_quota`.
    #[doc(hidden)]
    pub fn set_soft_quota(&self, bytes: Option<u64>) {
        self.replace_quota(bytes.map(|bytes| Quota {
            bytes,
            is_soft: true,
        }));
    }

    fn replace_quota(&self, quota: Option<Quota>) {
        self.core.shared.refuse_in_predicate("changed");
        if quota.is_some() {
            self.core.shared.count_size();
        }
        self.core.shared.pipeline().quota = quota;
    }
}
