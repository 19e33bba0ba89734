//! What the states of a task mean to the control loops.
//!
//! The *observed* state is what the node reports, the *desired* state what the manager wants. Both only increase.

pub(crate) use store_objects::task::{has_ended, is_wanted, may_run, state as observed};
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{Task, TaskState};
pub(crate) use store_specs::internal::release::{
    REJECTED_BY_ENFORCER, ended_by_itself, has_finished,
};
pub(crate) use store_specs::internal::task_times::{after, created, duration, reached, updated};

pub(crate) const PENDING: i32 = TaskState::Pending as i32;
pub(crate) const ASSIGNED: i32 = TaskState::Assigned as i32;
pub(crate) const READY: i32 = TaskState::Ready as i32;
pub(crate) const RUNNING: i32 = TaskState::Running as i32;
pub(crate) const COMPLETE: i32 = TaskState::Complete as i32;
pub(crate) const SHUTDOWN: i32 = TaskState::Shutdown as i32;
pub(crate) const FAILED: i32 = TaskState::Failed as i32;
pub(crate) const REJECTED: i32 = TaskState::Rejected as i32;
pub(crate) const REMOVE: i32 = TaskState::Remove as i32;

/// Equal tasks: those of one service and spec version, or a single task.
pub(crate) type Group = (String, Option<u64>);

pub(crate) fn group(task: &Task) -> Group {
    match task.spec_version {
        Some(version) if !task.service_id.is_empty() => {
            (task.service_id.clone(), Some(version.index))
        }
        _ => (task.id.clone(), None),
    }
}

/// Whether a task stands for a container of `docker run` on a network of the cluster. Its node creates and deletes it.
#[must_use]
pub fn is_attachment(task: &Task) -> bool {
    let runtime = task.spec.as_ref().and_then(|spec| spec.runtime.as_ref());
    task.service_id.is_empty() && matches!(runtime, Some(Runtime::Attachment(_)))
}

/// Returns why a task waits or has failed. Empty if it does not say.
pub(crate) fn reason(task: &Task) -> &str {
    task.status.as_ref().map_or("", |status| &status.err)
}

/// Whether the allocator or the scheduler has found no address or no node for a task.
pub(crate) fn is_refused(task: &Task) -> bool {
    observed(task) < ASSIGNED && !reason(task).is_empty()
}
