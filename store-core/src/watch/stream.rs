//! A subscription as an async stream. Works with any executor, because the committing thread wakes the task.

use std::collections::VecDeque;
use std::fmt;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use proposer::Version;
use watch_queue::SubscriberStream;

use crate::schema::Schema;
use crate::schema::event::Event;
use crate::wait::position::Position;
use crate::watch::any_subscription::{
    AnyBatch, AnySubscription, Live, Origin, Part, ReadNext, Source, WatchEnd,
};
use crate::watch::subscription::{EventBatch, Subscription};

/// A stream of the batches of a subscription. See [`Subscription::into_stream`].
#[must_use = "streams do nothing unless polled, and dropping this one ends the watch"]
pub struct SubscriptionStream<S: Schema> {
    any: AnyStream,
    schema: PhantomData<fn() -> S>,
}

impl<S: Schema> Subscription<S> {
    /// Converts the subscription into a stream. If the watch fails, the last item is the error. If the store is closed, the
    /// stream just ends.
    ///
    /// # Cancel safety
    /// You can stop polling at any time without losing a batch.
    ///
    /// # Blocking
    /// Polling a watch that resumes from the log may read a part of it from disk; [`SubscriptionStream::may_block`] says when.
    /// The stream yields to other tasks between parts.
    pub fn into_stream(self) -> SubscriptionStream<S> {
        SubscriptionStream {
            any: AnyStream::of(self.any),
            schema: PhantomData,
        }
    }
}

impl<S: Schema> SubscriptionStream<S> {
    /// Whether the next poll may read the log from disk. Poll it where blocking is allowed then, as in tokio's `block_in_place`.
    #[must_use]
    pub fn may_block(&self) -> bool {
        self.any.replay.is_empty() && matches!(self.any.stage, Stage::Past(_))
    }

    /// Like [`Subscription::progress`]. Also `None` after the stream has ended.
    #[must_use]
    pub fn progress(&self) -> Option<Position> {
        self.any.progress()
    }
}

impl<S: Schema> Stream for SubscriptionStream<S> {
    type Item = Result<EventBatch<S>, WatchEnd>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.any.poll_next(context).map_ok(EventBatch::of)
    }
}

impl<S: Schema> fmt::Debug for SubscriptionStream<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SubscriptionStream")
            .field("replay", &self.any.replay.len())
            .finish_non_exhaustive()
    }
}

/// A [`SubscriptionStream`] of any schema.
pub(crate) struct AnyStream {
    replay: VecDeque<AnyBatch>,
    stage: Stage,
}

/// The source of further batches.
enum Stage {
    Past(ReadNext),
    Live(SubscriberStream<Event>, Origin),
    Ended(Option<WatchEnd>),
}

impl Stage {
    fn of(live: Live) -> Self {
        Self::Live(live.subscriber.into_stream(), live.origin)
    }
}

impl AnyStream {
    pub(crate) fn of(AnySubscription { replay, source }: AnySubscription) -> Self {
        let stage = match source {
            Source::Past(read_next) => Stage::Past(read_next),
            Source::Live(live) => Stage::of(live),
            Source::Ended(end) => Stage::Ended(Some(end)),
        };
        Self { replay, stage }
    }

    pub(crate) fn progress(&self) -> Option<Position> {
        let Stage::Live(live, origin) = &self.stage else {
            return None;
        };
        if !self.replay.is_empty() {
            return None;
        }
        let at = live.progress()?;
        Some(origin.epochs.position(Version::new(at.get())))
    }

    pub(crate) fn poll_next(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<AnyBatch, WatchEnd>>> {
        if let Some(batch) = self.replay.pop_front() {
            return Poll::Ready(Some(Ok(batch)));
        }
        match &mut self.stage {
            Stage::Past(read_next) => {
                match read_next() {
                    Ok(Part { batches, live }) => {
                        self.replay = batches;
                        if let Some(live) = live {
                            self.stage = Stage::of(live);
                        }
                    }
                    Err(end) => self.stage = Stage::Ended(Some(end)),
                }
                context.waker().wake_by_ref();
                Poll::Pending
            }
            Stage::Live(live, origin) => {
                let end = match ready!(Pin::new(live).poll_next(context)) {
                    Some(next) => match origin.batch(next?) {
                        Ok(batch) => return Poll::Ready(Some(Ok(batch))),
                        Err(end) => end,
                    },
                    None => WatchEnd::closed(&origin.versions),
                };
                self.stage = Stage::Ended(Some(end));
                self.poll_next(context)
            }
            Stage::Ended(end) => {
                let end = end.take().filter(|end| *end != WatchEnd::Closed);
                Poll::Ready(end.map(Err))
            }
        }
    }
}
