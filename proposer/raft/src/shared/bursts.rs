//! Lets the proposals of a burst share a log entry.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

/// How long proposals wait for the end of all bursts.
const WAIT_MAX: Duration = Duration::from_millis(5);
/// This many proposals for each open burst wait for no others. The members then store them while the leader works on the rest.
const ENOUGH: usize = 32;

#[derive(Default)]
pub(crate) struct Bursts {
    open: AtomicUsize,
    /// Notified when the proposals need not wait any longer.
    due: Notify,
}

/// Says that more proposals are about to follow, until it is dropped. [`Raft::burst`](crate::Raft::burst) returns it.
#[must_use = "the burst ends when this value is dropped"]
pub struct Burst(Arc<Bursts>);

impl Bursts {
    pub(crate) fn begin(self: &Arc<Self>) -> Burst {
        self.open.fetch_add(1, Ordering::SeqCst);
        Burst(Arc::clone(self))
    }

    /// Records that this many proposals wait for a log entry.
    pub(crate) fn note_queued(&self, queued: usize) {
        if queued.is_multiple_of(ENOUGH) && self.are_enough(queued) {
            self.due.notify_waiters();
        }
    }

    fn are_enough(&self, queued: usize) -> bool {
        queued >= ENOUGH * self.open.load(Ordering::SeqCst)
    }

    /// Waits until no burst is open or enough proposals wait, at most [`WAIT_MAX`]. `queued` returns their number.
    pub(crate) async fn wait(&self, queued: impl FnOnce() -> usize) {
        // It counts notifications from here on, so none is missed between the check and the wait.
        let due = self.due.notified();
        if !self.are_enough(queued()) {
            let _ = timeout(WAIT_MAX, due).await;
        }
    }
}

impl Drop for Burst {
    fn drop(&mut self) {
        if self.0.open.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.due.notify_waiters();
        }
    }
}

impl fmt::Debug for Burst {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Burst")
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn proposals_wait_until_the_last_burst_has_ended() {
        let bursts = Arc::new(Bursts::default());
        assert_eq!(bursts.wait(|| 1).now_or_never(), Some(()));
        let (first, second) = (bursts.begin(), bursts.begin());
        let mut waiting = pin!(bursts.wait(|| 1));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        drop(first);
        assert_eq!(waiting.as_mut().now_or_never(), None);
        drop(second);
        assert_eq!(waiting.now_or_never(), Some(()));
    }

    #[tokio::test(start_paused = true)]
    async fn enough_proposals_for_each_burst_do_not_wait() {
        let bursts = Arc::new(Bursts::default());
        let _open = [bursts.begin(), bursts.begin()];
        let mut waiting = pin!(bursts.wait(|| 1));
        for queued in 1..=2 * ENOUGH {
            assert_eq!(waiting.as_mut().now_or_never(), None, "{queued}");
            bursts.note_queued(queued);
        }
        assert_eq!(waiting.now_or_never(), Some(()));
        assert_eq!(bursts.wait(|| 2 * ENOUGH + 1).now_or_never(), Some(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_that_never_ends_only_delays_proposals() {
        let (bursts, began) = (Arc::new(Bursts::default()), Instant::now());
        let _open = bursts.begin();
        bursts.wait(|| 1).await;
        assert_eq!(began.elapsed(), WAIT_MAX);
    }
}
