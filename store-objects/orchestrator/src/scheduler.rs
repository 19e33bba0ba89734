//! The scheduler: assigns pending tasks to nodes.
//!
//! It keeps, for each node, what the tasks there use. Equal tasks of a service are placed together, so the nodes are filtered once for
//! all of them. Tasks that fit nowhere are tried again when something may have made room, and their status says why they wait.

mod host;
mod predecessors;
mod request;
pub(crate) mod resources;
mod spread;

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{Hash, Hasher};
use std::iter;
use std::sync::Arc;

use store_core::{Change as Changed, Event, Query, Read as _};
use store_objects::wire::{GenericResource, Node, Task, TaskState};
use store_objects::{Id, Orchestration, task};

use self::host::Host;
use self::predecessors::{Predecessors, room_to_await};
use self::request::{Mismatch, Request};
use self::resources::reservations;
use self::spread::Spread;
use crate::control_loop::{ControlLoop, View};
use crate::plan::{Change, Plan, TaskChange};
use crate::tasks::{
    ASSIGNED, FAILED, Group, PENDING, REJECTED, SHUTDOWN, group, is_wanted, may_run, observed,
};

/// Assigns pending tasks to nodes.
#[derive(Debug, Default)]
pub struct Scheduler {
    hosts: BTreeMap<String, Host>,
    /// Tasks that count on a node.
    placed: HashSet<ById>,
    predecessors: Predecessors,
    /// Pending tasks without a node.
    waiting: BTreeMap<Group, BTreeMap<String, Arc<Task>>>,
    /// Pending tasks that may run only on the node that they name.
    bound: BTreeMap<String, Arc<Task>>,
    /// Whether there are new ones.
    has_new_bound: bool,
    /// Groups with new tasks.
    new: BTreeSet<Group>,
    /// Whether a node may have room that it did not have before.
    has_new_room: bool,
    touched_tasks: Vec<Arc<Task>>,
    touched_nodes: BTreeSet<String>,
}

/// A task in a set that is searched by id.
#[derive(Debug)]
struct ById(Arc<Task>);

impl ControlLoop for Scheduler {
    fn resume(&mut self, view: &View) {
        *self = Self {
            touched_nodes: view
                .find(Query::<Node>::all())
                .map(|node| node.id.clone())
                .collect(),
            predecessors: Predecessors::resume(view),
            ..Self::default()
        };
        self.refresh_nodes(view);
        self.touched_tasks = view.find(Query::<Task>::all()).cloned().collect();
        for task in &self.touched_tasks {
            if let Some(host) = self.hosts.get_mut(&task.node_id)
                && has_failed(task)
            {
                host.note_failure(task);
            }
        }
    }

    fn observe(&mut self, event: &Event<Orchestration>) {
        if let Some(change) = event.of::<Task>() {
            self.predecessors.observe(&change);
            let task = change.object();
            let is_new = matches!(change, Changed::Created(_)) && observed(task) < PENDING;
            if !is_new || !is_wanted(task) {
                self.touched_tasks.push(Arc::clone(task));
            }
        } else if let Some(change) = event.of::<Node>() {
            self.touched_nodes.insert(change.object().id.clone());
        }
    }

    fn plan(&mut self, view: &View, plan: &mut Plan) {
        self.refresh_nodes(view);
        for task in std::mem::take(&mut self.touched_tasks) {
            self.refresh_task(view, &task, plan);
        }
        self.predecessors.refresh(view);
        let has_new_room = std::mem::take(&mut self.has_new_room);
        if std::mem::take(&mut self.has_new_bound) || has_new_room {
            self.confirm_bound(plan);
        }
        self.place_waiting(has_new_room, plan);
    }
}

impl Scheduler {
    fn refresh_nodes(&mut self, view: &View) {
        for id in std::mem::take(&mut self.touched_nodes) {
            self.has_new_room = true;
            match (view.get::<Node>(Id::new(&id)), self.hosts.get_mut(&id)) {
                (Some(node), Some(host)) => host.node = Arc::clone(node),
                (node, _) => {
                    let tasks = view.find(task::BY_NODE.eq(Id::new(&id)));
                    self.touched_tasks.extend(tasks.cloned());
                    match node {
                        Some(node) => self.hosts.insert(id, Host::new(Arc::clone(node))),
                        None => self.hosts.remove(&id),
                    };
                }
            }
        }
    }

    /// Updates what is known of a task, from its newest state.
    fn refresh_task(&mut self, view: &View, touched: &Task, plan: &mut Plan) {
        let id = &*touched.id;
        let group = group(touched);
        if let Some(waiting) = self.waiting.get_mut(&group) {
            waiting.remove(id);
            if waiting.is_empty() {
                self.waiting.remove(&group);
            }
        }
        self.bound.remove(id);
        let task = view.get::<Task>(Id::new(id));
        if let Some(ById(before)) = self.placed.take(id)
            && let Some(host) = self.hosts.get_mut(&before.node_id)
        {
            host.remove(&before);
            self.has_new_room |= !task.is_some_and(|task| may_run(task) && is_wanted(task));
            if let Some(task) = task.filter(|task| has_failed(task)) {
                host.note_failure(task);
            }
        }
        let Some(task) = task else {
            return;
        };
        if may_run(task) {
            self.add(Arc::clone(task));
        } else if observed(task) < ASSIGNED && task.desired_state == SHUTDOWN {
            let change = TaskChange::End {
                state: TaskState::Shutdown,
                message: "task stopped before it had a node",
                err: "",
            };
            plan.push(vec![Change::task(task, change)]);
        } else if observed(task) == PENDING && is_wanted(task) {
            if !task.node_id.is_empty() {
                self.bound.insert(id.to_owned(), Arc::clone(task));
                self.has_new_bound = true;
            } else if room_to_await(view, task).is_none() {
                let waiting = self.waiting.entry(group.clone()).or_default();
                waiting.insert(id.to_owned(), Arc::clone(task));
                self.new.insert(group);
            }
        }
    }

    /// Counts a task on its node, if that exists.
    fn add(&mut self, task: Arc<Task>) {
        if let Some(host) = self.hosts.get_mut(&task.node_id) {
            host.add(&task);
            self.placed.insert(ById(task));
        }
    }

    /// Assigns the tasks that name their node, if they fit there.
    fn confirm_bound(&mut self, plan: &mut Plan) {
        let mut placed = Vec::new();
        self.bound.retain(|_, task| {
            let Some(host) = self.hosts.get_mut(&task.node_id) else {
                return true;
            };
            let request = Request::of(task);
            if let Some(mismatch) = request.mismatch(host) {
                let details = request.details(iter::once(&*host));
                plan.explain(task, &(mismatch.text(1) + &details));
                return true;
            }
            let message = "scheduler confirmed task can run on preassigned node";
            let task = assign(&host.node, claim(host, task), task, message, plan);
            host.add(&task);
            placed.push(task);
            false
        });
        self.remember(placed);
    }

    /// Places the waiting tasks: all if a node may have room, otherwise only groups with new ones.
    fn place_waiting(&mut self, has_new_room: bool, plan: &mut Plan) {
        let new = std::mem::take(&mut self.new);
        let groups: Vec<_> = if has_new_room {
            self.waiting.keys().cloned().collect()
        } else {
            new.into_iter().collect()
        };
        if groups.is_empty() {
            return;
        }
        let mut placed = Vec::new();
        let mut hosts: Vec<_> = self.hosts.values_mut().collect();
        for group in groups {
            if let Some(tasks) = self.waiting.get_mut(&group) {
                place_group(tasks, &mut hosts, &self.predecessors, &mut placed, plan);
                if tasks.is_empty() {
                    self.waiting.remove(&group);
                }
            }
        }
        self.remember(placed);
    }

    /// Notes tasks that the plan assigns. The next plan checks what became of them.
    fn remember(&mut self, placed: Vec<Arc<Task>>) {
        self.touched_tasks.extend(placed.iter().cloned());
        self.placed.extend(placed.into_iter().map(ById));
    }
}

/// Whether a node could take the task if the tasks that `leave` selects were gone. A task that names its node can go only there.
pub(crate) fn fits_without(view: &View, task: &Task, leave: impl Fn(&Task) -> bool) -> bool {
    let request = Request::of(task);
    let fits = |node: &Arc<Node>| {
        let mut host = Host::new(Arc::clone(node));
        if request.mismatch(&host).is_some() {
            return false;
        }
        let others = view.find(task::BY_NODE.eq(Id::new(&node.id)));
        let others = others.filter(|other| may_run(other) && is_wanted(other) && !leave(other));
        others.for_each(|other| host.add(other));
        request.mismatch(&host).is_none()
    };
    if task.node_id.is_empty() {
        view.find(Query::<Node>::all()).any(fits)
    } else {
        view.get::<Node>(Id::new(&task.node_id)).is_some_and(fits)
    }
}

/// Assigns as many tasks of a group as possible, and removes them from it.
fn place_group(
    tasks: &mut BTreeMap<String, Arc<Task>>,
    hosts: &mut [&mut Host],
    predecessors: &Predecessors,
    placed: &mut Vec<Arc<Task>>,
    plan: &mut Plan,
) {
    let Some(first) = tasks.values().next().cloned() else {
        return;
    };
    let request = Request::of(&first);
    let mut spread = Spread::new(
        &request,
        hosts,
        predecessors.corrections(&first.service_id),
        plan.now(),
    );
    // The tasks are equal, so the first one stands for each while the nodes are chosen.
    let (mut stand_in, mut choices) = (Task::clone(&first), Vec::new());
    let mut choose = |host: &mut Host| {
        stand_in.assigned_generic_resources = claim(host, &first);
        host.add(&stand_in);
        choices.push((
            Arc::clone(&host.node),
            stand_in.assigned_generic_resources.clone(),
        ));
    };
    for _ in 0..tasks.len() {
        if !spread.place(hosts, &mut choose) {
            break;
        }
    }
    // Each node gets consecutive tasks: in few transactions, and so in few messages.
    choices.sort_by(|(a, _), (b, _)| a.id.cmp(&b.id));
    for ((node, resources), (_, task)) in
        choices.into_iter().zip(iter::from_fn(|| tasks.pop_first()))
    {
        placed.push(assign(
            &node,
            resources,
            &task,
            "scheduler assigned task to node",
            plan,
        ));
    }
    if !tasks.is_empty() {
        let reason = no_suitable_node(&request, hosts);
        for task in tasks.values() {
            plan.explain(task, &reason);
        }
    }
}

/// Returns the generic resources that a task would get on a node.
fn claim(host: &Host, task: &Task) -> Vec<GenericResource> {
    let claimed = reservations(task).and_then(|wanted| host.reserved.claim(&host.node, wanted));
    claimed.unwrap_or_default()
}

/// Plans an assignment. Returns the task as it will be.
fn assign(
    node: &Node,
    resources: Vec<GenericResource>,
    task: &Task,
    message: &'static str,
    plan: &mut Plan,
) -> Arc<Task> {
    let change = TaskChange::Assign {
        node: node.id.clone(),
        resources: resources.clone(),
        message,
    };
    plan.push(vec![Change::task(task, change)]);
    Arc::new(Task {
        node_id: node.id.clone(),
        assigned_generic_resources: resources,
        ..task.clone()
    })
}

fn no_suitable_node(request: &Request<'_>, hosts: &[&mut Host]) -> String {
    let mut counts: BTreeMap<Mismatch, usize> = BTreeMap::new();
    for mismatch in hosts.iter().filter_map(|host| request.mismatch(host)) {
        *counts.entry(mismatch).or_default() += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, nodes)| std::cmp::Reverse(*nodes));
    let reasons: Vec<_> = counts
        .into_iter()
        .map(|(mismatch, nodes)| mismatch.text(nodes))
        .collect();
    let details = request.details(hosts.iter().map(|host| &**host));
    if reasons.is_empty() {
        format!("no suitable node{details}")
    } else {
        format!("no suitable node ({}){details}", reasons.join("; "))
    }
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
