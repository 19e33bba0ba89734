//! `tokio::sync::broadcast`: one ring buffer, of which every watcher reads everything.

use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio::sync::broadcast::{Receiver, Sender};

use super::{Changed, Id, Peer};

/// Capacity, in events: the default capacity of our watchers.
const CAPACITY: usize = 1_024;

pub(super) struct Broadcast(Sender<Changed>);

pub(super) struct Watcher {
    receiver: Receiver<Changed>,
    id: Id,
}

impl Peer for Broadcast {
    type Watcher = Watcher;
    const SKIMS: bool = true;

    fn new() -> Self {
        Self(Sender::new(CAPACITY))
    }

    fn publish(&self, event: Changed) {
        // An error only means that there are no watchers.
        let _ = self.0.send(event);
    }

    fn watch(&self, id: Id) -> Watcher {
        Watcher {
            receiver: self.0.subscribe(),
            id,
        }
    }

    fn take(watcher: &mut Watcher) -> Option<usize> {
        loop {
            match watcher.receiver.try_recv() {
                Ok(event) if event.id == watcher.id => return Some(event.object.len()),
                Ok(_) | Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty | TryRecvError::Closed) => return None,
            }
        }
    }

    async fn task(mut watcher: Watcher, took: impl Fn() + Send + 'static) {
        loop {
            match watcher.receiver.recv().await {
                Ok(event) if event.id == watcher.id => took(),
                Ok(_) | Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return,
            }
        }
    }
}
