//! The orchestrator: gives each service its tasks.
//!
//! One loop handles all four modes, restarts and updates, so each slot has one owner. It never deletes a task; the
//! [`Reaper`](crate::Reaper) does that.
//!
//! [`Slot::assess`] decides what a single slot needs. A change of a task or node costs the check of its slots. All slots of a service
//! are checked when the service changes, and at each step of an update or job.

mod pauses;
mod replace_spec;
mod replicas;
mod restart;
mod rollback;
mod rollout;
mod slot;
mod target;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use store_core::{Change as Changed, Event, Query, Read as _};
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Node, Service, Task, TaskState};
use store_objects::{Id, IdSource, Orchestration, task};

use self::pauses::Pauses;
pub use self::replace_spec::{end_needless_pause, replace_spec};
use self::replicas::Slots;
pub use self::replicas::TASKS_PER_SERVICE_MAX;
pub use self::rollback::{may_roll_back, rollback_obstacle};
use self::rollout::Rollout;
use self::slot::{Content, Slot};
use self::target::Target;
use crate::control_loop::{ControlLoop, View};
use crate::nodes::affects_tasks;
use crate::plan::{Change, Plan, TaskChange};
use crate::slot_key::{SlotKey, is_per_node};
use crate::tasks::{
    ASSIGNED, READY, REMOVE, RUNNING, ended_by_itself, has_ended, is_wanted, may_run, observed,
    reached,
};

/// Gives each service its tasks, and replaces those that end, lose their node or become outdated.
#[derive(Debug)]
pub struct Services {
    ids: IdSource,
    /// Services to check as a whole.
    changed: BTreeSet<String>,
    /// Tasks whose slots need a check.
    touched: Vec<Arc<Task>>,
    /// Nodes whose tasks need a check.
    nodes: BTreeSet<String>,
    /// Tasks that ended by themselves, and how long they ran.
    ended: Vec<(Arc<Task>, Duration)>,
    /// Services and slots to check at a time.
    due: BTreeSet<(SystemTime, String, Option<SlotKey>)>,
    /// Services with one task per node.
    per_node: BTreeSet<String>,
    rollouts: HashMap<String, Rollout>,
    pauses: Pauses,
}

impl Services {
    /// Returns the loop. `ids` generates the ids of tasks.
    #[must_use]
    pub fn new(ids: IdSource) -> Self {
        Self {
            ids,
            changed: BTreeSet::new(),
            touched: Vec::new(),
            nodes: BTreeSet::new(),
            ended: Vec::new(),
            due: BTreeSet::new(),
            per_node: BTreeSet::new(),
            rollouts: HashMap::new(),
            pauses: Pauses::default(),
        }
    }

    /// Collects the slots to check. Services that need a check as a whole go to `changed`.
    fn slots_to_check(&mut self, view: &View, plan: &mut Plan) -> BTreeSet<(String, SlotKey)> {
        let mut slots = BTreeSet::new();
        while let Some((time, ..)) = self.due.first()
            && *time <= plan.now()
            && let Some((_, service, slot)) = self.due.pop_first()
        {
            match slot {
                Some(slot) => _ = slots.insert((service, slot)),
                None => _ = self.changed.insert(service),
            }
        }
        for node in std::mem::take(&mut self.nodes) {
            let tasks = view.find(task::BY_NODE.eq(Id::new(&node)));
            // A task without a service, such as an attachment, has no slot. It has not lost its service either.
            let in_slots = tasks.filter(|task| !has_ended(task) && !task.service_id.is_empty());
            self.touched.extend(in_slots.cloned());
            let per_node = self.per_node.iter().cloned();
            slots.extend(per_node.map(|service| (service, SlotKey::Node(node.clone()))));
        }
        for (task, ran) in std::mem::take(&mut self.ended) {
            if let Some(rollout) = self.rollouts.get_mut(&task.service_id) {
                let key = SlotKey::of(&task, self.per_node.contains(&task.service_id));
                rollout.note_end(key, &task, ran);
            }
        }
        for task in std::mem::take(&mut self.touched) {
            let Some(service) = view.get::<Service>(Id::new(&task.service_id)) else {
                remove(&task, plan);
                continue;
            };
            let mode = service.spec.as_ref().and_then(|spec| spec.mode);
            let is_job = matches!(mode, Some(Mode::ReplicatedJob(_)));
            if is_job || self.rollouts.contains_key(&service.id) {
                self.changed.insert(service.id.clone());
            } else {
                let slot = SlotKey::of(&task, is_per_node(mode.as_ref()));
                slots.insert((service.id.clone(), slot));
            }
        }
        slots
    }

    /// Checks all slots of a service.
    fn check_service(&mut self, view: &View, id: &str, plan: &mut Plan) {
        let tasks = view.find(task::BY_SERVICE.eq(Id::new(id)));
        let service = view.get::<Service>(Id::new(id));
        let Some(service) = service else {
            tasks.for_each(|task| remove(task, plan));
            self.per_node.remove(id);
            self.rollouts.remove(id);
            return;
        };
        let ids = self.ids.clone();
        let Some(target) = Target::new(view, service, plan.now(), self.pauses, &ids) else {
            return;
        };
        let is_per_node = is_per_node(Some(&target.mode));
        let mut by_slot: BTreeMap<_, Vec<&Task>> = BTreeMap::new();
        if is_per_node {
            self.per_node.insert(id.to_owned());
            let nodes = view.find(Query::<Node>::all());
            by_slot.extend(nodes.map(|node| (SlotKey::Node(node.id.clone()), Vec::new())));
        }
        for task in tasks {
            if target.is_past(task) {
                remove(task, plan);
            } else {
                let slot = by_slot.entry(SlotKey::of(task, is_per_node)).or_default();
                slot.push(task);
            }
        }
        let mut slots: Slots<'_> = by_slot
            .into_iter()
            .map(|(key, tasks)| {
                let slot = Slot::assess(&target, &key, tasks);
                (key, slot)
            })
            .collect();
        match target.mode {
            Mode::Replicated(replicated) => {
                replicas::scale(&target, &mut slots, replicated.replicas);
            }
            Mode::ReplicatedJob(job) => replicas::fill_job(&target, &mut slots, job),
            Mode::Global(_) | Mode::GlobalJob(_) => {}
        }
        if replicas::tasks_wanted(&target.mode) > TASKS_PER_SERVICE_MAX {
            let reason = format!("a service has at most {TASKS_PER_SERVICE_MAX} tasks");
            plan.explain_service(service, &reason);
        }
        let before = self.rollouts.remove(id);
        if let Some(rollout) = Rollout::advance(before, &target, &mut slots, plan) {
            let due = rollout.check_at;
            self.due.extend(due.map(|time| (time, id.to_owned(), None)));
            self.rollouts.insert(id.to_owned(), rollout);
        }
        let first = plan.steps().len();
        for (key, slot) in slots {
            self.finish(id, key, slot, plan);
        }
        plan.sort_new_ids(first);
    }

    /// Checks one slot. An outdated task leads to a check of its service, which begins an update.
    fn check_slot(&mut self, view: &View, id: String, key: SlotKey, plan: &mut Plan) {
        let Some(service) = view.get::<Service>(Id::new(&id)) else {
            return;
        };
        let ids = self.ids.clone();
        let Some(target) = Target::new(view, service, plan.now(), self.pauses, &ids) else {
            return;
        };
        let tasks = view.find(key.tasks(&id)).map(|task| &**task);
        let tasks = tasks.filter(|task| !target.is_past(task)).collect();
        let slot = Slot::assess(&target, &key, tasks);
        if matches!(slot.content, Content::Outdated) {
            self.changed.insert(id);
        } else {
            self.finish(&id, key, slot, plan);
        }
    }

    fn finish(&mut self, id: &str, key: SlotKey, slot: Slot<'_>, plan: &mut Plan) {
        slot.steps.into_iter().for_each(|step| plan.push(step));
        let due = slot.check_at;
        self.due
            .extend(due.map(|time| (time, id.to_owned(), Some(key))));
    }
}

impl ControlLoop for Services {
    fn resume(&mut self, view: &View) {
        *self = Self::new(self.ids.clone());
        let services = view.find(Query::<Service>::all());
        self.changed
            .extend(services.map(|service| service.id.clone()));
        let tasks = view
            .find(Query::<Task>::all())
            .filter(|task| !task.service_id.is_empty());
        let lost = tasks.filter(|task| !self.changed.contains(&task.service_id));
        self.touched.extend(lost.cloned());
    }

    fn observe(&mut self, event: &Event<Orchestration>) {
        if let Some(change) = event.of::<Task>() {
            self.observe_task(&change);
        } else if let Some(change) = event.of::<Service>() {
            let (service, old) = (change.object(), old(&change));
            if old.is_none_or(|old| {
                old.spec != service.spec
                    || old.spec_version != service.spec_version
                    || old.update_status != service.update_status
                    || old.job_status != service.job_status
            }) {
                self.changed.insert(service.id.clone());
            }
        } else if let Some(change) = event.of::<Node>() {
            let (node, old) = (change.object(), old(&change));
            if old.is_none_or(|old| affects_tasks(old, node)) {
                self.nodes.insert(node.id.clone());
            }
        }
    }

    fn plan(&mut self, view: &View, plan: &mut Plan) {
        self.pauses.note_plan(plan.now());
        let slots = self.slots_to_check(view, plan);
        let checked = std::mem::take(&mut self.changed);
        for id in &checked {
            self.check_service(view, id, plan);
        }
        for (id, key) in slots {
            if !checked.contains(&id) {
                self.check_slot(view, id, key, plan);
            }
        }
        if !self.changed.is_empty() {
            // The slots may have changes already, so check their service after these are committed.
            plan.wake_at(plan.now());
        }
        if let Some((time, ..)) = self.due.first() {
            plan.wake_at(self.pauses.wake_for(*time));
        }
    }
}

impl Services {
    fn observe_task(&mut self, change: &Changed<'_, Task>) {
        let task = change.object();
        if task.service_id.is_empty() {
            // A container that a user attached to a network.
            return;
        }
        match change {
            // A new task needs a check if it waits for its start, or already has a past.
            Changed::Created(task) => {
                let is_new = observed(task) == i32::from(TaskState::New) && task.node_id.is_empty();
                if !is_new || task.desired_state == READY {
                    self.touched.push(Arc::clone(task));
                }
            }
            Changed::Updated { old, new } => {
                let has_just_ended = has_ended(new) && old.is_none_or(|old| !has_ended(old));
                if has_just_ended && is_wanted(new) && ended_by_itself(new) {
                    let ran = old.filter(|old| observed(old) == RUNNING);
                    let ran = ran.and_then(|old| reached(new).duration_since(reached(old)).ok());
                    self.ended.push((Arc::clone(new), ran.unwrap_or_default()));
                }
                if has_just_ended
                    || old.is_none_or(|old| {
                        old.desired_state != new.desired_state
                            || (observed(new) == RUNNING && observed(old) != RUNNING)
                            // Its predecessor or its update may wait for the allocator and the scheduler.
                            || (observed(old) < ASSIGNED && (new.desired_state == READY || self.rollouts.contains_key(&new.service_id)))
                    })
                {
                    self.touched.push(Arc::clone(new));
                }
            }
            Changed::Deleted(task) if is_wanted(task) => {
                self.changed.insert(task.service_id.clone());
            }
            Changed::Deleted(task) => {
                // Another task may have waited for its end.
                if may_run(task) {
                    self.touched.push(Arc::clone(task));
                }
            }
        }
    }
}

/// Marks a task for removal: it stops, then the reaper deletes it.
fn remove(task: &Task, plan: &mut Plan) {
    if task.desired_state < REMOVE {
        plan.push(vec![Change::task(
            task,
            TaskChange::Desire(TaskState::Remove),
        )]);
    }
}

/// Returns the object before an update.
fn old<'a, O>(change: &Changed<'a, O>) -> Option<&'a Arc<O>> {
    match change {
        Changed::Updated { old, .. } => *old,
        Changed::Created(_) | Changed::Deleted(_) => None,
    }
}
