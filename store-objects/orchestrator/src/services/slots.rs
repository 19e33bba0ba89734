//! The slots of a service that one plan looks at.

use std::collections::BTreeMap;
use std::sync::Arc;

use store_core::Query;
use store_objects::wire::{Node, Task};
use store_objects::{Id, task};

use super::inherited::Inherited;
use super::slot::Slot;
use super::target::Target;
use crate::slot_key::{SlotKey, is_per_node};
use crate::tasks::may_run;
use crate::work::Scan as _;

/// Some or all slots of a service, each with the changes that it needs.
pub(super) struct Slots<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) assessed: BTreeMap<SlotKey, Slot<'a>>,
    /// The tasks of these slots that belong to an earlier run of a job.
    pub(super) past: Vec<&'a Task>,
    /// Whether all other slots are empty.
    pub(super) is_whole: bool,
    pub(super) inherited: Arc<Inherited>,
}

impl<'a> Slots<'a> {
    /// Assesses all slots.
    pub(super) fn all(target: &'a Target<'a>) -> Self {
        let is_per_node = is_per_node(Some(&target.mode));
        let mut by_slot: BTreeMap<_, Vec<&Task>> = BTreeMap::new();
        if is_per_node {
            let nodes = target.view.scan(Query::<Node>::all());
            by_slot.extend(nodes.map(|node| (SlotKey::Node(node.id.clone()), Vec::new())));
        }
        let mut past = Vec::new();
        let tasks = task::BY_SERVICE.eq(Id::new(&target.service.id));
        for task in target.view.scan(tasks) {
            let is_past = target.is_past(task);
            past.extend(is_past.then_some(&**task));
            if !is_past || may_run(task) {
                let slot = by_slot.entry(SlotKey::of(task, is_per_node)).or_default();
                slot.push(task);
            }
        }
        let inherited = Arc::new(Inherited::find(target));
        for key in inherited.slots() {
            let slot = by_slot.entry(key.clone()).or_default();
            slot.extend(inherited.of(target.view, key));
        }
        let assessed = by_slot.into_iter().map(|(key, tasks)| {
            let slot = Slot::assess(target, &key, tasks);
            (key, slot)
        });
        Self {
            target,
            assessed: assessed.collect(),
            past,
            is_whole: true,
            inherited,
        }
    }

    /// Assesses the slots with these keys.
    pub(super) fn some(
        target: &'a Target<'a>,
        inherited: Arc<Inherited>,
        keys: impl Iterator<Item = SlotKey>,
    ) -> Self {
        let mut slots = Self {
            target,
            assessed: BTreeMap::new(),
            past: Vec::new(),
            is_whole: false,
            inherited,
        };
        keys.for_each(|key| _ = slots.get(&key));
        slots
    }

    /// Returns a slot. Reads and assesses it if this plan has not done so yet.
    pub(super) fn get(&mut self, key: &SlotKey) -> &mut Slot<'a> {
        let target = self.target;
        self.assessed.entry(key.clone()).or_insert_with(|| {
            let mut tasks = Vec::new();
            if !self.is_whole {
                let stored = target.view.scan(key.tasks(&target.service.id));
                tasks.extend(stored.map(|task| &**task));
                self.past
                    .extend(tasks.iter().filter(|task| target.is_past(task)));
                tasks.extend(self.inherited.of(target.view, key));
            }
            Slot::assess(target, key, tasks)
        })
    }
}
