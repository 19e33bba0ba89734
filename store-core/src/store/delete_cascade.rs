//! Deletes an object with a cascade of any size, in short transactions that follow each other.

use proposer::{AbortReason, Epoch};

use crate::commit::cascade_portion::CascadePortion;
use crate::commit::portion::Deleted;
use crate::commit::write::WriteTx;
use crate::object::error::{DeleteError, TransactionError};
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::store::Store;
use crate::store::batch::{BatchError, BatchReport};
use crate::store::delete_where::yield_now;
use crate::wait::pending::Committed;

/// A deletion gives up when it has found this often that the rest is no smaller than before. A single burst of writes does not end it.
const SETBACKS_MAX: usize = 4;

impl<S: Schema> Store<S> {
    /// Deletes an object with its [cascade](crate::plumbing::References), however large that is. Other writers take their turns meanwhile.
    ///
    /// It first checks every reference and rule of the whole cascade, and deletes nothing if one refuses. Then each transaction deletes one
    /// [portion](WriteTx::delete_cascade_portion), and leaves all references true. The object goes last. So the deletion is not atomic, and
    /// after a crash or an election, the same call finishes it. If the object does not exist, the call succeeds and counts nothing.
    ///
    /// | if meanwhile another writer | then |
    /// |---|---|
    /// | moves an object out of the cascade | that object stays, with those that now belong only to it |
    /// | adds objects to the cascade | they are deleted too. If the rest keeps growing, the call ends with [`more`](Deleted::more) |
    /// | refers to a checked object from outside, or changes it so that its rule refuses | the next portion fails |
    /// | makes the rule of the target refuse | the next portion fails |
    /// | causes a refusal in another way, or for an object that it has added | the call fails at the latest when it reaches that object |
    /// | [restores](Store::restore) a state | the call deletes nothing more, and ends with [`more`](Deleted::more) |
    ///
    /// # Errors
    /// If a reference or a rule refuses a deletion, a cycle is [too large](crate::ReferenceError::PortionTooLarge), or a transaction is not
    /// committed. Earlier portions stay deleted; the error counts their objects as [`steps`](BatchReport::steps).
    ///
    /// # Blocking
    /// Blocks until the log has committed the last portion. Other writers wait during the check, which takes time in proportion to the
    /// cascade.
    pub fn delete_cascade<O: Kind<S>>(
        &self,
        key: &O::Key,
    ) -> Result<Deleted, BatchError<DeleteError>> {
        let mut deletion = Deletion::default();
        loop {
            let outcome = self.update_mut(|tx| deletion.portion::<S, O>(tx, key));
            if let Some(deleted) = deletion.advance(outcome)? {
                return Ok(deleted);
            }
        }
    }

    /// Async version of [`Store::delete_cascade`]. It yields to the executor after each portion.
    ///
    /// # Errors
    /// Like [`Store::delete_cascade`].
    ///
    /// # Cancel safety
    /// Dropping the future ends the deletion after the current portion.
    pub async fn delete_cascade_async<O: Kind<S>>(
        &self,
        key: &O::Key,
    ) -> Result<Deleted, BatchError<DeleteError>> {
        let mut deletion = Deletion::default();
        loop {
            let portion = self.update_mut_async(|tx| deletion.portion::<S, O>(tx, key));
            let outcome = portion.await;
            if let Some(deleted) = deletion.advance(outcome)? {
                return Ok(deleted);
            }
            yield_now().await;
        }
    }
}

/// A deletion in progress. Only committed portions move it on, so a transaction can be retried.
#[derive(Default)]
struct Deletion {
    committed: BatchReport,
    /// The least number of objects that a plan has had.
    smallest_plan: Option<usize>,
    setbacks: usize,
    /// The log's limit, as far as the last portion knew it.
    bytes_max: usize,
    /// The epoch of the first portion.
    epoch: Epoch,
    is_restored: bool,
}

impl Deletion {
    fn portion<S: Schema, O: Kind<S>>(
        &mut self,
        tx: &mut WriteTx<'_, S>,
        key: &O::Key,
    ) -> Result<CascadePortion, DeleteError> {
        self.bytes_max = tx.draft.setting.limits.bytes;
        let has_begun = self.committed.steps > 0;
        self.is_restored = has_begun && self.epoch != tx.epoch();
        if self.is_restored {
            let (count, more) = (0, true);
            return Ok((Deleted { count, more }, None));
        }
        self.epoch = tx.epoch();
        let target = tx.row_of::<O>(key);
        tx.draft.cascade_portion(target, has_begun)
    }

    /// Takes the outcome of a portion. Returns the result if it was the last one.
    fn advance(
        &mut self,
        outcome: Result<Committed<CascadePortion>, TransactionError<DeleteError>>,
    ) -> Result<Option<Deleted>, BatchError<DeleteError>> {
        if let Err(TransactionError::Aborted(AbortReason::TooLarge { max, .. })) = outcome
            && max < self.bytes_max
        {
            // The log has now told its limit, so the next portion fits.
            return Ok(None);
        }
        let committed = self.committed;
        let done = outcome.map_err(|cause| BatchError { committed, cause })?;
        let (Deleted { count, more }, planned) = done.value;
        if count > 0 {
            self.committed.steps += count;
            self.committed.add_transaction(done.version);
        }
        match (planned, self.smallest_plan) {
            (Some(objects), Some(smallest)) if objects >= smallest => self.setbacks += 1,
            _ => self.smallest_plan = planned.or(self.smallest_plan),
        }
        let count = self.committed.steps;
        let is_last = !more || self.is_restored || self.setbacks == SETBACKS_MAX;
        Ok(is_last.then_some(Deleted { count, more }))
    }
}
