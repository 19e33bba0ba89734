//! A [`Subscription`](crate::Subscription) of any schema: where its batches come from, and why they end.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
#[cfg(feature = "stream")]
use std::task::{Context, Poll};
use std::time::Duration;

use proposer::{AbortReason, Version};
use watch_queue::{Batch, RecvError, RecvTimeoutError, Subscriber, TryRecvError};

use crate::schema::event::Event;
use crate::wait::position::{Epochs, Position};
use crate::wait::wait_for::Versions;

/// An [`EventBatch`](crate::EventBatch) of any schema.
#[derive(Clone)]
pub(crate) struct AnyBatch {
    pub(crate) position: Position,
    pub(super) events: Arc<[Event]>,
    pub(crate) is_merged: bool,
}

impl AnyBatch {
    /// Returns the batch of a single transaction.
    pub(crate) const fn new(position: Position, events: Arc<[Event]>) -> Self {
        Self {
            position,
            events,
            is_merged: false,
        }
    }
}

impl fmt::Debug for AnyBatch {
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

/// Why [`try_recv`](crate::Subscription::try_recv) and [`recv_timeout`](crate::Subscription::recv_timeout) return no batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoBatch {
    /// There is no new batch yet.
    #[error("nothing has happened yet")]
    Empty,
    /// The watch has ended.
    #[error(transparent)]
    Ended(#[from] WatchEnd),
}

/// The past batches of a watch, and the source of further ones. The methods without a comment are those of `Subscription`.
pub(crate) struct AnySubscription {
    pub(super) replay: VecDeque<AnyBatch>,
    pub(super) source: Source,
}

/// The source of further batches.
pub(crate) enum Source {
    /// Past transactions, read from the log.
    Past(ReadNext),
    /// New commits.
    Live(Live),
    /// None, because reading the past failed, or the replica has skipped transactions.
    Ended(WatchEnd),
}

/// A part of the past events.
pub(crate) struct Part {
    pub(crate) batches: VecDeque<AnyBatch>,
    /// The source of new commits, if this is the last part.
    pub(crate) live: Option<Live>,
}

/// Reads the next part.
pub(crate) type ReadNext = Box<dyn FnMut() -> Result<Part, WatchEnd> + Send + Sync>;

/// The part of a subscription that receives new commits.
pub(crate) struct Live {
    pub(crate) subscriber: Subscriber<Event>,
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
    pub(crate) fn batch(&self, batch: Batch<Event>) -> Result<AnyBatch, WatchEnd> {
        match self.epochs.describe(Version::new(batch.at.get())) {
            (_, Some(resume_from)) if !self.takes_merged => Err(WatchEnd::Lagged { resume_from }),
            (position, skipped_from) => Ok(AnyBatch {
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

impl Live {
    /// Skips all transactions up to this version.
    pub(crate) fn skip_through(&mut self, version: Version) {
        let position = watch_queue::Position::new(version.get());
        self.subscriber.skip_through(position);
    }
}

impl AnySubscription {
    pub(crate) const fn new(replay: VecDeque<AnyBatch>, source: Source) -> Self {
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
        receive: impl FnOnce(&Subscriber<Event>) -> Option<Result<Batch<Event>, RecvError>>,
    ) -> Option<Result<AnyBatch, WatchEnd>> {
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

    pub(super) fn progress(&self) -> Option<Position> {
        match &self.source {
            Source::Live(live) if self.replay.is_empty() => {
                let at = live.subscriber.progress()?;
                Some(live.origin.epochs.position(Version::new(at.get())))
            }
            _ => None,
        }
    }

    pub(super) fn recv(&mut self) -> Result<AnyBatch, WatchEnd> {
        let next = self.next(|queue| Some(queue.recv()));
        next.unwrap_or_else(|| unreachable!("the queue waits for a batch or its end"))
    }

    #[cfg(feature = "stream")]
    pub(super) fn poll_recv(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<AnyBatch, WatchEnd>> {
        if self.refill() {
            // Other tasks run between two parts of the log.
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let next = self.next(|queue| match queue.poll_recv(context) {
            Poll::Ready(next) => Some(next),
            Poll::Pending => None,
        });
        next.map_or(Poll::Pending, Poll::Ready)
    }

    pub(super) fn try_recv(&mut self) -> Result<AnyBatch, NoBatch> {
        let next = self.next(|queue| match queue.try_recv() {
            Ok(batch) => Some(Ok(batch)),
            Err(TryRecvError::Empty) => None,
            Err(TryRecvError::Ended(end)) => Some(Err(end)),
        });
        Ok(next.ok_or(NoBatch::Empty)??)
    }

    pub(super) fn recv_timeout(&mut self, timeout: Duration) -> Result<AnyBatch, NoBatch> {
        let next = self.next(|queue| match queue.recv_timeout(timeout) {
            Ok(batch) => Some(Ok(batch)),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Ended(end)) => Some(Err(end)),
        });
        Ok(next.ok_or(NoBatch::Empty)??)
    }
}
