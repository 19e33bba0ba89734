//! Whether a slot has passed or failed an update: a pure function of the stored service and the slot's tasks.
//!
//! The first task that says something about the release decides. It says so by its state and its [notes](Note), and neither is ever taken
//! back. So every leader comes to the same verdict, however late the reports arrive.

use std::time::{Duration, SystemTime};

use store_objects::defaults;
use store_objects::notes::Note;
use store_objects::wire::Task;

use super::restart::has_finished;
use super::target::Target;
use crate::tasks::{
    COMPLETE, after, created, duration, ended_by_itself, has_ended, is_wanted, observed, reached,
    reason, updated,
};

/// The outcome of a slot.
pub(super) struct Verdict<'a> {
    /// The task that has decided.
    pub(super) task: &'a Task,
    pub(super) has_failed: bool,
    /// What is left of the update delay, and since when.
    pub(super) delay: (SystemTime, Duration),
}

impl Verdict<'_> {
    /// Returns the ID of the task with its reason, if the slot has failed.
    pub(super) fn failure(&self) -> Option<String> {
        self.has_failed.then(|| match reason(self.task) {
            "" => self.task.id.clone(),
            reason => format!("{}; {reason}", self.task.id),
        })
    }
}

/// Returns the monitor period and the delay of the update.
pub(super) fn periods(target: &Target<'_>) -> [Duration; 2] {
    let config = target.update_config();
    [
        duration(config.monitor, defaults::UPDATE_MONITOR),
        duration(config.delay, Duration::ZERO),
    ]
}

/// Judges a slot by its tasks, oldest first. Returns `None` while the update must watch the slot.
pub(super) fn judge<'a>(
    target: &Target<'_>,
    started_at: SystemTime,
    tasks: &[&'a Task],
) -> Option<Verdict<'a>> {
    let [monitor, delay] = periods(target);
    tasks.iter().enumerate().find_map(|(index, &task)| {
        // A task that the manager has replaced may still report an end, for example when its node returns.
        let was_replaced = |next: &&Task| created(next) < reached(task);
        let is_over = ended_by_itself(task) && !tasks.get(index + 1).is_some_and(was_replaced);
        let is_watched = created(task) >= started_at
            || (is_over && reached(task) > started_at)
            || (is_wanted(task) && !has_ended(task));
        if !is_watched || !is_of_release(target, task) {
            return None;
        }
        let overdue_at = Note::Overdue
            .of(task)
            .map(|waited| after(created(task), waited).min(updated(task)))
            .filter(|at| *at >= started_at);
        let has_completed = observed(task) == COMPLETE;
        let ran = Note::Ran.of(task).or(has_completed.then(Duration::default));
        let is_established = ran >= Some(monitor) || created(task) < started_at;
        let has_failed = match ran {
            _ if overdue_at.is_some() => true,
            Some(ran) if ran >= monitor.max(delay) => false,
            _ if !is_over => return None,
            _ if has_finished(task) => false,
            _ if is_established && Note::EngineRestarted.of(task).is_some() => return None,
            None => true,
            Some(ran) if ran < monitor => true,
            Some(_) => !has_completed,
        };
        // After a failure, the delay begins anew.
        let spent = ran.filter(|_| !has_failed).unwrap_or_default();
        let since = overdue_at.unwrap_or(reached(task));
        Some(Verdict {
            task,
            has_failed,
            delay: (since, delay.saturating_sub(spent)),
        })
    })
}

/// Whether a task can say something about the current spec.
pub(super) fn is_of_release(target: &Target<'_>, task: &Task) -> bool {
    !target.is_outdated(task) && !target.lacked_credentials(task)
}
