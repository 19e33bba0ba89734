//! The tasks that a service inherits with its name. They belong to a removed service, and the slots wait for them.

use std::collections::BTreeMap;

use store_core::Read as _;
use store_objects::Id;
use store_objects::wire::Task;
use store_specs::internal::namesakes::{heir, named_like, slot_in};

use super::target::Target;
use crate::control_loop::View;
use crate::slot_key::SlotKey;
use crate::tasks::may_run;
use crate::work::Scan as _;

/// Their IDs, by slot. No further task joins them, because a removed service gets none on a node.
#[derive(Clone, Debug, Default)]
pub(super) struct Inherited(BTreeMap<SlotKey, Vec<String>>);

impl Inherited {
    pub(super) fn find(target: &Target<'_>) -> Self {
        let (view, service) = (target.view, target.service);
        let mut by_slot: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for task in view.scan(named_like(service)) {
            if task.service_id != service.id
                && may_run(task)
                && heir(view, task).is_some_and(|it| it.id == service.id)
            {
                let slot = by_slot.entry(slot_in(service, task)).or_default();
                slot.push(task.id.clone());
            }
        }
        Self(by_slot)
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = &SlotKey> {
        self.0.keys()
    }

    /// Returns those of a slot that are still stored.
    pub(super) fn of<'a>(&self, view: &'a View, key: &SlotKey) -> impl Iterator<Item = &'a Task> {
        let ids = self.0.get(key).into_iter().flatten();
        ids.filter_map(|id| view.get::<Task>(Id::new(id)).map(|it| &**it))
    }
}
