//! What a state knows about the records of its objects: their [residues](crate::schema::residue), and those of retired tables.

use proposer::Version;

use super::Tables;
use crate::engine::Share;
use crate::schema::dyn_object::DynObject;
use crate::schema::framing::Action;
use crate::schema::kind_def::KindDef;
use crate::schema::residue::Residue;
use crate::schema::residues::{Occupant, Residues};

fn occupant(slot: u32, object: &DynObject) -> Occupant {
    let version = object.meta().version;
    Occupant { slot, version }
}

impl Tables {
    #[inline]
    fn residues(&self, ordinal: usize) -> &Residues {
        &self.list.get(ordinal).residues
    }

    #[inline]
    pub(crate) fn has_residues(&self, ordinal: usize) -> bool {
        !self.residues(ordinal).is_empty()
    }

    /// Returns the number of a table's records that have an earlier format.
    pub(crate) fn older_records(&self, ordinal: usize) -> usize {
        self.residues(ordinal).older()
    }

    /// Returns the residue of the object in a slot.
    #[inline]
    pub(crate) fn residue(&self, slot: u32, object: &DynObject) -> Option<&Residue> {
        let residues = self.residues(object.ordinal());
        if residues.is_empty() {
            return None;
        }
        residues.get(occupant(slot, object))
    }

    /// Like [`Tables::residue`], for an object of these tables whose slot is not known.
    pub(crate) fn residue_of(&self, object: &DynObject) -> Option<&Residue> {
        let ordinal = Some(object.ordinal()).filter(|it| self.has_residues(*it))?;
        self.residue(self.any(ordinal).slot_of(object)?, object)
    }

    /// Keeps the residues in step with a change of a slot. A table without residues needs this only for a new object with one.
    pub(crate) fn track(
        &mut self,
        slot: u32,
        old: Option<&DynObject>,
        new: Option<(&DynObject, Option<Residue>)>,
    ) {
        if let Some(old) = old {
            let residues = &mut self.cached_mut(old.ordinal()).residues;
            residues.leave(occupant(slot, old), old.kind().format);
        }
        if let Some((new, residue)) = new {
            let residues = &mut self.cached_mut(new.ordinal()).residues;
            residues.enter(occupant(slot, new), residue, new.kind().format);
        }
    }

    /// Gives an object of newly filled tables its residue. `position` is its place among the objects of its table.
    pub(crate) fn attach(
        &mut self,
        position: usize,
        object: &DynObject,
        (version, residue): (Version, Residue),
    ) {
        let table = self.any(object.ordinal());
        // A checkpoint has the order of the slots, unless the order of the keys has changed.
        let guess = u32::try_from(position).ok();
        let guess = guess.filter(|slot| table.address(*slot) == Some(object.address()));
        let slot = guess.or_else(|| table.slot_of(object));
        let slot = slot.expect("the table has the object");
        let residues = &mut self.cached_mut(object.ordinal()).residues;
        residues.enter(
            Occupant { slot, version },
            Some(residue),
            object.kind().format,
        );
    }

    /// Visits the kind, the slot and the residue of each object that has misfits.
    pub(crate) fn visit_misfits(&self, visit: &mut dyn FnMut(&'static KindDef, u32, &Residue)) {
        for kind in self.kinds {
            let residues = self.residues(kind.ordinal);
            residues.visit_misfits(&mut |slot, residue| visit(kind, slot, residue));
        }
    }

    /// Visits each object of a table that has a residue.
    pub(crate) fn visit_residues(
        &self,
        ordinal: usize,
        visit: &mut dyn FnMut(&DynObject, &Residue),
    ) {
        if self.has_residues(ordinal) {
            self.any(ordinal).scan(Share::ALL, &mut |slot, object| {
                self.residue(slot, &object).inspect(|it| visit(&object, it));
            });
        }
    }

    /// Counts a change of a retired table.
    pub(crate) fn count_retired(&mut self, action: Action, table: &'static str) {
        let known = self.retired.iter().position(|(name, _)| *name == table);
        let at = known.unwrap_or_else(|| {
            self.retired.push((table, 0));
            self.retired.len() - 1
        });
        let (_, objects) = &mut self.retired[at];
        match action {
            Action::Create => *objects += 1,
            Action::Update => {}
            // A checkpoint of this program has left the object out.
            Action::Delete => *objects = objects.saturating_sub(1),
        }
    }
}
