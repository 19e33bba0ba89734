//! The orchestrator: gives each service its tasks.
//!
//! One loop handles all four modes, restarts and updates, so each slot has one owner. It never deletes a task; the
//! [`Reaper`](crate::Reaper) does that.
//!
//! [`Slot::assess`](slot::Slot::assess) decides what a single slot needs. A change of a task or node costs the check of its slots, also in
//! an update or a job, because the loop keeps a summary of the others ([`Tracked`]). All slots are checked when their service changes.

mod inherited;
mod pauses;
mod progress;
mod record;
mod replicas;
mod restart;
mod rollout;
mod slot;
mod slots;
mod target;
mod tracked;
mod verdict;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::take;
use std::sync::Arc;
use std::time::SystemTime;

use store_core::{Change as Changed, Event, Query, Read as _};
use store_objects::wire::{Node, Service, Task, TaskState};
use store_objects::{Id, IdSource, task};
use store_specs::internal::namesakes::{heir, slot_in};
use store_specs::internal::release::Release;
use store_specs::predates_limit;

use self::pauses::Pauses;
use self::slot::remove;
use self::target::Target;
use self::tracked::{Tracked, affects_slots};
use crate::control_loop::{ControlLoop, View};
use crate::nodes::affects_tasks;
use crate::ordered::Ordered;
use crate::plan::Plan;
use crate::slot_key::{SlotKey, is_per_node};
use crate::tasks::{
    ASSIGNED, READY, REMOVE, RUNNING, has_ended, is_wanted, may_run, observed, reason,
};
use crate::update_note::UpdateNote;
use crate::work::Scan as _;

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
    /// Services and their slots to check at a time.
    timers: Ordered<(String, SlotKey), SystemTime>,
    /// Services with one task per node.
    per_node: BTreeSet<String>,
    /// Boxed, because the map keeps its size when services are removed.
    tracked: HashMap<String, Box<Tracked>>,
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
            timers: Ordered::default(),
            per_node: BTreeSet::new(),
            tracked: HashMap::new(),
            pauses: Pauses::default(),
        }
    }

    /// Returns the slots to check, by service.
    fn slots_to_check(
        &mut self,
        view: &View,
        plan: &mut Plan,
    ) -> BTreeMap<String, BTreeSet<SlotKey>> {
        let mut slots: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        let mut check =
            |service: &str, key| slots.entry(service.to_owned()).or_default().insert(key);
        while let Some((service, key)) = self.timers.pop_up_to(plan.now()) {
            check(&service, key);
        }
        for node in take(&mut self.nodes) {
            for task in view.scan(task::BY_NODE.eq(Id::new(&node))) {
                // A task without a service, such as an attachment, has no slot. It has not lost its service either.
                if !task.service_id.is_empty()
                    && (!has_ended(task) || is_wanted(task) || self.is_updating(task))
                {
                    self.touched.push(Arc::clone(task));
                }
            }
            for service in &self.per_node {
                check(service, SlotKey::Node(node.clone()));
            }
        }
        let mut crowded = BTreeSet::new();
        for task in take(&mut self.touched) {
            if view.get::<Service>(Id::new(&task.service_id)).is_none() {
                remove(&task, plan);
                if let Some(heir) = heir(view, &task) {
                    check(&heir.id, slot_in(heir, &task));
                }
            } else if let Some(tracked) = self.tracked.get(&task.service_id) {
                check(&task.service_id, tracked.slot_of(&task));
                if tracked.has_lower_limit && !task.node_id.is_empty() {
                    crowded.insert((task.service_id.clone(), task.node_id.clone()));
                }
            } else {
                self.changed.insert(task.service_id.clone());
            }
        }
        for (service, node) in crowded {
            let tracked = &self.tracked[&service];
            for task in view.scan(SlotKey::Node(node).tasks(&service)) {
                if may_run(task) && predates_limit(&tracked.service, task) {
                    check(&service, tracked.slot_of(task));
                }
            }
        }
        slots
    }

    /// Checks some slots of a service, or all if there are no `keys`.
    fn check(&mut self, view: &View, id: &str, keys: Option<BTreeSet<SlotKey>>, plan: &mut Plan) {
        let Some(service) = view.get::<Service>(Id::new(id)) else {
            if keys.is_none() {
                let tasks = view.scan(task::BY_SERVICE.eq(Id::new(id)));
                tasks.for_each(|task| remove(task, plan));
                self.per_node.remove(id);
                self.tracked.remove(id);
            }
            return;
        };
        let Some(target) = Target::new(view, service, plan.now(), &self.pauses, &self.ids) else {
            self.tracked.remove(id);
            return;
        };
        let tracked = self.tracked.entry(id.to_owned());
        // The snapshot may have a change of the service whose event is still to come.
        let keys = keys.filter(|_| {
            matches!(&tracked, Entry::Occupied(it) if !affects_slots(&it.get().service, service))
        });
        let tracked = tracked.or_insert_with(|| Box::new(Tracked::new(service)));
        tracked.see(service);
        let timers = if let Some(keys) = keys {
            tracked.check(&target, keys, plan)
        } else {
            if is_per_node(Some(&target.mode)) {
                self.per_node.insert(id.to_owned());
            } else {
                self.per_node.remove(id);
            }
            tracked.check_all(&target, plan)
        };
        for (key, time) in timers {
            self.timers.set(&(id.to_owned(), key), time);
        }
    }

    fn is_updating(&self, task: &Task) -> bool {
        let tracked = self.tracked.get(&task.service_id);
        tracked.is_some_and(|tracked| tracked.rollout.is_some())
    }

    /// Notes a change of a task. Returns whether its slot needs a check even if no update is under way.
    fn observe_task(&mut self, change: &Changed<'_, Task>) -> bool {
        match change {
            // A task that this loop has planned needs a check only if it waits for its start, or already has a past.
            Changed::Created(task) => {
                let tracked = self.tracked.get_mut(&task.service_id);
                let is_planned = tracked.is_some_and(|it| it.planned.remove(&it.slot_of(task)));
                let is_new = observed(task) == i32::from(TaskState::New) && task.node_id.is_empty();
                !is_planned || !is_new || task.desired_state == READY
            }
            Changed::Updated { old, new } => {
                (has_ended(new) && old.is_none_or(|old| !has_ended(old)))
                    || old.is_none_or(|old| {
                        old.desired_state != new.desired_state
                            || (observed(new) == RUNNING && observed(old) != RUNNING)
                            // Its predecessor may wait for the allocator and the scheduler.
                            || (observed(old) < ASSIGNED && (new.desired_state == READY || !reason(new).is_empty()))
                    })
            }
            // Its slot may be empty now, or another task may have waited for its end.
            Changed::Deleted(task) => task.desired_state < REMOVE || may_run(task),
        }
    }
}

impl ControlLoop for Services {
    fn resume(&mut self, view: &View) {
        *self = Self::new(self.ids.clone());
        let services = view.scan(Query::<Service>::all());
        self.changed
            .extend(services.map(|service| service.id.clone()));
        let tasks = view
            .scan(Query::<Task>::all())
            .filter(|task| !task.service_id.is_empty());
        let lost = tasks.filter(|task| !self.changed.contains(&task.service_id));
        self.touched.extend(lost.cloned());
    }

    fn observe(&mut self, event: &Event) {
        if let Some(change) = event.of::<Task>() {
            let task = change.object();
            if old(&change).is_some_and(|old| UpdateNote::is_completed_by(old, task)) {
                self.changed.insert(task.service_id.clone());
            }
            // A task without a service is a container that a user attached to a network.
            if !task.service_id.is_empty() && (self.observe_task(&change) || self.is_updating(task))
            {
                self.touched.push(Arc::clone(task));
            }
        } else if let Some(change) = event.of::<Service>() {
            let (service, old) = (change.object(), old(&change));
            if old.is_none_or(|old| affects_slots(old, service)) {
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
        self.pauses.note_plan(plan);
        let mut slots = self.slots_to_check(view, plan);
        for id in take(&mut self.changed) {
            slots.remove(&id);
            self.check(view, &id, None, plan);
        }
        for (id, keys) in slots {
            self.check(view, &id, Some(keys), plan);
        }
        if let Some((time, _)) = self.timers.first() {
            plan.wake_at(self.pauses.wake_for(*time));
        }
    }

    fn check_invariants(&self, view: &View, now: SystemTime) {
        let ids = IdSource::new();
        let services = view.scan(Query::<Service>::all());
        let targets = services.filter_map(|it| Target::new(view, it, now, &self.pauses, &ids));
        let targets: Vec<_> = targets.collect();
        assert_eq!(self.tracked.len(), targets.len(), "the number of services");
        for target in targets {
            let id = &target.service.id;
            for (key, due) in self.tracked[id].check_invariants(&target) {
                let slot = (id.clone(), key);
                let timer = self.timers.priority(&slot);
                let is_in_time = due.is_none_or(|due| timer.is_some_and(|timer| timer <= due));
                assert!(is_in_time, "the timer of {slot:?}: {timer:?}, not {due:?}");
            }
        }
    }
}

/// Returns the tasks that have decided a slot's part in the update that is under way, or its failure in the update that has completed.
/// `tasks` are those of the slot, oldest first.
pub(crate) fn decisive_tasks<'a>(view: &View, tasks: &[&'a Task]) -> Option<[Option<&'a Task>; 2]> {
    let service = view.get::<Service>(Id::new(&tasks.first()?.service_id))?;
    let (pauses, ids) = (Pauses::default(), IdSource::new());
    let target = Target::new(view, service, SystemTime::UNIX_EPOCH, &pauses, &ids)?;
    let [decisive, of_node] = if let Some(started_at) = target.update_start() {
        let verdict = verdict::judge(&target, started_at, tasks);
        let noted = target.note(tasks);
        [verdict.map(|it| it.task), noted.map(|(task, _)| task)]
    } else {
        // An old task that works would make room for a successor if no attempt showed that the release has had its turn.
        let has_old_task = tasks
            .iter()
            .any(|it| is_wanted(it) && target.is_outdated(it));
        let attempt = tasks
            .iter()
            .copied()
            .rfind(|it| has_old_task && target.is_attempt(it));
        [Release::of(view, service).disproof(tasks), attempt]
    };
    Some([
        decisive,
        of_node.filter(|_| is_per_node(Some(&target.mode))),
    ])
}

/// Returns the object before an update.
fn old<'a, O>(change: &Changed<'a, O>) -> Option<&'a Arc<O>> {
    match change {
        Changed::Updated { old, .. } => *old,
        Changed::Created(_) | Changed::Deleted(_) => None,
    }
}
