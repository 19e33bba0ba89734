//! Deletes those objects of a query that can be deleted, each with its cascade, and skips the others. Only a cascade that is too large
//! for one transaction is divided.
//!
//! An object is tried after the objects that refer to it. If it stays, the objects that would fail for the same reason are not tried. So a
//! chain takes linear time. The order comes from a snapshot, but each deletion is checked in its own transaction.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::Arc;

use crate::commit::integrity::Integrity;
use crate::commit::write::{Size, WriteTx};
use crate::object::error::DeleteError;
use crate::object::query::Query;
use crate::object::reference::ReferenceError::CascadeTooLarge;
use crate::schema::Schema;
use crate::schema::cascade::Cascade;
use crate::schema::kind::Kind;
use crate::schema::row::Row;
use crate::schema::tables::Tables;

/// Maximum number of objects that one transaction tries. Other writers wait meanwhile.
const TRIED_MAX: usize = 1_000;

/// For the expiry of `store-service`: the objects to try, in order.
#[doc(hidden)]
pub struct Sweep<O> {
    objects: Vec<(Row, Arc<O>)>,
    /// See [`Cascade::owners`].
    owners: HashMap<Row, Vec<Row>>,
    /// The objects whose deletion would fail.
    kept: HashSet<Row>,
    /// The position of the object whose cascade is being deleted in portions.
    divided: Option<usize>,
}

impl<O> Sweep<O> {
    pub(crate) fn new<S>(integrity: Option<&Integrity>, tables: &Tables<S>, query: Query<O>) -> Self
    where
        S: Schema,
        O: Kind<S>,
    {
        let (table, ordinal) = (tables.get::<O>(), O::ORDINAL);
        let slots = table.find(query).filter_map(|it| table.slot_of(it.key()));
        let mut rows: Vec<_> = slots.map(|slot| Row { ordinal, slot }).collect();
        let mut owners = HashMap::new();
        if let Some(integrity) = integrity {
            let found: HashSet<_> = rows.iter().copied().collect();
            let cascade = Cascade::of(&integrity.links, tables, rows);
            // A cycle begins with the object through which the search has entered it.
            let groups = cascade.groups().into_iter();
            let all = groups.flat_map(|group| group.into_iter().rev());
            rows = all.filter(|row| found.contains(row)).collect();
            owners = cascade.owners();
        }
        let with_object = |row: Row| (row, Arc::clone(table.row(row.slot)));
        Self {
            objects: rows.into_iter().map(with_object).collect(),
            owners,
            kept: HashSet::new(),
            divided: None,
        }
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
        let end = self.objects.len().min(start + TRIED_MAX);
        for at in start..end {
            let (row, object) = &self.objects[at];
            let (row, slot) = (*row, tx.slot_of::<O>(object.key()));
            let slot = slot.filter(|slot| is_due(tx.tables.get::<O>().row(*slot)));
            let Some(slot) = slot.filter(|_| !self.kept.contains(&row)) else {
                continue;
            };
            let (current, is_first) = (Row { slot, ..row }, tx.bytes() == 0);
            let fits: &dyn Fn(Size) -> bool = &tx.room_in_portion(current, is_first);
            let has_begun = self.divided == Some(at);
            if !has_begun {
                match tx.delete_if::<O>(slot, fits) {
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
            match mark_before_portions::<S, O>(tx, slot) {
                Ok(true) => return Some(at),
                Ok(false) => {}
                Err(_) => {
                    self.keep(tx, row, current);
                    continue;
                }
            }
            match tx.cascade_portion::<O>(object.key(), has_begun) {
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
    fn keep<S: Schema>(&mut self, tx: &WriteTx<'_, S>, row: Row, current: Row) {
        if self.owners.is_empty() {
            return;
        }
        let links = tx.integrity.map(|integrity| &integrity.links);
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
fn mark_before_portions<S: Schema, O: Kind<S>>(
    tx: &mut WriteTx<'_, S>,
    slot: u32,
) -> Result<bool, DeleteError> {
    let object = Arc::clone(tx.tables.get::<O>().row(slot));
    if object.meta().is_expiring() {
        return Ok(false);
    }
    // The first portion checks the whole cascade. An error undoes the step.
    let Err(trial) = tx.step(|tx| Err::<!, _>(tx.cascade_portion::<O>(object.key(), false)));
    trial.map(drop)?;
    tx.mark_expiring::<O>(slot)?;
    // A table that is written by hand may not store the mark.
    let marked = tx.tables.get::<O>().row(slot);
    Ok(marked.meta().is_expiring())
}

impl<O> fmt::Debug for Sweep<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sweep of {} objects", self.objects.len())
    }
}
