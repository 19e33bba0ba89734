//! Times the writes that wait for the disk. A disk that hangs returns no error, so only the time shows it.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::FLUSH_OVERDUE_AFTER;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;
use tokio::time::Instant;

use crate::base::sync::lock;

#[derive(Default)]
pub(crate) struct Flushes {
    /// The number of writes that are not durable yet, and since when none of them has ended. `None` if there is no such write.
    waiting: Mutex<Option<(usize, Instant)>>,
    ended: Notify,
}

/// One write. Drop it when the write has ended.
pub(crate) struct Flush(Arc<Flushes>);

impl Flushes {
    pub(crate) fn begin(self: &Arc<Self>) -> Flush {
        lock(&self.waiting)
            .get_or_insert_with(|| (0, Instant::now()))
            .0 += 1;
        Flush(Arc::clone(self))
    }

    /// Returns a future that is ready once any write has ended after this call.
    pub(crate) fn next_end(&self) -> Notified<'_> {
        self.ended.notified()
    }

    /// Returns how long the disk has made no progress, if that is too long.
    pub(crate) fn overdue(&self) -> Option<Duration> {
        let (_, since) = (*lock(&self.waiting))?;
        Some(since.elapsed()).filter(|waited| *waited >= FLUSH_OVERDUE_AFTER)
    }
}

impl Drop for Flush {
    fn drop(&mut self) {
        let mut waiting = lock(&self.0.waiting);
        let others = waiting.filter(|(count, _)| *count > 1);
        *waiting = others.map(|(count, _)| (count - 1, Instant::now()));
        drop(waiting);
        self.0.ended.notify_waiters();
    }
}
