//! Writes steps that were planned on an earlier state, so that some may no longer apply.

use store_core::{EachError, ItemError, Schema, Store, TransactionError, WriteTx};

/// Like [`Store::batch_each`], but skips the steps that `apply` rejects. Returns the steps that are too large for the log.
pub(crate) fn write_what_applies<'i, S: Schema, I, E>(
    store: &Store<S>,
    steps: &'i [I],
    apply: impl FnMut(&mut WriteTx<'_, S>, &I) -> Result<(), E>,
) -> Result<Vec<&'i I>, TransactionError<!>> {
    let failed = match store.batch_each(steps, apply) {
        Ok(()) => return Ok(Vec::new()),
        Err(EachError::Items(failed)) => failed,
        Err(EachError::Stopped { cause, .. }) => return Err(cause),
    };
    let too_large = failed
        .iter()
        .filter(|step| matches!(step.error, ItemError::TooLarge));
    Ok(too_large.map(|step| &steps[step.index]).collect())
}
