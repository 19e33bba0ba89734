//! When a task has reached its states, by the manager's clock.

use std::time::{Duration, SystemTime};

use prost_types::Timestamp;
use store_objects::wire::Task;

/// Returns when the task was created.
#[must_use]
pub fn created(task: &Task) -> SystemTime {
    time(task.meta.as_ref().and_then(|meta| meta.created_at))
}

/// Returns when the task was last written.
#[must_use]
pub fn updated(task: &Task) -> SystemTime {
    time(task.meta.as_ref().and_then(|meta| meta.updated_at))
}

/// Returns when the task reached its observed state, by the manager's clock if it is known.
#[must_use]
pub fn reached(task: &Task) -> SystemTime {
    let status = task.status.as_ref();
    time(status.and_then(|status| status.applied_at.or(status.timestamp)))
}

/// Converts a time. A missing or invalid one counts as long ago.
pub(crate) fn time(stamp: Option<Timestamp>) -> SystemTime {
    stamp
        .and_then(|stamp| stamp.try_into().ok())
        .unwrap_or(SystemTime::UNIX_EPOCH)
}

/// Converts a duration. A negative one counts as zero.
#[must_use]
pub fn duration(given: Option<prost_types::Duration>, default: Duration) -> Duration {
    given.map_or(default, |given| given.try_into().unwrap_or_default())
}

/// Adds a duration that a user chose.
#[must_use]
pub fn after(time: SystemTime, duration: Duration) -> SystemTime {
    /// Longer than any cluster lives; the longest valid duration would exceed what the clock can show.
    const MAX: Duration = Duration::from_hours(100 * 365 * 24);
    time + duration.min(MAX)
}
