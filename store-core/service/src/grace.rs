//! Notices that clients could not renew their objects, and says how long expiry must then wait.
//!
//! The loop of expiry reads the clock at least once a second while an object has a time. If the clock has then advanced more than the
//! monotonic clock, it has jumped. If both have advanced much more than planned, the process stood still. If the state has another epoch, a
//! restore has brought back old times. If the log has refused a write for lack of space, or a listener a connection, that may have
//! been a renewal.

use std::time::{Duration, SystemTime};

use store_core::{Epoch, Position};
use tokio::time::Instant;

use crate::clock::READ_EVERY;

/// A reading may be this late before it counts as an outage.
const LATE_MAX: Duration = Duration::from_secs(1);

pub(crate) struct Grace {
    period: Duration,
    last: Option<Reading>,
    /// How long after the last reading the next one is due.
    planned: Duration,
}

#[derive(Clone, Copy)]
struct Reading {
    epoch: Epoch,
    refusals: u64,
    shown: SystemTime,
    measured: Instant,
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

    pub(crate) const fn is_off(&self) -> bool {
        self.period.is_zero()
    }

    /// Takes a reading. Returns how long the caller must sleep before it reads again; zero if it may delete what has expired by `now`.
    pub(crate) fn owed(&mut self, state: Position, refusals: u64, now: SystemTime) -> Duration {
        let reading = Reading {
            epoch: state.epoch,
            refusals,
            shown: now,
            measured: Instant::now(),
        };
        let owed = match self.last.replace(reading) {
            Some(last) if !is_restored(last.epoch, state) && last.refusals == refusals => {
                self.owed_between(last, reading)
            }
            _ => self.period,
        };
        self.planned = owed.max(READ_EVERY);
        owed
    }

    fn owed_between(&self, last: Reading, next: Reading) -> Duration {
        let shown = next.shown.duration_since(last.shown).unwrap_or_default();
        // The timers of the clients do not jump, so their next renewal may be a whole period away.
        if shown.saturating_sub(next.measured - last.measured) > LATE_MAX {
            return self.period;
        }
        // After a standstill, their renewals are already waiting.
        match shown.saturating_sub(self.planned) {
            late if late > LATE_MAX => self.period.min(late + READ_EVERY),
            _ => Duration::ZERO,
        }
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
