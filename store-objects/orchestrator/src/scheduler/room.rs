//! Whether a new task would fit if some tasks of its service were gone. An update asks this before it stops a task, or fails a slot.

use std::sync::Arc;

use store_core::{Query, Read as _};
use store_objects::pairing::is_manager_process;
use store_objects::wire::{Node, Task};
use store_objects::{Id, task};

use super::host::Host;
use super::request::{Condition, Request};
use super::resources::reservations;
use crate::control_loop::View;
use crate::tasks::{is_wanted, may_run};
use crate::work::Scan as _;

/// The needs of a new task, and the tasks that make room for it.
pub(crate) struct Successor<'a> {
    view: &'a View,
    task: Task,
    request: Request,
    leaves: &'a dyn Fn(&Task) -> bool,
}

impl<'a> Successor<'a> {
    pub(crate) fn new(view: &'a View, task: Task, leaves: &'a dyn Fn(&Task) -> bool) -> Self {
        Self {
            view,
            request: Request::of(&task),
            task,
            leaves,
        }
    }

    /// Whether the task fits on the node of a task that leaves. If it needs only what that task holds, the others there do not matter.
    pub(crate) fn fits_instead_of(&self, old: &Task) -> bool {
        let held = Request::of(old).conditions;
        let is_freed =
            |it: &Condition| !matches!(it, Condition::MaxReplicas(..)) && held.contains(it);
        let node = self.view.get::<Node>(Id::new(&old.node_id));
        node.is_some_and(|node| self.fits_on(node, is_freed))
    }

    /// Whether the task fits on any node.
    ///
    /// `roomy` has the IDs of nodes that had room earlier. When none of them has, the search reads all nodes and notes `count` more, so
    /// that an update does not read the full nodes again at each step.
    pub(crate) fn fits_somewhere(&self, roomy: &mut Vec<String>, count: usize) -> bool {
        let fits = |node: &&Arc<Node>| self.fits_on(node, |_| false);
        let is_full = |id: &mut String| !self.view.get(Id::new(id)).is_some_and(|it| fits(&it));
        while roomy.pop_if(is_full).is_some() {}
        if roomy.is_empty() {
            let nodes = self.view.scan(Query::<Node>::all()).filter(fits);
            roomy.extend(nodes.take(count).map(|node| node.id.clone()));
        }
        !roomy.is_empty()
    }

    /// Whether the task needs something of a node that another task does not.
    pub(crate) fn asks_more_than(&self, other: &Self) -> bool {
        let is_granted =
            |asked: &Condition| other.request.conditions.iter().any(|it| it.implies(asked));
        !self.request.conditions.iter().all(is_granted)
    }

    /// Whether a node takes no tasks now, and could run this one if it were back and empty. A manager's own node never takes any.
    pub(crate) fn suits_missing(&self, node: &Arc<Node>) -> bool {
        let host = Host::new(Arc::clone(node));
        let unmet = self.request.unmet(&host).map(|(_, condition)| condition);
        unmet.eq([&Condition::Available]) && !is_manager_process(node)
    }

    /// Whether `count` such tasks fit on these nodes together.
    pub(crate) fn fit_together<'n>(
        mut self,
        mut count: usize,
        mut nodes: impl Iterator<Item = &'n Arc<Node>>,
    ) -> bool {
        while count > 0
            && let Some(node) = nodes.next()
        {
            let mut host = Host::new(Arc::clone(node));
            self.add_others(&mut host);
            while count > 0 && self.request.unmet(&host).next().is_none() {
                let claimed =
                    reservations(&self.task).and_then(|wanted| host.reserved.claim(node, wanted));
                self.task.assigned_generic_resources = claimed.unwrap_or_default();
                host.add(&self.task);
                count -= 1;
            }
        }
        count == 0
    }

    /// Whether the task fits on a node. `is_freed` selects conditions that the tasks which stay cannot break.
    fn fits_on(&self, node: &Arc<Node>, is_freed: impl Fn(&Condition) -> bool) -> bool {
        let mut host = Host::new(Arc::clone(node));
        if self.request.unmet(&host).next().is_some() {
            return false;
        }
        let mut conditions = self.request.conditions.iter();
        if conditions.all(|it| !it.depends_on_tasks() || is_freed(it)) {
            return true;
        }
        self.add_others(&mut host);
        self.request.unmet(&host).next().is_none()
    }

    fn add_others(&self, host: &mut Host) {
        let others = self.view.scan(task::BY_NODE.eq(Id::new(&host.node.id)));
        let others = others.filter(|it| may_run(it) && is_wanted(it) && !(self.leaves)(it));
        others.for_each(|other| host.add(other));
    }
}
