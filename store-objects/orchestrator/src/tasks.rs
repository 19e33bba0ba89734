//! What the states of a task mean to the control loops, and when it reached them.
//!
//! The *observed* state is what the node reports, the *desired* state what the manager wants. Both only increase.

use std::time::{Duration, SystemTime};

use prost_types::Timestamp;
pub(crate) use store_objects::task::{has_ended, is_wanted, may_run, state as observed};
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{Task, TaskState};

/// Message of a task whose node no longer suits it. Such a task has not ended by itself.
pub(crate) const REJECTED_BY_ENFORCER: &str = "task rejected by constraint enforcer";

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

/// Whether the task completed or failed by itself, and not because the manager stopped it.
pub(crate) fn ended_by_itself(task: &Task) -> bool {
    let Some(status) = &task.status else {
        return false;
    };
    [COMPLETE, FAILED, REJECTED].contains(&status.state) && status.message != REJECTED_BY_ENFORCER
}

/// Returns when the task was created.
pub(crate) fn created(task: &Task) -> SystemTime {
    time(task.meta.as_ref().and_then(|meta| meta.created_at))
}

/// Returns when the task was last written.
pub(crate) fn updated(task: &Task) -> SystemTime {
    time(task.meta.as_ref().and_then(|meta| meta.updated_at))
}

/// Returns when the task reached its observed state, by the manager's clock if it is known.
pub(crate) fn reached(task: &Task) -> SystemTime {
    let status = task.status.as_ref();
    time(status.and_then(|status| status.applied_at.or(status.timestamp)))
}

/// Converts a time. A missing or invalid one counts as long ago.
fn time(stamp: Option<Timestamp>) -> SystemTime {
    stamp
        .and_then(|stamp| stamp.try_into().ok())
        .unwrap_or(SystemTime::UNIX_EPOCH)
}

/// Converts a duration. A negative one counts as zero.
pub(crate) fn duration(given: Option<prost_types::Duration>, default: Duration) -> Duration {
    given.map_or(default, |given| given.try_into().unwrap_or_default())
}

/// Adds a duration that a user chose.
pub(crate) fn after(time: SystemTime, duration: Duration) -> SystemTime {
    /// Longer than any cluster lives; the longest valid duration would exceed what the clock can show.
    const MAX: Duration = Duration::from_hours(100 * 365 * 24);
    time + duration.min(MAX)
}
