//! Times the writes that wait for the disk. A disk that hangs returns no error, so only the time shows it.
//!
//! | no write has ended for | the flush is | and the member |
//! |---|---|---|
//! | [`SLOW_AFTER`] | slow | logs a warning afterwards |
//! | [`FLUSH_OVERDUE_AFTER`] | overdue | reports that to the others, and refuses further entries |
//! | [`GIVE_UP_AFTER`] | given up | hands over if it leads, and no longer keeps its leader in office |
//!
//! Time in which the process stood still does not count. While a large entry waits, all three limits are longer by its [`patience`].

use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::{FLUSH_OVERDUE_AFTER, LogStats};
use proposer_journal::internal::RunningTime;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;
use tokio::time::Instant;

use crate::base::large::{is_large, patience};
use crate::base::sync::lock;

/// Clients notice such a delay. A pause of the process counts for less.
const SLOW_AFTER: Duration = Duration::from_millis(500);
/// Twice the longest stall that must only delay writes. `SwarmKit`'s followers wait as long for their leader.
const GIVE_UP_AFTER: Duration = Duration::from_secs(10);

pub(crate) struct Flushes {
    pub(crate) clock: Arc<RunningTime>,
    /// The flush times are recorded here, and the other statistics by the tasks that save the state and purge the log.
    pub(crate) log_stats: Mutex<LogStats>,
    state: Mutex<State>,
    ended: Notify,
}

#[derive(Default)]
struct State {
    /// The number of writes that are not durable yet.
    waiting: usize,
    /// The running time since which none of them has ended.
    since: Duration,
    /// The longest wait that has ended since [`Flushes::take_slowest`] was called.
    slowest: Duration,
    /// The sizes of the large entries among the writes.
    large: Vec<usize>,
}

impl State {
    fn patience(&self) -> Duration {
        patience(self.large.iter().copied().max().unwrap_or(0))
    }
}

/// One write. Drop it when the write has ended.
pub(crate) struct Flush {
    flushes: Arc<Flushes>,
    /// The size of its largest entry.
    bytes: usize,
    began: Instant,
}

impl Default for Flushes {
    fn default() -> Self {
        Self {
            clock: Arc::new(RunningTime::new(|| Instant::now().into_std())),
            log_stats: Mutex::default(),
            state: Mutex::default(),
            ended: Notify::new(),
        }
    }
}

impl Flushes {
    pub(crate) fn begin(self: &Arc<Self>, bytes: usize) -> Flush {
        let mut state = lock(&self.state);
        if state.waiting == 0 {
            state.since = self.clock.elapsed();
        }
        state.waiting += 1;
        state.large.extend(is_large(bytes).then_some(bytes));
        Flush {
            flushes: Arc::clone(self),
            bytes,
            began: Instant::now(),
        }
    }

    /// Returns a future that is ready once any write has ended after this call.
    pub(crate) fn next_end(&self) -> Notified<'_> {
        self.ended.notified()
    }

    /// Returns how long the disk has made no progress. `None` if no write waits for it.
    pub(crate) fn waited(&self) -> Option<Duration> {
        let state = lock(&self.state);
        (state.waiting > 0).then(|| self.clock.elapsed().saturating_sub(state.since))
    }

    /// Returns how long the disk has made no progress, if that is too long.
    pub(crate) fn overdue(&self) -> Option<Duration> {
        self.waited_beyond(FLUSH_OVERDUE_AFTER)
    }

    /// Whether the disk has made no progress for so long that the cluster should do without this member.
    pub(crate) fn is_given_up(&self) -> bool {
        self.waited_beyond(GIVE_UP_AFTER).is_some()
    }

    fn waited_beyond(&self, limit: Duration) -> Option<Duration> {
        // First, because the end of a large write resets both.
        let limit = limit + lock(&self.state).patience();
        self.waited().filter(|waited| *waited >= limit)
    }

    /// Returns the duration of the slowest flush that has ended since the last call, if it was slow.
    pub(crate) fn take_slowest(&self) -> Option<Duration> {
        let slowest = std::mem::take(&mut lock(&self.state).slowest);
        (slowest >= SLOW_AFTER).then_some(slowest)
    }

    /// Lets virtual time pass in which the process runs.
    #[cfg(test)]
    pub(crate) async fn run_for(&self, time: Duration) {
        let began = Instant::now();
        while began.elapsed() < time {
            tokio::time::sleep(RunningTime::TICK).await;
            self.clock.tick();
        }
    }
}

impl Drop for Flush {
    fn drop(&mut self) {
        let mut state = lock(&self.flushes.state);
        let now = self.flushes.clock.elapsed();
        let took = now.saturating_sub(state.since);
        if took >= SLOW_AFTER + state.patience() {
            state.slowest = state.slowest.max(took);
        }
        if let Some(at) = state.large.iter().position(|bytes| *bytes == self.bytes) {
            state.large.swap_remove(at);
        }
        (state.waiting, state.since) = (state.waiting - 1, now);
        drop(state);
        lock(&self.flushes.log_stats).record_flush(self.began.elapsed());
        self.flushes.ended.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_large_entry_gets_more_time_only_while_it_is_written() {
        let flushes = Arc::new(Flushes::default());
        let (large, _next) = (flushes.begin(100 << 20), flushes.begin(0));
        flushes.run_for(GIVE_UP_AFTER * 2).await;
        assert_eq!(flushes.overdue(), None);
        drop(large);
        assert_eq!(flushes.take_slowest(), None);
        flushes.run_for(GIVE_UP_AFTER).await;
        assert!(flushes.is_given_up());
    }

    /// A process that was stopped during a flush reported that its disk hangs.
    #[tokio::test(start_paused = true)]
    async fn only_time_in_which_the_process_runs_counts_against_the_disk() {
        let flushes = Arc::new(Flushes::default());
        let flush = flushes.begin(0);
        advance(Duration::from_mins(1)).await;
        assert_eq!(flushes.overdue(), None, "before the next tick");
        flushes.clock.tick();
        assert_eq!(flushes.overdue(), None, "after the next tick");
        drop(flush);
        assert_eq!(flushes.take_slowest(), None);

        let flush = flushes.begin(0);
        flushes.run_for(FLUSH_OVERDUE_AFTER).await;
        assert_eq!(flushes.overdue(), Some(FLUSH_OVERDUE_AFTER));
        advance(Duration::from_mins(1)).await;
        assert!(!flushes.is_given_up());
        flushes.run_for(FLUSH_OVERDUE_AFTER).await;
        assert!(flushes.is_given_up(), "a pause does not hide a hang");
        drop(flush);
        assert!(flushes.take_slowest() >= Some(GIVE_UP_AFTER));
        assert_eq!((flushes.take_slowest(), flushes.waited()), (None, None));
    }
}
