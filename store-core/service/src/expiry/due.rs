//! Deletes the objects that are due: a portion at a time, or in a sweep that skips the objects that cannot be deleted.
//!
//! Every transaction checks the times itself, so a sweep may work from an old list of objects.

use std::time::SystemTime;

use store_core::{
    AbortReason, DeleteError, Epoch, Expires, Kind, Read as _, Schema, Store, TransactionError,
    WriteTx,
};
use tokio::task::yield_now;

type Error = TransactionError<DeleteError>;

/// The objects that may be deleted: those of this epoch that had expired at this time. A restore or a jump of the clock since then makes
/// no further object due.
#[derive(Clone, Copy)]
pub(super) struct Due {
    pub(super) epoch: Epoch,
    pub(super) time: SystemTime,
}

impl Due {
    /// Returns the time up to which objects are due in a transaction. `None` after a restore.
    fn time_in<S: Schema>(self, tx: &WriteTx<'_, S>) -> Option<SystemTime> {
        (tx.epoch() == self.epoch).then(|| self.time.min(tx.now()))
    }

    /// Deletes the earliest objects. Deletes nothing if one of them cannot be deleted.
    pub(super) fn delete_portion<O: Expires + Kind<S>, S: Schema>(
        self,
        tx: &mut WriteTx<'_, S>,
    ) -> Result<(), DeleteError> {
        let Some(time) = self.time_in(tx) else {
            return Ok(());
        };
        tx.delete_portion(O::expired(time)).map(drop)
    }

    /// Deletes all objects that can be deleted. Returns the number of the others.
    pub(super) async fn sweep<O: Expires + Kind<S>, S: Schema>(
        self,
        store: &Store<S>,
    ) -> Result<usize, Error> {
        let mut sweep = store.sweep(O::expired(self.time));
        let (mut next, mut refused_above) = (Some(0), usize::MAX);
        while let Some(start) = next {
            let portion = store.update_mut_async(|tx| {
                let time = self.time_in(tx);
                let is_due = |object: &O| object.expires_at().is_some_and(|at| Some(at) <= time);
                Ok(sweep.delete_portion(tx, start, is_due))
            });
            match portion.await {
                // The log has now told its limit, so the next transaction fits.
                Err(Error::Aborted(AbortReason::TooLarge { max, .. })) if max < refused_above => {
                    refused_above = max;
                }
                // This log exempts no object from its limit, or a full disk takes no mark. So the first object stays.
                Err(Error::Aborted(AbortReason::TooLarge { .. } | AbortReason::NoSpace { .. })) => {
                    next = Some(start + 1);
                }
                outcome => next = outcome?.value,
            }
            // A log in memory commits at once, so nothing else would let other tasks of this thread run.
            yield_now().await;
        }
        Ok(store.view().count(O::expired(self.time)))
    }
}
