//! Whether and when a task that ended by itself is replaced.
//!
//! Everything is read from the tasks of the slot. So a new leader decides like the old one, as long as the reaper keeps enough of
//! them.

use std::time::Duration;

use store_objects::defaults;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::{RestartPolicy, Task};
use store_specs::is_same_task;

use crate::tasks::{COMPLETE, after, created, duration, ended_by_itself, observed, reached};

fn policy(task: &Task) -> Option<&RestartPolicy> {
    task.spec.as_ref()?.restart.as_ref()
}

/// Returns how long to wait after this task before the next one starts.
pub(super) fn delay(task: &Task) -> Duration {
    duration(
        policy(task).and_then(|policy| policy.delay),
        defaults::RESTART_DELAY,
    )
}

/// Whether two tasks of a service run the same release. Scaling and other requests give a service a new version, but no new release.
pub(super) fn is_same_release(one: &Task, other: &Task) -> bool {
    let specs = one.spec.as_ref().zip(other.spec.as_ref());
    one.spec_version == other.spec_version || specs.is_some_and(|(a, b)| is_same_task(a, b))
}

/// Whether the restart policy allows another task after `ended`. `tasks` are those of the slot, oldest first.
///
/// A task of another release, and a task that stayed up for the policy's window, reset the number of attempts.
pub(super) fn is_allowed(tasks: &[&Task], ended: &Task, is_job: bool) -> bool {
    let default = defaults::restart();
    let policy = policy(ended).unwrap_or(&default);
    let has_completed = observed(ended) == COMPLETE;
    let condition = RestartCondition::try_from(policy.condition).unwrap_or(RestartCondition::Any);
    let applies = match condition {
        RestartCondition::None => false,
        RestartCondition::OnFailure => !has_completed,
        RestartCondition::Any => !(is_job && has_completed),
    };
    if !applies || policy.max_attempts == 0 {
        return applies;
    }
    let window = duration(policy.window, Duration::ZERO);
    let stayed_up = |task: &Task| {
        // The task was created before the delay.
        !window.is_zero()
            && reached(task) >= after(created(task), delay(task).saturating_add(window))
    };
    let failures = tasks
        .iter()
        .rev()
        .skip_while(|task| task.id != ended.id)
        .take_while(|task| is_same_release(task, ended))
        .filter(|task| ended_by_itself(task))
        .take_while(|task| !stayed_up(task))
        .count();
    failures as u64 <= policy.max_attempts
}
