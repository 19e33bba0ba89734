//! Waits until the reconcilers and the expiry of a service have nothing left to do.

use std::time::Duration;

use store_core::Version;
use tokio::time::{Instant, sleep, timeout_at};

use crate::failure::Failure;
use crate::reconciler::status::ReconcilerStatus;

/// Longer than the default grace of the expiry, and than the longest default backoff.
const PATIENCE: Duration = Duration::from_mins(5);
/// Runs that cause each other take no time on a paused clock.
const ROUNDS_MAX: usize = 10_000;
const ASK_EVERY: Duration = Duration::from_millis(100);

/// Work that a test can wait for.
pub(super) enum Duty {
    /// With whether it also runs on a follower.
    Reconcile(ReconcilerStatus, bool),
    /// Says whether an object is due.
    Expire(Box<dyn Fn() -> bool + Send + Sync>),
}

/// Goes through the duties until a whole round has had no commit and no run. `state` returns the version, and whether this member leads.
pub(super) async fn settle(
    duties: &[(String, Duty)],
    state: &(dyn Fn() -> (Version, bool) + Sync),
) -> Result<(), Failure> {
    let (deadline, mut last) = (Instant::now() + PATIENCE, None);
    for _ in 0..ROUNDS_MAX {
        let ((version, leads), mut runs) = (state(), 0);
        for (name, duty) in duties {
            let done = timeout_at(deadline, duty.finish(version, leads)).await;
            runs += done.map_err(|_| {
                format!(
                    "`{name}` has not settled within {PATIENCE:?}; its warnings in the log say why"
                )
            })?;
        }
        let reached = Some((state().0, runs));
        if last == reached {
            return Ok(());
        }
        last = reached;
    }
    Err("the service does not settle, because its runs keep causing further ones; write only real changes".into())
}

impl Duty {
    /// Waits for the work up to a version, and returns the number of all runs so far.
    async fn finish(&self, version: Version, leads: bool) -> u64 {
        match self {
            Self::Reconcile(status, runs_everywhere) if leads || *runs_everywhere => {
                // A reconciler that has stopped has nothing left to do.
                _ = status.rest_at(version).await;
                return status.stats().runs;
            }
            Self::Reconcile(..) => {}
            Self::Expire(is_due) => {
                while leads && is_due() {
                    sleep(ASK_EVERY).await;
                }
            }
        }
        0
    }
}
