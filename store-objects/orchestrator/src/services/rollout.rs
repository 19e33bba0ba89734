//! Rolling updates: replaces the outdated tasks of a service, a few slots at a time.
//!
//! Progress is read from the tasks, so a new leader continues where the old one stopped. Only failures are remembered, because a task
//! that ended does not tell how long it ran. A new leader counts the failed tasks that still exist.
//!
//! On a full cluster, some slots wait for room before the update begins. Their tasks are replaced first, or they would take the room of
//! each task that stops. As many new tasks may then wait without holding up the update.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use store_objects::defaults;
use store_objects::phrases::ROLLED_BACK;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Task, UpdateConfig, UpdateStatus, Version};
use store_specs::rollback_obstacle;

use super::progress::{Pace, Progress};
use super::restart::has_finished;
use super::slot::{Content, Slot};
use super::slots::Slots;
use super::target::Target;
use crate::plan::{Change, Plan, ServiceChange};
use crate::slot_key::SlotKey;
use crate::tasks::{
    ASSIGNED, COMPLETE, RUNNING, after, created, duration, ended_by_itself, is_wanted, observed,
    reached, reason,
};

/// How long a new task may wait for a node before its slot counts as failed. The scheduler needs milliseconds, if there is a node.
const PLACEMENT_MAX: Duration = Duration::from_mins(1);

/// The update or rollback of one service.
#[derive(Clone, Debug)]
pub(super) struct Rollout {
    spec_version: Option<Version>,
    monitor: Duration,
    /// The slots whose new task failed.
    failed: BTreeMap<SlotKey, Failure>,
    /// The slots whose new task ended without failing the update, and when that task began to run.
    started: BTreeMap<SlotKey, SystemTime>,
    /// The slots that had no room before the update.
    unplaced: BTreeSet<SlotKey>,
    pub(super) progress: Progress,
}

/// The first failure in a slot.
#[derive(Clone, Debug)]
struct Failure {
    /// Names the task with its reason, because the task may be deleted before anybody looks.
    text: String,
    at: SystemTime,
}

impl Rollout {
    /// Begins or continues the update of a service: creates new tasks in the slots whose turn it is. Returns `None` if there is
    /// nothing to update, or the update is paused.
    ///
    /// `slots` must have the slots that have changed since the last call. Without an earlier call for this spec, it must have all.
    pub(super) fn advance(
        before: Option<Self>,
        slots: &mut Slots<'_>,
        plan: &mut Plan,
    ) -> Option<Self> {
        let target = slots.target;
        let mut contents = slots.assessed.values().map(|slot| slot.content);
        let is_outdated = contents.any(|content| matches!(content, Content::Outdated));
        let state = target.update_state();
        let has_begun = [UpdateState::Updating, UpdateState::RollbackStarted].contains(&state);
        if target.is_paused() || !(has_begun || is_outdated) {
            return None;
        }
        if !has_begun {
            set_status(target, plan, UpdateState::Updating, "update in progress");
        }
        let config = target.update_config();
        let mut rollout = before
            .filter(|before| before.spec_version == target.service.spec_version)
            .unwrap_or_else(|| Self::new(target, &config, slots, has_begun));
        if target.is_job() {
            // A rollback only begins a new run. The ends of its tasks are a matter of the restart policy.
            rollout.complete(target, plan);
            return None;
        }
        rollout.note_all(&config, slots);
        if rollout.has_failed(&config) {
            rollout.end(target, &config, plan);
            return None;
        }
        let mut permits = match usize::try_from(config.parallelism).unwrap_or(usize::MAX) {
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
            permits -= usize::from(rollout.note(target, &config, &key, slot) == Pace::Busy);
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
        if let Some(Failure { text, .. }) = self.failed.values().next() {
            message = format!(
                "{message}; {} of its tasks failed, such as {text}",
                self.failed.len()
            );
        }
        set_status(target, plan, state, &message);
    }

    /// Notes that a wanted task ended by itself, after it had run for some time.
    pub(super) fn note_end(&mut self, key: SlotKey, task: &Task, ran: Duration) {
        let at = reached(task);
        if task.spec_version == self.spec_version && ran < self.monitor && !has_finished(task) {
            self.failed.entry(key).or_insert_with(|| failure(task, at));
        } else {
            self.started.insert(key, at - ran);
        }
    }

    fn new(target: &Target<'_>, config: &UpdateConfig, slots: &Slots<'_>, has_begun: bool) -> Self {
        let mut failed = BTreeMap::new();
        if has_begun {
            let status = target.service.update_status.as_ref();
            let started_at = status.and_then(|status| status.started_at?.try_into().ok());
            let started_at = started_at.unwrap_or(SystemTime::UNIX_EPOCH);
            for (key, slot) in &slots.assessed {
                let is_failure = |task: &&&Task| {
                    task.spec_version == target.service.spec_version
                        && ended_by_itself(task)
                        && observed(task) != COMPLETE
                        && created(task) >= started_at
                };
                if let Some(task) = slot.tasks.iter().find(is_failure) {
                    failed.insert(key.clone(), failure(task, reached(task)));
                }
            }
        }
        let had_no_room = |slot: &Slot<'_>| {
            if has_begun {
                slot.tasks
                    .iter()
                    .rfind(|task| target.is_outdated(task))
                    .is_some_and(|task| task.node_id.is_empty())
            } else {
                matches!(slot.content, Content::New | Content::Current(_))
                    && !slot.is_placed(target)
            }
        };
        Self {
            unplaced: slots
                .assessed
                .iter()
                .filter(|(_, slot)| had_no_room(slot))
                .map(|(key, _)| key.clone())
                .collect(),
            spec_version: target.service.spec_version,
            monitor: duration(config.monitor, defaults::UPDATE_MONITOR),
            failed,
            started: BTreeMap::new(),
            progress: Progress::default(),
        }
    }

    /// Notes the assessed slots in the progress. Replaces their outdated tasks that have no room.
    fn note_all(&mut self, config: &UpdateConfig, slots: &mut Slots<'_>) {
        let target = slots.target;
        if slots.is_whole {
            self.progress = Progress::default();
        }
        for (key, slot) in &mut slots.assessed {
            if waits_outdated(target, slot) {
                self.unplaced.insert(key.clone());
                slot.replace(target, key);
            }
            self.progress.note_wait(target, key, slot);
        }
        // As many slots may wait for room as did before the update. Any of them may get the room that an old task leaves.
        for key in self.progress.excuse(self.unplaced.len()) {
            slots.get(&key);
        }
        for (key, slot) in &mut slots.assessed {
            self.note(target, config, key, slot);
        }
    }

    /// Notes a slot in the progress, and returns its pace. The slot is checked again when the time changes that pace.
    fn note(
        &mut self,
        target: &Target<'_>,
        config: &UpdateConfig,
        key: &SlotKey,
        slot: &mut Slot<'_>,
    ) -> Pace {
        let is_watched = !self.failed.contains_key(key) && !self.progress.is_excused(key);
        let mut pace = Pace::Done;
        let content = slot.content;
        let since = match content {
            Content::Current(task) if is_watched && observed(task) == RUNNING => {
                if slot.waits_for(target, target.pauses.after(reached(task), self.monitor)) {
                    pace = Pace::Monitored;
                }
                Some(reached(task))
            }
            Content::Current(task) if is_watched && self.may_start(target, key, slot, task) => {
                pace = Pace::Busy;
                None
            }
            Content::New => {
                pace = Pace::Busy;
                None
            }
            Content::Resting if is_watched => {
                let last = slot.tasks.last();
                let ended = last.filter(|task| ended_by_itself(task) && !target.is_outdated(task));
                // After a change of leader, only the end of the task is known.
                ended.map(|task| {
                    self.started
                        .get(key)
                        .copied()
                        .unwrap_or_else(|| reached(task))
                })
            }
            _ => self.failed.get(key).map(|failure| failure.at),
        };
        let delay = duration(config.delay, Duration::ZERO);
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
        let deadline = target.pauses.extend(after(created(task), PLACEMENT_MAX));
        let may_start = observed(task) >= ASSIGNED
            || reason(task).is_empty()
            || (!target.has_impossible_constraints() && slot.waits_for(target, deadline));
        if !may_start {
            self.failed.insert(key.clone(), failure(task, target.now));
        }
        may_start
    }

    fn has_failed(&self, config: &UpdateConfig) -> bool {
        let count = |count: usize| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
        config.failure_action != i32::from(FailureAction::Continue)
            && count(self.failed.len())
                > f64::from(config.max_failure_ratio) * count(self.progress.used())
    }

    /// Pauses the update, or rolls it back. A rollback that fails is paused.
    fn end(&self, target: &Target<'_>, config: &UpdateConfig, plan: &mut Plan) {
        let task = self
            .failed
            .values()
            .next()
            .map_or("", |failure| &failure.text);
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

fn failure(task: &Task, at: SystemTime) -> Failure {
    let text = match reason(task) {
        "" => task.id.clone(),
        reason => format!("{}; {reason}", task.id),
    };
    Failure { text, at }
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
