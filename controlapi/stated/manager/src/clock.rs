//! Waits for the clock of a store. Timers do not notice when it is set.

use std::ops::RangeBounds;
use std::time::{Duration, SystemTime};

use store_core::Store;
use store_objects::Orchestration;
use tokio::time::sleep;

/// How often to read the clock. After a correction, certificates stay invalid for this long.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Waits until the time is outside of a period, and at least for [`CHECK_EVERY`].
pub async fn leaves(store: &Store<Orchestration>, period: impl RangeBounds<SystemTime>) {
    loop {
        sleep(CHECK_EVERY).await;
        if !period.contains(&store.now()) {
            return;
        }
    }
}
