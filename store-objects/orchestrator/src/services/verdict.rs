//! What became of the new tasks of an update: the slots in which they failed, and those in which they ended without failing it.
//!
//! A slot is watched from the start of its first new task. Restarts do not prolong that time, so every update ends.
//!
//! An ended task does not tell how long it ran, so only the leader that saw its end knows the outcome for certain. A new leader judges by
//! the time between the creation and the end of the task. If that leaves doubt, it watches the successor instead.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use store_objects::defaults;
use store_objects::wire::{Task, UpdateConfig};

use super::restart::has_finished;
use super::slot::{Content, Slot};
use super::target::Target;
use crate::slot_key::SlotKey;
use crate::tasks::{
    COMPLETE, REJECTED, created, duration, ended_by_itself, observed, reached, reason,
};

/// The outcomes of one update or rollback.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcomes {
    failed: BTreeMap<SlotKey, Failure>,
    /// The slots whose first new task ended without failing the update, and when that task began to run.
    passed: BTreeMap<SlotKey, SystemTime>,
    /// The tasks that are still to be judged, and when they began to run.
    ended: Vec<(SlotKey, Arc<Task>, SystemTime)>,
}

/// The first failure in a slot.
#[derive(Clone, Debug)]
struct Failure {
    /// Names the task with its reason, because the task may be deleted before anybody looks.
    text: String,
    at: SystemTime,
}

/// The times in the policy of an update.
#[derive(Clone, Copy, Debug)]
pub(super) struct Periods {
    pub(super) monitor: Duration,
    pub(super) delay: Duration,
}

impl Periods {
    pub(super) fn of(config: &UpdateConfig) -> Self {
        Self {
            monitor: duration(config.monitor, defaults::UPDATE_MONITOR),
            delay: duration(config.delay, Duration::ZERO),
        }
    }

    /// Whether the end of a task fails the update, this long after the slot's first start. A crash also counts during the delay.
    fn is_failure(self, task: &Task, elapsed: Duration) -> bool {
        !has_finished(task)
            && (elapsed < self.monitor || (has_crashed(task) && elapsed < self.delay))
    }
}

impl Outcomes {
    /// Notes that a wanted task ended by itself. [`judge`](Self::judge) gives it its outcome.
    pub(super) fn note_end(&mut self, key: SlotKey, task: Arc<Task>, began: SystemTime) {
        self.ended.push((key, task, began));
    }

    /// Judges the tasks that have ended since the last call.
    pub(super) fn judge(&mut self, target: &Target<'_>, periods: Periods) {
        for (key, task, began) in take(&mut self.ended) {
            if !counts(target, &task) {
                continue;
            }
            let first = *self.passed.entry(key.clone()).or_insert(began);
            let since = |start| target.pauses.between(start, reached(&task));
            if periods.is_failure(&task, since(first))
                || (has_crashed(&task) && since(began) < periods.monitor)
            {
                self.fail(&key, &task, reached(&task));
            }
        }
    }

    /// Reads the outcome of a slot from the tasks that were created since the update began.
    pub(super) fn recover(
        &mut self,
        target: &Target<'_>,
        periods: Periods,
        started_at: SystemTime,
        (key, slot): (&SlotKey, &Slot<'_>),
    ) {
        let is_new = |task: &&&Task| created(task) >= started_at && counts(target, task);
        for task in slot.tasks.iter().filter(is_new) {
            let end = reached(task);
            let longest_run = target.pauses.between(slot.start_time(target, task), end);
            let is_given_up = has_crashed(task) && matches!(slot.content, Content::Resting);
            if is_given_up || observed(task) == REJECTED || periods.is_failure(task, longest_run) {
                self.fail(key, task, end);
            } else if !has_crashed(task) {
                self.passed.entry(key.clone()).or_insert(end);
            }
        }
    }

    /// Counts a slot as failed, unless it is already.
    pub(super) fn fail(&mut self, key: &SlotKey, task: &Task, at: SystemTime) {
        self.failed.entry(key.clone()).or_insert_with(|| {
            let text = match reason(task) {
                "" => task.id.clone(),
                reason => format!("{}; {reason}", task.id),
            };
            Failure { text, at }
        });
    }

    /// Forgets a slot that is gone, or must be updated again.
    pub(super) fn forget(&mut self, key: &SlotKey) {
        self.failed.remove(key);
        self.passed.remove(key);
    }

    /// Returns when the delay of a slot began, if the slot has an outcome.
    pub(super) fn delay_start(&self, key: &SlotKey) -> Option<SystemTime> {
        let failed_at = self.failed.get(key).map(|failure| failure.at);
        failed_at.or_else(|| self.passed.get(key).copied())
    }

    /// Returns the number of slots that have failed.
    pub(super) fn failures(&self) -> usize {
        self.failed.len()
    }

    /// Returns the ID of a failed task, with its reason.
    pub(super) fn example(&self) -> Option<&str> {
        self.failed.values().next().map(|failure| &*failure.text)
    }
}

/// Whether a task has ended in a way that says something about the current spec.
pub(super) fn counts(target: &Target<'_>, task: &Task) -> bool {
    ended_by_itself(task) && !target.is_outdated(task) && !target.lacked_credentials(task)
}

fn has_crashed(ended: &Task) -> bool {
    observed(ended) != COMPLETE
}
