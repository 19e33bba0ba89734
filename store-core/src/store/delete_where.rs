//! Deletes all objects of a query, in short transactions that follow each other.
//!
//! A pass reads the query once from start to end. If another writer commits during a pass, an object may have appeared behind the place
//! that the pass had reached, so another pass follows.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use proposer::{AbortReason, Version};

use crate::commit::portion::{Deleted, Portion};
use crate::commit::sweep::Sweep;
use crate::commit::write::WriteTx;
use crate::engine::{Table, TableDef};
use crate::object::Object;
use crate::object::error::{DeleteError, TransactionError};
use crate::object::query::Query;
use crate::object::query::limited::Limited;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::store::Store;
use crate::store::batch::{BatchError, BatchReport};
use crate::view::cursor::{Cursor, Place};
use crate::view::read::Read as _;
use crate::wait::pending::Committed;

/// Index entries that one transaction reads at most. Reading them takes about as long as deleting a portion.
const STEPS_MAX: usize = 2_000;

impl<S: Schema> Store<S> {
    /// Deletes all objects of a query, however many and large they are. Other writers take their turns meanwhile.
    ///
    /// Each transaction deletes one [portion](WriteTx::delete_portion) and reads at most 2 000 index entries, and only one is in flight. So
    /// the deletion is not atomic: readers see it proceed, and watchers receive each object. The limit of the query applies to the total.
    ///
    /// An [*and*](Query::and) sorts an operand only if that fits into those entries, which holds up to about 1 000 objects. If its smallest
    /// operand is a larger range, it reads all entries of its first one.
    ///
    /// If others write meanwhile, the store reads the query again until it finds nothing. It gives up and sets [`more`](Deleted::more)
    /// if a pass finds more than half as many objects as the previous one, because then the others keep adding objects.
    ///
    /// # Errors
    /// If a rule refuses a deletion, or a transaction is not committed. Earlier portions stay deleted; the error counts their objects as
    /// [`steps`](BatchReport::steps). It is safe to call this again, unless the query has a limit.
    ///
    /// # Panics
    /// If the query uses an index that the table does not have.
    ///
    /// # Blocking
    /// Blocks until the log has committed the last portion.
    pub fn delete_where<O: Kind<S>>(
        &self,
        query: impl Into<Limited<O>>,
    ) -> Result<Deleted, BatchError<DeleteError>> {
        let mut deletion = Deletion::new(self.partial_view().tables().table::<O>(), query.into());
        loop {
            let outcome = self.update_mut(|tx| deletion.portion(tx));
            if let Some(deleted) = deletion.advance(outcome)? {
                return Ok(deleted);
            }
        }
    }

    /// Async version of [`Store::delete_where`]. It yields to the executor after each portion.
    ///
    /// # Errors
    /// Like [`Store::delete_where`].
    ///
    /// # Cancel safety
    /// Dropping the future ends the deletion after the current portion.
    pub async fn delete_where_async<O: Kind<S>>(
        &self,
        query: impl Into<Limited<O>>,
    ) -> Result<Deleted, BatchError<DeleteError>> {
        let mut deletion = Deletion::new(self.partial_view().tables().table::<O>(), query.into());
        loop {
            let outcome = self.update_mut_async(|tx| deletion.portion(tx)).await;
            if let Some(deleted) = deletion.advance(outcome)? {
                return Ok(deleted);
            }
            yield_now().await;
        }
    }

    /// For `store-service`: prepares to delete those objects of a query that can be deleted.
    #[doc(hidden)]
    #[must_use]
    pub fn sweep<O: Kind<S>>(&self, query: Query<O>) -> Sweep<O> {
        Sweep::new(&self.view().tables(), query)
    }
}

/// A deletion in progress. Only committed portions move it on, so a transaction can be retried.
struct Deletion<O: Object> {
    query: Query<O>,
    limit: usize,
    /// Prepared once and outside of the writer lock, because a query may have many operands.
    cursor: Cursor,
    /// The indexes that the cursor refers to by their positions.
    def: TableDef<O>,
    /// For each of them, whether the cursor relies on its having single keys.
    single_keys: Vec<bool>,
    place: Place,
    committed: BatchReport,
    pass: Pass,
    /// The number of objects that the previous pass has deleted.
    previous_count: usize,
    /// The log's limit, as far as the last portion knew it.
    bytes_max: usize,
}

#[derive(Default)]
struct Pass {
    count: usize,
    /// The version after the last portion.
    version: Option<Version>,
    /// Whether another writer has committed between two portions.
    is_interleaved: bool,
}

/// A portion, and the version that it would commit.
type Done = (Portion, Version);

impl<O: Object> Deletion<O> {
    fn new(table: &Table<O>, Limited { query, limit }: Limited<O>) -> Self {
        Self {
            cursor: Cursor::new(table, &query),
            def: table.def().clone(),
            single_keys: single_keys(table),
            query,
            limit,
            place: Place::default(),
            committed: BatchReport::default(),
            pass: Pass::default(),
            previous_count: usize::MAX,
            bytes_max: usize::MAX,
        }
    }

    fn portion<S: Schema>(&mut self, tx: &mut WriteTx<'_, S>) -> Result<Done, DeleteError>
    where
        O: Kind<S>,
    {
        let table = tx.tables().table::<O>();
        let indexes = table.def().indexes().iter().map(Arc::as_ptr);
        if !indexes.eq(self.def.indexes().iter().map(Arc::as_ptr)) {
            // An index was added or dropped.
            *self = Self {
                committed: self.committed,
                ..Self::new(table, self.query.clone().limit(self.limit))
            };
        } else if single_keys(table) != self.single_keys {
            self.cursor = Cursor::new(table, &self.query);
            self.single_keys = single_keys(table);
        }
        self.bytes_max = tx.draft.setting.limits.bytes;
        let limit = self.limit - self.committed.steps;
        let portion =
            tx.draft
                .delete_after(O::ORDINAL, &self.cursor, &self.place, limit, STEPS_MAX)?;
        Ok((portion, tx.version()))
    }

    /// Takes the outcome of a portion. Returns the result if it was the last one.
    fn advance(
        &mut self,
        outcome: Result<Committed<Done>, TransactionError<DeleteError>>,
    ) -> Result<Option<Deleted>, BatchError<DeleteError>> {
        if let Err(TransactionError::Aborted(AbortReason::TooLarge { max, .. })) = outcome
            && max < self.bytes_max
        {
            // The log has now told its limit, so the next portion fits.
            return Ok(None);
        }
        let Self {
            committed, pass, ..
        } = self;
        let Committed { value, version, .. } = outcome.map_err(|cause| BatchError {
            committed: *committed,
            cause,
        })?;
        let (Portion { count, rest }, own_version) = value;
        if count > 0 {
            committed.steps += count;
            committed.add_transaction(version);
        }
        pass.count += count;
        pass.is_interleaved |= pass.version.is_some_and(|last| last.next() != own_version);
        pass.version = Some(version);
        if let Some(rest) = rest {
            self.place = rest;
            return Ok(None);
        }
        let count = committed.steps;
        let more = pass.is_interleaved && pass.count > 0 && count < self.limit;
        if !more || pass.count > self.previous_count / 2 {
            return Ok(Some(Deleted { count, more }));
        }
        self.previous_count = std::mem::take(pass).count;
        self.place = Place::default();
        Ok(None)
    }
}

fn single_keys<O: Object>(table: &Table<O>) -> Vec<bool> {
    let indexes = 0..table.def().indexes().len();
    indexes
        .map(|at| table.view().has_single_keys(Some(at)))
        .collect()
}

/// Lets the other tasks of this thread run. A log in memory commits at once, so nothing else would.
pub(super) async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
