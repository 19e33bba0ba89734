//! Whether the status of a completed update still describes a service's spec.
//!
//! A request resets that status, but a program may replace the spec and leave the status as it is. So the loops give `completed_at` the
//! time of the write that stores it, and the status holds while that is the time of the service's last write.

use std::time::SystemTime;

use store_core::{UpdateError, WriteTx};
use store_objects::wire::Service;
use store_objects::{Id, Orchestration};

/// Whether an update has completed, and only the loops have written the service since.
pub(crate) fn holds(service: &Service) -> bool {
    let completed_at = service
        .update_status
        .as_ref()
        .and_then(|it| it.completed_at);
    completed_at.is_some() && completed_at == service.meta.and_then(|meta| meta.updated_at)
}

/// Writes a service for the loops. The completion [`holds`] afterwards if it did before, or if `change` sets it to `planned_at`.
pub(crate) fn modify_service(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    planned_at: SystemTime,
    change: impl FnOnce(&mut Service),
) -> Result<(), UpdateError> {
    let now = tx.now();
    tx.modify::<Service>(Id::new(id), |service| {
        let last_write = service.meta.and_then(|meta| meta.updated_at);
        change(service);
        if let Some(status) = &mut service.update_status
            && let Some(completed_at) = &mut status.completed_at
            && [last_write, Some(planned_at.into())].contains(&Some(*completed_at))
        {
            *completed_at = now.into();
        }
    })?;
    Ok(())
}
