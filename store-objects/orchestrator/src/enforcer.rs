//! The enforcer: stops tasks that their node no longer suits, because its labels, role or resources have changed.
//!
//! The orchestrator then replaces them. The enforcer also orphans the tasks of removed nodes, which may not all fit into the transaction
//! of the removal, and ends attachments that still wait when their node is paused or drained.

use std::collections::BTreeSet;

use store_core::{Change as Changed, Event, Query, Read as _};
use store_objects::placement::Constraint;
use store_objects::task::ORPHANED_BY_REMOVAL;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{Node, Service, Task, TaskSpec, TaskState};
use store_objects::{Id, task};

use crate::control_loop::{ControlLoop, View};
use crate::nodes::{affects_tasks, has_availability};
use crate::plan::{Change, Grant, Plan, TaskChange};
use crate::scheduler::resources::Reserved;
use crate::tasks::{
    ASSIGNED, READY, REJECTED_BY_ENFORCER, has_ended, is_attachment, is_wanted, may_run, observed,
};
use crate::work::Scan as _;

/// Stops tasks whose node no longer meets their constraints or reservations, and orphans those whose node is gone.
#[derive(Debug, Default)]
pub struct Enforcer {
    nodes: BTreeSet<String>,
}

impl ControlLoop for Enforcer {
    fn resume(&mut self, view: &View) {
        self.nodes = view
            .scan(Query::<Node>::all())
            .map(|node| node.id.clone())
            .collect();
        for task in view.scan(Query::<Task>::all()) {
            if !task.node_id.is_empty() && !has_ended(task) && !self.nodes.contains(&task.node_id) {
                self.nodes.insert(task.node_id.clone());
            }
        }
    }

    fn observe(&mut self, event: &Event) {
        if let Some(Changed::Updated { old, new }) = event.of::<Node>()
            && old.is_none_or(|old| affects_tasks(old, new))
        {
            self.nodes.insert(new.id.clone());
        }
        if let Some(Changed::Deleted(node)) = event.of::<Node>() {
            self.nodes.insert(node.id.clone());
        }
    }

    fn plan(&mut self, view: &View, plan: &mut Plan) {
        for id in std::mem::take(&mut self.nodes) {
            match view.get::<Node>(Id::new(&id)) {
                Some(node) if has_availability(node, Availability::Active) => {
                    check(view, node, plan);
                }
                Some(_) => reject_waiting_attachments(view, &id, plan),
                None => orphan(view, &id, plan),
            }
        }
    }
}

fn orphan(view: &View, node: &str, plan: &mut Plan) {
    let tasks = view.scan(task::BY_NODE.eq(Id::new(node)));
    for task in tasks.filter(|task| !has_ended(task)) {
        let change = TaskChange::End {
            state: TaskState::Orphaned,
            message: ORPHANED_BY_REMOVAL,
            err: "",
        };
        plan.push(vec![Change::task(task, change)]);
    }
}

fn check(view: &View, node: &Node, plan: &mut Plan) {
    let mut reserved = Reserved::default();
    let tasks = view.scan(task::BY_NODE.eq(Id::new(&node.id)));
    // A task that still waits for this node has reserved nothing.
    for task in tasks.filter(|task| is_wanted(task) && task.desired_state >= READY && may_run(task))
    {
        if meets_constraints(view, node, task) && reserved.can_keep(node, task) {
            reserved.add(task);
        } else {
            let task = task.id.clone();
            plan.grants.push(Grant::Eviction { task });
        }
    }
}

/// The engine gives up after a few seconds, but the attachment would hold its address until the node is active again.
fn reject_waiting_attachments(view: &View, node: &str, plan: &mut Plan) {
    let tasks = view.scan(task::BY_NODE.eq(Id::new(node)));
    for task in tasks.filter(|task| is_attachment(task) && observed(task) < ASSIGNED) {
        let change = TaskChange::End {
            state: TaskState::Rejected,
            message: REJECTED_BY_ENFORCER,
            err: "the node takes no new tasks; set its availability to active, and start the container again",
        };
        plan.push(vec![Change::task(task, change)]);
    }
}

/// Whether the node meets the constraints of the task or of its service.
///
/// A task adopts each change of the constraints that its node meets. So if the node meets only the task's, a request has excluded it: an
/// update replaces the task at its own pace, and leaves it running if the new one fits nowhere.
fn meets_constraints(view: &View, node: &Node, task: &Task) -> bool {
    let meets = |spec: Option<&TaskSpec>| {
        Constraint::all_match(&spec.map_or_default(Constraint::of_task), node)
    };
    let service = view.get::<Service>(Id::new(&task.service_id));
    meets(task.spec.as_deref())
        || service.is_some_and(|service| {
            meets(service.spec.as_ref().and_then(|spec| spec.task.as_deref()))
        })
}
