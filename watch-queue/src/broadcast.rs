//! A queue of plain values, of which each receiver gets all.

use std::fmt;

use crate::{Batch, Options, Queue, RecvError, Subscriber, TopicSet, Topics, TryRecvError};

/// A [`Queue`] for any type, without topics. Clones are the same queue, and dropping the last one closes it.
///
/// ```
/// let names = watch_queue::Broadcast::<String>::new(16);
/// let receiver = names.subscribe();
/// names.clone().send("ant".to_owned());
/// assert_eq!(receiver.recv()?, "ant");
/// # Ok::<_, watch_queue::RecvError>(())
/// ```
#[derive(Clone)]
pub struct Broadcast<T: Clone + Send + Sync + 'static> {
    queue: Queue<Plain<T>>,
    capacity: usize,
}

/// Receives the values of a [`Broadcast`]. Dropping it unsubscribes.
#[must_use = "dropping a receiver unsubscribes"]
pub struct Receiver<T: Clone + Send + Sync + 'static>(Subscriber<Plain<T>>);

#[derive(Clone)]
struct Plain<T>(T);

impl<T: Clone + Send + Sync + 'static> Topics for Plain<T> {
    type Topic = ();

    fn topics(&self, _: &mut dyn FnMut(())) {}
}

impl<T: Clone + Send + Sync + 'static> Broadcast<T> {
    /// Returns a queue whose receivers may each fall behind by `capacity` values, but at least by one. A slower receiver gets those values,
    /// and then ends with [`RecvError::Lagged`].
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        let queue = Queue::new();
        Self { queue, capacity }
    }

    /// Gives a value to all receivers. It never waits for them.
    pub fn send(&self, value: T) {
        // Only a closed queue refuses, and this handle keeps it open.
        _ = self.queue.append([Plain(value)]);
    }

    /// Returns a receiver of all values that are sent from now on.
    pub fn subscribe(&self) -> Receiver<T> {
        let options = Options::new().capacity(self.capacity.max(1));
        Receiver(self.queue.subscribe(TopicSet::Everything, options))
    }
}

impl<T: Clone + Send + Sync + 'static> Receiver<T> {
    /// Waits for the next value.
    ///
    /// # Errors
    /// Like [`Subscriber::recv`].
    pub fn recv(&self) -> Result<T, RecvError> {
        self.0.recv().map(|batch| value(&batch))
    }

    /// Async version of [`Receiver::recv`]. It works with any executor, and cancelling it loses nothing.
    ///
    /// # Errors
    /// Like [`Subscriber::recv`].
    pub async fn recv_async(&mut self) -> Result<T, RecvError> {
        self.0.recv_async().await.map(|batch| value(&batch))
    }

    /// Returns the next value without waiting.
    ///
    /// # Errors
    /// Like [`Subscriber::try_recv`].
    pub fn try_recv(&self) -> Result<T, TryRecvError> {
        self.0.try_recv().map(|batch| value(&batch))
    }
}

fn value<T: Clone>(batch: &Batch<Plain<T>>) -> T {
    batch[0].0.clone()
}

impl<T: Clone + Send + Sync + 'static> fmt::Debug for Broadcast<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Broadcast").field(&self.queue).finish()
    }
}

impl<T: Clone + Send + Sync + 'static> fmt::Debug for Receiver<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Receiver").field(&self.0).finish()
    }
}
