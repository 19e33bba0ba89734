//! The stream of messages that one client of the watch service receives.
//!
//! The transport polls for a message when it can send one; until then, events wait in the store's bounded buffer. When the
//! client disconnects, the transport drops the stream, which ends the watch.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use controlapi::{Refusal, WatchEnded};
use controlapi_rpc::blocking;
use stated_manager::shutdown::Shutdown;
use store_core::plumbing::SubscriptionStream;
use store_core::{Epoch, EventBatch, HistoryError, Store, Subscription, Version, WatchEnd};
use store_objects::Orchestration;
use store_objects::wire::WatchMessage;
use tokio::sync::OwnedSemaphorePermit;
use tokio_stream::Stream;
use tonic::Status;

use super::message::message;

/// The messages of one watch: an empty message, one message per transaction, and a status if the server ends the watch.
pub(super) struct Messages {
    state: State,
    store: Store<Orchestration>,
    events: SubscriptionStream<Orchestration>,
    shutdown: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// The client has received all changes up to this version.
    version: Version,
    include_old: bool,
    #[expect(dead_code, reason = "dropping it lets other watches have more entries")]
    entries: OwnedSemaphorePermit,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    New,
    Running,
    Over,
}

impl Messages {
    /// Returns the messages of a subscription that follows `version`.
    pub(super) fn new(
        store: Store<Orchestration>,
        subscription: Subscription<Orchestration>,
        version: Version,
        include_old: bool,
        shutdown: Shutdown,
        entries: OwnedSemaphorePermit,
    ) -> Self {
        Self {
            state: State::New,
            store,
            events: subscription.into_stream(),
            shutdown: Box::pin(async move { shutdown.begun().await }),
            version,
            include_old,
            entries,
        }
    }

    /// Returns the next batch, or the reason why the watch ends.
    fn poll_batch(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<EventBatch<Orchestration>, Refusal>> {
        let ended = |why, resume_from| Err(Refusal::WatchEnded { why, resume_from });
        if self.shutdown.as_mut().poll(context).is_ready() {
            // Include later commits without matching changes, so that a quiet watch can resume without listing again.
            let progress = self.events.progress();
            let version = progress.map_or(self.version, |position| position.version);
            return Poll::Ready(ended(WatchEnded::ShuttingDown, version));
        }
        let may_block = self.events.may_block();
        let mut next = || Pin::new(&mut self.events).poll_next(context);
        let next = if may_block { blocking(next) } else { next() };
        Poll::Ready(match ready!(next) {
            // A message cannot say that it stands for several transactions.
            Some(Ok(batch)) if batch.is_merged() => Err(HistoryError::Compacted {
                asked: self.version,
                asked_epoch: Epoch::ZERO,
                oldest: batch.version(),
                current: batch.version(),
                epoch: batch.position().epoch,
            }
            .into()),
            Some(Ok(batch)) => Ok(batch),
            Some(Err(WatchEnd::Lagged { resume_from })) => ended(WatchEnded::Lagged, resume_from),
            Some(Err(WatchEnd::Failed(reason))) => {
                ended(WatchEnded::LogFailed(reason), self.version)
            }
            Some(Err(WatchEnd::Closed)) | None => ended(WatchEnded::ShuttingDown, self.version),
            Some(Err(other)) => Err(Refusal::Unforeseen(other.to_string())),
        })
    }
}

impl Stream for Messages {
    type Item = Result<WatchMessage, Status>;

    fn poll_next(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<WatchMessage, Status>>> {
        match self.state {
            State::New => {
                self.state = State::Running;
                Poll::Ready(Some(Ok(WatchMessage::default())))
            }
            State::Running => Poll::Ready(Some(match ready!(self.poll_batch(context)) {
                Ok(batch) => {
                    self.version = batch.version();
                    Ok(message(&self.store, &batch, self.include_old))
                }
                Err(refusal) => {
                    self.state = State::Over;
                    Err(refusal.into())
                }
            })),
            State::Over => Poll::Ready(None),
        }
    }
}
