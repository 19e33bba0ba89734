//! Limits the memory that watchers and streams keep alive.

use proposer::Version;

use crate::commit::loan::Loan;
use crate::schema::Schema;
use crate::store::Store;

/// # The limit for watchers
impl<S: Schema> Store<S> {
    /// Limits the transactions that all watchers together have not read, while the store has a quota. Default: 96 MiB.
    ///
    /// A transaction counts once, with the encoded size of all its old and new objects; a deleted object counts as both. Transactions that
    /// commit together count as one. The largest one does not count, so a restore ends no watch.
    ///
    /// Above seven eighths of the limit, the watches with the oldest unread transactions may end with
    /// [`WatchEnd::Lagged`](crate::WatchEnd::Lagged), however little they keep themselves. They lose their buffers. A watch whose
    /// buffer is full lags, too, but first delivers that buffer. It loses it only if the buffers of all lagged watches would exceed the
    /// limit, for which the largest transaction does count. `follow` continues from the history in memory, or with a snapshot. A watch
    /// [with a capacity of its own](crate::Watch::with_capacity) is exempt.
    ///
    /// Choose at least twice [`in_flight_bytes_max`](crate::StoreOptions::in_flight_bytes_max), because that much can commit in a burst.
    pub fn set_unread_bytes_max(&self, bytes: usize) {
        self.core.shared.pipeline().unread_bytes_max = bytes;
    }

    /// Returns the size of the transactions that count towards [that limit](Store::set_unread_bytes_max), including the largest one. `None`
    /// without a quota.
    ///
    /// # Complexity
    /// Looks into the buffer of each watch. Commits go on meanwhile.
    #[doc(hidden)]
    #[must_use]
    pub fn unread_bytes(&self) -> Option<usize> {
        let quota = self.core.shared.pipeline().quota;
        quota.map(|_| self.core.shared.unread_bytes())
    }

    /// For `store-inspect`: lends a value that keeps the snapshot of a version alive. With a quota, the store drops the oldest such values
    /// when the removed objects that they keep exceed half of [that limit](Store::set_unread_bytes_max).
    #[doc(hidden)]
    pub fn lend<T: Send + 'static>(&self, version: Version, value: T) -> Loan<T> {
        self.core.shared.lend(version, value)
    }
}
