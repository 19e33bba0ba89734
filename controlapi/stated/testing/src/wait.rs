//! Waits for conditions.

use std::thread;
use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

/// Timeout for everything in the tests: far longer than anything takes on a slow machine.
pub const PATIENCE: Duration = Duration::from_mins(1);

/// Waits until a condition holds.
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            sleep(Duration::from_millis(20)).await;
        }
    };
    assert!(
        timeout(PATIENCE, waiting).await.is_ok(),
        "never happens: {what}"
    );
}

/// Like [`until`], for tests without a runtime. Their conditions run programs, so this checks less often and waits longer.
#[track_caller]
pub fn until_blocking(what: &str, mut holds: impl FnMut() -> bool) {
    let end = Instant::now() + 2 * PATIENCE;
    while !holds() {
        assert!(Instant::now() < end, "never happens: {what}");
        thread::sleep(Duration::from_millis(200));
    }
}
