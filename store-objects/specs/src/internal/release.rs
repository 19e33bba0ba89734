//! What the tasks of a service show about its current release.

use std::collections::HashSet;
use std::time::{Duration, SystemTime};

use store_core::Read;
use store_objects::internal::notes::Note;
use store_objects::task::{is_wanted, state};
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Service, Task, TaskState};
use store_objects::{Id, Orchestration, defaults, task};

use crate::internal::slot_key::{SlotKey, is_per_node};
use crate::internal::task_times::{after, created, duration, reached, time};
use crate::outdated::SpecCheck;

/// Message of a task that the manager has rejected in place of its node, as `SwarmKit` and release 0.3 do. It has not ended by itself.
pub const REJECTED_BY_ENFORCER: &str = "task rejected by constraint enforcer";

/// A request reads at most this many slots, because other writers wait meanwhile: about 8 µs for a slot with its history.
const SLOTS_MAX: usize = 4_000;

/// The current spec of a service, in one state of the store.
#[derive(Debug)]
pub struct Release<'a, R> {
    view: &'a R,
    service: &'a Service,
    check: SpecCheck,
    monitor: Duration,
    delay: Duration,
}

impl<'a, R: Read<Schema = Orchestration>> Release<'a, R> {
    /// Returns the current release of a service.
    pub fn of(view: &'a R, service: &'a Service) -> Self {
        let config = service.spec.as_ref().and_then(|spec| spec.update);
        Self {
            view,
            service,
            check: SpecCheck::default(),
            monitor: duration(config.and_then(|it| it.monitor), defaults::UPDATE_MONITOR),
            delay: duration(config.and_then(|it| it.delay), Duration::ZERO),
        }
    }

    /// Whether every slot has run the release for the monitor period.
    ///
    /// Tasks end and are deleted, so a completed update stands for them. Its policy has tolerated any failures, and they count only if
    /// no slot has run the release. Otherwise one broken node would keep all later releases from counting.
    pub(crate) fn is_proven(&self, now: SystemTime) -> bool {
        let has_run = |slot: &[&Task]| self.has_run(slot, now);
        if self.completed_at().is_some() {
            let has_failed =
                |slot: Vec<_>| self.has_old_task(&slot) || self.disproof(&slot).is_some();
            return self.slots().any(|slot| has_run(&slot)) || !self.slots().any(has_failed);
        }
        // A node that a global service has left keeps its stopped tasks.
        let is_used = |slot: &Vec<&Task>| {
            slot.iter().any(|task| is_wanted(task))
                || slot.last().copied().is_some_and(ended_by_itself)
        };
        let mut used = self.slots().filter(is_used).peekable();
        let has_history = self.service.update_status.is_some() || self.tasks().next().is_some();
        let has_lost_its_nodes = self.is_per_node() && has_history && used.peek().is_none();
        // The update may not have reached the slots that are not read.
        let has_unread =
            || self.service.update_status.is_some() && self.keys().nth(SLOTS_MAX).is_some();
        !has_lost_its_nodes && used.all(|slot| has_run(&slot)) && !has_unread()
    }

    /// Returns the task which shows that a slot has failed the completed update, and has not run the release since. The reaper keeps it.
    ///
    /// `slot` has the tasks of the slot, oldest first.
    pub fn disproof<'t>(&self, slot: &[&'t Task]) -> Option<&'t Task> {
        let completed_at = self.completed_at()?;
        let is_failure = |task: &&Task| {
            created(task) <= completed_at && (has_failed(task) || Note::Overdue.of(task).is_some())
        };
        let failure = self.attempts(slot).find(is_failure);
        failure.filter(|_| !self.has_run(slot, SystemTime::UNIX_EPOCH))
    }

    /// Whether a task of the update under way has failed in a slot whose old task is still there.
    pub(crate) fn has_left_a_slot_behind(&self) -> bool {
        let status = self.service.update_status.as_ref();
        let Some(started_at) = status.and_then(|status| status.started_at) else {
            return false;
        };
        let is_failure = |task: &&Task| has_failed(task) && created(task) >= time(Some(started_at));
        self.slots()
            .any(|slot| slot.iter().any(is_failure) && self.has_old_task(&slot))
    }

    /// Whether a slot has run the release for the monitor period. After a crash within the update delay, it must outlive that delay, too.
    fn has_run(&self, slot: &[&Task], now: SystemTime) -> bool {
        let is_late_crash =
            |task: &Task| has_failed(task) && Note::Ran.of(task) >= Some(self.monitor);
        let period = if self.attempts(slot).any(is_late_crash) {
            self.monitor.max(self.delay)
        } else {
            self.monitor
        };
        self.attempts(slot).any(|task| {
            let runs = is_wanted(task) && state(task) == i32::from(TaskState::Running);
            (runs && after(reached(task), period) <= now)
                || Note::Ran.of(task) >= Some(period)
                || has_finished(task)
        })
    }

    /// Returns the tasks of the release in a slot, without those of an earlier deployment of the same spec.
    fn attempts<'t>(&self, slot: &[&'t Task]) -> impl Iterator<Item = &'t Task> {
        let last_other = slot.iter().rposition(|task| self.is_outdated(task));
        let (earlier, later) = slot.split_at(last_other.unwrap_or(0));
        let tasks = earlier.iter().filter(|task| is_wanted(task)).chain(later);
        tasks.copied().filter(|task| !self.is_outdated(task))
    }

    fn has_old_task(&self, slot: &[&Task]) -> bool {
        slot.iter()
            .any(|task| is_wanted(task) && self.is_outdated(task))
    }

    fn is_outdated(&self, task: &Task) -> bool {
        self.check.is_outdated(self.view, self.service, task)
    }

    fn completed_at(&self) -> Option<SystemTime> {
        let status = self.service.update_status.as_ref()?;
        let is_complete =
            [UpdateState::Completed, UpdateState::RollbackCompleted].contains(&status.state());
        is_complete.then(|| time(status.completed_at))
    }

    fn tasks(&self) -> impl Iterator<Item = &'a Task> {
        let tasks = self
            .view
            .find(task::BY_SERVICE.eq(Id::new(&self.service.id)));
        tasks.map(|task| &**task)
    }

    /// Reads one slot at a time, because the first usually decides.
    fn slots(&self) -> impl Iterator<Item = Vec<&'a Task>> {
        self.keys().take(SLOTS_MAX).map(|key| self.slot(&key))
    }

    fn keys(&self) -> impl Iterator<Item = SlotKey> {
        let mut seen = HashSet::new();
        let keys = self.tasks().map(|task| self.key(task));
        keys.filter(move |key| seen.insert(key.clone()))
    }

    fn key(&self, task: &Task) -> SlotKey {
        SlotKey::of(task, self.is_per_node())
    }

    fn is_per_node(&self) -> bool {
        let spec = self.service.spec.as_ref();
        is_per_node(spec.and_then(|spec| spec.mode.as_ref()))
    }

    /// Returns the tasks of a slot that are not being removed, oldest first.
    fn slot(&self, key: &SlotKey) -> Vec<&'a Task> {
        let mut tasks: Vec<_> = self
            .view
            .find(key.tasks(&self.service.id))
            .map(|task| &**task)
            .collect();
        tasks.retain(|task| task.desired_state < i32::from(TaskState::Remove));
        tasks.sort_by_key(|task| (created(task), &task.id));
        tasks
    }
}

/// Whether the task completed or failed by itself, and not because the manager stopped it.
#[must_use]
pub fn ended_by_itself(task: &Task) -> bool {
    let ends = [TaskState::Complete, TaskState::Failed, TaskState::Rejected].map(i32::from);
    let status = task.status.as_ref();
    status.is_some_and(|it| ends.contains(&it.state) && it.message != REJECTED_BY_ENFORCER)
}

fn has_failed(task: &Task) -> bool {
    ended_by_itself(task) && state(task) != i32::from(TaskState::Complete)
}

/// Whether a task has done its work: it exited with 0, and its policy does not ask for a restart then.
#[must_use]
pub fn has_finished(task: &Task) -> bool {
    let conditions = [RestartCondition::None, RestartCondition::OnFailure].map(i32::from);
    let policy = task.spec.as_ref().and_then(|spec| spec.restart);
    state(task) == i32::from(TaskState::Complete)
        && policy.is_some_and(|it| conditions.contains(&it.condition))
}
