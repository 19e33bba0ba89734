//! Notices that clients could not renew their objects, and says how long expiry must then wait.
//!
//! The loop of expiry reads the clock at least once a second while an object has a time. If the clock then shows much more, it has jumped,
//! or the process stood still. If the state has another epoch, a restore has brought back old times.

use std::time::{Duration, SystemTime};

use store_core::{Epoch, Position};

use crate::clock::READ_EVERY;

/// A reading may be this late before it counts as an outage.
const LATE_MAX: Duration = Duration::from_secs(1);

pub(crate) struct Grace {
    period: Duration,
    /// The epoch and the time of the last reading.
    last: Option<(Epoch, SystemTime)>,
    /// How long after the last reading the next one is due.
    planned: Duration,
}

impl Grace {
    /// Returns the grace of a leadership that has just begun.
    pub(crate) const fn new(period: Duration) -> Self {
        Self {
            period,
            last: None,
            planned: Duration::ZERO,
        }
    }

    /// Takes a reading. Returns how long the caller must sleep before it reads again; zero if it may delete what has expired by `now`.
    pub(crate) fn owed(&mut self, state: Position, now: SystemTime) -> Duration {
        let owed = match self.last.replace((state.epoch, now)) {
            Some((epoch, then)) if !is_restored(epoch, state) => {
                let shown = now.duration_since(then).unwrap_or_default();
                match shown.saturating_sub(self.planned) {
                    late if late > LATE_MAX => self.period.min(late + READ_EVERY),
                    _ => Duration::ZERO,
                }
            }
            _ => self.period,
        };
        self.planned = owed.max(READ_EVERY);
        owed
    }

    /// Says that no reading was due for this long, because no object had a time.
    pub(crate) fn was_idle(&mut self, time: Duration) {
        self.planned = self.planned.saturating_add(time);
    }
}

/// The first transaction of an empty store begins an epoch, too. It is a restore only if its version leaps.
fn is_restored(before: Epoch, state: Position) -> bool {
    state.epoch != before && (before != Epoch::ZERO || state.version.has_leapt())
}
