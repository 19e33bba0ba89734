//! Requests that the program forwards to the leader, and the handlers that answer those of other members.

use std::sync::{Arc, Mutex, Weak};

use proposer::{ClusterFuture, Comparer, ForwardError, Handler};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use crate::base::sync::lock;

/// Maximum size of a request, so that one cannot break the connection of all others.
pub(crate) const REQUEST_BYTES_MAX: usize = 16 << 20;

/// Dropping it means [`ForwardError::Lost`].
pub(crate) type Caller = oneshot::Sender<Result<Vec<u8>, ForwardError>>;
pub(crate) type Call = (Vec<u8>, Caller);
/// Requests that are not sent yet. Each has a caller that waits, which bounds their number.
pub(crate) type Queue = UnboundedReceiver<Call>;

#[derive(Default)]
pub(crate) struct Calls {
    queue: Mutex<Option<UnboundedSender<Call>>>,
    pub(crate) handler: Slot<dyn Handler>,
    pub(crate) comparer: Slot<dyn Comparer>,
}

/// Holds one handler as long as it exists.
pub(crate) struct Slot<H: ?Sized>(Mutex<Option<Weak<H>>>);

impl Calls {
    /// Accepts requests until the queue is dropped.
    pub(crate) fn open(&self) -> Queue {
        let (sender, queue) = unbounded_channel();
        *lock(&self.queue) = Some(sender);
        queue
    }

    pub(crate) fn forward(&self, request: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        let (caller, answer) = oneshot::channel();
        let queued = if request.len() > REQUEST_BYTES_MAX {
            Err(format!(
                "the request has {} bytes; the maximum is {REQUEST_BYTES_MAX}",
                request.len()
            ))
        } else {
            let sent = lock(&self.queue)
                .as_ref()
                .and_then(|queue| queue.send((request, caller)).ok());
            sent.ok_or_else(|| "the member is not running".to_owned())
        };
        Box::pin(async move {
            queued.map_err(ForwardError::Undelivered)?;
            answer.await.unwrap_or(Err(ForwardError::Lost))
        })
    }
}

impl<H: ?Sized> Default for Slot<H> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<H: ?Sized> Slot<H> {
    /// Returns false if the slot is taken.
    pub(crate) fn set(&self, handler: Weak<H>) -> bool {
        let mut current = lock(&self.0);
        let is_free = current
            .as_ref()
            .is_none_or(|other| other.strong_count() == 0);
        if is_free {
            *current = Some(handler);
        }
        is_free
    }

    pub(crate) fn get(&self) -> Option<Arc<H>> {
        lock(&self.0).as_ref()?.upgrade()
    }
}
