//! What the log has told this replica about itself: whether it has a state, and that its role has changed.
//!
//! The pipeline decides both. This is the copy that readers see without its lock, and the place where they wait for a change.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use proposer::{AbortReason, Version};

use crate::wait::wait_for::{Versions, WaitFor};

#[derive(Default)]
pub(crate) struct Standing {
    has_state: AtomicBool,
    /// The number of changes so far. Waiters wait for the next number, as they do for a version.
    changes: AtomicU64,
    waiters: Arc<Versions>,
}

impl Standing {
    /// Whether the replica has led, or has received a transaction or a checkpoint.
    #[inline]
    pub(crate) fn has_state(&self) -> bool {
        self.has_state.load(Ordering::Acquire)
    }

    /// Records a state that readers can see. Returns whether it is the first.
    pub(crate) fn note_state(&self) -> bool {
        !self.has_state() && !self.has_state.swap(true, Ordering::AcqRel)
    }

    /// Returns a handle to wait for the next [announcement](Self::announce). It fails once the log has ended.
    pub(crate) fn next_change(&self) -> WaitFor {
        let changes = || Version::new(self.changes.load(Ordering::SeqCst));
        Versions::wait_for(&self.waiters, changes().next(), changes)
    }

    /// Wakes the waiters after a change. Call it without locks.
    pub(crate) fn announce(&self) {
        let changes = self.changes.fetch_add(1, Ordering::SeqCst) + 1;
        self.waiters.reached(Version::new(changes));
    }

    /// Ends all current and future waits. Call it without locks.
    pub(crate) fn end(&self, reason: &AbortReason) {
        self.waiters.end(reason);
    }
}
