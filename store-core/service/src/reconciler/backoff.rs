//! The delays after failures.

use std::time::Duration;

/// Longer delays are cut to this, because an `Instant` could overflow.
pub(super) const DELAY_MAX: Duration = Duration::from_hours(30 * 365 * 24);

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
