//! The changes that lead from one state to another.

use crate::engine::Share;
use crate::schema::event::Event;
use crate::schema::tables::{AnyTable, Tables};

impl Tables {
    /// Returns the changes that lead from these tables to others.
    pub(crate) fn difference_to(&self, after: &Self) -> Vec<Event> {
        let mut changes = Vec::new();
        for (before, after) in self.iter().zip(after.iter()) {
            difference(before, after, &mut changes);
        }
        changes
    }
}

/// Appends the events that change a table from one state into another: deletions, then updates, then creations.
///
/// If an object takes over a unique key of another one, its update becomes a deletion and a creation. So the events can be
/// applied in order even if two objects swap their keys. Objects are compared by their encodings, so an object with a `HashMap` may get an
/// update that changes nothing.
fn difference(before: &dyn AnyTable, after: &dyn AnyTable, events: &mut Vec<Event>) {
    if before.len() == 0 {
        events.reserve(after.len());
        after.scan(Share::ALL, &mut |new| events.push(Event::Created(new)));
        return;
    }
    let (mut updated, mut created, mut common) = (Vec::new(), Vec::new(), 0);
    after.scan(Share::ALL, &mut |new| {
        let Some(old) = before.with_key_of(&new) else {
            return created.push(Event::Created(new));
        };
        common += 1;
        if old.is_equal_to(&new) {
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
    if common < before.len() {
        before.scan(Share::ALL, &mut |old| {
            if after.slot_of(&old).is_none() {
                events.push(Event::Deleted(old));
            }
        });
    }
    events.append(&mut updated);
    events.append(&mut created);
}
