//! Large log entries, such as that of a restore.
//!
//! The member's thread answers heartbeats and votes, so it must not encode, copy, decode, apply or free such an entry. It only passes
//! references around, and moves the bytes over the network in pieces.
//!
//! | step | its thread | ordered by |
//! |---|---|---|
//! | encode | blocking | the task that writes entries |
//! | write, read | the log's; blocking | the log |
//! | send, receive | the member's, in pieces | the connection |
//! | decode | blocking | the connection's turn to append |
//! | apply | blocking | the state machine, and the driver's lock |
//! | free | blocking | |
//!
//! Each timeout that waits for one of these steps is longer by [`patience`].

use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;

/// The work for an entry of up to this size takes some milliseconds. Unit tests and the simulation have only smaller entries.
const SMALL_BYTES_MAX: usize = if cfg!(test) { 512 } else { 1 << 20 };
/// The slowest network, disk or processor that does not count as failed, in bytes per millisecond.
const BYTES_PER_MS_MIN: usize = 4 << 10;

pub(crate) const fn is_large(bytes: usize) -> bool {
    bytes > SMALL_BYTES_MAX
}

/// Returns how long the work on this many bytes may take.
pub(crate) const fn patience(bytes: usize) -> Duration {
    Duration::from_millis((bytes / BYTES_PER_MS_MIN) as u64)
}

/// Drops a value without blocking the current runtime.
pub(crate) fn drop_aside(value: Box<dyn Send>) {
    #[cfg(test)]
    if crate::simulation::is_running() {
        return;
    }
    if let Ok(runtime) = Handle::try_current() {
        runtime.spawn_blocking(move || drop(value));
    }
}

/// Returns bytes that the member's thread may drop. Unmapping a gigabyte takes longer than the interval between two heartbeats.
pub(crate) fn freed_aside(bytes: impl Into<Bytes>) -> Bytes {
    let bytes = bytes.into();
    if is_large(bytes.len()) {
        Bytes::from_owner(FreedAside(bytes))
    } else {
        bytes
    }
}

struct FreedAside(Bytes);

impl AsRef<[u8]> for FreedAside {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for FreedAside {
    fn drop(&mut self) {
        drop_aside(Box::new(std::mem::take(&mut self.0)));
    }
}
