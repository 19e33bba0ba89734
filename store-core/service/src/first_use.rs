//! The version at which a request ID was first used. The leader runs the command only if it has all receipts from after that version.
//!
//! Invariant: the version does not change while any attempt may have run, even one whose future was dropped.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// What the attempts with one ID have shown so far. For `store-client`, too.
#[derive(Debug, Default)]
pub struct FirstUse(Mutex<Attempts>);

#[derive(Debug, Default)]
struct Attempts {
    /// The number of attempts that may have run.
    in_doubt: usize,
    /// A committed version from before all of them.
    since: u64,
}

impl FirstUse {
    /// Notes an attempt, and returns the version to send with it. `current` is any committed version, the newer the better.
    pub fn begin(&self, current: u64) -> u64 {
        let mut attempts = self.attempts();
        if attempts.in_doubt == 0 {
            attempts.since = current;
        }
        attempts.in_doubt += 1;
        attempts.since
    }

    /// Notes that an attempt has certainly not run, and never will.
    pub fn cancel(&self) {
        self.attempts().in_doubt -= 1;
    }

    /// Whether any attempt may have run.
    #[must_use]
    pub fn may_have_run(&self) -> bool {
        self.attempts().in_doubt > 0
    }

    fn attempts(&self) -> MutexGuard<'_, Attempts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
