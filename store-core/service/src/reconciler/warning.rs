//! The warnings of a reconciler. Each can concern many keys, so it is logged at most once in ten minutes.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::log_limit::LogLimit;

/// Minimum interval between two warnings of one kind.
const INTERVAL: Duration = Duration::from_mins(10);

pub(super) const TOUCHED: &str = "the writes that cause the runs of this key change only `meta`, so they wait for its backoff; \
    write with `modify_if_changed`";
pub(super) const RESTLESS: &str = "this key never rests, because each run asks for a past time or is overtaken by a change; \
    return a later time, and ignore counters and times in the status with `Reconciler::only_if`";
pub(super) const LINGERING: &str = "the function still asks for runs of an object that is gone; \
    if `is_gone`, return `Next::Done` to end them";
pub(super) const ABANDONED: &str = "a cleanup still asks for runs, but a new object has its key and waits no longer; \
    if `is_gone`, return `Next::Done`, or an error to make the new object wait";

#[derive(Default)]
pub(super) struct Warnings {
    /// When each message was last logged.
    logged_at: BTreeMap<&'static str, Instant>,
    /// An outage lets all keys fail at once.
    pub(super) failures: LogLimit,
}

impl Warnings {
    /// Whether to log the message now.
    pub(super) fn is_due(&mut self, message: &'static str, now: Instant) -> bool {
        let is_due = self
            .logged_at
            .get(message)
            .is_none_or(|last| now - *last >= INTERVAL);
        if is_due {
            self.logged_at.insert(message, now);
        }
        is_due
    }
}
