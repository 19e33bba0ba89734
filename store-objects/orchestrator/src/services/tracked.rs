//! The loop's state for one service, so that a change of a task costs the check of its slot and no other.

use std::collections::BTreeSet;
use std::mem::take;
use std::sync::Arc;
use std::time::SystemTime;

use store_objects::limits::TASKS_PER_SERVICE_MAX;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Service, Task};
use store_specs::predates_limit;

use super::inherited::Inherited;
use super::replicas::{self, Occupancy};
use super::rollout::Rollout;
use super::slot::{Content, Slot, retire};
use super::slots::Slots;
use super::target::Target;
use crate::completion;
use crate::plan::Plan;
use crate::slot_key::{SlotKey, is_per_node};

/// The summary of a service's slots, as of their last checks.
#[derive(Clone, Debug)]
pub(super) struct Tracked {
    /// The service at the last check of all slots.
    pub(super) service: Arc<Service>,
    occupancy: Occupancy,
    inherited: Arc<Inherited>,
    pub(super) rollout: Option<Rollout>,
    /// The slots whose new task was planned, but not seen yet. The next check includes them, because the plan may have failed.
    pub(super) planned: BTreeSet<SlotKey>,
    /// Whether some tasks were placed without the current limit for each node. A task's fate then depends on the others on its node.
    pub(super) has_lower_limit: bool,
    /// See [`Target::roomy`].
    roomy: Vec<String>,
    /// Whether the update to the current spec has completed. An old task that is left then yields to its successor without an update.
    has_completed: bool,
}

/// The slots that were checked, and when to check each again even if nothing happens.
pub(super) type Timers = Vec<(SlotKey, Option<SystemTime>)>;

impl Tracked {
    pub(super) fn new(service: &Arc<Service>) -> Self {
        Self {
            service: Arc::clone(service),
            occupancy: Occupancy::default(),
            inherited: Arc::default(),
            rollout: None,
            planned: BTreeSet::new(),
            has_lower_limit: false,
            roomy: Vec::new(),
            has_completed: completion::holds(service),
        }
    }

    /// Notes the current service, before a check.
    pub(super) fn see(&mut self, service: &Arc<Service>) {
        if affects_slots(&self.service, service) {
            // Two writes have the same time if the store's clock stands still, as it may in a program's tests.
            let is_news = service.spec == self.service.spec
                && service.update_status != self.service.update_status;
            self.has_completed = is_news && completion::holds(service);
        }
        self.service = Arc::clone(service);
    }

    pub(super) fn slot_of(&self, task: &Task) -> SlotKey {
        let mode = self.service.spec.as_ref().and_then(|spec| spec.mode);
        SlotKey::of(task, is_per_node(mode.as_ref()))
    }

    /// Checks all slots, and summarises them anew.
    pub(super) fn check_all(&mut self, target: &Target<'_>, plan: &mut Plan) -> Timers {
        let slots = Slots::all(target);
        self.inherited = Arc::clone(&slots.inherited);
        self.planned.clear();
        self.occupancy = Occupancy::default();
        self.occupancy.note(&slots);
        let mut tasks = slots.assessed.values().flat_map(|slot| &slot.tasks);
        self.has_lower_limit = tasks.any(|task| predates_limit(target.service, task));
        if replicas::tasks_wanted(&target.mode) > TASKS_PER_SERVICE_MAX {
            let reason = format!("a service has at most {TASKS_PER_SERVICE_MAX} tasks");
            plan.explain_service(target.service, &reason);
        }
        self.decide(slots, plan)
    }

    /// Checks the slots that have changed. It checks all if an update must begin, or if there are too many.
    pub(super) fn check(
        &mut self,
        target: &Target<'_>,
        keys: BTreeSet<SlotKey>,
        plan: &mut Plan,
    ) -> Timers {
        target.roomy.replace(take(&mut self.roomy));
        let keys = keys.into_iter().chain(take(&mut self.planned));
        let slots = Slots::some(target, Arc::clone(&self.inherited), keys);
        self.occupancy.note(&slots);
        let is_outdated = |slot: &Slot<'_>| matches!(slot.content, Content::Outdated);
        let may_begin = self.rollout.is_none() && !target.is_paused();
        if (may_begin && slots.assessed.values().any(is_outdated))
            || self.occupancy.exceeds(&target.mode)
        {
            return self.check_all(target, plan);
        }
        self.decide(slots, plan)
    }

    /// Checks that the summary is what a check of all slots would give. Returns the timers of that check.
    pub(super) fn check_invariants(&self, target: &Target<'_>) -> Timers {
        if !self.planned.is_empty() {
            // The tasks are too large for the log.
            return Vec::new();
        }
        // Whether a slot is stranded depends on all nodes and their tasks. It learns of a change only at its next poll, so run that first.
        let stranded: BTreeSet<_> = self
            .rollout
            .iter()
            .flat_map(|it| it.progress.stranded())
            .cloned()
            .collect();
        let mut polled = self.clone();
        if !stranded.is_empty() {
            polled.check(target, stranded.clone(), &mut Plan::new(target.now));
        }
        let mut fresh = Self::new(&self.service);
        fresh.has_completed = self.has_completed;
        // The tasks do not tell which slots had no room before the update.
        fresh.rollout.clone_from(&self.rollout);
        let mut timers = fresh.check_all(target, &mut Plan::new(target.now));
        let is_still_stranded = |key: &SlotKey| {
            fresh
                .rollout
                .iter()
                .any(|it| it.progress.stranded().contains(key))
        };
        timers.retain(|(key, _)| !stranded.contains(key) || is_still_stranded(key));
        let [kept, fresh] = [&polled, &fresh].map(|it| {
            let progress = it.rollout.as_ref().map(|rollout| &rollout.progress);
            (&it.occupancy, &it.planned, progress)
        });
        assert_eq!(kept, fresh, "the slots of service {}", self.service.id);
        timers
    }

    /// Adds or removes slots, advances the update, and plans what the slots need.
    fn decide(&mut self, mut slots: Slots<'_>, plan: &mut Plan) -> Timers {
        let target = slots.target;
        match target.mode {
            Mode::Replicated(mode) => self.occupancy.scale(&mut slots, mode.replicas),
            Mode::ReplicatedJob(job) => self.occupancy.fill_job(&mut slots, job),
            Mode::Global(_) | Mode::GlobalJob(_) => {}
        }
        if slots.is_whole && self.has_completed {
            self.rollout = None;
            for (key, slot) in &mut slots.assessed {
                if matches!(slot.content, Content::Outdated) {
                    slot.take_turn(target, key);
                }
            }
        } else if slots.is_whole || self.rollout.is_some() {
            self.rollout = Rollout::advance(self.rollout.take(), &mut slots, plan);
        }
        self.occupancy.note(&slots);
        let roomy = self.rollout.as_ref().map(|_| target.roomy.take());
        self.roomy = roomy.unwrap_or_default();
        for task in &slots.past {
            retire(task, target.room(&self.slot_of(task)), plan);
        }
        let (first, mut timers) = (plan.steps().len(), Vec::new());
        for (key, slot) in slots.assessed {
            plan.grants.extend(
                slot.tasks
                    .iter()
                    .filter_map(|task| target.adopt_constraints(task)),
            );
            if matches!(slot.content, Content::New) {
                self.planned.insert(key.clone());
            }
            slot.steps.into_iter().for_each(|step| plan.push(step));
            timers.push((key, slot.check_at));
        }
        plan.sort_new_ids(first);
        timers
    }
}

/// Whether all slots of a service need a check after a change.
pub(super) fn affects_slots(old: &Arc<Service>, new: &Arc<Service>) -> bool {
    !Arc::ptr_eq(old, new)
        && (old.spec != new.spec
            || old.spec_version != new.spec_version
            || old.update_status != new.update_status
            || old.job_status != new.job_status)
}
