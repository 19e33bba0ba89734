//! The order in which portions delete a cascade. With it, only the first portion has to read and check the whole cascade.
//!
//! A plan is a cache in the tables of the leader, and is never stored. So it is undone with a step or a transaction. A restore and every
//! transaction of another member drop it, and the next portion makes a new one.
//!
//! Invariant: each object that the rest of a plan names is either gone, or belongs to the cascade of the target. Every creation and update
//! drops the plans for which it cannot show that. A deletion keeps it true, because no object stays without its targets.

use std::collections::HashMap;
use std::sync::Arc;

use crate::schema::cascade::Group;
use crate::schema::links::Row;
use crate::schema::tables::Tables;

/// The ordinal of a table and an encoded primary key. Unlike a slot, it does not pass to another object.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct ObjectId(pub(crate) usize, pub(crate) Arc<[u8]>);

impl ObjectId {
    pub(crate) fn of<S>(tables: &Tables<S>, Row { ordinal, slot }: Row) -> Self {
        Self(ordinal, tables.any(ordinal).key(slot).as_slice().into())
    }

    /// Returns the object, if it exists.
    pub(crate) fn row<S>(&self, tables: &Tables<S>) -> Option<Row> {
        let (ordinal, slot) = (self.0, tables.any(self.0).slot(&self.1)?);
        Some(Row { ordinal, slot })
    }
}

#[derive(Clone)]
pub(crate) struct DeletionPlan {
    pub(crate) target: ObjectId,
    groups: Arc<[Box<[ObjectId]>]>,
    /// The position of each object's group.
    positions: Arc<HashMap<ObjectId, usize>>,
    /// The position of the first group that no portion has handled.
    pub(crate) next: usize,
}

impl DeletionPlan {
    pub(crate) fn new<S>(tables: &Tables<S>, target: Row, groups: &[Group]) -> Self {
        let ids = |group: &Group| group.iter().map(|row| ObjectId::of(tables, *row)).collect();
        let groups: Arc<[Box<[_]>]> = groups.iter().map(ids).collect();
        let positions = groups.iter().enumerate();
        let positions = positions.flat_map(|(at, ids)| ids.iter().map(move |id| (id.clone(), at)));
        Self {
            target: ObjectId::of(tables, target),
            positions: Arc::new(positions.collect()),
            groups,
            next: 0,
        }
    }

    /// Returns the number of objects, including those that were handled.
    pub(crate) fn objects(&self) -> usize {
        self.positions.len()
    }

    /// Returns the objects of the next group that still exist. `None` at the end of the plan.
    pub(crate) fn next_group<S>(&self, tables: &Tables<S>) -> Option<Group> {
        let ids = self.groups.get(self.next)?.iter();
        Some(ids.filter_map(|id| id.row(tables)).collect())
    }

    /// Returns the position of an object in the rest of the plan.
    pub(crate) fn position(&self, id: &ObjectId) -> Option<usize> {
        let position = self.positions.get(id).copied();
        position.filter(|position| *position >= self.next)
    }
}
