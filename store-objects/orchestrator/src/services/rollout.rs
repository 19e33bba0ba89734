//! Rolling updates: replaces the outdated tasks of a service, a few slots at a time.
//!
//! Progress is read from the tasks, so a new leader continues where the old one stopped. Only the [`Outcomes`] of ended tasks
//! are remembered. An update lasts as long as its status, so it outlives requests that change nothing for its tasks.
//!
//! On a full cluster, some slots wait for room before the update begins. Their tasks are replaced first, or they would take the room of
//! each task that stops. As many new tasks may then wait without holding up the update.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use store_objects::phrases::ROLLED_BACK;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Task, UpdateConfig, UpdateStatus};
use store_specs::rollback_obstacle;

use super::outcomes::{Outcomes, Periods, counts};
use super::progress::{Pace, Progress};
use super::slot::{Content, Slot};
use super::slots::Slots;
use super::target::{Target, start_period, stop_grace_period};
use crate::plan::{Change, Plan, ServiceChange};
use crate::slot_key::SlotKey;
use crate::tasks::{
    ASSIGNED, RUNNING, after, created, ended_by_itself, is_wanted, may_run, observed, reached,
    reason, updated,
};

/// How long a new task may wait for a node before its slot counts as failed. The scheduler needs milliseconds, if there is a node.
const PLACEMENT_MAX: Duration = Duration::from_mins(1);

/// How long a new task may stay in one state before its slot counts as failed. Pulling a large image can take most of that time.
const START_MAX: Duration = Duration::from_hours(1);

/// The update or rollback of one service.
#[derive(Clone, Debug)]
pub(super) struct Rollout {
    /// The state and the start in the service's status. They tell this update from others.
    status: (UpdateState, SystemTime),
    pub(super) outcomes: Outcomes,
    /// The slots that had no room before the update, and those that were added during it.
    unplaced: BTreeSet<SlotKey>,
    /// The slots in which the new spec had failed before a paused update was resumed. No other task stops until they are done.
    suspects: BTreeSet<SlotKey>,
    pub(super) progress: Progress,
}

impl Rollout {
    /// Begins or continues the update of a service: creates new tasks in the slots whose turn it is. Returns `None` if there is
    /// nothing to update, or the update is paused.
    ///
    /// `slots` must have the slots that have changed since the last call. Without an earlier call for this update, it must have all.
    pub(super) fn advance(
        before: Option<Self>,
        slots: &mut Slots<'_>,
        plan: &mut Plan,
    ) -> Option<Self> {
        let target = slots.target;
        let state = target.update_state();
        let has_begun = [UpdateState::Updating, UpdateState::RollbackStarted].contains(&state);
        let needs_update = |slot| needs_update(target, slot);
        if target.is_paused() || !(has_begun || slots.assessed.values().any(needs_update)) {
            return None;
        }
        let config = target.update_config();
        let periods = Periods::of(&config);
        if !has_begun {
            // Tasks are replaced only once the status is stored. If a request overtakes it, they would be replaced unwatched.
            set_status(target, plan, UpdateState::Updating, "update in progress");
            return Some(Self::new(
                (UpdateState::Updating, target.now),
                &config,
                slots,
            ));
        }
        let status = target.service.update_status.as_ref();
        let started_at = status.and_then(|status| status.started_at?.try_into().ok());
        let status = (state, started_at.unwrap_or(SystemTime::UNIX_EPOCH));
        let mut rollout = before
            .filter(|before| before.status == status)
            .unwrap_or_else(|| Self::new(status, &config, slots));
        if target.is_job() {
            // A rollback only begins a new run. The ends of its tasks are a matter of the restart policy.
            rollout.complete(target, plan);
            return None;
        }
        rollout.outcomes.judge(target, periods);
        rollout.note_all(periods, slots);
        if rollout.has_failed(&config) {
            rollout.end(target, &config, plan);
            return None;
        }
        let mut permits = match usize::try_from(config.parallelism).unwrap_or(usize::MAX) {
            _ if !rollout.suspects.is_empty() => 0,
            0 => usize::MAX,
            parallelism => parallelism.saturating_sub(rollout.progress.busy()),
        };
        while permits > 0
            && let Some(key) = rollout.progress.next_outdated()
        {
            let slot = slots.get(&key);
            // The snapshot may have a change whose event is still to come.
            if matches!(slot.content, Content::Outdated) {
                slot.replace(target, &key);
            }
            permits -= usize::from(rollout.note(target, periods, &key, slot) == Pace::Busy);
        }
        if !rollout.progress.is_complete() {
            return Some(rollout);
        }
        rollout.complete(target, plan);
        None
    }

    /// Ends the update or rollback. The message keeps what has failed.
    fn complete(&self, target: &Target<'_>, plan: &mut Plan) {
        let before = target
            .service
            .update_status
            .as_ref()
            .map_or("", |status| &status.message);
        let (state, mut message) = match target.update_state() {
            UpdateState::RollbackStarted if before.starts_with(ROLLED_BACK) => (
                UpdateState::RollbackCompleted,
                format!("rollback completed; {before}"),
            ),
            UpdateState::RollbackStarted => (
                UpdateState::RollbackCompleted,
                "rollback completed".to_owned(),
            ),
            _ => (UpdateState::Completed, "update completed".to_owned()),
        };
        if let Some(text) = self.outcomes.example() {
            message = format!(
                "{message}; {} of its tasks failed, such as {text}",
                self.outcomes.failures()
            );
        }
        set_status(target, plan, state, &message);
    }

    /// Reads the state of an update from all slots.
    fn new(status: (UpdateState, SystemTime), config: &UpdateConfig, slots: &Slots<'_>) -> Self {
        let (target, (state, started_at)) = (slots.target, status);
        let mut outcomes = Outcomes::default();
        for slot in &slots.assessed {
            outcomes.recover(target, Periods::of(config), started_at, slot);
        }
        let had_no_room = |slot: &Slot<'_>| {
            let old = slot.tasks.iter().rfind(|task| target.is_outdated(task));
            match old {
                Some(old) => old.node_id.is_empty() || waits_unplaced(target, slot, started_at),
                None => {
                    slot.tasks.iter().all(|task| observed(task) < ASSIGNED)
                        && matches!(slot.content, Content::New | Content::Current(_))
                }
            }
        };
        let is_suspect = |slot: &Slot<'_>| {
            let has_ended = |task: &&Task| created(task) < started_at && counts(target, task);
            state == UpdateState::Updating && slot.tasks.iter().any(has_ended)
        };
        let select = |is_selected: &dyn Fn(&Slot<'_>) -> bool| {
            let selected = slots.assessed.iter().filter(|(_, slot)| is_selected(slot));
            selected.map(|(key, _)| key.clone()).collect()
        };
        Self {
            status,
            outcomes,
            unplaced: select(&had_no_room),
            suspects: select(&is_suspect),
            progress: Progress::default(),
        }
    }

    /// Notes the assessed slots in the progress. Replaces their outdated tasks that have no room.
    fn note_all(&mut self, periods: Periods, slots: &mut Slots<'_>) {
        let target = slots.target;
        if slots.is_whole {
            self.progress = Progress::default();
            self.suspects.retain(|key| slots.assessed.contains_key(key));
        }
        for (key, slot) in &mut slots.assessed {
            if matches!(slot.content, Content::Empty | Content::Outdated) {
                self.outcomes.forget(key);
            }
            if waits_outdated(target, slot) {
                self.unplaced.insert(key.clone());
                slot.replace(target, key);
            } else if matches!(slot.content, Content::New) && slot.tasks.is_empty() {
                self.unplaced.insert(key.clone());
            }
            self.progress.note_wait(target, key, slot);
        }
        // As many slots may wait for room as did before the update. Any of them may get the room that an old task leaves.
        for key in self.progress.excuse(self.unplaced.len()) {
            slots.get(&key);
        }
        for (key, slot) in &mut slots.assessed {
            self.note(target, periods, key, slot);
        }
    }

    /// Notes a slot in the progress, and returns its pace. The slot is checked again when the time changes that pace.
    fn note(
        &mut self,
        target: &Target<'_>,
        periods: Periods,
        key: &SlotKey,
        slot: &mut Slot<'_>,
    ) -> Pace {
        let is_watched = self.outcomes.delay_start(key).is_none() && !self.progress.is_excused(key);
        let mut pace = Pace::Done;
        let content = slot.content;
        let since = match content {
            Content::Current(task) if is_watched && observed(task) == RUNNING => {
                if slot.waits_for(target, target.pauses.after(reached(task), periods.monitor)) {
                    pace = Pace::Monitored;
                }
                Some(reached(task))
            }
            Content::Current(task) if is_watched && self.may_start(target, key, slot, task) => {
                pace = Pace::Busy;
                None
            }
            Content::New if is_watched => {
                pace = Pace::Busy;
                None
            }
            // The snapshot may have an end whose event is still to come.
            Content::Resting if is_watched => {
                let ended = slot.tasks.last().filter(|task| counts(target, task));
                ended.map(|task| reached(task))
            }
            _ => self.outcomes.delay_start(key),
        };
        let delay = periods.delay;
        if since.is_some_and(|since| slot.waits_for(target, target.pauses.after(since, delay))) {
            pace = Pace::Busy;
        }
        if let Content::Current(task) = content
            && observed(task) < ASSIGNED
            && !reason(task).is_empty()
            && slot.is_placed(target)
        {
            await_room(target, slot);
        }
        if pace == Pace::Done {
            self.suspects.remove(key);
        }
        self.progress.note(target, key, slot, pace);
        pace
    }

    /// Whether to keep waiting for a task that does not run yet. Otherwise, its slot counts as failed.
    fn may_start(
        &mut self,
        target: &Target<'_>,
        key: &SlotKey,
        slot: &mut Slot<'_>,
        task: &Task,
    ) -> bool {
        let vacated = vacated_at(slot, task);
        let (is_placed, is_prepared) = (observed(task) >= ASSIGNED, task.desired_state < RUNNING);
        let mut waits_for = |deadline| slot.waits_for(target, target.pauses.extend(deadline));
        let may_start = if is_placed || reason(task).is_empty() {
            // The wait for a predecessor has a limit of its own.
            is_prepared
                || waits_for(
                    target
                        .pauses
                        .after(updated(task), START_MAX.saturating_add(start_period(task))),
                )
        } else {
            !target.has_impossible_constraints() && waits_for(after(vacated, PLACEMENT_MAX))
        };
        if !may_start {
            self.outcomes.fail(key, task, target.now);
        }
        may_start
    }

    fn has_failed(&self, config: &UpdateConfig) -> bool {
        let count = |count: usize| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
        config.failure_action != i32::from(FailureAction::Continue)
            && count(self.outcomes.failures())
                > f64::from(config.max_failure_ratio) * count(self.progress.used())
    }

    /// Pauses the update, or rolls it back. A rollback that fails is paused.
    fn end(&self, target: &Target<'_>, config: &UpdateConfig, plan: &mut Plan) {
        let task = self.outcomes.example().unwrap_or_default();
        let cause = format!("due to failure or early termination of task {task}");
        if target.update_state() == UpdateState::RollbackStarted {
            let message = format!("rollback paused {cause}");
            set_status(target, plan, UpdateState::RollbackPaused, &message);
        } else if config.failure_action != i32::from(FailureAction::Rollback) {
            let message = format!("update paused {cause}");
            set_status(target, plan, UpdateState::Paused, &message);
        } else if let Some(obstacle) = rollback_obstacle(target.view, target.service) {
            let message = format!("update paused {cause}; {obstacle}");
            set_status(target, plan, UpdateState::Paused, &message);
        } else {
            let status = UpdateStatus {
                state: UpdateState::RollbackStarted.into(),
                message: format!("{ROLLED_BACK} {cause}"),
                started_at: Some(target.now.into()),
                completed_at: None,
            };
            change(target, plan, ServiceChange::RollBack(status));
        }
    }
}

/// Whether a slot is a reason to begin an update. If its outdated task has just ended, the restart brings the new spec.
fn needs_update(target: &Target<'_>, slot: &Slot<'_>) -> bool {
    let is_old_end = |task: &&Task| ended_by_itself(task) && target.is_outdated(task);
    match slot.content {
        Content::Outdated => true,
        Content::New => {
            target.service.update_status.is_none() && slot.tasks.last().is_some_and(is_old_end)
        }
        _ => false,
    }
}

/// Whether a slot has a task from before the update that has no room, although its spec is current.
fn waits_unplaced(target: &Target<'_>, slot: &Slot<'_>, started_at: SystemTime) -> bool {
    matches!(slot.content, Content::Current(task) if created(task) < started_at)
        && !slot.is_placed(target)
}

/// Returns when a new task was created, or when its predecessors have left their room at the latest.
fn vacated_at(slot: &Slot<'_>, task: &Task) -> SystemTime {
    let stopped = slot.tasks.iter().filter(|old| !is_wanted(old));
    let ends = stopped.map(|old| {
        let grace = may_run(old).then(|| stop_grace_period(old));
        after(updated(old), grace.unwrap_or_default())
    });
    ends.fold(created(task), SystemTime::max)
}

/// Whether a slot has only an outdated task that waits for addresses or a node.
fn waits_outdated(target: &Target<'_>, slot: &Slot<'_>) -> bool {
    matches!(slot.content, Content::Outdated)
        && slot
            .tasks
            .iter()
            .any(|task| is_wanted(task) && observed(task) < ASSIGNED)
        && !slot.is_placed(target)
}

/// Checks a slot again at the next whole second, together with all others that wait. Other services may leave room that its new task
/// can use once the predecessor stops.
fn await_room(target: &Target<'_>, slot: &mut Slot<'_>) {
    let since_epoch = target.now.duration_since(SystemTime::UNIX_EPOCH);
    let next = Duration::from_secs(since_epoch.unwrap_or_default().as_secs() + 1);
    slot.waits_for(target, SystemTime::UNIX_EPOCH + next);
}

fn set_status(target: &Target<'_>, plan: &mut Plan, state: UpdateState, message: &str) {
    let has_ended = [UpdateState::Completed, UpdateState::RollbackCompleted].contains(&state);
    let started_at = match state {
        UpdateState::Updating => Some(target.now.into()),
        _ => target
            .service
            .update_status
            .as_ref()
            .and_then(|status| status.started_at),
    };
    let status = UpdateStatus {
        state: state.into(),
        message: message.to_owned(),
        started_at,
        completed_at: has_ended.then(|| target.now.into()),
    };
    change(target, plan, ServiceChange::UpdateStatus(status));
}

fn change(target: &Target<'_>, plan: &mut Plan, change: ServiceChange) {
    plan.push(vec![Change::Service {
        service: target.service.id.clone(),
        spec_version: target.service.spec_version,
        change,
    }]);
}
