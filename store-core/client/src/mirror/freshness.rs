//! The rule that says how long a heartbeat keeps a mirror current. It compares no clocks of two machines, only their durations.

use std::time::Duration;

use tokio::time::Instant;

/// A mirror is current for this long after the server's read, and a connection is dead after this long without a byte.
pub(super) const PATIENCE: Duration = Duration::from_secs(14);
/// The server's interval of heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// After this time, the two clocks may have drifted apart, so a stale mirror reconnects.
const DRIFT_TIME: Duration = Duration::from_hours(1);

/// A time that is no later than the arrival of the request at the server.
pub(super) struct Freshness(Instant);

impl Freshness {
    /// Call it before the request is sent.
    pub(super) fn begin() -> Self {
        Self(Instant::now())
    }

    /// Returns until when a heartbeat holds, whose read began `elapsed` after the request. Its arrival proves nothing, because it may have
    /// waited in buffers.
    pub(super) fn heartbeat(&mut self, elapsed: Duration) -> Option<Instant> {
        // The read cannot lie in the future. If it seems to, this clock is slower than the server's.
        self.0 = self.0.min(Instant::now().checked_sub(elapsed)?);
        Some(self.0 + elapsed + PATIENCE).filter(|until| Instant::now() < *until)
    }

    /// Whether to replace a connection whose headers have taken `delay`, given until when its last heartbeat holds. Each heartbeat loses
    /// that delay, so the mirror would go stale before each next one.
    pub(super) fn is_handicapped(delay: Duration, current_until: Option<Instant>) -> bool {
        delay > HEARTBEAT && current_until < Some(Instant::now() + HEARTBEAT)
    }

    pub(super) fn may_have_drifted(&self) -> bool {
        self.0.elapsed() > DRIFT_TIME
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_heartbeat_counts_from_its_read() {
        let (mut freshness, seconds) = (Freshness::begin(), Duration::from_secs);
        tokio::time::advance(seconds(20)).await;
        // The fourth shows that the server's clock is 3 s ahead, which also counts for the fifth.
        let left = [6, 7, 20, 23, 20]
            .map(|read| Some((freshness.heartbeat(seconds(read))? - Instant::now()).as_secs()));
        assert_eq!(left, [None, Some(1), Some(14), Some(14), Some(11)]);
        assert!(!freshness.may_have_drifted());
        tokio::time::advance(DRIFT_TIME).await;
        assert!(freshness.may_have_drifted());
    }
}
