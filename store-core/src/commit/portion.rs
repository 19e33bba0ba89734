//! Deletes the objects of a query in portions that fit into one transaction.

use crate::commit::write::{CheckedDeletion, WriteTx};
use crate::object::error::DeleteError;
use crate::object::query::Query;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::view::cursor::{Cursor, Place};
use crate::view::read::Read as _;

/// The result of deleting by query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "objects may be left; check `more`, and if it is set, delete them in another transaction"]
pub struct Deleted {
    /// The number of objects that were deleted.
    pub count: usize,
    /// Whether the query may still find objects that it was meant to delete.
    pub more: bool,
}

/// The deletions of one transaction.
pub(crate) struct Portion {
    pub(crate) count: usize,
    /// Where the next portion begins; `None` at the end of the query.
    pub(crate) rest: Option<Place>,
}

impl<S: Schema> WriteTx<'_, S> {
    /// Deletes as many objects of a query as fit into this transaction, in the query's order. Says whether more are left.
    ///
    /// If so, commit, and call it again in the next transaction. [`Store::delete_where`](crate::Store::delete_where) does that.
    ///
    /// The portion ends when the whole transaction has [`batch_changes_max`](crate::StoreOptions::batch_changes_max) changes or 256 KiB.
    /// It ends earlier if the store or the log has lower limits, and leaves a quarter of the log's limit for further changes. The first
    /// deletion of a call may exceed the portion, so a call that reports more objects has always deleted at least one.
    ///
    /// The limit of the query applies to this call. Objects beyond it do not count as [`more`](Deleted::more).
    ///
    /// # Errors
    /// [`DeleteError::TransactionFull`] if the transaction has no room for even one deletion, or if an earlier call has stopped at the same
    /// object. So a loop around this method fails, instead of running for ever. Otherwise like [`WriteTx::delete`]. After an error, this
    /// call has deleted nothing.
    ///
    /// # Panics
    /// Like [`Read::find`](crate::Read::find).
    ///
    /// # Complexity
    /// Each call begins at the start of the query, and also reads the objects that a filter refuses. If those are many, use
    /// [`Store::delete_where`](crate::Store::delete_where), which reads them once and lets other writers in meanwhile.
    pub fn delete_portion<O: Kind<S>>(&mut self, query: Query<O>) -> Result<Deleted, DeleteError> {
        let def = self.tables().0.get::<O>().def();
        let cursor = Cursor::new(def, query.plan, query.reverse);
        let start = Place::default();
        let Portion { count, rest } =
            self.step(|tx| tx.delete_after(&cursor, &start, query.limit, usize::MAX))?;
        let more = rest.is_some();
        Ok(Deleted { count, more })
    }

    /// The former name of [`delete_portion`](Self::delete_portion).
    ///
    /// # Errors
    /// Those of `delete_portion`.
    #[deprecated(
        since = "0.2.5",
        note = "this deletes only a portion; use `Store::delete_where` for all objects, or `delete_portion` and check `more`"
    )]
    pub fn delete_where<O: Kind<S>>(&mut self, query: Query<O>) -> Result<Deleted, DeleteError> {
        self.delete_portion(query)
    }

    /// Deletes the next portion after a place: at most `limit` objects, in at most `steps_max` steps. An error does not undo deletions.
    #[inline(never)]
    pub(crate) fn delete_after<O: Kind<S>>(
        &mut self,
        cursor: &Cursor<O>,
        after: &Place,
        limit: usize,
        steps_max: usize,
    ) -> Result<Portion, DeleteError> {
        let before = self.tables().0.clone();
        let table = before.get::<O>();
        let (mut count, mut last) = (0, None);
        for (steps, step) in cursor.steps(table, after).enumerate() {
            if count == limit {
                break;
            }
            let deletion = step
                .object
                .map(|object| self.check_deletion::<O>(object.key()))
                .transpose()?;
            let fits = match &deletion {
                Some(next) => self.admit::<O>(next, count == 0)?,
                None => true,
            };
            if steps == steps_max || !fits {
                let rest = last.map_or_else(|| after.clone(), |last| cursor.place(table, &last));
                let rest = Some(rest);
                return Ok(Portion { count, rest });
            }
            if let Some(deletion) = deletion {
                self.apply_deletion::<O>(deletion);
                count += 1;
            }
            last = Some(step);
        }
        Ok(Portion { count, rest: None })
    }

    /// Returns whether a deletion belongs to the portion. The first one of a call does, or the call fails.
    fn admit<O: Kind<S>>(
        &mut self,
        deletion: &CheckedDeletion<S>,
        is_first: bool,
    ) -> Result<bool, DeleteError> {
        let (limits, changes) = (self.limits(), self.changes().len());
        let bytes = self.bytes().saturating_add(deletion.bytes);
        // If an object is too large even alone, the log refuses it and says so.
        if changes == 0 || changes < limits.portion_changes && bytes <= limits.portion_bytes {
            return Ok(true);
        }
        let object = (O::ORDINAL, deletion.slot);
        if !is_first {
            self.portion_ends.push(object);
            return Ok(false);
        }
        // Another query still makes progress, so that a cascade over several tables works in portions.
        if changes < limits.changes && bytes <= limits.bytes && !self.portion_ends.contains(&object)
        {
            return Ok(true);
        }
        Err(DeleteError::TransactionFull { table: O::TABLE })
    }
}
