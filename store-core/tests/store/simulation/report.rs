//! Collects failures, so that they can be raised outside of the store's callbacks.

use std::sync::{Arc, Mutex};

/// A shared list of failures. Any part of the simulation can add one, even from within the store.
#[derive(Clone, Default)]
pub(crate) struct Report(Arc<Mutex<Vec<String>>>);

impl Report {
    pub(crate) fn note(&self, finding: String) {
        self.lock().push(finding);
    }

    /// # Panics
    /// If there are any failures.
    pub(crate) fn check(&self) {
        let findings = std::mem::take(&mut *self.lock());
        assert!(findings.is_empty(), "{}", findings.join("\n"));
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<String>> {
        self.0
            .lock()
            .expect("no thread panics while holding the lock")
    }
}
