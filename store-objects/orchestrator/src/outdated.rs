//! Whether a task still matches its service (SwarmKit, `manager/orchestrator/task.go`).

use std::borrow::Cow;

use store_core::Read;
use store_objects::wire::{Node, Service, Task, TaskSpec, TaskState, task_spec};
use store_objects::{Id, Orchestration, task};

use store_objects::placement::Constraint;

/// Whether the task's service exists, and the task matches the service's current spec.
#[must_use]
pub fn is_current(state: &impl Read<Schema = Orchestration>, task: &Task) -> bool {
    let service = state.get::<Service>(Id::new(&task.service_id));
    service.is_some_and(|service| !is_outdated(state, service, task))
}

/// Whether the task must be replaced, because the service asks for something else now.
///
/// A task keeps running if only the placement has changed, and its node suits the new one.
pub(crate) fn is_outdated(
    state: &impl Read<Schema = Orchestration>,
    service: &Service,
    task: &Task,
) -> bool {
    if service.spec_version.is_some() && service.spec_version == task.spec_version {
        return false;
    }
    let empty = TaskSpec::default();
    let spec = service.spec.as_deref();
    let asked = spec.and_then(|spec| spec.task.as_deref()).unwrap_or(&empty);
    let running = task.spec.as_deref().unwrap_or(&empty);
    let endpoint = spec.and_then(|spec| spec.endpoint.as_ref());
    let has_other_endpoint = match &task.endpoint {
        Some(given) => given.spec.as_ref() != endpoint,
        // Tasks without networks and ports may lack it.
        None => endpoint.is_some_and(|endpoint| !endpoint.ports.is_empty()),
    };
    if *asked == *running {
        return has_other_endpoint;
    }
    if asked.placement != running.placement
        && let Some(node) = state.get::<Node>(Id::new(&task.node_id))
        && Constraint::all_match(&Constraint::of_task(asked), node)
    {
        let mut placed = running.clone();
        placed.placement.clone_from(&asked.placement);
        if *asked == placed {
            return has_other_endpoint;
        }
    }
    has_other_endpoint || *asked != *comparable(asked, running, task)
}

/// Returns the task's spec for the comparison. If the image has already been pulled, differences in the pull options do not
/// matter, so the service's options replace the task's.
fn comparable<'a>(asked: &TaskSpec, running: &'a TaskSpec, task: &Task) -> Cow<'a, TaskSpec> {
    let pulled = i32::from(TaskState::Ready)..=i32::from(TaskState::Running);
    if task.desired_state > i32::from(TaskState::Running) || !pulled.contains(&task::state(task)) {
        return Cow::Borrowed(running);
    }
    let mut running = running.clone();
    if let (
        Some(task_spec::Runtime::Container(asked)),
        Some(task_spec::Runtime::Container(container)),
    ) = (&asked.runtime, &mut running.runtime)
    {
        container.pull_options.clone_from(&asked.pull_options);
    }
    Cow::Owned(running)
}
