//! Runs the short writes of a connection in the connection's own task.
//!
//! A task for each write would move it to another processor and back, which takes longer than the write does. In one task, the writes that
//! have arrived together also take each step together: they share a log entry, and their responses share a system call. Under load,
//! a leader thus commits a fifth to a third more writes.
//!
//! Transactions run one at a time, so more threads would mostly pass the tables between their caches. Therefore the connections take turns
//! with their writes, on half of the processors. A connection that waits for its turn still serves its other requests.

use std::collections::VecDeque;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread::available_parallelism;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use proposer_raft::Burst;
use stated_manager::cluster::Cluster;
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};
use tokio::task::yield_now;

use super::repoll_on_wake::RepollOnWake;
use super::request_sorter::RequestSorter;

/// The number of writes that begin before the connection sends and receives again, so that its other requests do not wait for hundreds.
const AT_ONCE: usize = 32;
/// A connection reads no more while more writes than this have not begun. HTTP/2 does not limit cancelled writes.
const NEW_MAX: usize = 1_024;

/// The state that all connections of a server share.
pub(super) struct Writers {
    turns: Arc<Semaphore>,
    cluster: Cluster,
}

impl Writers {
    pub(super) fn new(cluster: Cluster) -> Arc<Self> {
        let processors = available_parallelism().map_or(1, usize::from);
        let turns = Arc::new(Semaphore::new((processors / 2).max(1)));
        Arc::new(Self { turns, cluster })
    }
}

/// The short writes of one connection.
pub(super) struct ShortWrites {
    sorter: RequestSorter,
    writers: Arc<Writers>,
    running: FuturesUnordered<BoxFuture<'static, ()>>,
    /// Writes that have not begun, oldest first.
    new: VecDeque<BoxFuture<'static, ()>>,
    next_turn: Option<BoxFuture<'static, Result<OwnedSemaphorePermit, AcquireError>>>,
    /// Open from the arrival of several writes until the other connections have had the chance to begin theirs.
    burst: Option<Burst>,
}

impl ShortWrites {
    pub(super) fn new(sorter: RequestSorter, writers: Arc<Writers>) -> Self {
        Self {
            sorter,
            writers,
            running: FuturesUnordered::new(),
            new: VecDeque::new(),
            next_turn: None,
            burst: None,
        }
    }

    /// Polls the connection and its short writes. `wakes` belongs to the task.
    pub(super) fn poll_with<F: Future>(
        &mut self,
        mut connection: Pin<&mut F>,
        wakes: &RepollOnWake,
        context: &mut Context<'_>,
    ) -> Poll<F::Output> {
        let (_earlier, mut turn) = (self.burst.take(), None);
        let served = wakes.poll(context, |context| {
            // First the writes, so that the connection sends their responses at once.
            self.run(&mut turn, context);
            if self.new.len() > NEW_MAX {
                // `run` has arranged the next poll.
                return Poll::Pending;
            }
            let served = connection.as_mut().poll(context);
            let arrived = self.sorter.take();
            if !arrived.is_empty() {
                self.new.extend(arrived);
                context.waker().wake_by_ref();
            }
            served
        });
        if self.burst.is_some() && self.new.is_empty() {
            // Wakes this task again after all others that are ready.
            let _ = pin!(yield_now()).poll(context);
        }
        served
    }

    /// Polls the writes, if the connection has a turn or gets one now.
    fn run(&mut self, turn: &mut Option<OwnedSemaphorePermit>, context: &mut Context<'_>) {
        if self.running.is_empty() && self.new.is_empty() {
            return;
        }
        if turn.is_none() {
            let acquire = || Arc::clone(&self.writers.turns).acquire_owned().boxed();
            let next_turn = self.next_turn.get_or_insert_with(acquire);
            if let Poll::Ready(next) = next_turn.poll_unpin(context) {
                (*turn, self.next_turn) = (next.ok(), None);
            }
        }
        // Open a burst only if writes are queued, so that a single write is not delayed.
        if self.new.len() > usize::from(turn.is_some()) {
            let member = self.writers.cluster.member();
            self.burst = member.map(|member| member.log.burst());
        }
        if turn.is_none() {
            return;
        }
        let begun = self.new.len().min(AT_ONCE);
        self.running.extend(self.new.drain(..begun));
        if !self.new.is_empty() {
            context.waker().wake_by_ref();
        }
        while self.running.poll_next_unpin(context) == Poll::Ready(Some(())) {}
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, poll_fn};
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test]
    async fn a_flood_of_writes_begins_in_portions_and_stops_the_reading() {
        const WRITES: usize = NEW_MAX + 10 * AT_ONCE;
        let mut short =
            ShortWrites::new(RequestSorter::default(), Writers::new(Cluster::default()));
        let begun = Arc::new(AtomicUsize::new(0));
        short.new.extend((0..WRITES).map(|_| {
            let begun = Arc::clone(&begun);
            let write = async move {
                begun.fetch_add(1, Ordering::Relaxed);
                pending::<()>().await;
            };
            write.boxed()
        }));
        // The number of writes that have begun at each poll of the connection.
        let mut seen = Vec::new();
        let mut connection = poll_fn(|_| {
            seen.push(begun.load(Ordering::Relaxed));
            if seen.last() == Some(&WRITES) {
                return Poll::Ready(());
            }
            Poll::Pending
        });
        let wakes = RepollOnWake::default();
        poll_fn(|context| short.poll_with(Pin::new(&mut connection), &wakes, context)).await;
        let expected = (WRITES - NEW_MAX..=WRITES).step_by(AT_ONCE);
        assert_eq!(seen, expected.collect::<Vec<_>>());
    }
}
