//! Deletes an object with its whole cascade, in one transaction. A refusal by a reference or a rule always comes before the size.

use crate::commit::draft::{Draft, Size};
use crate::commit::write::WriteTx;
use crate::object::error::RuleError;
use crate::schema::cascade::Cascade;
use crate::schema::event::Event;
use crate::schema::kind::Checked;
use crate::schema::links::Links;
use crate::schema::records::{Body, Records};
use crate::schema::row::{Group, Row};
use crate::schema::tables::Tables;
use crate::schema::{Schema, read_back};

/// Why objects were not deleted.
pub(super) enum Obstacle {
    Refused(RuleError),
    /// They would not fit into a transaction of their own.
    TooLarge,
    /// They do not fit beside the earlier changes.
    NoRoom,
}

impl<S: Schema> WriteTx<'_, S> {
    /// For `store-service`: runs `write` as a step. If its changes exceed the limits, but would fit without their largest cascade, runs it
    /// once more, and reports that cascade as too large.
    ///
    /// # Errors
    /// Returns the error of `write`.
    #[doc(hidden)]
    pub fn fit_cascades<T, E>(
        &mut self,
        mut write: impl FnMut(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut lowered = self.draft.setting.limits;
        let first = self.step(|tx| {
            let value = write(tx).map_err(Some)?;
            let (size, largest) = (tx.draft.size(), tx.draft.largest_cascade);
            let changes = size.changes.saturating_sub(tx.draft.setting.limits.changes);
            let bytes = size.bytes.saturating_sub(tx.draft.setting.limits.bytes);
            if (changes, bytes) == (0, 0) || changes > largest.changes || bytes > largest.bytes {
                return Ok(value);
            }
            lowered.cascade_changes = largest.changes - changes;
            lowered.cascade_bytes = largest.bytes - bytes;
            Err(None)
        });
        first.or_else(|error| {
            self.draft.setting.limits = lowered;
            error.map_or_else(|| self.step(write), Err)
        })
    }
}

impl Draft {
    /// Deletes an object with its cascade, if the size of the transaction then `fits`. Returns whether it does.
    pub(super) fn delete_if(
        &mut self,
        target: Row,
        fits: &dyn Fn(Size) -> bool,
    ) -> Result<bool, RuleError> {
        if let Some(links) = self.setting.links
            && let Some(fits) = self.delete_whole_cascade(links, target, fits)?
        {
            return Ok(fits);
        }
        let (change, body) = deletion(&self.tables, target, &mut self.records)?;
        if !fits(self.size_with(&change, &body)) {
            return Ok(false);
        }
        self.delete(target, change, body);
        Ok(true)
    }

    /// Like [`Draft::delete_if`], but returns `None` if the object has no cascade.
    fn delete_whole_cascade(
        &mut self,
        links: &Links,
        target: Row,
        fits: &dyn Fn(Size) -> bool,
    ) -> Result<Option<bool>, RuleError> {
        if links.to(target).next().is_none() {
            return Ok(None);
        }
        let cascade = self.cascade_of(links, target)?;
        let Some(first) = &cascade.first else {
            return Ok(None);
        };
        let groups = cascade.groups();
        let rows: Vec<_> = groups.iter().flatten().copied().collect();
        match self.delete_all(&rows, fits) {
            Ok(()) => Ok(Some(true)),
            Err(Obstacle::NoRoom) => Ok(Some(false)),
            Err(Obstacle::Refused(error)) => Err(error),
            Err(Obstacle::TooLarge) => {
                self.check_groups(&groups)?;
                self.has_met_too_large = true;
                Err(RuleError::new(first.too_large(&self.tables)))
            }
        }
    }

    /// Returns the cascade of an object, unless an object that would stay refers to it.
    pub(super) fn cascade_of(&self, links: &Links, target: Row) -> Result<Cascade, RuleError> {
        let cascade = Cascade::of(links, &self.tables, vec![target]);
        match &cascade.hold {
            Some(hold) => Err(RuleError::new(hold.in_use(&self.tables))),
            None => Ok(cascade),
        }
    }

    /// Checks the rules, by deleting all groups from a copy of the tables. Returns a group that is too large for a transaction, if any.
    pub(super) fn check_groups<'g>(
        &self,
        groups: &'g [Group],
    ) -> Result<Option<&'g Group>, RuleError> {
        let (mut tables, mut too_large) = (self.tables.clone(), None);
        for group in groups {
            let mut bytes = 0;
            for row in group {
                let (change, body) = deletion(&tables, *row, &mut Records::default())?;
                tables.any_mut(row.ordinal).remove_from(row.slot);
                bytes += body.change_len(change.object().kind());
            }
            let is_too_large = group.len() > 1 && bytes > self.setting.limits.cascade_bytes;
            if is_too_large || group.len() > self.setting.limits.cascade_changes {
                too_large = Some(group);
            }
        }
        Ok(too_large)
    }

    /// Deletes all of these objects or none. Ignores references.
    pub(super) fn delete_all(
        &mut self,
        rows: &[Row],
        fits: &dyn Fn(Size) -> bool,
    ) -> Result<(), Obstacle> {
        // They are too large only if they do not fit alone, so that a batch can move any others to its next transaction.
        if rows.len() > self.setting.limits.cascade_changes {
            return Err(Obstacle::TooLarge);
        }
        let (before, bytes_max) = (self.bytes, self.setting.limits.cascade_bytes);
        let delete = |tx: &mut Self, row: &Row| {
            let staged = deletion(&tx.tables, *row, &mut tx.records);
            let (change, body) = staged.map_err(Obstacle::Refused)?;
            let size = tx.size_with(&change, &body);
            // One object is exempt from the log's limit.
            if rows.len() > 1 && size.bytes - before > bytes_max {
                return Err(Obstacle::TooLarge);
            }
            // Stop early, because the next portion does the same work again.
            if !fits(size) {
                return Err(Obstacle::NoRoom);
            }
            tx.delete(*row, change, body);
            Ok(())
        };
        // A step would copy the pages of its object again.
        if let [only] = rows {
            return delete(self, only);
        }
        self.step(|tx| rows.iter().try_for_each(|row| delete(tx, row)))?;
        let largest = &mut self.largest_cascade;
        largest.changes = largest.changes.max(rows.len());
        largest.bytes = largest.bytes.max(self.bytes - before);
        Ok(())
    }

    /// Returns the size that the transaction would have with another change.
    fn size_with(&self, change: &Event, body: &Body) -> Size {
        let bytes = body.change_len(change.object().kind());
        Size {
            changes: self.changes.len() + 1,
            bytes: self.bytes.saturating_add(bytes),
        }
    }

    /// Carries out the result of [`deletion`].
    fn delete(&mut self, row: Row, change: Event, body: Body) {
        self.tables.any_mut(row.ordinal).remove_from(row.slot);
        if body.residue.is_some() {
            self.tables.track(row.slot, Some(change.object()), None);
        }
        self.record(change, body);
    }
}

/// Checks the rules for the deletion of an object, and stages its record. Ignores references.
fn deletion(tables: &Tables, row: Row, records: &mut Records) -> Result<(Event, Body), RuleError> {
    let object = tables.object(row);
    (object.kind().check_rules)(&Checked::Delete(&object), tables)?;
    let body = read_back::stored(&object, tables.residue(row.slot, &object), records)?;
    Ok((Event::Deleted(object), body))
}
