//! Deletes those objects of a query that can be deleted, each with its cascade, and skips the others. Only a cascade that is too large
//! for one transaction is divided.
//!
//! An object is tried after the objects that refer to it. If it stays, the objects that would fail for the same reason are not tried. So a
//! chain takes linear time. The order comes from a snapshot, but each deletion is checked in its own transaction.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::marker::PhantomData;

use crate::commit::draft::{Draft, Size};
use crate::commit::write::WriteTx;
use crate::object::error::DeleteError;
use crate::object::query::Query;
use crate::object::reference::ReferenceError::CascadeTooLarge;
use crate::schema::Schema;
use crate::schema::cascade::Cascade;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind::Kind;
use crate::schema::links::Links;
use crate::schema::row::Row;
use crate::schema::tables::{StateView, Tables};

/// Maximum number of objects that one transaction tries. Other writers wait meanwhile.
const TRIED_MAX: usize = 1_000;

/// For the expiry of `store-service`: the objects to try, in order.
#[doc(hidden)]
pub struct Sweep<O>(AnySweep, PhantomData<fn() -> O>);

struct AnySweep {
    objects: Vec<(Row, DynObject)>,
    /// See [`Cascade::owners`].
    owners: HashMap<Row, Vec<Row>>,
    /// The objects whose deletion would fail.
    kept: HashSet<Row>,
    /// The position of the object whose cascade is being deleted in portions.
    divided: Option<usize>,
}

impl<O> Sweep<O> {
    pub(crate) fn new<S: Schema>(state: &StateView<'_, S>, query: Query<O>) -> Self
    where
        O: Kind<S>,
    {
        let (table, ordinal) = (state.table::<O>(), O::ORDINAL);
        let slots = table.find(query).filter_map(|it| table.slot_of(it.key()));
        let rows = slots.map(|slot| Row { ordinal, slot }).collect();
        Self(AnySweep::new(S::def().links(), state.0, rows), PhantomData)
    }

    /// Deletes a portion of the objects from position `start` on, if they are still `due`. Returns where the next portion starts, or `None`
    /// at the end. The transaction must have no other changes.
    pub fn delete_portion<S: Schema>(
        &mut self,
        tx: &mut WriteTx<'_, S>,
        start: usize,
        is_due: impl Fn(&O) -> bool,
    ) -> Option<usize>
    where
        O: Kind<S>,
    {
        let is_due = &|object: &DynObject| is_due(object.typed::<O>());
        self.0.delete_portion(tx.draft, start, is_due)
    }
}

impl AnySweep {
    fn new(links: Option<&Links>, tables: &Tables, mut rows: Vec<Row>) -> Self {
        let mut owners = HashMap::new();
        if let Some(links) = links {
            let found: HashSet<_> = rows.iter().copied().collect();
            let cascade = Cascade::of(links, tables, rows);
            // A cycle begins with the object through which the search has entered it.
            let groups = cascade.groups().into_iter();
            let all = groups.flat_map(|group| group.into_iter().rev());
            rows = all.filter(|row| found.contains(row)).collect();
            owners = cascade.owners();
        }
        let with_object = |row: Row| (row, tables.object(row));
        Self {
            objects: rows.into_iter().map(with_object).collect(),
            owners,
            kept: HashSet::new(),
            divided: None,
        }
    }

    fn delete_portion(
        &mut self,
        tx: &mut Draft,
        start: usize,
        is_due: &dyn Fn(&DynObject) -> bool,
    ) -> Option<usize> {
        let end = self.objects.len().min(start + TRIED_MAX);
        for at in start..end {
            let (row, object) = &self.objects[at];
            let (row, table) = (*row, tx.tables.any(row.ordinal));
            let slot = table
                .slot_of(object)
                .filter(|slot| is_due(&table.object(*slot)));
            let Some(slot) = slot.filter(|_| !self.kept.contains(&row)) else {
                continue;
            };
            let (current, is_first) = (Row { slot, ..row }, tx.changes.is_empty());
            let fits: &dyn Fn(Size) -> bool = &tx.room_in_portion(current, is_first);
            let has_begun = self.divided == Some(at);
            if !has_begun {
                match tx.delete_if(current, fits) {
                    Ok(true) => continue,
                    Ok(false) if !is_first => return Some(at),
                    Err(error) if matches!(error.downcast_ref(), Some(CascadeTooLarge { .. })) => {}
                    Ok(false) | Err(_) => {
                        self.keep(tx, row, current);
                        continue;
                    }
                }
            }
            if !is_first {
                return Some(at);
            }
            match mark_before_portions(tx, current) {
                Ok(true) => return Some(at),
                Ok(false) => {}
                Err(_) => {
                    self.keep(tx, row, current);
                    continue;
                }
            }
            match tx.cascade_portion(Some(current), has_begun) {
                // A second plan waits for the next sweep, so that a cascade that keeps growing does not keep the other objects.
                Ok((deleted, plan)) if deleted.more && !(has_begun && plan.is_some()) => {
                    self.divided = Some(at);
                    return Some(at);
                }
                Ok(_) => return Some(at + 1),
                Err(_) => self.keep(tx, row, current),
            }
        }
        (end < self.objects.len()).then_some(end)
    }

    /// Marks an object that stays, and all whose cascades contain its obstacle. `row` is the object in the snapshot, `current` in `tx`.
    fn keep(&mut self, tx: &Draft, row: Row, current: Row) {
        if self.owners.is_empty() {
            return;
        }
        let links = tx.setting.links;
        let hold = links.and_then(|links| Cascade::of(links, &tx.tables, vec![current]).hold);
        let add_with_owners = |row, set: &mut HashSet<Row>, except: &HashSet<Row>| {
            let mut open = vec![row];
            while let Some(row) = open.pop() {
                if !except.contains(&row) && set.insert(row) {
                    open.extend(self.owners.get(&row).into_iter().flatten());
                }
            }
        };
        // A reference is no obstacle for a cascade that also deletes the object that refers.
        let mut spared = HashSet::new();
        if let Some(hold) = hold {
            add_with_owners(hold.from, &mut spared, &HashSet::new());
            add_with_owners(hold.to, &mut self.kept, &spared);
        }
        add_with_owners(row, &mut self.kept, &spared);
    }
}

/// Marks an object as expiring, unless it has the mark. Returns whether it has written, which takes a transaction of its own.
///
/// # Errors
/// If the cascade cannot be deleted. The object then stays as it is, and can be renewed.
fn mark_before_portions(tx: &mut Draft, row: Row) -> Result<bool, DeleteError> {
    if tx.tables.object(row).meta().is_expiring() {
        return Ok(false);
    }
    // The first portion checks the whole cascade. An error undoes the step.
    let Err(trial) = tx.step(|tx| Err::<!, _>(tx.cascade_portion(Some(row), false)));
    trial.map(drop)?;
    tx.mark_expiring(row)?;
    // A table that is written by hand may not store the mark.
    Ok(tx.tables.object(row).meta().is_expiring())
}

impl<O> fmt::Debug for Sweep<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sweep of {} objects", self.0.objects.len())
    }
}
