//! The reader's end of a subscription.

use std::fmt;
use std::future::poll_fn;
use std::iter::FusedIterator;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use crossbeam_channel::Receiver;

use crate::buffer::Buffer;
use crate::registry::Registry;
use crate::subscription::Subscription;
use crate::{Batch, Position, RecvError, RecvTimeoutError, Topics, TryRecvError};

/// Receives the publications of a subscription. Dropping it unsubscribes.
#[must_use = "dropping a subscriber unsubscribes"]
pub struct Subscriber<E: Topics> {
    registry: Arc<Registry<E>>,
    subscription: Arc<Subscription<E>>,
    /// Created on first use.
    ready: OnceLock<Receiver<()>>,
}

impl<E: Topics> Subscriber<E> {
    pub(crate) const fn new(
        registry: Arc<Registry<E>>,
        subscription: Arc<Subscription<E>>,
    ) -> Self {
        Self {
            registry,
            subscription,
            ready: OnceLock::new(),
        }
    }

    /// Waits for the next publication and returns it.
    ///
    /// # Errors
    /// Why the subscription ended, after everything buffered has been received. Later calls return the same error.
    pub fn recv(&self) -> Result<Batch<E>, RecvError> {
        self.subscription.take(None).map_err(|error| match error {
            TryRecvError::Ended(reason) => reason,
            TryRecvError::Empty => unreachable!("a wait without a deadline does not time out"),
        })
    }

    /// Async version of [`Subscriber::recv`]. It works with any executor, and cancelling it loses nothing.
    ///
    /// # Errors
    /// Like [`Subscriber::recv`].
    pub async fn recv_async(&mut self) -> Result<Batch<E>, RecvError> {
        poll_fn(|context| self.poll_recv(context)).await
    }

    /// Polls for the next publication, for a future or a stream of your own. Only the task of the latest call is woken.
    ///
    /// # Errors
    /// If the subscription has ended, like [`recv`](Self::recv).
    pub fn poll_recv(&self, context: &mut Context<'_>) -> Poll<Result<Batch<E>, RecvError>> {
        let mut received = self.try_recv();
        if matches!(received, Err(TryRecvError::Empty)) {
            // Check again after registering the waker: a delivery in between did not wake this task.
            self.set_waker(context.waker());
            received = self.try_recv();
        }
        match received {
            Ok(batch) => Poll::Ready(Ok(batch)),
            Err(TryRecvError::Empty) => Poll::Pending,
            Err(TryRecvError::Ended(reason)) => Poll::Ready(Err(reason)),
        }
    }

    /// Returns the next publication without waiting.
    ///
    /// # Errors
    /// [`TryRecvError::Empty`], or why the subscription ended.
    pub fn try_recv(&self) -> Result<Batch<E>, TryRecvError> {
        self.subscription.try_take()
    }

    /// Waits at most `timeout` for the next publication.
    ///
    /// # Errors
    /// [`RecvTimeoutError::Timeout`], or why the subscription ended.
    pub fn recv_timeout(&self, timeout: Duration) -> Result<Batch<E>, RecvTimeoutError> {
        match Instant::now().checked_add(timeout) {
            Some(deadline) => self.recv_deadline(deadline),
            // Beyond the range of the clock: no deadline.
            None => Ok(self.recv()?),
        }
    }

    /// Waits for the next publication until `deadline`.
    ///
    /// # Errors
    /// [`RecvTimeoutError::Timeout`], or why the subscription ended.
    pub fn recv_deadline(&self, deadline: Instant) -> Result<Batch<E>, RecvTimeoutError> {
        let taken = self.subscription.take(Some(deadline));
        taken.map_err(|error| match error {
            TryRecvError::Ended(reason) => reason.into(),
            TryRecvError::Empty => RecvTimeoutError::Timeout,
        })
    }

    /// Returns an iterator that waits for each publication and stops when the subscription ends.
    ///
    /// After that, [`Subscriber::recv`] returns the reason.
    #[must_use]
    pub fn iter(&self) -> Iter<'_, E> {
        Iter { subscriber: self }
    }

    /// Returns an iterator over the publications that are buffered. It does not wait.
    #[must_use]
    pub fn try_iter(&self) -> TryIter<'_, E> {
        TryIter { subscriber: self }
    }

    /// Returns a channel that signals when to call [`Subscriber::try_recv`], for [`crossbeam_channel::select!`].
    ///
    /// The channel holds one token while something is buffered, and disconnects when the subscription ends. In both cases
    /// [`Subscriber::try_recv`] returns the next publication or the reason that there is none. A token may be stale, if
    /// the publications were received without taking it.
    ///
    /// ```
    /// # use watch_queue::{Options, Queue, Topics, TryRecvError};
    /// # #[derive(Clone)] struct Tick;
    /// # impl Topics for Tick { type Topic = (); fn topics(&self, visit: &mut dyn FnMut(())) { visit(()) } }
    /// # let queue = Queue::new();
    /// # let ticks = queue.subscribe([()], Options::new());
    /// # let (_stop, stopped) = crossbeam_channel::bounded::<()>(1);
    /// # queue.append([Tick])?;
    /// crossbeam_channel::select! {
    ///     recv(ticks.ready()) -> _ => match ticks.try_recv() {
    ///         Ok(batch) => println!("{} ticks", batch.len()),
    ///         Err(TryRecvError::Empty) => {}
    ///         Err(TryRecvError::Ended(reason)) => println!("{reason}"),
    ///     },
    ///     recv(stopped) -> _ => println!("stopped"),
    /// }
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn ready(&self) -> &Receiver<()> {
        self.ready
            .get_or_init(|| self.subscription.with_buffer(Buffer::ready_channel))
    }

    /// Skips all publications at or below `position`: drops the buffered ones now, and future ones when they are published.
    ///
    /// Use it to follow a state: subscribe, read the state, then skip what the state already contains.
    pub fn skip_through(&mut self, position: Position) {
        // Dropped after the lock is released.
        let mut discarded = Vec::new();
        self.subscription
            .with_buffer(|buffer| buffer.skip_through(position, &mut discarded));
    }

    /// Returns the position up to which this subscriber has received everything. `None` if publications are still
    /// buffered, or if the subscription has ended.
    ///
    /// The position also advances with publications that have no event for this subscriber. A subscriber that stores it
    /// can resume later from a recent position, which a bounded history is more likely to still hold.
    #[must_use]
    pub fn progress(&self) -> Option<Position> {
        // Read the position first: every publication completed by then is in the buffer or already received.
        let completed = self.registry.completed();
        self.subscription.with_buffer(|buffer| {
            let goes_on = buffer.end_reason().is_none() && buffer.len() == 0;
            // The reader may have taken a batch whose publication is still visiting other subscribers.
            goes_on.then(|| completed.max(buffer.received()))
        })
    }

    /// Returns the number of publications that [`Lag::DropOldest`](crate::Lag::DropOldest) dropped or
    /// [`Lag::Latest`](crate::Lag::Latest) merged into later ones.
    #[must_use]
    pub fn missed(&self) -> u64 {
        self.subscription.with_buffer(|buffer| buffer.missed())
    }

    /// Returns the number of buffered publications.
    #[must_use]
    pub fn len(&self) -> usize {
        self.subscription.with_buffer(|buffer| buffer.len())
    }

    /// Whether nothing is buffered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn set_waker(&self, waker: &Waker) {
        let waker = waker.clone();
        // Dropped after the lock is released.
        let _replaced = self
            .subscription
            .with_buffer(|buffer| buffer.set_waker(waker));
    }
}

impl<E: Topics> Drop for Subscriber<E> {
    fn drop(&mut self) {
        self.registry.remove(&self.subscription);
        // Releases a publisher that waits for room, and disconnects the `ready` channel.
        let _own_task = self.subscription.end(RecvError::Closed);
        // Dropped after the lock is released. A publication in progress may keep the subscription alive a little longer.
        let _unread = self.subscription.with_buffer(Buffer::clear);
    }
}

impl<E: Topics> fmt::Debug for Subscriber<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscriber")
            .field("buffered", &self.len())
            .field("missed", &self.missed())
            .finish_non_exhaustive()
    }
}

impl<'a, E: Topics> IntoIterator for &'a Subscriber<E> {
    type Item = Batch<E>;
    type IntoIter = Iter<'a, E>;

    fn into_iter(self) -> Iter<'a, E> {
        self.iter()
    }
}

/// Iterator that waits for publications; see [`Subscriber::iter`].
#[derive(Debug)]
pub struct Iter<'a, E: Topics> {
    subscriber: &'a Subscriber<E>,
}

impl<E: Topics> Iterator for Iter<'_, E> {
    type Item = Batch<E>;

    fn next(&mut self) -> Option<Batch<E>> {
        self.subscriber.recv().ok()
    }
}

impl<E: Topics> FusedIterator for Iter<'_, E> {}

/// Iterator over buffered publications; see [`Subscriber::try_iter`].
#[derive(Debug)]
pub struct TryIter<'a, E: Topics> {
    subscriber: &'a Subscriber<E>,
}

impl<E: Topics> Iterator for TryIter<'_, E> {
    type Item = Batch<E>;

    fn next(&mut self) -> Option<Batch<E>> {
        self.subscriber.try_recv().ok()
    }
}
