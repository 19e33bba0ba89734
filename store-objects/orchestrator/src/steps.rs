//! Writes steps that were planned on an earlier state, so that some may no longer apply.

use store_core::{EachError, FailedItem, Schema, Store, TransactionError, WriteTx};

/// Like [`Store::batch_each`], but skips the steps that `apply` rejects, or that are too large for the log. Returns those.
pub(crate) fn write_what_applies<S: Schema, I, E>(
    store: &Store<S>,
    steps: &[I],
    apply: impl Fn(&mut WriteTx<'_, S>, &I) -> Result<(), E>,
) -> Result<Vec<FailedItem<E>>, TransactionError<!>> {
    match store.batch_each(steps, apply) {
        Ok(()) => Ok(Vec::new()),
        Err(EachError::Items(failed)) => Ok(failed),
        Err(EachError::Stopped { cause, .. }) => Err(cause),
    }
}
