//! Limits the memory for responses that clients have not received yet.
//!
//! The transport encodes a response at once, and keeps it until the client has received it. So before a response is
//! produced, it needs room:
//! - While less than half of the memory is in use, every response has room.
//! - Beyond that, a response has room if its client has received nearly everything that was sent to it before.
//! - No response has room if it would fill the memory.
//!
//! A request waits before its handler runs, so that no finished response waits uncounted. Lists are large and take long to produce, so
//! they reserve their memory first. The limit can be exceeded by one list that needs more than half of it, and by the single objects and
//! stream messages that are being produced.
//!
//! If a response waits for longer than [`WAIT_MAX`], the other clients with the most unread bytes are disconnected. A client that delays
//! only its own responses stays connected, however long it takes to read them.

use std::cmp::Reverse;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tonic::codegen::Bytes;

use super::{Client, Clients};

/// How long responses wait for memory before clients that do not read theirs are disconnected. All clients on one machine
/// together read at least a gigabyte in that time.
const WAIT_MAX: Duration = Duration::from_secs(3);
/// How often to look for such clients while responses keep waiting.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// A client with fewer unread bytes keeps up with its responses.
const KEEPING_UP_BYTES: usize = 256 << 10;

/// The unread and the reserved bytes of all clients.
pub(super) struct UnreadTotal {
    bytes: AtomicUsize,
    max: usize,
    /// Notified when responses that had no room may have it.
    fallen: Notify,
    /// When to look for clients to disconnect again. Thousands of responses may wait, and one look serves all.
    next_check: Mutex<Instant>,
}

impl UnreadTotal {
    pub(super) fn new(max: usize) -> Self {
        Self {
            bytes: AtomicUsize::new(0),
            max,
            fallen: Notify::new(),
            next_check: Mutex::new(Instant::now()),
        }
    }

    /// Whether a response of this size has room while `total` bytes are in use.
    fn fits(&self, total: usize, client: &Client, bytes: usize) -> bool {
        total < self.max / 2 || total + bytes < self.max && client.state().unread < KEEPING_UP_BYTES
    }

    fn release(&self, bytes: usize) {
        let before = self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        let falls_below = |limit| before >= limit && before - bytes < limit;
        if falls_below(self.max / 2) || falls_below(self.max) || bytes >= KEEPING_UP_BYTES {
            self.fallen.notify_waiters();
        }
    }

    fn is_check_due(&self) -> bool {
        let mut next = self
            .next_check
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let is_due = now >= *next;
        if is_due {
            *next = now + CHECK_EVERY;
        }
        is_due
    }
}

/// Memory for a response that is being produced. Dropping it releases the memory.
#[derive(Debug)]
pub(super) struct Reservation {
    clients: Clients,
    bytes: usize,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.clients.0.unread.release(self.bytes);
    }
}

impl Clients {
    /// Whether a small response for this client may be produced now.
    pub fn has_room_for(&self, client: &Client) -> bool {
        let unread = &self.0.unread;
        unread.fits(unread.bytes.load(Ordering::Relaxed), client, 0)
    }

    /// Waits until a small response for this client may be produced.
    ///
    /// # Cancel safety
    /// Safe: dropping the future loses nothing.
    pub async fn room_for(&self, client: &Client) {
        self.reserve(client, 0).await;
    }

    /// Waits until a response of this size has room, and reserves it.
    pub(super) async fn reserve(&self, client: &Client, bytes: usize) -> Reservation {
        let unread = &self.0.unread;
        // Half of the memory excludes a second response of this size, and lets small ones pass.
        let bytes = bytes.min(unread.max / 2);
        let add = |total| unread.fits(total, client, bytes).then_some(total + bytes);
        let mut check_at = Instant::now() + WAIT_MAX;
        loop {
            let fallen = unread.fallen.notified();
            let received = client.0.received.notified();
            // Both count notifications from here on, so none can be missed between the check and the wait.
            if unread
                .bytes
                .try_update(Ordering::Relaxed, Ordering::Relaxed, add)
                .is_ok()
            {
                let clients = self.clone();
                return Reservation { clients, bytes };
            }
            tokio::select! {
                () = fallen => {}
                () = received => {}
                () = sleep_until(check_at) => {
                    self.close_unread(client);
                    check_at = Instant::now() + CHECK_EVERY;
                }
            }
        }
    }

    /// If the unread responses of other clients than `waiting` take half of the memory, disconnects those with the most, until the rest
    /// takes less than a quarter. Spares clients that have had less than [`WAIT_MAX`] to read.
    fn close_unread(&self, waiting: &Client) {
        let (all, max) = (
            self.0.unread.bytes.load(Ordering::Relaxed),
            self.0.unread.max,
        );
        // First, so that a client that waits for itself does not take the turn of a client that waits for it.
        let of_others = all.saturating_sub(waiting.state().unread);
        if of_others < max / 2 || !self.0.unread.is_check_due() {
            return;
        }
        let mut clients: Vec<_> = self
            .readers()
            .iter()
            .filter(|client| !Arc::ptr_eq(&client.0, &waiting.0))
            .map(|client| (client.state().unread, client.clone()))
            .collect();
        let total =
            |clients: &[(usize, Client)]| clients.iter().map(|(unread, _)| unread).sum::<usize>();
        if total(&clients) < max / 2 {
            return;
        }
        clients.retain(|(_, client)| client.state().unread_since.elapsed() >= WAIT_MAX);
        clients.sort_by_key(|(unread, _)| Reverse(*unread));
        let mut overdue = total(&clients);
        for (unread, client) in clients {
            if overdue < max / 4 {
                break;
            }
            tracing::warn!(
                bytes = unread,
                "disconnecting a client that does not read its responses: others wait for their memory"
            );
            client.close();
            overdue -= unread;
        }
    }

    /// Counts a part of a response as unread until the returned bytes are dropped. `until_then` is dropped with them.
    pub fn count_unread<T: Send + 'static>(
        &self,
        client: &Client,
        bytes: Bytes,
        until_then: T,
    ) -> Bytes {
        let mut state = client.state();
        if state.unread == 0 {
            state.unread_since = Instant::now();
        }
        state.unread += bytes.len();
        drop(state);
        self.0
            .unread
            .bytes
            .fetch_add(bytes.len(), Ordering::Relaxed);
        Bytes::from_owner(Unread {
            bytes,
            clients: self.clone(),
            client: client.clone(),
            _until_then: until_then,
        })
    }
}

/// A part of a response that its client has not received yet.
struct Unread<T> {
    bytes: Bytes,
    clients: Clients,
    client: Client,
    _until_then: T,
}

impl<T> AsRef<[u8]> for Unread<T> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl<T> Drop for Unread<T> {
    fn drop(&mut self) {
        self.clients.0.unread.release(self.bytes.len());
        let mut state = self.client.state();
        let unread = state.unread;
        state.unread -= self.bytes.len();
        drop(state);
        if unread >= KEEPING_UP_BYTES && unread - self.bytes.len() < KEEPING_UP_BYTES {
            self.client.0.received.notify_waiters();
        }
    }
}
