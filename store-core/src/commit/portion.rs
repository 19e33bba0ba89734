//! Deletes the objects of a query in portions that fit into one transaction.

use crate::commit::draft::{Draft, Size};
use crate::commit::write::WriteTx;
use crate::object::error::DeleteError;
use crate::object::query::limited::Limited;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::schema::row::Row;
use crate::view::cursor::{Cursor, Place};
use crate::view::read::Read as _;

/// The result of deleting in portions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "objects may be left; check `more`, and if it is set, delete them in another transaction"]
pub struct Deleted {
    /// The number of deleted objects. For a query, those that a [cascade](crate::plumbing::References) has deleted with them do not count.
    pub count: usize,
    /// Whether objects may be left that the call was meant to delete.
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
    /// deletion of a call may exceed the portion, so a call that reports more objects has always deleted at least one. An object and its
    /// [cascade](crate::plumbing::References) are always in the same portion.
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
    pub fn delete_portion<O: Kind<S>>(
        &mut self,
        query: impl Into<Limited<O>>,
    ) -> Result<Deleted, DeleteError> {
        let Limited { query, limit } = query.into();
        let cursor = Cursor::new(self.tables().table::<O>(), &query);
        self.draft.delete_portion(O::ORDINAL, &cursor, limit)
    }
}

impl Draft {
    fn delete_portion(
        &mut self,
        ordinal: usize,
        cursor: &Cursor,
        limit: usize,
    ) -> Result<Deleted, DeleteError> {
        let start = Place::default();
        let Portion { count, rest } =
            self.step(|tx| tx.delete_after(ordinal, cursor, &start, limit, usize::MAX))?;
        let more = rest.is_some();
        Ok(Deleted { count, more })
    }

    /// Deletes the next portion after a place: at most `limit` objects, in at most `steps_max` steps. An error does not undo deletions.
    pub(crate) fn delete_after(
        &mut self,
        ordinal: usize,
        cursor: &Cursor,
        after: &Place,
        limit: usize,
        steps_max: usize,
    ) -> Result<Portion, DeleteError> {
        let before = self.tables.clone();
        let (table, view) = (before.any(ordinal), before.any(ordinal).view());
        let (mut count, mut last, mut pass) = (0, None, cursor.pass());
        pass.entries_max = steps_max;
        for step in cursor.steps(&view, &mut pass, after) {
            if count == limit {
                break;
            }
            // A cascade may have deleted the object already.
            let now = self.tables.any(ordinal);
            let slot = step.slot.and_then(|slot| now.slot_of(&table.object(slot)));
            let fits = match slot {
                _ if step.is_beyond_limit => false,
                Some(slot) => self.delete_in_portion(Row { ordinal, slot }, count == 0)?,
                None => true,
            };
            if !fits {
                let rest = last.map_or_else(|| after.clone(), |last| cursor.place(&view, &last));
                let rest = Some(rest);
                return Ok(Portion { count, rest });
            }
            count += usize::from(slot.is_some());
            last = Some(step);
        }
        Ok(Portion { count, rest: None })
    }

    /// Deletes an object, and returns true, if it belongs to the portion. The first one of a call does, or the call fails.
    pub(super) fn delete_in_portion(
        &mut self,
        object: Row,
        is_first: bool,
    ) -> Result<bool, DeleteError> {
        let (is_alone, fits) = (
            self.changes.is_empty(),
            self.room_in_portion(object, is_first),
        );
        if self.delete_if(object, &|size| is_alone || fits(size))? {
            return Ok(true);
        }
        self.end_portion(object, is_first).map(|()| false)
    }

    /// Returns a test of whether the transaction may grow to a size for the deletion of an object.
    pub(super) fn room_in_portion(
        &self,
        object: Row,
        is_first: bool,
    ) -> impl Fn(Size) -> bool + use<> {
        let limits = self.setting.limits;
        // Another call still makes progress, so that deletions in several tables work in portions.
        let may_exceed = is_first && !self.portion_ends.contains(&object);
        // One object is exempt from the log's limit.
        let is_alone = self.changes.is_empty();
        move |Size { changes, bytes }| {
            is_alone && changes == 1
                || changes <= limits.portion_changes && bytes <= limits.portion_bytes
                || may_exceed && changes <= limits.changes && bytes <= limits.bytes
        }
    }

    /// Ends a portion before an object. Fails if it is the first of its call.
    pub(super) fn end_portion(&mut self, object: Row, is_first: bool) -> Result<(), DeleteError> {
        if is_first {
            let table = self.tables.any(object.ordinal).name();
            return Err(DeleteError::TransactionFull { table });
        }
        self.portion_ends.push(object);
        Ok(())
    }
}
