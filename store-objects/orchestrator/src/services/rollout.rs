//! Rolling updates: replaces the outdated tasks of a service, a few slots at a time.
//!
//! Progress is read from the tasks, so a new leader continues where the old one stopped. The update notes on each task how long it has
//! run, and [`judge`] does the rest. An update lasts as long as its status, so it outlives requests that change nothing for its tasks.
//!
//! On a full cluster, some slots wait for room before the update begins. Their tasks are replaced first, or they would take the room of
//! each task that stops. As many new tasks may then wait without holding up the update.
//!
//! A global update judges only the slots in its [`record`]. Any other node gets the current spec as soon as it takes tasks. While
//! no recorded slot can judge the release, those nodes stand in.
//!
//! Only a request begins an update. So it also begins one for an old task on a paused node, although it does not judge that node.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use store_objects::internal::notes::Note;
use store_objects::phrases::{ROLLED_BACK, WAITS_FOR_NODE};
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Task, TaskState, UpdateStatus};
use store_specs::internal::has_same_previous_release;
use store_specs::{is_same_task, rollback_obstacle};

use super::progress::{Outcome, Pace, Part, Progress};
use super::record;
use super::replicas::tasks_wanted;
use super::slot::{Content, Slot};
use super::slots::Slots;
use super::target::{Health, Room, Target, start_period, stop_grace_period};
use super::verdict::{Verdict, is_of_release, judge, periods};
use crate::plan::{Change, Grant, Plan, ServiceChange};
use crate::slot_key::SlotKey;
use crate::tasks::{
    ASSIGNED, PENDING, RUNNING, after, created, ended_by_itself, is_refused, is_wanted, may_run,
    observed, reached, updated,
};
use crate::update_note::Role;

/// How long a new task may wait for a node before its slot counts as failed. The scheduler needs milliseconds, if there is a node.
const PLACEMENT_MAX: Duration = Duration::from_mins(1);

/// How long a new task may stay in one state before its slot counts as failed. Pulling a large image can take most of that time.
const START_MAX: Duration = Duration::from_hours(1);

/// The longest restart delay for which an update waits. A periodic service may restart once a day.
const RESTART_DELAY_MAX: Duration = Duration::from_mins(1);

/// The update or rollback of one service.
#[derive(Clone, Debug)]
pub(super) struct Rollout {
    /// The state and the start in the service's status. They tell this update from others.
    status: (UpdateState, SystemTime),
    /// The slots that had no room before the update, and those that were added during it.
    unplaced: BTreeSet<SlotKey>,
    /// The slots in which the new spec had failed before a paused update was resumed. No other task stops until they are done.
    suspects: BTreeSet<SlotKey>,
    /// The number of slots that a global update has recorded.
    recorded: Option<usize>,
    /// Whether a failure may come from a node that the update was not meant to judge. It then pauses instead of rolling back.
    is_inherited: bool,
    pub(super) progress: Progress,
}

impl Rollout {
    /// Begins or continues the update of a service: creates new tasks in the slots whose turn it is. Returns `None` if there is
    /// nothing to update, the update is paused, or its record is not stored yet.
    ///
    /// `slots` must have the slots that have changed since the last call. Without an earlier call for this update, it must have all.
    pub(super) fn advance(
        before: Option<Self>,
        slots: &mut Slots<'_>,
        plan: &mut Plan,
    ) -> Option<Self> {
        let target = slots.target;
        let state = target.update_state();
        let is_global = matches!(target.mode, Mode::Global(_));
        let Some(started_at) = target.update_start() else {
            let has_work = || {
                slots
                    .assessed
                    .iter()
                    .any(|(key, it)| needs_update(target, key, it))
            };
            let (state, message) = match state {
                UpdateState::RollbackStarted => (state, "rollback resumed"),
                _ if target.is_updating() || (!target.is_paused() && has_work()) => {
                    (UpdateState::Updating, "update in progress")
                }
                _ => return None,
            };
            // Tasks are replaced only once the status is stored. If a request overtakes it, they would be replaced unwatched.
            set_status(target, plan, state, message);
            if is_global {
                record(slots, target.now, plan);
                return None;
            }
            return Self::new((state, target.now), slots);
        };
        let status = (state, started_at);
        let before = before.filter(|before| before.status == status);
        let Some(mut rollout) = before.or_else(|| Self::new(status, slots)) else {
            // A rollback has its status first. The note that completes the record causes the next check of all slots.
            record(slots, started_at, plan);
            slots.assessed.values_mut().for_each(Slot::spare_old_task);
            return None;
        };
        if target.is_job() {
            // A rollback only begins a new run. The ends of its tasks are a matter of the restart policy.
            rollout.complete(target, plan);
            return None;
        }
        rollout.note_all(slots, plan);
        if rollout.fail(target, plan) {
            slots.assessed.values_mut().for_each(Slot::spare_old_task);
            return None;
        }
        for (key, slot) in &mut slots.assessed {
            if matches!(slot.content, Content::Outdated)
                && part_of(target, key, slot) == Part::Outside
            {
                slot.take_turn(target, key);
                rollout.note(target, key, slot, plan);
            }
        }
        let mut permits =
            match usize::try_from(target.update_config().parallelism).unwrap_or(usize::MAX) {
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
                slot.take_turn(target, &key);
            }
            permits -= usize::from(rollout.note(target, &key, slot, plan) == Pace::Busy);
        }
        let is_idle = matches!(target.mode, Mode::Replicated(mode) if mode.replicas == 0);
        let waits = !rollout.progress.stranded().is_empty()
            || rollout.progress.awaits_node()
            || !(rollout.progress.is_tried() || is_idle);
        if waits || !rollout.progress.is_complete() {
            tell_wait(target, plan, waits);
            return Some(rollout);
        }
        if !rollout.fail(target, plan) {
            rollout.complete(target, plan);
        }
        None
    }

    /// Pauses the update or rolls it back, if too many of its slots have failed. Returns whether it does. A rollback that fails is paused.
    fn fail(&self, target: &Target<'_>, plan: &mut Plan) -> bool {
        let config = target.update_config();
        let goes_on = config.failure_action == i32::from(FailureAction::Continue);
        let excess = self.progress.excess(config.max_failure_ratio);
        let Some(task) = excess.filter(|_| !goes_on) else {
            return false;
        };
        let cause = format!("due to failure or early termination of task {task}");
        if target.update_state() == UpdateState::RollbackStarted {
            let message = format!("rollback paused {cause}");
            set_status(target, plan, UpdateState::RollbackPaused, &message);
        } else if config.failure_action != i32::from(FailureAction::Rollback) {
            let message = format!("update paused {cause}");
            set_status(target, plan, UpdateState::Paused, &message);
        } else if self.is_inherited {
            let message = format!(
                "update paused {cause}; it began under an earlier release of the manager, so roll it back or resume it yourself"
            );
            set_status(target, plan, UpdateState::Paused, &message);
        } else if has_same_previous_release(target.service) {
            let message = format!(
                "update paused {cause}; cannot roll back: the previous spec has the same tasks"
            );
            set_status(target, plan, UpdateState::Paused, &message);
        } else if let Some(obstacle) = rollback_obstacle(target.view, target.service) {
            let message = format!("update paused {cause}; {obstacle}");
            set_status(target, plan, UpdateState::Paused, &message);
        } else {
            let message = format!("{ROLLED_BACK} {cause}");
            let status = status(target, UpdateState::RollbackStarted, message);
            change(target, plan, ServiceChange::RollBack(status));
        }
        true
    }

    /// Ends the update or rollback. The message keeps what has failed.
    fn complete(&self, target: &Target<'_>, plan: &mut Plan) {
        let before = target
            .service
            .update_status
            .as_ref()
            .map_or("", |status| status.message.trim_end_matches(WAITS_FOR_NODE));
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
        if let lacking @ 1.. = self.progress.lacking() {
            let all = self.progress.used();
            message = format!("{message}; the spec does not run in {lacking} of {all} slots");
        }
        if let Some((count, text)) = self.progress.failures() {
            message = format!("{message}; {count} of its tasks failed, such as {text}");
        }
        set_status(target, plan, state, &message);
    }

    /// Reads the state of an update from all slots. Returns `None` if it is global, and its record is incomplete.
    fn new(status: (UpdateState, SystemTime), slots: &Slots<'_>) -> Option<Self> {
        let (target, (state, started_at)) = (slots.target, status);
        let recorded = match target.mode {
            Mode::Global(_) => Some(record::count(slots, started_at)?),
            _ => None,
        };
        let role = |slot: &Slot<'_>| target.note(&slot.tasks).map(|(_, note)| note.role);
        // A record without a judged node counts slots only if an earlier release has begun the update.
        let is_inherited = |slot: &Slot<'_>| match role(slot) {
            Some(Role::Outside) => recorded > Some(0),
            role => role == Some(Role::Inherited),
        };
        let is_unplaced = |slot: &Slot<'_>| match recorded {
            Some(_) => role(slot) == Some(Role::Unplaced),
            None => had_no_room(target, slot, started_at),
        };
        let is_suspect = |slot: &Slot<'_>| {
            let has_ended = |task: &&Task| {
                created(task) < started_at && ended_by_itself(task) && is_of_release(target, task)
            };
            state == UpdateState::Updating && slot.tasks.iter().any(has_ended)
        };
        let select = |is_selected: &dyn Fn(&Slot<'_>) -> bool| {
            let selected = slots.assessed.iter().filter(|(_, slot)| is_selected(slot));
            selected.map(|(key, _)| key.clone()).collect()
        };
        Some(Self {
            status,
            unplaced: select(&is_unplaced),
            suspects: select(&is_suspect),
            recorded,
            is_inherited: slots.assessed.values().any(is_inherited),
            progress: Progress::new(recorded),
        })
    }

    /// Notes the assessed slots in the progress. Replaces their outdated tasks that have no room.
    fn note_all(&mut self, slots: &mut Slots<'_>, plan: &mut Plan) {
        let target = slots.target;
        if slots.is_whole {
            self.progress = Progress::new(self.recorded);
            self.suspects.retain(|key| slots.assessed.contains_key(key));
        }
        for (key, slot) in &mut slots.assessed {
            let is_unplaced = waits_outdated(target, slot);
            if is_unplaced {
                slot.replace(target, key);
            }
            if part_of(target, key, slot) == Part::Judged {
                if is_unplaced || (matches!(slot.content, Content::New) && slot.tasks.is_empty()) {
                    self.unplaced.insert(key.clone());
                }
                self.progress.note_wait(target, key, slot);
            }
        }
        // As many slots may wait for room as did before the update. Any of them may get the room that an old task leaves.
        // But one replica always stays watched.
        let replicas = usize::try_from(tasks_wanted(&target.mode)).unwrap_or(usize::MAX);
        for key in self.progress.excuse(
            self.unplaced
                .len()
                .min(replicas.checked_sub(1).unwrap_or(usize::MAX)),
        ) {
            slots.get(&key);
        }
        for (key, slot) in &mut slots.assessed {
            self.note(target, key, slot, plan);
        }
    }

    /// Notes a slot in the progress, and returns its pace. The slot is checked again when the time changes that pace.
    fn note(
        &mut self,
        target: &Target<'_>,
        key: &SlotKey,
        slot: &mut Slot<'_>,
        plan: &mut Plan,
    ) -> Pace {
        let (content, part) = (slot.content, part_of(target, key, slot));
        let verdict = match (content, key) {
            // A node keeps its verdict when it leaves.
            (Content::Empty, SlotKey::Number(_)) | (Content::Outdated, _) => None,
            // A failure that the node has overcome must not fail the release when a recorded node leaves.
            (Content::Current(task), _) if part == Part::Outside && observed(task) == RUNNING => {
                judge(target, self.status.1, &[task])
            }
            _ => judge(target, self.status.1, &slot.tasks),
        };
        let pace = match (verdict.as_ref().map(|verdict| verdict.delay), content) {
            (_, Content::Empty) => Pace::Done,
            (_, Content::Current(task)) if part == Part::Outside && is_refused(task) => {
                if may_start(target, slot, task) {
                    Pace::Busy
                } else {
                    Pace::Stranded
                }
            }
            (Some((since, left)), _)
                if slot.waits_for(target, target.pauses.after(since, left)) =>
            {
                Pace::Busy
            }
            (Some(_), _) => Pace::Done,
            _ if self.progress.is_excused(key) => Pace::Done,
            (_, Content::Current(task)) if restarts_late(target, slot, task) => Pace::Done,
            (_, Content::Current(task)) => watch(target, slot, task, plan),
            (_, Content::New) => Pace::Busy,
            _ => Pace::Done,
        };
        if let Content::Current(task) = content
            && is_refused(task)
            && part == Part::Judged
            && pace != Pace::Stranded
            && slot.is_placed(target)
        {
            // Other services may leave room that the task can use once its predecessor stops.
            poll(target, slot, Duration::from_secs(1));
        }
        if pace == Pace::Done || part == Part::Outside {
            self.suspects.remove(key);
        }
        let earlier = || earlier_failure(target, slot).filter(|_| verdict.is_none());
        let outcome = Outcome {
            has_passed: verdict.as_ref().is_some_and(|it| !it.has_failed),
            failures: [verdict.as_ref().and_then(Verdict::failure), earlier()],
        };
        self.progress.note(target, (key, slot), part, pace, outcome);
        pace
    }
}

fn part_of(target: &Target<'_>, key: &SlotKey, slot: &Slot<'_>) -> Part {
    match key {
        SlotKey::Node(_) if !target.judges(&slot.tasks) => Part::Outside,
        _ => Part::Judged,
    }
}

fn record(slots: &Slots<'_>, started_at: SystemTime, plan: &mut Plan) {
    let target = slots.target;
    let lacks_room =
        |slot: &Slot<'_>| waits_outdated(target, slot) || had_no_room(target, slot, started_at);
    record::write(slots, started_at, lacks_room, plan);
}

/// Whether the tasks of a slot show that it had no room before the update.
fn had_no_room(target: &Target<'_>, slot: &Slot<'_>, started_at: SystemTime) -> bool {
    let old = slot.tasks.iter().rfind(|task| target.is_outdated(task));
    match old {
        Some(old) => old.node_id.is_empty() || waits_unplaced(target, slot, started_at),
        None => {
            slot.tasks.iter().all(|task| observed(task) < ASSIGNED)
                && matches!(slot.content, Content::New | Content::Current(_))
        }
    }
}

/// Watches the task of a slot without a verdict: notes when the task has outlived a period, or is overdue.
fn watch(target: &Target<'_>, slot: &mut Slot<'_>, task: &Task, plan: &mut Plan) -> Pace {
    let [monitor, delay] = periods(target);
    let (note, value, pace) = if observed(task) == RUNNING {
        let mut lasts = |period| slot.waits_for(target, target.pauses.after(reached(task), period));
        // If the delay is the longer period, the next slot waits for this verdict.
        let is_busy = lasts(delay) || (delay >= monitor && !delay.is_zero());
        let outlived = [monitor.max(delay), monitor]
            .into_iter()
            .find(|it| !lasts(*it));
        let news = outlived.filter(|_| outlived > Note::Ran.of(task) && target.is_reporting(task));
        (
            Note::Ran,
            news,
            if is_busy { Pace::Busy } else { Pace::Monitored },
        )
    } else {
        let waited = target.now.duration_since(created(task)).unwrap_or_default();
        let is_overdue = !may_start(target, slot, task);
        let lacks_node =
            is_overdue && observed(task) == PENDING && !target.has_impossible_constraints();
        // A node may have just returned, so that the old task stops in this plan.
        if lacks_node
            && !(slot.steps.is_empty() && target.fits_worse_than_before(task, &slot.tasks))
        {
            poll(target, slot, PLACEMENT_MAX);
            return Pace::Stranded;
        }
        (Note::Overdue, is_overdue.then_some(waited), Pace::Busy)
    };
    if let Some(value) = value {
        // A report of the task's end may be on its way.
        if note == Note::Overdue || plan.reports.are_stored(task) {
            let task = task.id.clone();
            plan.grants.push(Grant::Note { task, note, value });
        }
        poll(target, slot, Duration::from_secs(1));
    }
    pace
}

/// Whether a task waits for a restart that is too far away for the update to watch it.
fn restarts_late(target: &Target<'_>, slot: &Slot<'_>, task: &Task) -> bool {
    task.desired_state < RUNNING && slot.restart_delay(target, task) > Some(RESTART_DELAY_MAX)
}

/// Whether to keep waiting for a task that does not run yet.
fn may_start(target: &Target<'_>, slot: &mut Slot<'_>, task: &Task) -> bool {
    let deadline = if is_refused(task) {
        if target.has_impossible_constraints() {
            return false;
        }
        after(vacated_at(slot, task), PLACEMENT_MAX)
    } else if task.desired_state < RUNNING {
        // The wait for a predecessor has a limit of its own.
        return true;
    } else {
        let limit = START_MAX.saturating_add(start_period(task));
        target.pauses.after(updated(task), limit)
    };
    slot.waits_for(target, target.pauses.extend(deadline))
}

/// Returns the failure of a slot that the release has given up before its update was resumed.
fn earlier_failure(target: &Target<'_>, slot: &Slot<'_>) -> Option<String> {
    let last = *slot
        .tasks
        .last()
        .filter(|_| matches!(slot.content, Content::Resting))?;
    let previous = target
        .service
        .previous_spec
        .as_ref()
        .and_then(|it| it.task.as_ref());
    let is_older = previous
        .zip(last.spec.as_ref())
        .is_some_and(|(a, b)| is_same_task(a, b));
    judge(target, SystemTime::UNIX_EPOCH, &[last])
        .filter(|_| !is_older)?
        .failure()
}

/// Whether a slot is a reason to begin an update. If its outdated task has just ended, the restart brings the new spec.
fn needs_update(target: &Target<'_>, key: &SlotKey, slot: &Slot<'_>) -> bool {
    let is_old_end =
        |task: &&Task| is_wanted(task) && ended_by_itself(task) && target.is_outdated(task);
    // With `start-first`, it stays until its successor runs. If the drain ended before that, it would begin the update.
    let outlasts_drain = |task: &&Task| {
        is_wanted(task)
            && target.is_outdated(task)
            && target.health(task) == Health::Drained
            && target.stays_until(task) == TaskState::Running
    };
    match slot.content {
        Content::Outdated => true,
        _ if !target.is_complete() && slot.tasks.iter().any(outlasts_drain) => true,
        Content::New => {
            target.service.update_status.is_none() && slot.tasks.last().is_some_and(is_old_end)
        }
        // An earlier release may have completed the update, and an upgrade must not repeat it.
        _ => !target.is_complete() && slot.has_old_task() && target.room(key) == Room::Paused,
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
    let ends = stopped.chain(&slot.leaving).map(|old| {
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

/// Checks a slot again at the next multiple of a period, together with all others that wait.
fn poll(target: &Target<'_>, slot: &mut Slot<'_>, period: Duration) {
    let since_epoch = target.now.duration_since(SystemTime::UNIX_EPOCH);
    let next = Duration::from_secs(
        (since_epoch.unwrap_or_default().as_secs() + 1).next_multiple_of(period.as_secs()),
    );
    slot.waits_for(target, SystemTime::UNIX_EPOCH + next);
}

/// Says in the message whether the update waits for a node.
fn tell_wait(target: &Target<'_>, plan: &mut Plan, waits: bool) {
    let Some(status) = &target.service.update_status else {
        return;
    };
    let message = status.message.trim_end_matches(WAITS_FOR_NODE).to_owned()
        + if waits { WAITS_FOR_NODE } else { "" };
    if message != status.message {
        change(
            target,
            plan,
            ServiceChange::UpdateStatus(UpdateStatus {
                message,
                ..status.clone()
            }),
        );
    }
}

fn set_status(target: &Target<'_>, plan: &mut Plan, state: UpdateState, message: &str) {
    let status = status(target, state, message.to_owned());
    change(target, plan, ServiceChange::UpdateStatus(status));
}

fn status(target: &Target<'_>, state: UpdateState, message: String) -> UpdateStatus {
    let has_ended = [UpdateState::Completed, UpdateState::RollbackCompleted].contains(&state);
    let begins = [UpdateState::Updating, UpdateState::RollbackStarted].contains(&state);
    let started_at = target.update_start().filter(|_| !begins);
    UpdateStatus {
        state: state.into(),
        message,
        started_at: Some(started_at.unwrap_or(target.now).into()),
        completed_at: has_ended.then(|| target.now.into()),
    }
}

fn change(target: &Target<'_>, plan: &mut Plan, change: ServiceChange) {
    plan.push(vec![Change::Service {
        service: target.service.id.clone(),
        spec_version: target.service.spec_version,
        change,
    }]);
}
