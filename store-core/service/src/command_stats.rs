//! Counts the calls of a member by their outcome, and measures how long they take.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::command::CommandError;
use crate::histogram;

/// Statistics of the calls that were made on this member. A call counts once, even if it is retried or forwarded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CommandStats {
    /// Number of calls in progress.
    pub running: u64,
    /// Total number of calls whose command was applied, by that call or by an earlier one with the same ID.
    pub applied: u64,
    /// Total number of calls that the command has refused.
    pub refused: u64,
    /// Total number of calls that ended with [`CommandError::IdReused`].
    pub id_reused: u64,
    /// Total number of calls that ended with [`CommandError::Failed`], or whose command or changes were too large.
    pub failed: u64,
    /// Total number of calls that ended with [`CommandError::Unavailable`].
    pub unavailable: u64,
    /// Total number of calls that ended with [`CommandError::Unknown`], [`CommandError::AlreadyRun`] or [`CommandError::Unprotected`].
    pub unknown: u64,
    /// Total number of calls that ended with [`CommandError::OverQuota`].
    pub over_quota: u64,
    /// Total number of calls whose future was dropped before they ended.
    pub cancelled: u64,
    /// Total number of HTTP requests that have not become a call, because they were malformed, too large, or no command of this release.
    /// They have no name, so [`Commands::stats_by_name`](crate::Commands::stats_by_name) leaves them out.
    pub turned_down: u64,
    /// A histogram of the durations of all calls. Each bucket has an upper bound, and the number of calls that took longer than the
    /// previous bound but not longer than this one. The last bound is [`Duration::MAX`].
    pub durations: Vec<(Duration, u64)>,
    /// The sum of these durations.
    pub duration_sum: Duration,
    /// The age of the oldest receipt, by this member's clock. A client can safely repeat a request for about this long.
    pub oldest_receipt_age: Option<Duration>,
}

impl CommandStats {
    fn new() -> Self {
        Self {
            durations: histogram::empty(),
            ..Self::default()
        }
    }
}

/// The statistics of all calls, and of those with each name.
pub(crate) struct Recorder(Mutex<(CommandStats, ByName)>);

type ByName = BTreeMap<&'static str, CommandStats>;

/// A call in progress. It is recorded when it is dropped, so that a cancelled call counts, too.
pub(crate) struct Call<'a> {
    recorder: &'a Recorder,
    name: &'static str,
    began: Instant,
    counter: Option<fn(&mut CommandStats) -> &mut u64>,
}

impl Recorder {
    pub(crate) fn new() -> Self {
        Self(Mutex::new((CommandStats::new(), ByName::new())))
    }

    pub(crate) fn begin(&self, name: &'static str) -> Call<'_> {
        self.record(name, |stats| stats.running += 1);
        Call {
            recorder: self,
            name,
            began: Instant::now(),
            counter: Some(|stats| &mut stats.cancelled),
        }
    }

    pub(crate) fn stats(&self) -> MutexGuard<'_, (CommandStats, ByName)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record(&self, name: &'static str, change: impl Fn(&mut CommandStats)) {
        let (all, by_name) = &mut *self.stats();
        change(all);
        change(by_name.entry(name).or_insert_with(CommandStats::new));
    }
}

impl Call<'_> {
    pub(crate) fn end<E>(mut self, error: Option<&CommandError<E>>) {
        use CommandError as Error;
        self.counter = Some(match error {
            // This is how a new client learns the version, and its next attempt counts.
            Some(Error::ReceiptExpired { .. }) => return self.counter = None,
            None | Some(Error::UnreadableReply { .. }) => |stats| &mut stats.applied,
            Some(Error::Refused(_) | Error::UnreadableRefusal { .. }) => |stats| &mut stats.refused,
            Some(Error::IdReused) => |stats| &mut stats.id_reused,
            Some(
                Error::Failed { .. }
                | Error::TooLarge { .. }
                | Error::ReplyTooLarge { .. }
                | Error::ChangesTooLarge { .. }
                | Error::TooManyChanges { .. },
            ) => |stats| &mut stats.failed,
            Some(Error::Unavailable(_)) => |stats| &mut stats.unavailable,
            Some(Error::Unknown(_) | Error::AlreadyRun | Error::Unprotected { .. }) => {
                |stats| &mut stats.unknown
            }
            Some(Error::OverQuota { .. }) => |stats| &mut stats.over_quota,
        });
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        let duration = self.began.elapsed();
        self.recorder.record(self.name, |stats| {
            stats.running -= 1;
            if let Some(counter) = self.counter {
                *counter(stats) += 1;
                histogram::add(&mut stats.durations, &mut stats.duration_sum, duration);
            }
        });
    }
}
