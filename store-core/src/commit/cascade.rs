//! Deletes an object with its whole cascade, in one transaction. A refusal by a reference or a rule always comes before the size.

use crate::commit::integrity::{self, Integrity, Obstacle};
use crate::commit::write::{Size, WriteTx};
use crate::object::error::RuleError;
use crate::schema::Schema;
use crate::schema::cascade::Cascade;
use crate::schema::row::{Group, Row};

impl<S: Schema> WriteTx<'_, S> {
    /// For `store-service`: runs `write` as a step. If its changes exceed the limits, but would fit without their largest cascade, runs it
    /// once more, and reports that cascade as too large.
    ///
    /// # Errors
    /// Returns the error of `write`.
    #[doc(hidden)]
    pub fn fit_cascades<T, E>(
        &mut self,
        mut write: impl FnMut(&mut Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut lowered = self.limits;
        let first = self.step(|tx| {
            let value = write(tx).map_err(Some)?;
            let (size, largest) = (tx.size(), tx.largest_cascade);
            let changes = size.changes.saturating_sub(tx.limits.changes);
            let bytes = size.bytes.saturating_sub(tx.limits.bytes);
            if (changes, bytes) == (0, 0) || changes > largest.changes || bytes > largest.bytes {
                return Ok(value);
            }
            lowered.cascade_changes = largest.changes - changes;
            lowered.cascade_bytes = largest.bytes - bytes;
            Err(None)
        });
        first.or_else(|error| {
            self.limits = lowered;
            error.map_or_else(|| self.step(write), Err)
        })
    }

    /// Deletes an object with its cascade, if the size of the transaction then `fits`. Returns whether it does, or `None` if the object has
    /// no cascade.
    pub(super) fn delete_whole_cascade(
        &mut self,
        integrity: &Integrity,
        target: Row,
        fits: &dyn Fn(Size) -> bool,
    ) -> Result<Option<bool>, RuleError> {
        if integrity.links.to(target).next().is_none() {
            return Ok(None);
        }
        let cascade = self.cascade_of(integrity, target)?;
        let Some(first) = &cascade.first else {
            return Ok(None);
        };
        let groups = cascade.groups();
        let rows: Vec<_> = groups.iter().flatten().copied().collect();
        match self.delete_all(integrity, &rows, fits) {
            Ok(()) => Ok(Some(true)),
            Err(Obstacle::NoRoom) => Ok(Some(false)),
            Err(Obstacle::Refused(error)) => Err(error),
            Err(Obstacle::TooLarge) => {
                self.check_groups(integrity, &groups)?;
                self.has_met_too_large = true;
                Err(RuleError::new(first.too_large(&self.tables)))
            }
        }
    }

    /// Returns the cascade of an object, unless an object that would stay refers to it.
    pub(super) fn cascade_of(
        &self,
        integrity: &Integrity,
        target: Row,
    ) -> Result<Cascade, RuleError> {
        let cascade = Cascade::of(&integrity.links, &self.tables, vec![target]);
        match &cascade.hold {
            Some(hold) => Err(RuleError::new(hold.in_use(&self.tables))),
            None => Ok(cascade),
        }
    }

    /// Checks the rules, by deleting all groups from a copy of the tables. Returns a group that is too large for a transaction, if any.
    pub(super) fn check_groups<'g>(
        &self,
        integrity: &Integrity,
        groups: &'g [Group],
    ) -> Result<Option<&'g Group>, RuleError> {
        let (mut tables, mut too_large) = (self.tables.clone(), None);
        for group in groups {
            let mut bytes = 0;
            for row in group {
                match integrity.remove_any(&mut tables, *row, &|_| Ok(())) {
                    Ok((_, size)) => bytes += size,
                    Err(Obstacle::Refused(error)) => return Err(error),
                    Err(_) => unreachable!("every size is admitted"),
                }
            }
            let is_too_large = group.len() > 1 && bytes > self.limits.cascade_bytes;
            if is_too_large || group.len() > self.limits.cascade_changes {
                too_large = Some(group);
            }
        }
        Ok(too_large)
    }

    /// Deletes all of these objects or none. Ignores references.
    pub(super) fn delete_all(
        &mut self,
        integrity: &Integrity,
        rows: &[Row],
        fits: &dyn Fn(Size) -> bool,
    ) -> Result<(), Obstacle> {
        // They are too large only if they do not fit alone, so that a batch can move any others to its next transaction.
        if rows.len() > self.limits.cascade_changes {
            return Err(Obstacle::TooLarge);
        }
        let (before, bytes_max) = (self.bytes(), self.limits.cascade_bytes);
        let delete = |tx: &mut Self, row: &Row| {
            let size = tx.size();
            let admit = |bytes: usize| {
                let (changes, bytes) = (size.changes + 1, size.bytes + bytes);
                // One object is exempt from the log's limit.
                if rows.len() > 1 && bytes - before > bytes_max {
                    return Err(Obstacle::TooLarge);
                }
                // Stop early, because the next portion does the same work again.
                fits(Size { changes, bytes })
                    .then_some(())
                    .ok_or(Obstacle::NoRoom)
            };
            tx.bytes += if row.ordinal < S::kinds().len() {
                let (change, bytes) = integrity::remove(&mut tx.tables, *row, &admit)?;
                tx.changes.push(change);
                bytes
            } else {
                let (change, bytes) = integrity.remove_any(&mut tx.tables, *row, &admit)?;
                tx.cascaded.push((tx.changes.len(), change));
                bytes
            };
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
}
