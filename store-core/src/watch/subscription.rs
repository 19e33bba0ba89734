//! The events that a watch receives, as one batch per transaction.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use proposer::{AbortReason, Version};
use watch_queue::{Batch, RecvError, RecvTimeoutError, Subscriber, TryRecvError};

use crate::object::query::Query;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::kind::Kind;
use crate::wait::position::{Epochs, Position};
use crate::wait::wait_for::Versions;
use crate::watch::result_change::ResultChange;

/// The changes of one transaction that match a watch. A [merged](EventBatch::is_merged) batch stands for several transactions.
#[derive(Clone)]
pub struct EventBatch<S: Schema> {
    position: Position,
    events: Arc<[Event<S>]>,
    is_merged: bool,
}

impl<S: Schema> EventBatch<S> {
    /// Returns the version of the transaction. The store's state is at least as new.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.position.version
    }

    /// Returns the position after this batch, from which the watch can resume.
    #[must_use]
    pub const fn position(&self) -> Position {
        self.position
    }

    /// Returns the changes, in the order in which the transaction made them. Empty for a bookmark; a merged batch may be empty, too.
    #[must_use]
    pub fn events(&self) -> &[Event<S>] {
        &self.events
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
        self.is_merged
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

    /// Returns the batch of a single transaction.
    pub(crate) const fn new(position: Position, events: Arc<[Event<S>]>) -> Self {
        Self {
            position,
            events,
            is_merged: false,
        }
    }

    /// Returns the changes, in the order in which the transaction made them.
    pub fn iter(&self) -> std::slice::Iter<'_, Event<S>> {
        self.events.iter()
    }
}

impl<'a, S: Schema> IntoIterator for &'a EventBatch<S> {
    type Item = &'a Event<S>;
    type IntoIter = std::slice::Iter<'a, Event<S>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<S: Schema> fmt::Debug for EventBatch<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EventBatch")
            .field("position", &self.position)
            .field("events", &self.events)
            .field("is_merged", &self.is_merged)
            .finish()
    }
}

/// Why there is no next batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WatchEnd {
    /// The watcher fell behind by more than its buffer or the log can hold, or its replica has received a checkpoint in place of
    /// transactions. Watch again from this version; that fails if the history no longer has everything that the watch needs.
    #[error("the watch fell behind; resume it from version {resume_from}")]
    Lagged {
        /// The watcher has received everything up to this version, and nothing after it.
        resume_from: Version,
    },
    /// The watch's predicate panicked.
    #[error("the watch's predicate panicked on the transaction of version {version}")]
    Panicked {
        /// The version of the transaction that the predicate was checking.
        version: Version,
    },
    /// The store was closed.
    #[error("the store was closed")]
    Closed,
    /// The log has failed. Nothing commits until the store is reopened.
    #[error(transparent)]
    Failed(AbortReason),
    /// The watcher has stopped on request. Only work on top of a watch ends in this way, such as a reconciler of `store-service`.
    #[error("the watcher has stopped on request")]
    Stopped,
}

impl WatchEnd {
    /// Returns why the watches of a closed store have ended.
    pub(crate) fn closed(versions: &Versions) -> Self {
        versions.failure().map_or(Self::Closed, Self::Failed)
    }
}

impl From<RecvError> for WatchEnd {
    fn from(error: RecvError) -> Self {
        match error {
            RecvError::Lagged { resume_from } => Self::Lagged {
                resume_from: Version::new(resume_from.get()),
            },
            RecvError::Panicked { at } => Self::Panicked {
                version: Version::new(at.get()),
            },
            _ => Self::Closed,
        }
    }
}

/// Why [`Subscription::try_recv`] and [`Subscription::recv_timeout`] return no batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoBatch {
    /// There is no new batch yet.
    #[error("nothing has happened yet")]
    Empty,
    /// The watch has ended.
    #[error(transparent)]
    Ended(#[from] WatchEnd),
}

/// The receiving end of a watch: past batches first if it resumes, then those of new commits.
///
/// Dropping it ends the watch. All subscriptions receive transactions in the same order, and never only a part of one.
#[must_use = "dropping the subscription ends the watch"]
pub struct Subscription<S: Schema> {
    replay: VecDeque<EventBatch<S>>,
    source: Source<S>,
}

/// The source of further batches.
pub(crate) enum Source<S: Schema> {
    /// Past transactions, read from the log.
    Past(ReadNext<S>),
    /// New commits.
    Live(Live<S>),
    /// None, because reading the past failed, or the replica has skipped transactions.
    Ended(WatchEnd),
}

/// A part of the past events.
pub(crate) struct Part<S: Schema> {
    pub(crate) batches: VecDeque<EventBatch<S>>,
    /// The source of new commits, if this is the last part.
    pub(crate) live: Option<Live<S>>,
}

/// Reads the next part.
pub(crate) type ReadNext<S> = Box<dyn FnMut() -> Result<Part<S>, WatchEnd> + Send + Sync>;

/// The part of a subscription that receives new commits.
pub(crate) struct Live<S: Schema> {
    pub(crate) subscriber: Subscriber<Event<S>>,
    pub(crate) origin: Origin,
}

/// What a watch needs to interpret the batches and the end of the queue.
pub(crate) struct Origin {
    pub(crate) epochs: Arc<Epochs>,
    /// Knows why the store stopped committing.
    pub(crate) versions: Arc<Versions>,
    pub(crate) takes_merged: bool,
}

impl Origin {
    /// Converts a batch of the queue. After an error, the watch must end.
    pub(crate) fn batch<S: Schema>(
        &self,
        batch: Batch<Event<S>>,
    ) -> Result<EventBatch<S>, WatchEnd> {
        match self.epochs.describe(Version::new(batch.at.get())) {
            (_, Some(resume_from)) if !self.takes_merged => Err(WatchEnd::Lagged { resume_from }),
            (position, skipped_from) => Ok(EventBatch {
                position,
                events: batch.events,
                is_merged: skipped_from.is_some(),
            }),
        }
    }

    /// Returns why there is no next batch.
    fn end(&self, error: RecvError) -> WatchEnd {
        match error.into() {
            WatchEnd::Closed => WatchEnd::closed(&self.versions),
            end => end,
        }
    }
}

impl<S: Schema> Live<S> {
    /// Skips all transactions up to this version.
    pub(crate) fn skip_through(&mut self, version: Version) {
        let position = watch_queue::Position::new(version.get());
        self.subscriber.skip_through(position);
    }
}

impl<S: Schema> Subscription<S> {
    pub(crate) const fn new(replay: VecDeque<EventBatch<S>>, source: Source<S>) -> Self {
        Self { replay, source }
    }

    /// Reads another part of the past if no batch is left. Returns whether it has read.
    fn refill(&mut self) -> bool {
        let (true, Source::Past(read_next)) = (self.replay.is_empty(), &mut self.source) else {
            return false;
        };
        match read_next() {
            Ok(Part { batches, live }) => {
                self.replay = batches;
                if let Some(live) = live {
                    self.source = Source::Live(live);
                }
            }
            Err(end) => self.source = Source::Ended(end),
        }
        true
    }

    /// Returns the next past batch, or else asks the queue with `receive`. `None` if the queue has no batch yet.
    fn next(
        &mut self,
        receive: impl FnOnce(&Subscriber<Event<S>>) -> Option<Result<Batch<Event<S>>, RecvError>>,
    ) -> Option<Result<EventBatch<S>, WatchEnd>> {
        while self.refill() {}
        let Live { subscriber, origin } = match (self.replay.pop_front(), &self.source) {
            (Some(batch), _) => return Some(Ok(batch)),
            (None, Source::Live(live)) => live,
            (None, Source::Ended(end)) => return Some(Err(end.clone())),
            (None, Source::Past(_)) => {
                unreachable!("the loop reads until there is a batch or another source")
            }
        };
        let next = match receive(subscriber)? {
            Ok(batch) => origin.batch(batch),
            Err(error) => return Some(Err(origin.end(error))),
        };
        Some(next.inspect_err(|end| self.source = Source::Ended(end.clone())))
    }

    /// Returns the position up to which the watcher has received everything. `None` if a batch is waiting or the watch has ended.
    ///
    /// The position advances with every commit, even if the commit does not match the watch. So a watch without matching events can
    /// always resume from a recent position. This adds no cost to commits.
    #[must_use]
    pub fn progress(&self) -> Option<Position> {
        match &self.source {
            Source::Live(live) if self.replay.is_empty() => {
                let at = live.subscriber.progress()?;
                Some(live.origin.epochs.position(Version::new(at.get())))
            }
            _ => None,
        }
    }

    /// Waits for the next batch.
    ///
    /// # Errors
    /// If the watch has ended: the watcher fell behind, its predicate panicked, the store was closed, or its log failed.
    ///
    /// # Blocking
    /// Blocks until there is a batch.
    pub fn recv(&mut self) -> Result<EventBatch<S>, WatchEnd> {
        let next = self.next(|queue| Some(queue.recv()));
        next.unwrap_or_else(|| unreachable!("the queue waits for a batch or its end"))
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
        use std::task::Poll;

        std::future::poll_fn(|context| {
            if self.refill() {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            let next = self.next(|queue| match queue.poll_recv(context) {
                Poll::Ready(next) => Some(next),
                Poll::Pending => None,
            });
            next.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Returns the next batch, if there is one.
    ///
    /// # Errors
    /// If there is none yet, or the watch has ended.
    ///
    /// # Blocking
    /// A watch that resumes from the log may read from disk.
    pub fn try_recv(&mut self) -> Result<EventBatch<S>, NoBatch> {
        let next = self.next(|queue| match queue.try_recv() {
            Ok(batch) => Some(Ok(batch)),
            Err(TryRecvError::Empty) => None,
            Err(TryRecvError::Ended(end)) => Some(Err(end)),
        });
        Ok(next.ok_or(NoBatch::Empty)??)
    }

    /// Waits for the next batch, up to a timeout.
    ///
    /// # Errors
    /// If there is none in time, or the watch has ended.
    ///
    /// # Blocking
    /// Blocks for at most `timeout`. A watch that resumes from the log may read from disk first.
    pub fn recv_timeout(&mut self, timeout: Duration) -> Result<EventBatch<S>, NoBatch> {
        let next = self.next(|queue| match queue.recv_timeout(timeout) {
            Ok(batch) => Some(Ok(batch)),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Ended(end)) => Some(Err(end)),
        });
        Ok(next.ok_or(NoBatch::Empty)??)
    }
}

#[cfg(feature = "stream")]
impl<S: Schema> Subscription<S> {
    pub(crate) fn into_parts(self) -> (VecDeque<EventBatch<S>>, Source<S>) {
        (self.replay, self.source)
    }
}

impl<S: Schema> fmt::Debug for Subscription<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription")
            .field("replay", &self.replay.len())
            .finish_non_exhaustive()
    }
}
