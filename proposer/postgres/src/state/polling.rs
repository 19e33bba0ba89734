//! How often an instance looks for rows and for mail. While notifications arrive, the heartbeats do that work for an idle instance.

use std::time::{Duration, Instant};

use crate::options::{POLL, PostgresOptions};

/// The shortest pause of an instance without notifications, just after the last news.
const PAUSE_MIN: Duration = Duration::from_millis(2);
/// It keeps a follower's connection for the log in use.
const PAUSE_MAX: Duration = Duration::from_secs(5);

pub(super) struct Polling {
    listens: bool,
    lease: Duration,
    last_hint: Option<Instant>,
    /// When a poll has first found unannounced work, unless a notification has arrived since.
    unannounced: Option<Instant>,
    has_warned: bool,
}

impl Polling {
    pub(super) const fn new(listens: bool, options: &PostgresOptions) -> Self {
        Self {
            listens,
            lease: options.lease,
            last_hint: None,
            unannounced: None,
            has_warned: false,
        }
    }

    /// Returns the pause before the next poll, given the time since the last news. `is_calm` says that nothing else needs attention.
    pub(super) fn pause(&self, quiet: Duration, is_calm: bool) -> Duration {
        if !self.listens {
            (quiet / 8).clamp(PAUSE_MIN, POLL / 2)
        } else if is_calm && self.unannounced.is_none() {
            (quiet / 2).clamp(POLL, PAUSE_MAX)
        } else {
            POLL
        }
    }

    pub(super) const fn note_hint(&mut self, now: Instant) {
        self.last_hint = Some(now);
        self.unannounced = None;
    }

    /// No notification arrives during an outage, so that time proves nothing.
    pub(super) fn note_outage(&mut self, now: Instant) {
        self.unannounced = self.unannounced.map(|_| now);
    }

    /// Takes work that was not there at `since`. Returns whether to warn now that notifications are lost.
    ///
    /// A single one may come late, or be lost with its sender. So the warning needs two finds, a lease apart, with none in between.
    pub(super) fn note_work(&mut self, since: Instant, now: Instant) -> bool {
        if !self.listens || self.last_hint >= Some(since) {
            return false;
        }
        let first = *self.unannounced.get_or_insert(now);
        first + self.lease <= now && !std::mem::replace(&mut self.has_warned, true)
    }
}
