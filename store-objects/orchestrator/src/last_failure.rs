//! Reports that the control loops cannot write: in the program's log, and to the owner of their handle.

use std::mem::discriminant;
use std::sync::{Mutex, MutexGuard, PoisonError};

use store_core::{AbortReason, TransactionError};

/// Why the last plan was not committed.
#[derive(Debug, Default)]
pub(crate) struct LastFailure(Mutex<Option<AbortReason>>);

impl LastFailure {
    pub(crate) fn reason(&self) -> Option<AbortReason> {
        self.lock().clone()
    }

    /// Records a failed write. Logs only a new kind of failure, because the loops retry every second.
    pub(crate) fn set(&self, error: &TransactionError<!>) {
        let (TransactionError::Aborted(reason) | TransactionError::Unknown { reason, .. }) = error
        else {
            return;
        };
        let before = self.lock().replace(reason.clone());
        if error.ends_writes() {
            tracing::info!("the control loops end: {reason}");
        } else if before.as_ref().map(discriminant) != Some(discriminant(reason)) {
            tracing::warn!("the control loops cannot write, retrying: {reason}");
        }
    }

    /// Records a committed plan.
    pub(crate) fn clear(&self) {
        if self.lock().take().is_some() {
            tracing::info!("the control loops can write again");
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<AbortReason>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
