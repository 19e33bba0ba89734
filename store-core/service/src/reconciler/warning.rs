//! Keeps a warning that can concern many keys from flooding the log.

use std::time::Duration;

use tokio::time::Instant;

/// Minimum interval between two warnings of one kind.
const INTERVAL: Duration = Duration::from_mins(10);

#[derive(Default)]
pub(super) struct Warning(Option<Instant>);

impl Warning {
    /// Whether to log the warning now.
    pub(super) fn is_due(&mut self, now: Instant) -> bool {
        let is_due = self.0.is_none_or(|last| now - last >= INTERVAL);
        if is_due {
            self.0 = Some(now);
        }
        is_due
    }
}
