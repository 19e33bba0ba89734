//! The order in which portions delete a cascade. With it, only the first portion has to read and check the whole cascade.
//!
//! A plan is a cache in the tables of the leader, and is never stored. So it is undone with a step or a transaction. A restore and every
//! transaction of another member drop it, and the next portion makes a new one.
//!
//! Invariant: each object that the rest of a plan names is either gone, or belongs to the cascade of the target. Every creation and update
//! drops the plans for which it cannot show that. A deletion keeps it true, because no object stays without its targets.

use std::collections::HashMap;
use std::sync::Arc;

use crate::schema::row::{Group, ObjectId, Row};

#[derive(Clone)]
pub(crate) struct DeletionPlan {
    pub(crate) target: ObjectId,
    /// Whether the rule of the target has refused at first, and so only waits for the deletions before its own.
    pub(crate) was_refused: bool,
    groups: Arc<[Box<[ObjectId]>]>,
    /// The position of each object's group.
    positions: Arc<HashMap<ObjectId, usize>>,
    /// The position of the first group that no portion has handled.
    pub(crate) next: usize,
}

impl DeletionPlan {
    pub(crate) fn new(
        target: Row,
        was_refused: bool,
        groups: &[Group],
        id_of: impl Fn(Row) -> ObjectId,
    ) -> Self {
        let ids = |group: &Group| group.iter().map(|row| id_of(*row)).collect();
        let groups: Arc<[Box<[_]>]> = groups.iter().map(ids).collect();
        let positions = groups.iter().enumerate();
        let positions = positions.flat_map(|(at, ids)| ids.iter().map(move |id| (id.clone(), at)));
        Self {
            target: id_of(target),
            positions: Arc::new(positions.collect()),
            was_refused,
            groups,
            next: 0,
        }
    }

    /// Returns the number of objects, including those that were handled.
    pub(crate) fn objects(&self) -> usize {
        self.positions.len()
    }

    /// Returns the objects of the next group that still exist. `None` at the end of the plan.
    pub(crate) fn next_group(&self, row_of: impl Fn(&ObjectId) -> Option<Row>) -> Option<Group> {
        let ids = self.groups.get(self.next)?.iter();
        Some(ids.filter_map(row_of).collect())
    }

    /// Returns the position of an object in the rest of the plan.
    pub(crate) fn position(&self, id: &ObjectId) -> Option<usize> {
        let position = self.positions.get(id).copied();
        position.filter(|position| *position >= self.next)
    }
}
