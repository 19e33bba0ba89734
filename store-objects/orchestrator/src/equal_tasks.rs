//! Equal tasks that wait for the same thing, and the reason in their status.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use store_core::Read as _;
use store_objects::Id;
use store_objects::wire::Task;

use crate::control_loop::View;
use crate::plan::Plan;
use crate::work::count_step;

/// The waiting tasks of a [`Group`](crate::tasks::Group), in the order of their IDs. If one cannot proceed, neither can the others.
#[derive(Debug, Default)]
pub(crate) struct EqualTasks {
    tasks: BTreeMap<String, Arc<Task>>,
    /// The reason that the tasks were given last.
    reason: Option<String>,
    /// The tasks that were added since then.
    unexplained: BTreeSet<String>,
}

impl EqualTasks {
    pub(crate) fn len(&self) -> usize {
        self.tasks.len()
    }

    pub(crate) fn first(&self) -> Option<&Arc<Task>> {
        self.tasks.values().next()
    }

    pub(crate) fn insert(&mut self, task: &Arc<Task>) {
        self.tasks.insert(task.id.clone(), Arc::clone(task));
        if self.reason.is_some() {
            self.unexplained.insert(task.id.clone());
        }
    }

    /// Removes a task. Returns whether none is left.
    pub(crate) fn remove(&mut self, id: &str) -> bool {
        self.tasks.remove(id);
        self.unexplained.remove(id);
        self.tasks.is_empty()
    }

    pub(crate) fn pop_first(&mut self) -> Option<Arc<Task>> {
        let (id, task) = self.tasks.pop_first()?;
        self.unexplained.remove(&id);
        Some(task)
    }

    /// Gives the tasks a reason. If it is the same as last time, visits only the tasks that were added.
    pub(crate) fn explain(&mut self, view: &View, reason: &str, plan: &mut Plan) {
        let explain = |id: &String| {
            count_step();
            if let Some(task) = view.get::<Task>(Id::new(id)) {
                plan.explain(task, reason);
            }
        };
        let added = take(&mut self.unexplained);
        if self.reason.as_deref() == Some(reason) {
            added.iter().for_each(explain);
        } else {
            self.tasks.keys().for_each(explain);
            self.reason = Some(reason.to_owned());
        }
    }
}
