//! Replaces records that are not their objects' own encodings: an update carries their unknown fields along, and a rewrite renews them.

use std::sync::Arc;

use proposer::Version;

use crate::commit::draft::Draft;
use crate::object::error::{RuleError, UpdateError};
use crate::object::meta::Meta;
use crate::object::purpose;
use crate::schema::codec::Record;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::merge::merge;
use crate::schema::read_back;
use crate::schema::records::Body;
use crate::schema::residue::Residue;
use crate::schema::row::Row;
use crate::schema::tables::Tables;

impl Draft {
    /// Like [`Draft::replace`], in a table that has residues.
    #[inline(never)]
    pub(super) fn replace_record(
        &mut self,
        slot: u32,
        mut new: DynObject,
        mut body: Body,
        given: Option<Version>,
    ) -> Result<&DynObject, UpdateError> {
        let ordinal = new.ordinal();
        let old = self.tables.object(Row { ordinal, slot });
        let misfitting = self
            .tables
            .residue(slot, &old)
            .filter(|it| !it.misfits().is_empty())
            .cloned();
        // The table reports an outdated version, which a retry may cure.
        let is_outdated = given.is_some_and(|given| given != old.meta().version);
        if let Some(residue) = misfitting.as_ref().filter(|_| !is_outdated) {
            (new, body) = self.carry_over(&old, residue, new, body)?;
        }
        self.tables
            .any_mut(ordinal)
            .replace_in(Some(slot), &new, given)?;
        self.tables
            .track(slot, Some(&old), Some((&new, body.residue.clone())));
        if let Some(residue) = &misfitting {
            self.list_leftovers(&old, residue);
        }
        let old = Some(old);
        Ok(self.record_write(Event::Updated { old, new }, body))
    }

    /// Returns the new object and its record, with the unknown fields of the old one.
    fn carry_over(
        &self,
        old: &DynObject,
        residue: &Residue,
        new: DynObject,
        mut body: Body,
    ) -> Result<(DynObject, Body), RuleError> {
        let merged = merge(old, residue, &new, self.tables.builds.as_deref());
        let Some(merged) =
            merged.map_err(|cause| read_back::refusal(old, "cannot be updated", cause))?
        else {
            body.residue = Residue::with_stowed(&new, None);
            return Ok((new, body));
        };
        let record = Record::new(new.kind(), &merged.record);
        Ok((
            merged.decoded.object,
            Body::reproduced(record, merged.decoded.residue),
        ))
    }

    /// Lists the leftovers that only this member had, because all members get them now.
    fn list_leftovers(&mut self, old: &DynObject, residue: &Residue) {
        let (Some(builds), kind) = (&mut self.tables.builds, old.kind()) else {
            return;
        };
        for misfit in residue.unknown_fields() {
            if builds.legacy.excuses(old, misfit) && !builds.legacy.lists(kind, misfit) {
                Arc::make_mut(builds).legacy.add(kind, misfit);
            }
        }
    }

    /// Writes an object as this release encodes it, unless its record is that already. Only its version changes.
    pub(crate) fn rewrite(&mut self, row: Row) -> Result<(), UpdateError> {
        let old = self.tables.object(row);
        let Some(renewed) = renewed(&self.tables, row.slot, &old) else {
            return Ok(());
        };
        let meta = Meta {
            version: self.setting.version,
            ..old.meta()
        };
        let new = Record::new(old.kind(), &renewed)
            .decode()
            .and_then(|it| it.with_meta(meta));
        let mut new =
            new.map_err(|cause| read_back::refusal(&old, "cannot be rewritten", cause))?;
        let body = read_back::written(&mut new, &mut self.records)?;
        self.replace(Some(row.slot), new, body, None).map(drop)
    }
}

/// Returns the encoding of an object with each stowed value as this release would stow it. `None` if that is its record.
pub(crate) fn renewed(tables: &Tables, slot: u32, object: &DynObject) -> Option<Vec<u8>> {
    let mut renewed = Vec::new();
    // A stowed value that cannot be read keeps its bytes.
    let has_changed = purpose::renewing(|| object.erased().encode(&mut renewed)).unwrap_or(true);
    (has_changed || tables.residue(slot, object).is_some()).then_some(renewed)
}
