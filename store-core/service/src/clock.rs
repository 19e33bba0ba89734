//! Waits for a time of the store's clock, and lets tests control that clock.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use store_core::{Schema, Store, StoreOptions};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

/// Interval at which a waiter reads the clock. Timers do not notice when it is set, or when the machine was suspended.
pub(crate) const READ_EVERY: Duration = Duration::from_secs(1);
/// The first time of a test's clock, in seconds since 1970: the start of the year 2030.
const START_SECONDS: u64 = 1_893_456_000;

/// Waits until the store's clock shows `time` or later.
pub(crate) async fn reaches<S: Schema>(store: &Store<S>, time: SystemTime) {
    while let Ok(left) = time.duration_since(store.now())
        && !left.is_zero()
    {
        sleep(left.min(READ_EVERY)).await;
    }
}

/// A clock for the stores of a test. It follows tokio's time, also when that is paused, and can jump. Clones are the same clock.
///
/// ```
/// # use std::time::Duration;
/// # use store_core::{Store, schema};
/// # use store_service::{Receipt, TestClock};
/// # schema! { struct Tables { Receipt } }
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), store_service::Failure> {
/// let clock = TestClock::new();
/// let store = Store::<Tables>::with_options(proposer::Loopback::new(), clock.store_options())?;
/// let start = store.now();
///
/// tokio::time::sleep(Duration::from_mins(1)).await;
/// clock.set(clock.now() + Duration::from_hours(24));
/// assert_eq!(store.now(), start + Duration::from_mins(24 * 60 + 1));
/// # Ok(())
/// # }
/// ```
///
/// Work that waits for a time reads the clock once per second of tokio's time. So after a jump, sleep for more than a second. To skip
/// days, jump instead of sleeping.
#[derive(Clone, Debug)]
pub struct TestClock {
    runtime: Handle,
    /// The time at the last jump, by this clock and by tokio's.
    origin: Arc<Mutex<(SystemTime, Instant)>>,
}

impl TestClock {
    /// Returns a clock that follows the current runtime, on whichever thread it is read. It starts on 1 January 2030.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    #[must_use]
    #[expect(clippy::new_without_default, reason = "it needs a runtime")]
    pub fn new() -> Self {
        let start = SystemTime::UNIX_EPOCH + Duration::from_secs(START_SECONDS);
        Self {
            runtime: Handle::current(),
            origin: Arc::new(Mutex::new((start, Instant::now()))),
        }
    }

    /// Returns the default options of a store, with this clock.
    #[must_use]
    pub fn store_options(&self) -> StoreOptions {
        let clock = self.clone();
        StoreOptions {
            clock: Arc::new(move || clock.now()),
            ..StoreOptions::default()
        }
    }

    /// Returns the time.
    #[must_use]
    pub fn now(&self) -> SystemTime {
        let (time, instant) = *self.origin();
        time + (self.instant() - instant)
    }

    /// Makes the clock jump forward or back. Tokio's time does not change.
    pub fn set(&self, time: SystemTime) {
        *self.origin() = (time, self.instant());
    }

    fn instant(&self) -> Instant {
        let _runtime = self.runtime.enter();
        Instant::now()
    }

    fn origin(&self) -> MutexGuard<'_, (SystemTime, Instant)> {
        self.origin.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
