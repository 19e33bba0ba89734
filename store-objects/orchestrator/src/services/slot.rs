//! One slot of a service: which task it has, and what it needs.
//!
//! An outdated task that works stops only after its slot has had its turn, and never while the update is paused. Until then, the slot is
//! [`Content::Outdated`], whatever earlier updates have tried there.

use std::cmp::Reverse;
use std::time::{Duration, SystemTime};

use store_objects::wire::{Task, TaskState};

use super::restart;
use super::target::{Health, Room, Target, stop_grace_period};
use crate::plan::{Change, Plan, Step, TaskChange};
use crate::slot_key::SlotKey;
use crate::tasks::{
    ASSIGNED, COMPLETE, READY, REMOVE, RUNNING, created, ended_by_itself, has_ended, has_finished,
    is_refused, is_wanted, may_run, observed, updated,
};
use crate::work::count_step;

/// How much longer than its grace period a task may take to stop, before its successor starts anyway. With the default grace
/// period, the successor waits for a minute, as in SwarmKit.
const STOP_MARGIN: Duration = Duration::from_secs(50);

/// The tasks of a slot, and the changes that it needs.
pub(super) struct Slot<'a> {
    /// Oldest first. Does not include those that are being removed, or belong to an earlier run of a job.
    pub(super) tasks: Vec<&'a Task>,
    pub(super) content: Content<'a>,
    pub(super) steps: Vec<Step>,
    /// When to look again, even if nothing happens.
    pub(super) check_at: Option<SystemTime>,
    /// The outdated task that serves the slot until a successor takes over.
    old: Option<&'a Task>,
    /// The tasks that may still run, although they were removed from the slot, or belong to an earlier run of a job or a removed service.
    pub(super) leaving: Vec<&'a Task>,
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
        let has_left = |task: &mut &Task| {
            task.desired_state >= REMOVE
                || target.is_past(task)
                || task.service_id != target.service.id
        };
        let left = tasks.extract_if(.., has_left);
        let leaving = left.filter(|task| is_placed(target, task)).collect();
        let mut slot = Self {
            tasks,
            content: Content::Empty,
            steps: Vec::new(),
            check_at: None,
            old: None,
            leaving,
        };
        slot.content = match target.room(key) {
            // The update under way still needs the verdict of its slot.
            Room::Gone if target.note(&slot.tasks).is_none() => {
                slot.remove();
                Content::Empty
            }
            Room::Gone | Room::Closed => {
                slot.stop(|task| observed(task) != COMPLETE || !target.is_job());
                Content::Empty
            }
            room => slot.repair(target, key, room),
        };
        slot.enforce_drain(target);
        slot
    }

    /// Whether a task of the slot takes room on a node.
    pub(super) fn is_placed(&self, target: &Target<'_>) -> bool {
        self.tasks.iter().any(|task| is_placed(target, task))
    }

    /// Whether a task that has left the slot still has time to stop. Then the slot is checked again when that time is over.
    pub(super) fn is_vacating(&mut self, target: &Target<'_>) -> bool {
        let deadline = |task: &&Task| {
            // The current plan tells a wanted task to stop.
            let told_at = if is_wanted(task) {
                target.now
            } else {
                updated(task)
            };
            stop_deadline(target, task, told_at)
        };
        let last = self.leaving.iter().map(deadline).max();
        last.is_some_and(|last| self.waits_for(target, last))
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
        let waits = !self.leaving.is_empty() || !self.tasks.is_empty();
        step.push(Change::Create(Box::new(target.new_task(key, waits))));
        self.steps = vec![step];
        self.content = Content::New;
    }

    /// Gives an outdated slot its turn in the update.
    ///
    /// A successor that already works beside the old task takes over. Other attempts of earlier updates are removed, so that they neither
    /// delay the new task nor count against its restarts.
    pub(super) fn take_turn(&mut self, target: &Target<'_>, key: &SlotKey) {
        if let Some(task) = self.successor(target) {
            self.steps.clear();
            self.stop(|other| other.id != task.id);
            self.content = Content::Current(task);
            return;
        }
        let is_stale =
            |task: &mut &Task| !target.is_outdated(task) && !target.is_of_last_update(task);
        let attempts: Vec<_> = self
            .tasks
            .extract_if(self.after_old().., is_stale)
            .collect();
        self.replace(target, key);
        let removals = attempts
            .iter()
            .map(|task| vec![desire(task, TaskState::Remove)]);
        self.steps.splice(..0, removals);
    }

    /// Returns the task with the current spec that runs beside the old task, or has finished its work there.
    pub(super) fn successor(&self, target: &Target<'_>) -> Option<&'a Task> {
        let later = self.tasks[self.after_old()..].iter();
        let task = later.copied().rfind(|task| !target.is_outdated(task))?;
        (has_finished(task) || (observed(task) == RUNNING && is_alive(target, task)))
            .then_some(task)
    }

    /// Returns the index of the first task after the old task. Without an old task, no task is.
    fn after_old(&self) -> usize {
        let is_old = |task: &&Task| self.old.is_some_and(|old| old.id == task.id);
        self.tasks
            .iter()
            .position(is_old)
            .map_or(self.tasks.len(), |at| at + 1)
    }

    /// Drops the step in which the old task yields to its successor, because the update has failed.
    pub(super) fn spare_old_task(&mut self) {
        self.steps.retain(|step| {
            !matches!(&step[..], [Change::Task { task, change: TaskChange::Desire(TaskState::Shutdown) }]
                if self.old.is_some_and(|old| old.id == *task))
        });
    }

    /// Returns for how long a task waits before it starts: the restart delay if its predecessor ended by itself.
    pub(super) fn restart_delay(&self, target: &Target<'_>, task: &Task) -> Option<Duration> {
        let mut older = self.tasks.iter().rev().skip_while(|it| it.id != task.id);
        let previous = older.nth(1)?;
        // A restart keeps its delay when an update overtakes it. Otherwise the old release would run once more, out of turn.
        let is_restart = !target.is_outdated(previous)
            || (target.is_outdated(task) && restart::is_same_release(previous, task));
        (ended_by_itself(previous) && is_restart).then(|| restart::delay(previous))
    }

    /// Stops a task on a drained or lost node, unless its successor is starting, or has yet to ask for a node.
    fn enforce_drain(&mut self, target: &Target<'_>) {
        let is_stuck = |next: &&Task| {
            is_wanted(next)
                && (ended_by_itself(next)
                    || is_refused(next)
                    || (next.desired_state == READY && self.restart_delay(target, next).is_some()))
        };
        if self.tasks.last().is_some_and(is_stuck) {
            self.stop(|task| !has_ended(task) && target.health(task) != Health::Fine);
        }
    }

    /// Returns the old task, or else the newest. Neither the slot's turn nor the reaper's current plan removes it.
    pub(super) fn holder(&self) -> Option<&'a Task> {
        self.old.or_else(|| self.tasks.last().copied())
    }

    pub(super) const fn has_old_task(&self) -> bool {
        self.old.is_some()
    }

    fn repair(&mut self, target: &Target<'a>, key: &SlotKey, room: Room) -> Content<'a> {
        let has_completed = |task: &&&Task| target.is_job() && observed(task) == COMPLETE;
        if let Some(&complete) = self.tasks.iter().find(has_completed) {
            self.stop(|task| task.id != complete.id && observed(task) != COMPLETE);
            return Content::Complete;
        }
        let alive = self.tasks.iter().copied().filter(|it| is_alive(target, it));
        let (outdated, current): (Vec<_>, Vec<_>) = alive.partition(|it| target.is_outdated(it));
        self.old = outdated.into_iter().min_by_key(|it| Reverse(observed(it)));
        let current = current
            .into_iter()
            .filter(|task| !self.is_left_over(target, task));
        match current.max_by_key(|task| observed(task)) {
            Some(task) => self.keep(target, task),
            None => self.refill(target, key, room),
        }
    }

    /// Whether a task of an earlier update still waits to replace the old task. It could take the room of the slot whose turn it is.
    fn is_left_over(&self, target: &Target<'_>, task: &Task) -> bool {
        let is_waiting = observed(task) < RUNNING && !target.is_of_last_update(task);
        is_waiting && self.is_beside_old(task)
    }

    /// Whether a task was created to replace an old task that may run.
    fn is_beside_old(&self, task: &Task) -> bool {
        let later = &self.tasks[self.after_old()..];
        self.old.is_some_and(may_run) && later.iter().rev().any(|it| it.id == task.id)
    }

    /// Repairs a slot with a task that has the current spec and can stay.
    fn keep(&mut self, target: &Target<'a>, task: &'a Task) -> Content<'a> {
        // A later task with another spec is what a rollback has rejected, and a task that waits for its start serves nobody.
        self.old = self
            .old
            .filter(|old| old.desired_state > READY && self.is_beside_old(task));
        let has_had_turn = target.is_of_last_update(task);
        let held = self.old.filter(|_| !has_had_turn || target.is_paused());
        let can_replace = |other: &Task| observed(task) >= target.stays_until(other).into();
        self.stop(|other| {
            let is_twin = is_alive(target, other) && !target.is_outdated(other);
            other.id != task.id
                && held.is_none_or(|old| old.id != other.id)
                && (is_twin || can_replace(other))
        });
        self.start(target, task);
        match held {
            Some(old) if !has_had_turn || can_replace(old) => Content::Outdated,
            _ => Content::Current(task),
        }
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
            if is_alive(target, last) {
                self.start(target, last);
            }
            return Content::Resting;
        }
        let has_failed = ended_by_itself(last);
        let is_current = !target.is_outdated(last);
        let has_had_turn = is_current && target.is_of_last_update(last);
        // An old task waits for a successor that works. One that has finished does, even if nobody saw it run.
        let is_relieved = has_had_turn && has_finished(last) && !target.is_paused();
        let old = self.old.filter(|_| !is_relieved);
        let awaits_turn = old.is_some() && (!has_had_turn || !has_failed || has_finished(last));
        if !awaits_turn {
            let start_at = self.start_time(target, last);
            let is_prepared = last.desired_state < i32::from(target.goal());
            if has_failed && is_prepared && is_current && target.now < start_at {
                // Replacing it before it should have started would begin an endless loop without any delay.
                self.waits_for(target, start_at);
                // The old task may be a restart, which then serves until the release works.
                old.inspect(|old| self.start(target, old));
                return Content::Current(last);
            }
            // A node event begins no update, so the failure of another release must not make the slot wait for one.
            let is_displaced = |task: &&Task| is_wanted(task) && !ended_by_itself(task);
            if !has_failed
                || (!is_current
                    && (self.tasks.iter().any(is_displaced) || target.has_returned(key)))
                || restart::is_allowed(&self.tasks, last, target.is_job())
                || target.lacked_credentials(last)
            {
                self.replace(target, key);
                return Content::New;
            }
        }
        self.stop(|task| old.is_none_or(|old| old.id != task.id));
        if let Some(old) = old {
            // It may be a restart that the update has overtaken. Its turn may be far away, or never come.
            self.start(target, old);
        }
        if is_current && !awaits_turn {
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
        let is_stopping = |other: &&&Task| !is_wanted(other) && is_placed(target, other);
        let stopping = self.tasks.iter().filter(is_stopping).chain(&self.leaving);
        let stopped_at = stopping
            .map(|other| stop_deadline(target, other, created(task).max(updated(other))))
            .max()
            .map(|deadline| target.pauses.extend(deadline));
        let start_at = self
            .start_time(target, task)
            .max(stopped_at.unwrap_or(SystemTime::UNIX_EPOCH));
        if !self.waits_for(target, start_at) {
            self.steps.push(vec![desire(task, target.goal())]);
        }
    }

    /// Returns when a task may start.
    fn start_time(&self, target: &Target<'_>, task: &Task) -> SystemTime {
        let delay = self.restart_delay(target, task);
        delay.map_or(created(task), |it| target.pauses.after(created(task), it))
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

/// Returns when to stop waiting for the end of a task.
fn stop_deadline(target: &Target<'_>, task: &Task, since: SystemTime) -> SystemTime {
    let limit = stop_grace_period(task).saturating_add(STOP_MARGIN);
    target.pauses.after(since, limit)
}

/// Whether a task takes room on a node that is not lost.
fn is_placed(target: &Target<'_>, task: &Task) -> bool {
    may_run(task) && target.health(task) != Health::Lost
}

/// Whether a task runs, or will run, on a node where it can stay.
fn is_alive(target: &Target<'_>, task: &Task) -> bool {
    is_wanted(task) && !has_ended(task) && target.health(task) == Health::Fine
}

fn desire(task: &Task, state: TaskState) -> Change {
    Change::task(task, TaskChange::Desire(state))
}
