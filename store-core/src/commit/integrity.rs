//! What the transactions of a store need to keep its references true.
//!
//! A transaction that is lent to a base schema does not know the tables of the extension, but a cascade may delete objects there. So these
//! types do not name a schema.

use std::any::Any;

use crate::object::error::RuleError;
use crate::schema::event::Event;
use crate::schema::kind::Checked;
use crate::schema::links::Links;
use crate::schema::row::Row;
use crate::schema::tables::Tables;
use crate::schema::{Schema, read_back};

/// An [`Event`] of the store's schema.
pub(super) type AnyEvent = Box<dyn Any + Send + Sync>;

/// A change, and its size in the log.
type Removal<E> = Result<(E, usize), Obstacle>;

/// Decides whether a removal of this size in bytes may happen.
type Admit<'a> = &'a dyn Fn(usize) -> Result<(), Obstacle>;

/// Why objects were not removed.
pub(super) enum Obstacle {
    Refused(RuleError),
    /// They would not fit into a transaction of their own.
    TooLarge,
    /// They do not fit beside the earlier changes.
    NoRoom,
}

pub(crate) struct Integrity {
    pub(crate) links: Links,
    /// [`remove`] for the store's schema.
    remove: fn(&mut Tables<()>, Row, Admit<'_>) -> Removal<AnyEvent>,
}

impl Integrity {
    /// Returns `None` for a schema without references.
    pub(super) fn of<S: Schema>() -> Option<Self> {
        Some(Self {
            links: Links::of::<S>().expect("the store has checked its schema")?,
            remove: |tables, row, admit| {
                let (change, bytes) = seen_as(tables, |tables| remove::<S>(tables, row, admit))?;
                Ok((Box::new(change), bytes))
            },
        })
    }

    /// Like [`remove`], for a table of any extension of `S`. After a panic, the caller must restore the tables.
    pub(super) fn remove_any<S>(
        &self,
        tables: &mut Tables<S>,
        row: Row,
        admit: Admit<'_>,
    ) -> Removal<AnyEvent> {
        seen_as(tables, |tables| (self.remove)(tables, row, admit))
    }
}

/// Checks the rules and the size for the deletion of an object, and removes it. Ignores references.
pub(super) fn remove<S: Schema>(
    tables: &mut Tables<S>,
    row: Row,
    admit: Admit<'_>,
) -> Removal<Event<S>> {
    let kind = &S::kinds()[row.ordinal];
    let mut change = Event::Deleted((kind.stored)(tables, row.slot));
    (kind.check_rules)(&Checked::Delete(change.object()), tables).map_err(Obstacle::Refused)?;
    let bytes = read_back::checked_len(&change).map_err(Obstacle::Refused)?;
    admit(bytes)?;
    (kind.apply)(tables, &mut change).expect("the object is in its table");
    tables.track_original(&change, None);
    Ok((change, bytes))
}

fn seen_as<A, B, T>(tables: &mut Tables<A>, work: impl FnOnce(&mut Tables<B>) -> T) -> T {
    let mut other = Tables::none();
    tables.swap(&mut other);
    let result = work(&mut other);
    tables.swap(&mut other);
    result
}
