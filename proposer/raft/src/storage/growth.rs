//! Counts how the log and the state have changed since the last save, and says when to save the state again.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use proposer::kit::DiskBudget;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::base::sync::lock;
use crate::storage::checkpoints::Checkpoints;
use crate::storage::driver::Driver;

pub(crate) struct Growth {
    driver: Arc<Driver>,
    states: Arc<Checkpoints>,
    budget: Mutex<DiskBudget>,
    /// Encoded size of the entries that were applied since the last save began.
    unsaved_bytes: AtomicU64,
    /// Notified when applied entries make a save due.
    pub(crate) is_due: Notify,
}

impl Growth {
    pub(crate) fn new(driver: Arc<Driver>, states: Arc<Checkpoints>) -> Self {
        let options = &driver.shared.options;
        let budget = DiskBudget::new(options.compact_after_bytes, options.entries_kept);
        Self {
            driver,
            states,
            budget: Mutex::new(budget),
            unsaved_bytes: AtomicU64::new(0),
            is_due: Notify::new(),
        }
    }

    /// Returns the budget for the state as it is now.
    pub(crate) fn budget(&self) -> DiskBudget {
        let state_bytes = self.driver.replica.state_bytes();
        let saved_bytes = self.states.newest().map_or(0, |newest| newest.len());
        let mut budget = lock(&self.budget);
        budget.observe(state_bytes, saved_bytes);
        budget.observe_disk(self.states.free_bytes());
        *budget
    }

    /// Counts applied entries.
    pub(crate) fn count(&self, bytes: usize) {
        self.unsaved_bytes
            .fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Notifies [`is_due`](Self::is_due) if a save is.
    pub(crate) fn check(&self) {
        if self.is_save_due() {
            self.is_due.notify_one();
        }
    }

    /// Counts from zero again, because the current state is being saved, or has come from the leader.
    pub(crate) fn begin_save(&self) {
        self.unsaved_bytes.store(0, Ordering::Relaxed);
        self.budget();
        lock(&self.budget).begin_save(0);
    }

    /// Whether to use a lull for a save. Call it at intervals.
    pub(crate) fn is_save_due_in_lull(&self) -> bool {
        let (unsaved, now) = (self.unsaved_bytes.load(Ordering::Relaxed), Instant::now());
        lock(&self.budget).is_save_due_in_lull(unsaved, now.into_std())
    }

    pub(crate) fn is_save_due(&self) -> bool {
        let budget = self.budget();
        budget.is_log_long(self.unsaved_bytes.load(Ordering::Relaxed)) || budget.has_state_shrunk()
    }
}
