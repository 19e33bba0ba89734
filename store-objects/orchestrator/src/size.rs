//! How large objects may become, so that every change of them fits into the log.
//!
//! The log stores the whole object for each change, also for a deletion. So an object that fills a transaction could never get another
//! status. Each kind of writer therefore leaves room for the next:
//!
//! | writer | may fill |
//! |---|---|
//! | clients, with specs | 30/32 of a transaction |
//! | control loops, with new tasks, networks and ports | 31/32 |
//! | states and statuses | all of it |
//!
//! The store knows the size of a transaction. [`TRANSACTION_BYTES_MAX`] stands in for a log without a limit.

use store_core::{DynObject, Event, WriteTx};
use store_objects::Orchestration;
use store_objects::limits::TRANSACTION_BYTES_MAX;

use crate::plan::{Change, Dropped, ServiceChange, TaskChange};

/// What a write stores in an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    /// Data whose size depends on the specs.
    Data,
    /// Only states and statuses, which are small.
    Status,
}

impl Content {
    pub(crate) fn of(step: &[Change]) -> Self {
        let has_data = step.iter().any(|change| match change {
            Change::Create(_) | Change::AllocateNetwork { .. } => true,
            Change::Task { change, .. } => matches!(change, TaskChange::Allocate { .. }),
            Change::Service { change, .. } => matches!(change, ServiceChange::Endpoint(_)),
            Change::Delete { .. } => false,
        });
        if has_data { Self::Data } else { Self::Status }
    }
}

/// Runs a write, and returns whether it fits into a transaction and leaves room for statuses. If not, the caller must undo it.
pub(crate) fn fits(
    tx: &mut WriteTx<'_, Orchestration>,
    content: Content,
    write: impl FnOnce(&mut WriteTx<'_, Orchestration>) -> Result<(), Dropped>,
) -> Result<bool, Dropped> {
    let bytes_max = tx.bytes_max().unwrap_or(TRANSACTION_BYTES_MAX);
    let (first, before) = (tx.changes().len(), tx.bytes());
    write(tx)?;
    let bytes = tx.bytes() - before;
    let data_bytes_max = bytes_max / 32 * 31;
    if content == Content::Status || bytes <= data_bytes_max {
        return Ok(bytes <= bytes_max);
    }
    // An object that is too large already may shrink.
    let grows =
        |change: &Event| size(change.object()) > change.old().map_or(0, size).max(data_bytes_max);
    Ok(bytes <= bytes_max && !tx.changes()[first..].iter().any(grows))
}

fn size(object: &DynObject) -> usize {
    Event::Created(object.clone()).encoded_len()
}
