//! The changes that lead from one state to another.

use crate::engine::Share;
use crate::schema::codec::Record;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::tables::{AnyTable, Tables};

/// Whether an object stays as it is.
type IsSame<'a> = &'a dyn Fn(&DynObject, &DynObject) -> bool;

impl Tables {
    /// Returns the changes that lead from the objects of these tables to those of others.
    pub(crate) fn difference_to(&self, after: &Self) -> Vec<Event> {
        self.difference_by(after, &DynObject::is_equal_to)
    }

    /// Like [`Tables::difference_to`], and also updates the objects that differ only in their records.
    pub(crate) fn difference_in_records(&self, after: &Self) -> Vec<Event> {
        self.difference_by(after, &|old, new| {
            let (first, second) = (self.residue_of(old), after.residue_of(new));
            let is_shared = first.zip(second).is_some_and(|(one, other)| one.is(other));
            if is_shared || (first.is_none() && second.is_none()) {
                return old.is_equal_to(new);
            }
            let is_same = Record::stored(old, first, |one| {
                Record::stored(new, second, |other| {
                    (one.format, one.body) == (other.format, other.body)
                })
            });
            matches!(is_same, Ok(Ok(true)))
        })
    }

    fn difference_by(&self, after: &Self, is_same: IsSame<'_>) -> Vec<Event> {
        let mut changes = Vec::new();
        for (ordinal, tables) in self.iter().zip(after.iter()).enumerate() {
            let has_residues = self.has_residues(ordinal) || after.has_residues(ordinal);
            // A merged table has most objects in the slots of its base, so they need not even be loaded.
            let is_untouched =
                |slot| !has_residues && tables.0.address(slot) == tables.1.address(slot);
            difference(tables, &is_untouched, is_same, &mut changes);
        }
        changes
    }
}

/// Appends the events that change a table from one state into another: deletions, then updates, then creations.
///
/// If an object takes over a unique key of another one, its update becomes a deletion and a creation. So the events can be
/// applied in order even if two objects swap their keys. Objects are compared by their encodings, so an object with a `HashMap` may get an
/// update that changes nothing.
fn difference(
    (before, after): (&dyn AnyTable, &dyn AnyTable),
    is_untouched: &dyn Fn(u32) -> bool,
    is_same: IsSame<'_>,
    events: &mut Vec<Event>,
) {
    if before.len() == 0 {
        events.reserve(after.len());
        after.scan(Share::ALL, &mut |_, new| events.push(Event::Created(new)));
        return;
    }
    let (mut updated, mut created, mut common) = (Vec::new(), Vec::new(), 0);
    let untouched = visit_touched(after, is_untouched, &mut |new| {
        let Some(old) = before.with_key_of(&new) else {
            return created.push(Event::Created(new));
        };
        common += 1;
        if is_same(&old, &new) {
            return;
        }
        if before.holds_unique_key_of(&new) {
            events.push(Event::Deleted(old));
            created.push(Event::Created(new));
        } else {
            let old = Some(old);
            updated.push(Event::Updated { old, new });
        }
    });
    if common + untouched < before.len() {
        visit_touched(before, is_untouched, &mut |old| {
            if after.slot_of(&old).is_none() {
                events.push(Event::Deleted(old));
            }
        });
    }
    events.append(&mut updated);
    events.append(&mut created);
}

/// Visits the objects in key order, except for the untouched ones. Returns the number of those.
fn visit_touched(
    table: &dyn AnyTable,
    is_untouched: &dyn Fn(u32) -> bool,
    visit: &mut dyn FnMut(DynObject),
) -> usize {
    let (view, mut touched, mut untouched) = (table.view(), Vec::new(), 0);
    view.for_each_batch(Share::ALL, &mut |slots| {
        touched.extend(slots.iter().filter(|slot| !is_untouched(**slot)));
        untouched += slots.len() - touched.len();
        view.prefetch(&touched);
        touched.drain(..).for_each(|slot| visit(table.object(slot)));
    });
    untouched
}
