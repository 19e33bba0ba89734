//! Tasks whose node is gone, so that nobody can tell whether they still run.

use prost_types::Timestamp;
use store_core::{Read as _, UpdateError, WriteTx};
use store_objects::wire::{Task, TaskState, TaskStatus};
use store_objects::{Id, Orchestration, task};

use crate::write::object_bytes_max;

/// Marks a task as orphaned, unless it has ended or was deleted.
///
/// # Errors
/// If the store rejects the update.
pub fn orphan(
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

/// Applies items in an open transaction as long as it fits into the log. Returns the items for which it has no room.
///
/// # Errors
/// The first error of `apply`.
pub fn write_while_room<'a, I, E>(
    tx: &mut WriteTx<'_, Orchestration>,
    items: &'a [I],
    apply: impl Fn(&mut WriteTx<'_, Orchestration>, &I) -> Result<(), E>,
) -> Result<&'a [I], E> {
    for (written, item) in items.iter().enumerate() {
        let step = tx.step(|tx| {
            apply(tx, item).map_err(Some)?;
            (tx.bytes() <= object_bytes_max(tx))
                .then_some(())
                .ok_or(None)
        });
        if let Err(error) = step {
            return error.map_or(Ok(&items[written..]), Err);
        }
    }
    Ok(&[])
}
