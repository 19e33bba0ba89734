//! Shows that the thread of a member runs. A thread that is stuck, for example in a write to a stalled output, reports nothing itself.

use std::sync::Mutex;
use std::time::Duration;

use proposer::internal::limits::STANDSTILL_AFTER;
use proposer_journal::internal::RunningTime;
use tokio::time::sleep;

use crate::base::sync::lock;

const INTERVAL: Duration = Duration::from_secs(5);

/// It has the running time of the last beat.
#[derive(Default)]
pub(crate) struct Pulse(Mutex<Option<Duration>>);

impl Pulse {
    /// Runs on the member's thread.
    pub(crate) async fn beat(&self, clock: &RunningTime) {
        loop {
            *lock(&self.0) = Some(clock.elapsed());
            sleep(INTERVAL).await;
        }
    }

    /// Returns how long the thread has stood still while the process ran, if that is too long.
    pub(crate) fn standstill(&self, clock: &RunningTime) -> Option<Duration> {
        let last = (*lock(&self.0))?;
        Some(clock.elapsed().saturating_sub(last)).filter(|it| *it >= STANDSTILL_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::time::advance;

    use super::*;
    use crate::shared::flushes::Flushes;

    #[tokio::test(start_paused = true)]
    async fn only_a_thread_that_stands_still_in_a_running_process_is_reported() {
        let (pulse, flushes) = (Pulse::default(), Flushes::default());
        let standstill = || pulse.standstill(&flushes.clock);
        flushes.run_for(2 * STANDSTILL_AFTER).await;
        assert_eq!(standstill(), None, "the start may take any time");
        tokio::select! {
            () = pulse.beat(&flushes.clock) => {}
            () = flushes.run_for(2 * STANDSTILL_AFTER) => {}
        }
        advance(2 * STANDSTILL_AFTER).await;
        flushes.clock.tick();
        assert_eq!(standstill(), None, "the whole process was frozen");
        flushes.run_for(STANDSTILL_AFTER).await;
        assert!(standstill().is_some());
        pulse.beat(&flushes.clock).now_or_never();
        assert_eq!(standstill(), None);
    }
}
