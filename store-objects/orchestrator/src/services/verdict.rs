//! Whether a slot has passed or failed an update: a pure function of the stored service and the slot's tasks.
//!
//! The first task that says something about the release decides. It says so by its state and its [notes](Note), and neither is ever taken
//! back. So every leader comes to the same verdict, however late the reports arrive.

use std::time::{Duration, SystemTime};

use store_objects::defaults;
use store_objects::internal::notes::Note;
use store_objects::wire::Task;

use super::target::Target;
use crate::tasks::{
    COMPLETE, after, created, duration, ended_by_itself, has_ended, has_finished, is_wanted,
    observed, reached, reason, updated,
};

/// What has become of a task: the rows of the table in `docs/server/services.md`.
#[derive(Clone, Copy)]
enum Case {
    /// It found no node, or stayed in one state before it ran, until this time.
    Overdue(SystemTime),
    /// It starts or runs, was stopped by the manager, or has lost its node.
    NoEnd,
    NeverRan,
    /// It exited with an error.
    Crashed,
    /// It exited with 0, and has the restart condition `any`.
    Exited,
    /// It exited with 0, and needs no restart.
    Finished,
    EndedWithEngine,
}

impl Case {
    /// `next` is the task after it in its slot.
    fn of(task: &Task, next: Option<&Task>, started_at: SystemTime) -> Self {
        let overdue_at = Note::Overdue
            .of(task)
            .map(|waited| after(created(task), waited).min(updated(task)));
        // A task that the manager has replaced may still report an end, for example when its node returns.
        let was_replaced = next.is_some_and(|next| created(next) < reached(task));
        if let Some(at) = overdue_at.filter(|at| *at >= started_at) {
            Self::Overdue(at)
        } else if was_replaced || !ended_by_itself(task) {
            Self::NoEnd
        } else if has_finished(task) {
            Self::Finished
        } else if Note::EngineRestarted.of(task).is_some() {
            Self::EndedWithEngine
        } else if observed(task) == COMPLETE {
            Self::Exited
        } else if Note::Ran.of(task).is_some() {
            Self::Crashed
        } else {
            Self::NeverRan
        }
    }
}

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
        let case = Case::of(task, tasks.get(index + 1).copied(), started_at);
        let is_watched = created(task) >= started_at
            || match case {
                Case::Overdue(_) => true,
                Case::NoEnd => is_wanted(task) && !has_ended(task),
                _ => reached(task) > started_at,
            };
        if !is_watched || !is_of_release(target, task) {
            return None;
        }
        let ran = Note::Ran.of(task);
        let has_outlived_both = ran >= Some(monitor.max(delay));
        let is_established = ran >= Some(monitor) || created(task) < started_at;
        let has_failed = match case {
            Case::Overdue(_) | Case::NeverRan => true,
            Case::Crashed => !has_outlived_both,
            Case::Exited => ran.unwrap_or_default() < monitor,
            Case::Finished => false,
            Case::EndedWithEngine if !is_established => true,
            Case::EndedWithEngine | Case::NoEnd => has_outlived_both.then_some(false)?,
        };
        // After a failure, the delay begins anew.
        let spent = ran.filter(|_| !has_failed).unwrap_or_default();
        let since = match case {
            Case::Overdue(at) => at,
            _ => reached(task),
        };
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
