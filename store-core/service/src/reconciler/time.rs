//! The two clocks of a reconciler, and the delays after failures.

use std::time::{Duration, SystemTime};

use store_core::{Schema, Store};
use tokio::time::Instant;

use super::item::Next;

/// Longer delays are cut to this, because an `Instant` could overflow.
pub(super) const DELAY_MAX: Duration = Duration::from_hours(30 * 365 * 24);

/// One moment, by tokio's clock and by the store's.
#[derive(Clone, Copy)]
pub(super) struct Now {
    pub(super) instant: Instant,
    pub(super) time: SystemTime,
}

impl Now {
    pub(super) fn of<S: Schema>(store: &Store<S>) -> Self {
        Self {
            instant: Instant::now(),
            time: store.now(),
        }
    }

    /// Returns when a requested run is due, unless the store's clock jumps.
    pub(super) fn due(self, next: Next) -> Option<Instant> {
        let delay = match next {
            Next::Done => return None,
            Next::After(delay) => delay,
            Next::At(time) => time.duration_since(self.time).unwrap_or_default(),
        };
        Some(self.instant + delay.min(DELAY_MAX))
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    pub(super) first: Duration,
    /// At most [`DELAY_MAX`].
    pub(super) max: Duration,
}

impl Backoff {
    /// Returns the delay after some failures. The jitter keeps keys that failed together from retrying together.
    pub(super) fn after(self, failures: u32) -> Duration {
        let full = self
            .first
            .saturating_mul(2_u32.saturating_pow(failures - 1));
        full.min(self.max).mul_f64(1.0 - fastrand::f64() / 2.0)
    }
}
