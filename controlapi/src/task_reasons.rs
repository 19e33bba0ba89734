//! Tells clients why a task waits or was stopped. Only its node writes the status of an assigned task, so these reasons are never stored.

use std::collections::{BTreeMap, HashMap};

use store_core::{Read as _, Snapshot};
use store_objects::internal::notes::Note;
use store_objects::phrases::CONSTRAINTS_NO_LONGER_MET;
use store_objects::task::{is_wanted, may_run, name};
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, Service, Task, TaskState};
use store_objects::{Id, Orchestration};
use store_specs::internal::namesakes::{heir, named_like, slot_in};
use store_specs::internal::slot_key::SlotKey;

/// Gives these copies of tasks a reason in `status.err`, unless they have one.
pub(crate) fn add(view: &Snapshot<Orchestration>, tasks: &mut [Task]) {
    let mut by_service = HashMap::new();
    for task in tasks {
        let reason = if Note::Evicted.of(task).is_some() {
            CONSTRAINTS_NO_LONGER_MET.to_owned()
        } else if task.desired_state() == TaskState::Ready
            && may_run(task)
            && let Some(service) = view.get::<Service>(Id::new(&task.service_id))
            && let Some(predecessor) = by_service
                .entry(&service.id)
                .or_insert_with(|| stopping(view, service))
                .get(&slot_in(service, task))
        {
            format!("waits until {} has stopped", name(predecessor))
        } else {
            continue;
        };
        if let Some(status) = task.status.as_mut().filter(|it| it.err.is_empty()) {
            status.err = reason;
        }
    }
}

/// Returns a task for each slot of a service in which one is stopping.
fn stopping<'a>(
    view: &'a Snapshot<Orchestration>,
    service: &Service,
) -> BTreeMap<SlotKey, &'a Task> {
    let is_up = |node: &Node| {
        node.status
            .as_ref()
            .is_none_or(|it| it.state() != State::Down)
    };
    let is_stopping = |task: &&Task| {
        !is_wanted(task)
            && may_run(task)
            && view
                .get::<Node>(Id::new(&task.node_id))
                .is_some_and(|it| is_up(it))
            && heir(view, task).is_some_and(|it| it.id == service.id)
    };
    let tasks = view.find(named_like(service)).map(|task| &**task);
    tasks
        .filter(is_stopping)
        .map(|task| (slot_in(service, task), task))
        .collect()
}
