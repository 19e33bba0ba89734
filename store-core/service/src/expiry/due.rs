//! Deletes the objects that are due: a portion at a time, or in a sweep that skips the objects that cannot be deleted.
//!
//! Every transaction checks the times itself, so a sweep may work from an old list of objects.

use std::sync::Arc;
use std::time::SystemTime;

use store_core::{
    AbortReason, DeleteError, Epoch, Expires, Kind, Query, Read as _, ReferenceError, Schema,
    Store, TransactionError, WriteTx,
};
use tokio::task::yield_now;

/// Maximum number of objects that one transaction of a sweep tries. Other writers wait meanwhile.
const TRIED_MAX: usize = 1_000;
/// A transaction stops trying once it has this many changes or bytes. A portion has no room for more, with the store's defaults.
const TRIED_CHANGES_MAX: usize = 200;
const TRIED_BYTES_MAX: usize = 256 << 10;

type Error = TransactionError<DeleteError>;

/// The objects that may be deleted: those of this epoch that had expired at this time. A restore or a jump of the clock since then makes
/// no further object due.
#[derive(Clone, Copy)]
pub(super) struct Due {
    pub(super) epoch: Epoch,
    pub(super) time: SystemTime,
}

/// The outcome of trying to delete the first objects of a list. The fields count and index into that list.
#[derive(Default)]
struct Trial {
    tried: usize,
    deletable: Vec<usize>,
    kept: Vec<usize>,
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
        let due: Vec<_> = store.view().find(O::expired(self.time)).cloned().collect();
        let mut kept = self.pass(store, &due).await?;
        if kept.len() < due.len() {
            // An object often refers to an older one, which expires first. Going backwards deletes a whole chain of such objects.
            kept.reverse();
            kept = self.pass(store, &kept).await?;
        }
        Ok(kept.len())
    }

    /// Tries to delete each object, in order. Returns those that cannot be deleted.
    async fn pass<O: Expires + Kind<S>, S: Schema>(
        self,
        store: &Store<S>,
        mut objects: &[Arc<O>],
    ) -> Result<Vec<Arc<O>>, Error> {
        let (mut kept, mut refused_above) = (Vec::new(), usize::MAX);
        while !objects.is_empty() {
            let trial = match store.update_async(|tx| self.delete_some(tx, objects)).await {
                // The log has now told its limit, so the next transaction fits.
                Err(Error::Aborted(AbortReason::TooLarge { max, .. })) if max < refused_above => {
                    refused_above = max;
                    continue;
                }
                outcome => outcome?.value,
            };
            kept.extend(trial.kept.iter().map(|&at| Arc::clone(&objects[at])));
            objects = &objects[trial.tried..];
            // A log in memory commits at once, so nothing else would let other tasks of this thread run.
            yield_now().await;
        }
        Ok(kept)
    }

    /// Deletes a portion of the objects that can be deleted. Tries at least the first object.
    fn delete_some<O: Expires + Kind<S>, S: Schema>(
        self,
        tx: &mut WriteTx<'_, S>,
        objects: &[Arc<O>],
    ) -> Result<Trial, DeleteError> {
        // Only the store knows the limits of a portion, so the trial is undone.
        let (Ok(mut trial) | Err(mut trial)) = tx.step(|tx| Err(self.try_each(tx, objects)));
        let keys = trial.deletable.iter();
        let portion = Query::<O>::any_of(keys.map(|&at| Query::key(objects[at].key())));
        let count = tx.delete_portion(portion)?.count;
        if let Some(&next) = trial.deletable.get(count) {
            trial.tried = next;
            trial.kept.retain(|&at| at < next);
        }
        Ok(trial)
    }

    /// Deletes objects that are still due, and skips those that are refused. The caller must undo the deletions.
    fn try_each<O: Expires + Kind<S>, S: Schema>(
        self,
        tx: &mut WriteTx<'_, S>,
        objects: &[Arc<O>],
    ) -> Trial {
        let (time, bytes_max) = (self.time_in(tx), tx.bytes_max().unwrap_or(usize::MAX));
        let mut trial = Trial::default();
        for (at, object) in objects.iter().enumerate().take(TRIED_MAX) {
            trial.tried += 1;
            let expiry = tx.get::<O>(object.key()).and_then(|now| now.expires_at());
            if expiry.zip(time).is_none_or(|(expiry, time)| expiry > time) {
                continue;
            }
            let before = tx.bytes();
            let deletion = tx.delete::<O>(object.key());
            let is_too_large = match &deletion {
                Ok(_) => tx.bytes() - before > bytes_max,
                Err(error) => matches!(error.rule(), Some(ReferenceError::CascadeTooLarge { .. })),
            };
            if deletion.is_ok() && !is_too_large {
                trial.deletable.push(at);
            } else {
                trial.kept.push(at);
            }
            if is_too_large
                || tx.changes().len() >= TRIED_CHANGES_MAX
                || tx.bytes() >= TRIED_BYTES_MAX
            {
                break;
            }
        }
        trial
    }
}
