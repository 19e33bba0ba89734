//! A batch with one step for each item of a list, in which a failed item does not stop the others.
//!
//! Invariant: a committed item is never applied again, and each other item is in the error.

use std::fmt;

use proposer::AbortReason;

use crate::commit::write::WriteTx;
use crate::object::error::TransactionError;
use crate::schema::Schema;
use crate::schema::changes::exempt_len;
use crate::store::Store;

/// Items in flight at most. Enough to keep the log busy; more would only take memory, and make other writers wait behind them.
const ITEMS_IN_FLIGHT_MAX: usize = 4_000;

/// Why [`Store::batch_each`] has not committed all items.
#[derive(Debug)]
pub enum EachError<E> {
    /// These items have failed, and all others are committed. The list is in the order of the items, and never empty.
    Items(Vec<FailedItem<E>>),
    /// A transaction was not committed, so the call has stopped.
    #[non_exhaustive]
    Stopped {
        /// The index from which to continue. After [`TransactionError::Unknown`], some items from there on may be committed.
        next: usize,
        /// The items before `next` that have failed. The others before it are committed.
        failed: Vec<FailedItem<E>>,
        /// The failure of the transaction.
        cause: TransactionError<!>,
    },
}

type Results<T, E> = Vec<Result<T, ItemError<E>>>;

/// Why [`Store::batch_map`] has stopped.
#[derive(Debug, thiserror::Error)]
#[error("the batch has stopped at the item with index {}: {cause}", results.len())]
#[non_exhaustive]
pub struct MapError<T, E> {
    /// The results of the first items. After [`TransactionError::Unknown`], some further items may be committed.
    pub results: Vec<Result<T, ItemError<E>>>,
    /// The failure of the transaction.
    pub cause: TransactionError<!>,
}

/// An item whose changes were undone.
#[derive(Debug, PartialEq, Eq)]
pub struct FailedItem<E> {
    /// Its index in the list.
    pub index: usize,
    /// Why it has failed.
    pub error: ItemError<E>,
}

/// Why an item has failed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ItemError<E> {
    /// The closure has returned this error.
    #[error("{0}")]
    Rejected(E),
    /// Its changes do not fit into one transaction, or it has failed after a
    /// [`CascadeTooLarge`](crate::ReferenceError::CascadeTooLarge).
    #[error("its changes are too large for one transaction")]
    TooLarge,
}

impl<E: fmt::Display> fmt::Display for EachError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Items(failed) => {
                write!(
                    f,
                    "{} of the items failed, and the others are committed",
                    failed.len()
                )?;
                failed
                    .first()
                    .map_or(Ok(()), |FailedItem { index, error }| {
                        write!(f, "; the first has index {index}: {error}")
                    })
            }
            Self::Stopped { next, cause, .. } => write!(
                f,
                "the batch has stopped at the item with index {next}: {cause}"
            ),
        }
    }
}

impl<E: fmt::Debug + fmt::Display> std::error::Error for EachError<E> {}

impl<S: Schema> Store<S> {
    /// Applies each item in an atomic step of its own, in as few transactions as the limits allow. Returns when all items are committed.
    ///
    /// Prefer it to [`Store::batch`] if one bad item must not stop the others: if `apply` returns an error, its changes are undone, and
    /// the other items still commit. Like the closure of [`Store::update`], `apply` may run several times for one commit.
    /// [`Store::batch_map`] returns a value for each item.
    ///
    /// # Errors
    /// If any item fails, with each such item and its error. Also if a transaction is not committed; earlier ones stay committed.
    ///
    /// # Blocking
    /// Like [`Store::batch`].
    pub fn batch_each<I, E>(
        &self,
        items: &[I],
        apply: impl Fn(&mut WriteTx<'_, S>, &I) -> Result<(), E>,
    ) -> Result<(), EachError<E>> {
        let (results, cause) = match self.batch_map(items, apply) {
            Ok(results) => (results, None),
            Err(MapError { results, cause }) => (results, Some(cause)),
        };
        let next = results.len();
        let errors = results.into_iter().map(Result::err).enumerate();
        let failed = Vec::from_iter(errors.filter_map(|(index, error)| {
            Some(FailedItem {
                index,
                error: error?,
            })
        }));
        match cause {
            Some(cause) => Err(EachError::Stopped {
                next,
                failed,
                cause,
            }),
            None if failed.is_empty() => Ok(()),
            None => Err(EachError::Items(failed)),
        }
    }

    /// Like [`Store::batch_each`], but returns the result of each item, in their order. An item with a value is committed.
    ///
    /// # Errors
    /// If a transaction is not committed. Earlier ones stay committed.
    ///
    /// # Blocking
    /// Like [`Store::batch`].
    pub fn batch_map<I, T, E>(
        &self,
        items: &[I],
        apply: impl Fn(&mut WriteTx<'_, S>, &I) -> Result<T, E>,
    ) -> Result<Results<T, E>, MapError<T, E>> {
        let mut results = Vec::with_capacity(items.len());
        let mut refused_above = usize::MAX;
        let mut may_exempt = true;
        while results.len() < items.len() {
            let first = results.len();
            let result = self.batch(|batch| {
                for item in items[first..].iter().take(ITEMS_IN_FLIGHT_MAX) {
                    results
                        .push(batch.step(|tx| within_limit(tx, may_exempt, |tx| apply(tx, item))));
                }
                Ok(())
            });
            let Err(error) = result else {
                continue;
            };
            // An item after the last committed one may have failed because of changes that are now lost.
            let applied = (first..results.len()).filter(|at| results[*at].is_ok());
            let last_committed = applied.take(error.committed.steps).last();
            results.truncate(last_committed.map_or(first, |last| last + 1));
            match error.cause {
                // The log has now told its limit, so the next transactions fit.
                TransactionError::Aborted(AbortReason::TooLarge { max, .. })
                    if max < refused_above =>
                {
                    refused_above = max;
                }
                // The log counts all bytes.
                TransactionError::Aborted(AbortReason::TooLarge { .. }) if may_exempt => {
                    may_exempt = false;
                }
                cause => return Err(MapError { results, cause }),
            }
        }
        Ok(results)
    }
}

/// Applies an item, and fails if its changes alone exceed the limits of a transaction.
fn within_limit<S: Schema, T, E>(
    tx: &mut WriteTx<'_, S>,
    may_exempt: bool,
    apply: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
) -> Result<T, ItemError<E>> {
    let bytes_before = tx.bytes();
    let changes_before = tx.changes().len();
    tx.draft.has_met_too_large = false;
    let applied = apply(tx);
    let excess = (tx.bytes() - bytes_before).saturating_sub(tx.draft.setting.limits.bytes);
    let has_too_many = tx.changes().len() - changes_before > tx.draft.setting.limits.changes;
    match applied {
        Ok(_) if has_too_many => Err(ItemError::TooLarge),
        Ok(value) if excess == 0 => Ok(value),
        Ok(value) if may_exempt && excess <= exempt_len(&tx.changes()[changes_before..]) => {
            Ok(value)
        }
        Err(error) if !tx.draft.has_met_too_large => Err(ItemError::Rejected(error)),
        _ => Err(ItemError::TooLarge),
    }
}
