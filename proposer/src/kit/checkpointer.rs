//! The schedule of a log's checkpoints. It only decides: the log saves the state, and notifies the waiters.
//!
//! Invariants:
//! 1. At most one save is in progress.
//! 2. A waiter is returned only by a save that began after its request. An earlier save may lack the waiter's writes.

use std::mem;
use std::time::{Duration, Instant};

/// Pause before a failed save is retried. It doubles with each failure, because an attempt may write the whole state.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(250);
/// The longest pause. A transaction that needs the space does not wait for it.
const RETRY_PAUSE_MAX: Duration = Duration::from_mins(1);

/// Decides when a log saves a checkpoint. `W` is a caller that waits for one, such as the sender of a channel.
///
/// ```
/// # use std::time::Instant;
/// use proposer::kit::Checkpointer;
///
/// let mut checkpointer = Checkpointer::default();
/// checkpointer.request("an operator");
/// let is_log_long = false; // `DiskBudget::is_save_due` says that.
/// if checkpointer.is_due(is_log_long, Instant::now()) {
///     checkpointer.begin();
///     // Call `Replica::save` here, or on another thread.
///     assert_eq!(checkpointer.succeed(), ["an operator"]);
/// }
/// ```
#[derive(Debug)]
pub struct Checkpointer<W> {
    /// The waiters of the save in progress, if there is one.
    saving: Option<Vec<W>>,
    /// The waiters of the next save.
    requests: Vec<W>,
    /// If the last save has failed: when it did, and the pause before the next attempt.
    retry: Option<(Instant, Duration)>,
}

impl<W> Default for Checkpointer<W> {
    fn default() -> Self {
        Self {
            saving: None,
            requests: Vec::new(),
            retry: None,
        }
    }
}

impl<W> Checkpointer<W> {
    /// Asks for a save. It is due as soon as no other one is in progress.
    pub fn request(&mut self, waiter: W) {
        self.requests.push(waiter);
    }

    /// Whether to [begin](Self::begin) a save now.
    ///
    /// `is_log_long` says that the log has grown enough since the last attempt. It overrides the pause after a failure, so a log that
    /// measures from the last success passes false while the last save [has failed](Self::has_failed).
    #[must_use]
    pub fn is_due(&self, is_log_long: bool, now: Instant) -> bool {
        let is_wanted = is_log_long || !self.requests.is_empty() || self.is_retry_due(now);
        is_wanted && self.saving.is_none()
    }

    /// Whether the last save has failed.
    #[must_use]
    pub const fn has_failed(&self) -> bool {
        self.retry.is_some()
    }

    /// Whether the last save has failed, and the pause after it is over.
    #[must_use]
    pub fn is_retry_due(&self, now: Instant) -> bool {
        self.retry
            .is_some_and(|(failed, pause)| now >= failed + pause)
    }

    /// Records that a save begins. It serves all requests so far.
    pub fn begin(&mut self) {
        debug_assert!(self.saving.is_none(), "invariant 1: one save at a time");
        self.saving = Some(mem::take(&mut self.requests));
    }

    /// Records that the save has succeeded, and returns its waiters.
    #[must_use = "the waiters need the result"]
    pub fn succeed(&mut self) -> Vec<W> {
        self.retry = None;
        self.end()
    }

    /// Records that the save has failed, and returns its waiters. A retry is due after a pause of 250 ms, which doubles with each failure
    /// up to a minute.
    #[must_use = "the waiters need the result"]
    pub fn fail(&mut self, now: Instant) -> Vec<W> {
        let pause = match self.retry {
            Some((_, last)) => RETRY_PAUSE_MAX.min(last * 2),
            None => RETRY_PAUSE_MIN,
        };
        self.retry = Some((now, pause));
        self.end()
    }

    /// Gives up the retry of a failed save, for example because another replica leads now.
    pub const fn cancel_retry(&mut self) {
        self.retry = None;
    }

    fn end(&mut self) -> Vec<W> {
        debug_assert!(self.saving.is_some(), "only a save that has begun can end");
        self.saving.take().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_during_a_save_waits_for_the_next_one() {
        let (mut checkpointer, now) = (Checkpointer::default(), Instant::now());
        assert!(!checkpointer.is_due(false, now) && checkpointer.is_due(true, now));
        checkpointer.request("early");
        checkpointer.begin();
        checkpointer.request("late");
        assert!(!checkpointer.is_due(true, now));
        assert_eq!(checkpointer.succeed(), ["early"]);
        assert!(checkpointer.is_due(false, now));
        checkpointer.begin();
        assert_eq!(checkpointer.fail(now), ["late"]);
    }

    #[test]
    fn the_pause_doubles_up_to_a_minute_and_a_success_resets_it() {
        let (mut checkpointer, mut now) = (Checkpointer::<()>::default(), Instant::now());
        for _ in 0..2 {
            for millis in [
                250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000,
            ] {
                checkpointer.begin();
                drop(checkpointer.fail(now));
                now += Duration::from_millis(millis - 1);
                assert!(!checkpointer.is_due(false, now), "{millis}");
                now += Duration::from_millis(1);
                assert!(checkpointer.is_due(false, now), "{millis}");
            }
            checkpointer.begin();
            drop(checkpointer.succeed());
            assert!(!checkpointer.has_failed() && !checkpointer.is_due(false, now));
        }
    }

    #[test]
    fn a_cancelled_retry_is_never_due() {
        let (mut checkpointer, now) = (Checkpointer::<()>::default(), Instant::now());
        checkpointer.begin();
        drop(checkpointer.fail(now));
        checkpointer.cancel_retry();
        assert!(!checkpointer.is_due(false, now + RETRY_PAUSE_MAX));
    }
}
