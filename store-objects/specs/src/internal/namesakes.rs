//! The tasks that ran under the name of a service. Those of a removed service may share a volume with the tasks of its successor.

use store_core::{Query, Read};
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Service, Task};
use store_objects::{Annotated as _, FoldedName, Id, Orchestration, service, task};

use crate::internal::slot_key::{SlotKey, is_per_node};

/// Returns a query for the tasks that have the name of a service, its own among them.
#[must_use]
pub fn named_like(service: &Service) -> Query<Task> {
    task::BY_NAME.prefix(&format!("{}.", service.name()))
}

/// Returns the service of a task. If that is removed, returns the service that has its name now.
pub fn heir<'a>(state: &'a impl Read<Schema = Orchestration>, task: &Task) -> Option<&'a Service> {
    let namesake = || {
        let name = &task.service_annotations.as_ref()?.name;
        let mut found = state.find(service::BY_NAME.eq(FoldedName::new(name)));
        found.next().filter(|_| !name.is_empty())
    };
    let service = state.get::<Service>(Id::new(&task.service_id));
    service.or_else(namesake).map(|it| &**it)
}

/// Returns the slot of a service that waits for a task. The task may be of a removed service with another mode.
#[must_use]
pub fn slot_in(service: &Service, task: &Task) -> SlotKey {
    match service.spec.as_ref().and_then(|spec| spec.mode) {
        Some(Mode::Replicated(_)) if task.service_id != service.id => {
            SlotKey::Number(task.slot.max(1))
        }
        mode => SlotKey::of(task, is_per_node(mode.as_ref())),
    }
}
