//! Tasks whose node is gone, so that nobody can tell whether they still run.

use prost_types::Timestamp;
use store_core::{Read as _, UpdateError, WriteTx};
use store_objects::wire::{Task, TaskState, TaskStatus};
use store_objects::{Id, Orchestration, task};

/// Marks a task as orphaned, unless it has ended or was deleted.
pub(crate) fn orphan(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    now: Timestamp,
    message: &str,
) -> Result<(), UpdateError> {
    let task = tx.get::<Task>(Id::new(id));
    let Some(task) = task.filter(|task| !task::has_ended(task)) else {
        return Ok(());
    };
    let status = TaskStatus {
        timestamp: Some(now),
        state: TaskState::Orphaned.into(),
        message: message.to_owned(),
        ..TaskStatus::default()
    };
    tx.update(Task {
        status: Some(status),
        ..Task::clone(task)
    })?;
    Ok(())
}
