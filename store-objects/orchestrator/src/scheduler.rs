//! The scheduler: assigns pending tasks to nodes.
//!
//! It keeps, for each node, what the tasks there use ([`hosts`]), and finds the best node in trees that follow each change ([`search`]).
//! Tasks that fit nowhere are tried again when something may have made room, and their status says why they wait ([`census`]).

mod census;
mod host;
mod hosts;
mod predecessors;
mod rankings;
mod request;
pub(crate) mod resources;
pub(crate) mod room;
mod search;
mod spread;
mod tally;
#[cfg(test)]
mod tests;
mod tree;

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::{Hash, Hasher};
use std::iter;
use std::mem::take;
use std::sync::Arc;
use std::time::SystemTime;

use store_core::{Change as Changed, Event, Query, Read as _};
use store_objects::wire::{Node, Service, Task, TaskState};
use store_objects::{Id, task};

use self::host::host_ports;
use self::hosts::{Choice, Hosts};
use self::predecessors::{Predecessors, room_to_await};
use self::request::Request;
use self::resources::reservations;
use crate::control_loop::{ControlLoop, View};
use crate::equal_tasks::EqualTasks;
use crate::nodes::accepts_tasks;
use crate::plan::{Change, Plan, TaskChange};
use crate::tasks::{
    ASSIGNED, FAILED, Group, PENDING, REJECTED, SHUTDOWN, group, is_wanted, may_run, observed,
};
use crate::work::Scan as _;

/// Assigns pending tasks to nodes.
#[derive(Debug, Default)]
pub struct Scheduler {
    hosts: Hosts,
    /// Tasks that count on a node.
    placed: HashSet<ById>,
    predecessors: Predecessors,
    /// Pending tasks without a node.
    waiting: BTreeMap<Group, EqualTasks>,
    /// Groups with new tasks.
    new: BTreeSet<Group>,
    /// The IDs of the pending tasks that did not fit on the node that they name, by node.
    bound: HashMap<String, BTreeSet<String>>,
    /// The IDs of such tasks that get an attempt in this plan.
    due: BTreeSet<String>,
    /// Whether a node may have room that it did not have before.
    has_new_room: bool,
    touched_tasks: Vec<Arc<Task>>,
    touched_nodes: BTreeSet<String>,
    touched_services: BTreeSet<String>,
}

/// A task in a set that is searched by id.
#[derive(Debug)]
struct ById(Arc<Task>);

impl ControlLoop for Scheduler {
    fn resume(&mut self, view: &View) {
        let tasks: Vec<_> = view.scan(Query::<Task>::all()).cloned().collect();
        *self = Self {
            predecessors: Predecessors::resume(&tasks),
            touched_tasks: tasks,
            ..Self::default()
        };
        for node in view.scan(Query::<Node>::all()) {
            self.hosts.set_node(node);
        }
        for task in self.touched_tasks.iter().filter(|task| has_failed(task)) {
            let (node, service) = (&task.node_id, &task.service_id);
            self.hosts
                .change(node, service, |host| host.note_failure(task));
        }
    }

    fn observe(&mut self, event: &Event) {
        if let Some(change) = event.of::<Task>() {
            let task = change.object();
            self.predecessors.touch(task);
            let is_new = matches!(change, Changed::Created(_)) && observed(task) < PENDING;
            if !is_new || !is_wanted(task) {
                self.touched_tasks.push(Arc::clone(task));
            }
        } else if let Some(change) = event.of::<Node>() {
            self.touched_nodes.insert(change.object().id.clone());
        } else if let Some(change) = event.of::<Service>() {
            self.touched_services.insert(change.object().id.clone());
        }
    }

    fn plan(&mut self, view: &View, plan: &mut Plan) {
        self.refresh(view, plan);
        self.confirm_bound(view, plan);
        self.place_waiting(view, plan);
        for id in take(&mut self.touched_services) {
            let service = view.get::<Service>(Id::new(&id));
            let current = service.and_then(|service| service.spec_version);
            self.hosts.forget_outdated(&id, current);
        }
        self.hosts.refresh();
    }

    fn check_invariants(&self, view: &View, now: SystemTime) {
        let mut resumed = Self::default();
        resumed.resume(view);
        resumed.refresh(view, &mut Plan::new(now));
        self.hosts.check(&resumed.hosts);
        for (service, _) in self.hosts.censuses.groups().filter(|it| it.1.is_some()) {
            let exists = view.get::<Service>(Id::new(service)).is_some();
            assert!(exists, "the census of the removed service {service}");
        }
        let bound: BTreeSet<_> = self.bound.values().flatten().cloned().collect();
        assert_eq!(bound, resumed.due, "the tasks that wait for their node");
    }
}

impl Scheduler {
    /// Reads the objects that have changed.
    fn refresh(&mut self, view: &View, plan: &mut Plan) {
        for id in take(&mut self.touched_nodes) {
            self.refresh_node(view, &id);
        }
        for task in take(&mut self.touched_tasks) {
            self.refresh_task(view, &task, plan);
        }
        self.predecessors.refresh(view, &mut self.hosts);
    }

    fn refresh_node(&mut self, view: &View, id: &str) {
        let node = view.get::<Node>(Id::new(id));
        let before = self.hosts.get(id).map(|host| accepts_tasks(&host.node));
        if before != node.map(|node| accepts_tasks(node)) {
            for task in view.scan(task::BY_NODE.eq(Id::new(id))) {
                self.predecessors.touch(task);
                self.touched_tasks.push(Arc::clone(task));
            }
        }
        if let Some(node) = node {
            self.hosts.set_node(node);
        } else {
            self.hosts.remove_node(id);
            self.predecessors.forget_node(id);
        }
        self.note_room(id);
    }

    /// Updates what is known of a task, from its newest state.
    fn refresh_task(&mut self, view: &View, touched: &Task, plan: &mut Plan) {
        let id = &*touched.id;
        let group = group(touched);
        if self.waiting.get_mut(&group).is_some_and(|it| it.remove(id)) {
            self.waiting.remove(&group);
        }
        self.due.remove(id);
        if let Some(bound) = self.bound.get_mut(&touched.node_id)
            && bound.remove(id)
            && bound.is_empty()
        {
            self.bound.remove(&touched.node_id);
        }
        let task = view.get::<Task>(Id::new(id));
        self.recount(id, task);
        let Some(task) = task else {
            return;
        };
        if observed(task) < ASSIGNED && task.desired_state == SHUTDOWN {
            let change = TaskChange::End {
                state: TaskState::Shutdown,
                message: "task stopped before it had a node",
                err: "",
            };
            plan.push(vec![Change::task(task, change)]);
        } else if is_pending(task) && !task.node_id.is_empty() {
            self.due.insert(id.to_owned());
        } else if is_pending(task) && room_to_await(view, task).is_none() {
            self.waiting.entry(group.clone()).or_default().insert(task);
            self.new.insert(group);
        }
    }

    /// Counts a task on its node for as long as it may run there.
    fn recount(&mut self, id: &str, task: Option<&Arc<Task>>) {
        let running = task.filter(|task| may_run(task) && self.hosts.get(&task.node_id).is_some());
        let before = self.placed.take(id).map(|ById(before)| before);
        self.placed.extend(running.cloned().map(ById));
        if let Some(before) = before {
            if running.is_some_and(|task| uses_the_same(&before, task)) {
                return;
            }
            self.hosts
                .change(&before.node_id, &before.service_id, |host| {
                    host.remove(&before);
                    if let Some(task) = task.filter(|task| has_failed(task)) {
                        host.note_failure(task);
                    }
                });
            self.note_room(&before.node_id);
        }
        if let Some(task) = running {
            let (node, service) = (&task.node_id, &task.service_id);
            self.hosts.change(node, service, |host| host.add(task));
        }
    }

    /// Notes that a node may have room that it did not have before.
    fn note_room(&mut self, node: &str) {
        self.has_new_room = true;
        self.due.extend(self.bound.remove(node).unwrap_or_default());
    }

    /// Assigns the tasks that name their node, if they fit there.
    fn confirm_bound(&mut self, view: &View, plan: &mut Plan) {
        for id in take(&mut self.due) {
            let Some(task) = view.get::<Task>(Id::new(&id)).filter(|it| is_pending(it)) else {
                continue;
            };
            if let Some(host) = self.hosts.get(&task.node_id) {
                let request = Request::of(task);
                let Some((_, unmet)) = request.unmet(host).next() else {
                    let message = "scheduler confirmed task can run on preassigned node";
                    let choice = (Arc::clone(&host.id), host.claim(task));
                    let task = self.assign(task, choice, message, plan);
                    let (node, service) = (&task.node_id, &task.service_id);
                    self.hosts.change(node, service, |host| host.add(&task));
                    continue;
                };
                plan.explain(
                    task,
                    &(unmet.mismatch().text(1) + &request.details([unmet])),
                );
            }
            self.bound
                .entry(task.node_id.clone())
                .or_default()
                .insert(id);
        }
    }

    /// Places the groups with new tasks, and those for which new room makes a difference.
    fn place_waiting(&mut self, view: &View, plan: &mut Plan) {
        let mut groups = take(&mut self.new);
        if take(&mut self.has_new_room) {
            let waiting = self.waiting.keys();
            groups.extend(
                waiting
                    .filter(|it| !self.hosts.has_same_reason(it))
                    .cloned(),
            );
        }
        for group in groups {
            if let Some(mut tasks) = self.waiting.remove(&group) {
                self.place_group(view, &group, &mut tasks, plan);
                if tasks.len() > 0 {
                    // Tasks outlive their service for a while. No later event would drop the census that they have just got.
                    if group.1.is_some() && view.get::<Service>(Id::new(&group.0)).is_none() {
                        self.touched_services.insert(group.0.clone());
                    }
                    self.waiting.insert(group, tasks);
                }
            }
        }
    }

    /// Assigns as many tasks of a group as possible, and removes them from it.
    fn place_group(&mut self, view: &View, group: &Group, tasks: &mut EqualTasks, plan: &mut Plan) {
        let Some(first) = tasks.first() else {
            return;
        };
        let request = Request::of(first);
        let mut choices = self
            .hosts
            .place(group, &request, first, tasks.len(), plan.now());
        // Each node gets consecutive tasks: in few transactions, and so in few messages.
        choices.sort_by(|(a, _), (b, _)| a.cmp(b));
        for (choice, task) in choices.into_iter().zip(iter::from_fn(|| tasks.pop_first())) {
            self.assign(&task, choice, "scheduler assigned task to node", plan);
        }
        if tasks.len() > 0 {
            tasks.explain(view, &self.hosts.reason(group, &request), plan);
        }
    }

    /// Plans an assignment, and returns the task as it will be. The next plan checks what became of it.
    fn assign(
        &mut self,
        task: &Task,
        (node, resources): Choice,
        message: &'static str,
        plan: &mut Plan,
    ) -> Arc<Task> {
        let assigned = Arc::new(Task {
            node_id: node.to_string(),
            assigned_generic_resources: resources.clone(),
            ..task.clone()
        });
        let change = TaskChange::Assign {
            node: node.to_string(),
            resources,
            message,
        };
        plan.push(vec![Change::task(task, change)]);
        self.touched_tasks.push(Arc::clone(&assigned));
        self.placed.insert(ById(Arc::clone(&assigned)));
        assigned
    }
}

fn is_pending(task: &Task) -> bool {
    observed(task) == PENDING && is_wanted(task)
}

/// Whether two versions of a task count the same on a node. Most changes of a task are reports that change nothing else.
fn uses_the_same(old: &Task, new: &Task) -> bool {
    (&old.node_id, &old.service_id) == (&new.node_id, &new.service_id)
        && is_wanted(old) == is_wanted(new)
        && reservations(old) == reservations(new)
        && old.assigned_generic_resources == new.assigned_generic_resources
        && host_ports(old).eq(host_ports(new))
}

fn has_failed(task: &Task) -> bool {
    [FAILED, REJECTED].contains(&observed(task))
}

impl Borrow<str> for ById {
    fn borrow(&self) -> &str {
        &self.0.id
    }
}

impl Hash for ById {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.id.hash(state);
    }
}

impl PartialEq for ById {
    fn eq(&self, other: &Self) -> bool {
        self.0.id == other.0.id
    }
}

impl Eq for ById {}
