//! The events that a watch receives, as one batch per transaction.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use proposer::Version;

use crate::object::query::Query;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::kind::Kind;
use crate::wait::position::Position;
use crate::watch::any_subscription::{AnyBatch, AnySubscription, NoBatch, WatchEnd};
use crate::watch::result_change::ResultChange;

/// The changes of one transaction that match a watch. A [merged](EventBatch::is_merged) batch stands for several transactions.
pub struct EventBatch<S: Schema> {
    any: AnyBatch,
    schema: PhantomData<fn() -> S>,
}

impl<S: Schema> EventBatch<S> {
    /// Returns the version of the transaction. The store's state is at least as new.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.any.position.version
    }

    /// Returns the position after this batch, from which the watch can resume.
    #[must_use]
    pub const fn position(&self) -> Position {
        self.any.position
    }

    /// Returns the changes, in the order in which the transaction made them. Empty for a bookmark; a merged batch may be empty, too.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        &self.any.events
    }

    /// Whether the batch stands for several transactions, which this replica has never seen: it was so far behind that it received
    /// the leader's checkpoint instead.
    ///
    /// The events are then the difference between the two states. They bring a copy of the state up to date, but lack the changes in
    /// between, such as an object that was created and deleted again. Only a watch [that accepts them](crate::Watch::with_merged_batches)
    /// receives such batches, and does so even if no event matches.
    ///
    /// The history does not keep a merged batch. A watch that resumes from before it gets the single transactions if the log has them, and
    /// otherwise an error. `Store::follow` returns a snapshot instead of a merged batch.
    #[must_use]
    pub const fn is_merged(&self) -> bool {
        self.any.is_merged
    }

    /// Returns how the changes affect the result of a query.
    pub fn results<'a, O: Kind<S>>(
        &'a self,
        query: &'a Query<O>,
    ) -> impl Iterator<Item = ResultChange<'a, O>> {
        let (changes, mut condition) = (self.iter().filter_map(Event::of::<O>), None);
        changes.filter_map(move |change| {
            let condition = condition.get_or_insert_with(|| query.condition(O::table()));
            ResultChange::of(&change, O::table(), condition)
        })
    }

    pub(crate) const fn of(any: AnyBatch) -> Self {
        Self {
            any,
            schema: PhantomData,
        }
    }

    /// Returns the changes, in the order in which the transaction made them.
    pub fn iter(&self) -> std::slice::Iter<'_, Event> {
        self.any.events.iter()
    }
}

impl<'a, S: Schema> IntoIterator for &'a EventBatch<S> {
    type Item = &'a Event;
    type IntoIter = std::slice::Iter<'a, Event>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<S: Schema> Clone for EventBatch<S> {
    fn clone(&self) -> Self {
        Self::of(self.any.clone())
    }
}

impl<S: Schema> fmt::Debug for EventBatch<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.any.fmt(f)
    }
}

/// The receiving end of a watch: past batches first if it resumes, then those of new commits.
///
/// Dropping it ends the watch. All subscriptions receive transactions in the same order, and never only a part of one.
#[must_use = "dropping the subscription ends the watch"]
pub struct Subscription<S: Schema> {
    pub(super) any: AnySubscription,
    schema: PhantomData<fn() -> S>,
}

impl<S: Schema> Subscription<S> {
    pub(crate) const fn of(any: AnySubscription) -> Self {
        Self {
            any,
            schema: PhantomData,
        }
    }

    /// Returns the position up to which the watcher has received everything. `None` if a batch is waiting or the watch has ended.
    ///
    /// The position advances with every commit, even if the commit does not match the watch. So a watch without matching events can
    /// always resume from a recent position. This adds no cost to commits.
    #[must_use]
    pub fn progress(&self) -> Option<Position> {
        self.any.progress()
    }

    /// Waits for the next batch.
    ///
    /// # Errors
    /// If the watch has ended: the watcher fell behind, its predicate panicked, the store was closed, or its log failed.
    ///
    /// # Blocking
    /// Blocks until there is a batch.
    pub fn recv(&mut self) -> Result<EventBatch<S>, WatchEnd> {
        self.any.recv().map(EventBatch::of)
    }

    /// Async version of [`Subscription::recv`]. Works with any executor, and needs the feature `stream`.
    ///
    /// # Errors
    /// Like [`Subscription::recv`].
    ///
    /// # Cancel safety
    /// Cancelling this loses nothing.
    ///
    /// # Blocking
    /// A watch that resumes from the log may read a part of it from disk. It yields to other tasks between parts.
    #[cfg(feature = "stream")]
    pub async fn recv_async(&mut self) -> Result<EventBatch<S>, WatchEnd> {
        let next = std::future::poll_fn(|context| self.any.poll_recv(context));
        next.await.map(EventBatch::of)
    }

    /// Returns the next batch, if there is one.
    ///
    /// # Errors
    /// If there is none yet, or the watch has ended.
    ///
    /// # Blocking
    /// A watch that resumes from the log may read from disk.
    pub fn try_recv(&mut self) -> Result<EventBatch<S>, NoBatch> {
        self.any.try_recv().map(EventBatch::of)
    }

    /// Waits for the next batch, up to a timeout.
    ///
    /// # Errors
    /// If there is none in time, or the watch has ended.
    ///
    /// # Blocking
    /// Blocks for at most `timeout`. A watch that resumes from the log may read from disk first.
    pub fn recv_timeout(&mut self, timeout: Duration) -> Result<EventBatch<S>, NoBatch> {
        self.any.recv_timeout(timeout).map(EventBatch::of)
    }
}

impl<S: Schema> fmt::Debug for Subscription<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription")
            .field("replay", &self.any.replay.len())
            .finish_non_exhaustive()
    }
}
