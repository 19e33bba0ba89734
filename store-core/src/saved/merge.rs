//! Merges a saved state with the *base*, which it will replace. Both are in key order, so the next object of the base usually has the next
//! record, which then needs no decoding. A table in which few objects differ begins as that of the base, and shares its indexes.
//!
//! The order is only a guess: the result is the same for records in any order.

use std::collections::VecDeque;

use proposer::{DecodeError, Version};

use crate::engine::read_ahead::Part;
use crate::object::caught::{caught, indexing};
use crate::object::key::key_range::KeyRange;
use crate::schema::codec::Record;
use crate::schema::decoded::Decoded;
use crate::schema::dyn_object::DynObject;
use crate::schema::residue::Residue;
use crate::schema::tables::Tables;

/// The number of objects that the processor loads at once.
const READ_AHEAD: usize = 16;
/// Building a table takes as long as one insert or removal for this many of its objects.
const OBJECTS_PER_CHANGE: usize = 8;
/// So many inserts and removals are worthwhile in any table.
const FEW_CHANGES: usize = 16;

/// A place in a table of the base.
#[derive(Default)]
pub(super) struct Cursor<'a> {
    /// The next objects, with their slots.
    next: VecDeque<(u32, DynObject)>,
    /// The ordinal of the table, and the slots after `next`.
    rest: Option<(usize, Box<dyn Iterator<Item = u32> + 'a>)>,
}

impl<'a> Cursor<'a> {
    /// Returns the object of a record. If the base has the same record, it is that object, with its slot.
    pub(super) fn read(
        &mut self,
        base: &'a Tables,
        record: Record<'_>,
    ) -> Result<(Decoded, Option<u32>), DecodeError> {
        let table = base.any(record.kind.ordinal);
        if table.len() == 0 {
            return Ok((Decoded::read(record)?, None));
        }
        let guess = self.peek(base, record.kind.ordinal).map(|(slot, _)| *slot);
        if let Some(shared) = self.take_if_same(base, record) {
            return Ok(shared);
        }
        let mut decoded = Decoded::read(record)?;
        let Some(slot) = table.slot_of(&decoded.object) else {
            return Ok((decoded, None));
        };
        if guess != Some(slot) {
            self.seek(base, slot, &decoded.object);
            if let Some(shared) = self.take_if_same(base, record) {
                return Ok(shared);
            }
        }
        // Another release may have another record for an equal object.
        let is_equal = |(_, it): &(_, DynObject)| {
            it.meta() == decoded.object.meta() && it.is_equal_to(&decoded.object)
        };
        if let Some((_, equal)) = self.next.pop_front().filter(is_equal) {
            decoded.object = equal;
        }
        Ok((decoded, None))
    }

    fn peek(&mut self, base: &Tables, ordinal: usize) -> Option<&(u32, DynObject)> {
        if self.rest.take_if(|(of, _)| *of != ordinal).is_some() {
            self.next.clear();
        }
        if let (true, Some((_, rest))) = (self.next.is_empty(), &mut self.rest) {
            let (table, slots) = (base.any(ordinal), Vec::from_iter(rest.take(READ_AHEAD)));
            table.view().prefetch(&slots);
            self.next
                .extend(slots.iter().map(|slot| (*slot, table.object(*slot))));
            for part in [Part::Struct, Part::Strings] {
                self.next.iter().for_each(|(_, it)| it.read_ahead(part));
            }
        }
        self.next.front()
    }

    /// Moves to the slot that has the key of an object.
    fn seek(&mut self, base: &'a Tables, slot: u32, object: &DynObject) {
        if let Some(at) = self.next.iter().position(|(next, _)| *next == slot) {
            self.next.drain(..at);
            return;
        }
        let (ordinal, range) = (object.ordinal(), KeyRange::of_forms(&object.key(), None));
        let entries = base.any(ordinal).view().entries(None, range, false);
        self.rest = Some((
            ordinal,
            Box::new(entries.map(|(run, at)| run.slots()[at]).fuse()),
        ));
        self.next.clear();
        self.peek(base, ordinal);
    }

    /// Passes the next object, if it has this record.
    fn take_if_same(
        &mut self,
        base: &Tables,
        record: Record<'_>,
    ) -> Option<(Decoded, Option<u32>)> {
        let (slot, object) = self.next.front()?;
        let residue = base.residue(*slot, object);
        let is_same = |own: Record<'_>| (own.format, own.body) == (record.format, record.body);
        if !caught(|| Record::stored(object, residue, is_same)).ok()? {
            return None;
        }
        let (own_len, residue) = (
            residue.is_none().then_some(record.body.len()),
            residue.cloned(),
        );
        let (slot, object) = self.next.pop_front()?;
        Some((
            Decoded {
                object,
                residue,
                own_len,
            },
            Some(slot),
        ))
    }
}

/// The records that a saved table has in common with that of the base.
#[derive(Clone, Default)]
pub(super) struct Overlap {
    /// By the slots of the base.
    slots: Vec<bool>,
    /// By the positions in the saved table.
    positions: Vec<bool>,
    len: usize,
}

/// Returns the object at a position of the saved table, and its residue.
pub(super) type EntryAt<'a> = &'a dyn Fn(usize) -> (&'a DynObject, Option<Residue>);

impl Overlap {
    pub(super) fn add(&mut self, position: usize, slot: u32) {
        // A repeated record is left for the table to refuse.
        if mark(&mut self.slots, slot as usize) {
            mark(&mut self.positions, position);
            self.len += 1;
        }
    }

    /// Returns the base, in which one table has become the saved one with its `len` objects.
    ///
    /// Returns `None` if building that table is faster, or if the table refuses an object. The build then reports why.
    pub(super) fn merge(
        &self,
        base: &Tables,
        ordinal: usize,
        len: usize,
        entry: EntryAt<'_>,
    ) -> Option<Tables> {
        let changes = base.any(ordinal).len() + len - 2 * self.len;
        if self.len == 0
            || changes > len / OBJECTS_PER_CHANGE + FEW_CHANGES
            || !base.is_indexed(ordinal)
        {
            return None;
        }
        let (table, mut merged) = (base.any(ordinal), base.clone());
        let edit = &mut || {
            // Removals come first, because a new object may have the unique key of an old one.
            for (run, at) in table.view().entries(None, KeyRange::all(), false) {
                let slot = run.slots()[at];
                if !is_marked(&self.slots, slot as usize) {
                    let old = merged.any_mut(ordinal).remove_from(slot);
                    merged.track(slot, Some(&old), None);
                }
            }
            for (new, residue) in (0..len)
                .filter(|it| !is_marked(&self.positions, *it))
                .map(entry)
            {
                let table = merged.any_mut(ordinal);
                table.insert(new).map_err(|error| error.to_string())?;
                let slot = table.slot_of(new).expect("the table has the object");
                merged.track(slot, None, Some((new, residue)));
            }
            Ok(())
        };
        indexing(table.name(), Version::ZERO, edit).ok()?;
        Some(merged)
    }
}

/// Returns whether the mark is new.
fn mark(marks: &mut Vec<bool>, at: usize) -> bool {
    marks.resize(marks.len().max(at + 1), false);
    !std::mem::replace(&mut marks[at], true)
}

fn is_marked(marks: &[bool], at: usize) -> bool {
    marks.get(at) == Some(&true)
}
