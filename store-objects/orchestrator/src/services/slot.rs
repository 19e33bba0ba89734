//! One slot of a service: which task it has, and what it needs.

use std::time::{Duration, SystemTime};

use store_objects::wire::{Task, TaskState};

use super::restart;
use super::target::{Health, Room, Target, stop_grace_period};
use crate::plan::{Change, Plan, Step, TaskChange};
use crate::slot_key::SlotKey;
use crate::tasks::{
    ASSIGNED, COMPLETE, READY, REMOVE, RUNNING, after, created, ended_by_itself, has_ended,
    is_wanted, may_run, observed, updated,
};
use crate::work::count_step;

/// How much longer than its grace period a task may take to stop, before its successor starts anyway. With the default grace
/// period, the successor waits for a minute, as in SwarmKit.
const STOP_MARGIN: Duration = Duration::from_secs(50);

/// The tasks of a slot, and the changes that it needs.
pub(super) struct Slot<'a> {
    /// Oldest first. Does not include those that are being removed.
    pub(super) tasks: Vec<&'a Task>,
    pub(super) content: Content<'a>,
    pub(super) steps: Vec<Step>,
    /// When to look again, even if nothing happens.
    pub(super) check_at: Option<SystemTime>,
    /// Whether tasks that were removed from the slot may still run.
    is_vacating: bool,
}

/// What occupies a slot.
#[derive(Clone, Copy, Debug)]
pub(super) enum Content<'a> {
    /// Nothing.
    Empty,
    /// A task with the current spec that runs, or will run.
    Current(&'a Task),
    /// A task that is created by the slot's changes.
    New,
    /// Tasks with an older spec, to be replaced when it is their turn.
    Outdated,
    /// Nothing to do until the spec or the node changes. For example, the restart policy allows no further task.
    Resting,
    /// A task of a job that has completed.
    Complete,
}

impl<'a> Slot<'a> {
    /// Finds out what a slot needs, given all its tasks.
    pub(super) fn assess(target: &Target<'a>, key: &SlotKey, mut tasks: Vec<&'a Task>) -> Self {
        count_step();
        tasks.sort_by(|a, b| (created(a), &a.id).cmp(&(created(b), &b.id)));
        let is_removed = |task: &&Task| task.desired_state >= REMOVE;
        let is_vacating = tasks.iter().any(|task| is_removed(task) && may_run(task));
        tasks.retain(|task| !is_removed(task));
        let mut slot = Self {
            tasks,
            content: Content::Empty,
            steps: Vec::new(),
            check_at: None,
            is_vacating,
        };
        slot.content = match target.room(key) {
            Room::Gone => {
                slot.remove();
                Content::Empty
            }
            Room::Closed => {
                slot.stop(|task| observed(task) != COMPLETE || !target.is_job());
                Content::Empty
            }
            room => slot.repair(target, key, room),
        };
        slot
    }

    /// Whether a task of the slot takes room on a node.
    pub(super) fn is_placed(&self, target: &Target<'_>) -> bool {
        self.tasks
            .iter()
            .any(|task| may_run(task) && target.health(task) != Health::Lost)
    }

    /// Whether a task of the slot runs, and should.
    pub(super) fn is_running(&self) -> bool {
        self.tasks
            .iter()
            .any(|task| observed(task) == RUNNING && is_wanted(task))
    }

    /// Whether a time is still to come. Then the slot is checked again at that time, or earlier.
    pub(super) fn waits_for(&mut self, target: &Target<'_>, time: SystemTime) -> bool {
        let waits = target.now < time;
        if waits {
            self.check_at = Some(self.check_at.map_or(time, |earlier| earlier.min(time)));
        }
        waits
    }

    /// Replaces the steps by the removal of all tasks.
    pub(super) fn remove(&mut self) {
        let remove = |task: &&Task| vec![desire(task, TaskState::Remove)];
        self.steps = self.tasks.iter().map(remove).collect();
    }

    /// Creates a task in an empty slot, or replaces the tasks there, instead of the changes planned so far. Tasks that still run stop
    /// first, unless they must wait for their successor ([`Target::stays_until`]).
    pub(super) fn replace(&mut self, target: &Target<'_>, key: &SlotKey) {
        let keeps_running = |task: &Task| target.stays_until(task) > TaskState::New;
        let stopped = self
            .tasks
            .iter()
            .filter(|task| is_wanted(task) && !keeps_running(task));
        let mut step: Step = stopped
            .map(|task| desire(task, TaskState::Shutdown))
            .collect();
        let waits = self.is_vacating || !self.tasks.is_empty();
        step.push(Change::Create(Box::new(target.new_task(key, waits))));
        self.steps = vec![step];
        self.content = Content::New;
    }

    fn repair(&mut self, target: &Target<'a>, key: &SlotKey, room: Room) -> Content<'a> {
        let has_completed = |task: &&&Task| target.is_job() && observed(task) == COMPLETE;
        if let Some(&complete) = self.tasks.iter().find(has_completed) {
            self.stop(|task| task.id != complete.id && observed(task) != COMPLETE);
            return Content::Complete;
        }
        let stays = |task: &&Task| {
            is_wanted(task)
                && !has_ended(task)
                && target.health(task) == Health::Fine
                && !target.is_outdated(task)
        };
        let kept = self.tasks.iter().copied().filter(stays);
        if let Some(task) = kept.max_by_key(|task| observed(task)) {
            self.stop(|other| {
                other.id != task.id
                    && (stays(&other) || observed(task) >= target.stays_until(other).into())
            });
            self.start(target, task);
            return Content::Current(task);
        }

        self.refill(target, key, room)
    }

    /// Repairs a slot without a task that has the current spec and can stay.
    fn refill(&mut self, target: &Target<'a>, key: &SlotKey, room: Room) -> Content<'a> {
        let Some(&last) = self.tasks.last() else {
            if room == Room::Open && matches!(key, SlotKey::Node(_)) {
                self.replace(target, key);
                return Content::New;
            }
            return Content::Empty;
        };
        if room == Room::Paused {
            self.stop(has_ended);
            return Content::Resting;
        }
        let has_failed = ended_by_itself(last);
        let start_at = self.start_time(target, last);
        let is_prepared = last.desired_state < i32::from(target.goal());
        if has_failed && is_prepared && target.now < start_at && !target.is_outdated(last) {
            // Replacing it before it should have started would begin an endless loop without any delay.
            self.check_at = Some(start_at);
            return Content::Current(last);
        }
        let runs = |task: &&Task| {
            is_wanted(task) && !has_ended(task) && target.health(task) == Health::Fine
        };
        let outdated = self.tasks.iter().copied().filter(runs);
        // An old task waits for a successor that works. One that has finished does, even if nobody saw it run.
        let outdated = outdated
            .max_by_key(|task| observed(task))
            .filter(|_| !restart::has_finished(last) || target.is_outdated(last));
        let is_replaced = if has_failed {
            restart::is_allowed(&self.tasks, last, target.is_job())
                || target.lacked_credentials(last)
        } else {
            outdated.is_none()
        };
        if is_replaced {
            self.replace(target, key);
            return Content::New;
        }
        self.stop(|task| outdated.is_none_or(|outdated| outdated.id != task.id));
        if let Some(outdated) = outdated {
            // It may be a restart that the update has overtaken. Its turn may be far away, or never come.
            self.start(target, outdated);
        }
        if has_failed && !target.is_outdated(last) {
            Content::Resting
        } else {
            Content::Outdated
        }
    }

    /// Lets a prepared task start when it is time and its predecessors have stopped.
    fn start(&mut self, target: &Target<'_>, task: &Task) {
        if task.desired_state >= i32::from(target.goal()) {
            return;
        }
        let must_stop_first = |other: &&Task| {
            other.id != task.id
                && is_wanted(other)
                && may_run(other)
                && target.stays_until(other) < TaskState::Running
        };
        if self.tasks.iter().any(must_stop_first) {
            return;
        }
        let stopping = self.tasks.iter().filter(|other| {
            !is_wanted(other) && may_run(other) && target.health(other) != Health::Lost
        });
        let stopped_at = stopping
            .map(|other| {
                target.pauses.after(
                    created(task).max(updated(other)),
                    stop_grace_period(other).saturating_add(STOP_MARGIN),
                )
            })
            .chain(self.is_vacating.then(|| after(created(task), STOP_MARGIN)))
            .max()
            .map(|deadline| target.pauses.extend(deadline));
        let start_at = self
            .start_time(target, task)
            .max(stopped_at.unwrap_or(SystemTime::UNIX_EPOCH));
        if target.now >= start_at {
            self.steps.push(vec![desire(task, target.goal())]);
        } else {
            self.check_at = Some(start_at);
        }
    }

    /// Returns when a task may start: after the restart delay if its predecessor ended by itself.
    fn start_time(&self, target: &Target<'_>, task: &Task) -> SystemTime {
        let older = self
            .tasks
            .iter()
            .rev()
            .skip_while(|other| other.id != task.id);
        match older.copied().nth(1) {
            Some(previous) if ended_by_itself(previous) && !target.is_outdated(previous) => {
                target.pauses.after(created(task), restart::delay(previous))
            }
            _ => created(task),
        }
    }

    /// Stops the wanted tasks that the predicate selects.
    fn stop(&mut self, select: impl Fn(&Task) -> bool) {
        let stopped = self
            .tasks
            .iter()
            .filter(|task| is_wanted(task) && select(task));
        let steps = stopped.map(|task| vec![desire(task, TaskState::Shutdown)]);
        self.steps.extend(steps);
    }
}

/// Marks a task for removal: it stops, then the reaper deletes it.
pub(super) fn remove(task: &Task, plan: &mut Plan) {
    if task.desired_state < REMOVE {
        plan.push(vec![desire(task, TaskState::Remove)]);
    }
}

/// Stops a task of an earlier run of a job. It stays in the history of its slot, unless it has not begun or its slot is gone.
pub(super) fn retire(task: &Task, room: Room, plan: &mut Plan) {
    let awaits_start = task.desired_state == READY && !has_ended(task);
    if room == Room::Gone || observed(task) < ASSIGNED || awaits_start {
        remove(task, plan);
    } else if is_wanted(task) {
        plan.push(vec![desire(task, TaskState::Shutdown)]);
    }
}

fn desire(task: &Task, state: TaskState) -> Change {
    Change::task(task, TaskChange::Desire(state))
}
