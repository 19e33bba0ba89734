//! The reaper: deletes tasks that are no longer needed. No other loop deletes tasks.
//!
//! It deletes a task only if no node can still run it. So nothing that the task uses is given to another one too early.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use store_core::{Change as Changed, Event, Query, Read as _};
use store_objects::wire::{Cluster, Node, Service, Task, TaskState};
use store_objects::{Id, task};

use crate::control_loop::{ControlLoop, View};
use crate::plan::{Change, Plan};
use crate::services::decisive_tasks;
use crate::slot_key::{SlotKey, is_per_node};
use crate::tasks::{
    READY, REMOVE, created, has_ended, is_attachment, is_wanted, may_run, observed,
};
use crate::work::Scan as _;

/// Deletes removed tasks once they have stopped, and the oldest of those that a slot keeps as its history.
#[derive(Debug, Default)]
pub struct Reaper {
    touched: Vec<Arc<Task>>,
    /// Nodes that were deleted.
    nodes: Vec<String>,
    /// Services whose update has begun or ended.
    services: Vec<String>,
    /// Whether to check all tasks.
    everything: bool,
}

impl Reaper {
    /// Returns a reaper whose next plan checks these tasks.
    pub(crate) fn checking(view: &View, ids: &BTreeSet<String>) -> Self {
        let tasks = ids.iter().filter_map(|id| view.get::<Task>(Id::new(id)));
        Self {
            touched: tasks.cloned().collect(),
            ..Self::default()
        }
    }
}

impl ControlLoop for Reaper {
    fn resume(&mut self, _view: &View) {
        *self = Self {
            everything: true,
            ..Self::default()
        };
    }

    fn observe(&mut self, event: &Event) {
        if let Some(change) = event.of::<Task>() {
            let may_matter = match change {
                // The earlier runs of a job may have filled the history of the slot.
                Changed::Created(task) => !is_wanted(task) || run(task) > 0,
                Changed::Updated { old, new } => old.is_none_or(|old| {
                    old.desired_state != new.desired_state || has_ended(old) != has_ended(new)
                }),
                Changed::Deleted(_) => false,
            };
            if may_matter {
                self.touched.push(Arc::clone(change.object()));
            }
        }
        if let Some(Changed::Deleted(node)) = event.of::<Node>() {
            self.nodes.push(node.id.clone());
        }
        if let Some(Changed::Updated { old, new }) = event.of::<Service>()
            && old.is_none_or(|old| old.update_status != new.update_status)
        {
            self.services.push(new.id.clone());
        }
        if let Some(Changed::Updated { old, new }) = event.of::<Cluster>() {
            self.everything |= old.is_none_or(|old| retention(old) != retention(new));
        }
    }

    fn plan(&mut self, view: &View, plan: &mut Plan) {
        if std::mem::take(&mut self.everything) {
            self.touched = view.scan(Query::<Task>::all()).cloned().collect();
        }
        for node in std::mem::take(&mut self.nodes) {
            self.touched
                .extend(view.scan(task::BY_NODE.eq(Id::new(&node))).cloned());
        }
        for service in std::mem::take(&mut self.services) {
            let tasks = view.scan(task::BY_SERVICE.eq(Id::new(&service)));
            self.touched
                .extend(tasks.filter(|task| !is_wanted(task)).cloned());
        }
        let cluster = view.scan(Query::<Cluster>::all()).next();
        let retention = cluster.map_or(0, |cluster| retention(cluster));
        let mut histories = BTreeSet::new();
        for task in std::mem::take(&mut self.touched) {
            let Some(task) = view.get::<Task>(Id::new(&task.id)) else {
                continue;
            };
            let is_orphan =
                task.service_id.is_empty() && observed(task) == i32::from(TaskState::Orphaned);
            // Otherwise only its engine deletes an attachment, also one that has ended.
            let has_no_engine =
                is_attachment(task) && view.get::<Node>(Id::new(&task.node_id)).is_none();
            if is_orphan
                || has_no_engine
                || (task.desired_state == REMOVE && cannot_run(view, task))
            {
                delete(task, plan);
            } else if task.desired_state != REMOVE && !task.service_id.is_empty() {
                histories.insert((task.service_id.clone(), slot_of(view, task)));
            }
        }
        for (service, slot) in histories {
            trim(view, view.scan(slot.tasks(&service)), retention, plan);
        }
    }
}

/// Deletes the oldest tasks of a slot, until it has as many as it keeps.
fn trim<'a>(
    view: &View,
    tasks: impl Iterator<Item = &'a Arc<Task>>,
    retention: i64,
    plan: &mut Plan,
) {
    let mut tasks: Vec<_> = tasks.map(|task| &**task).collect();
    tasks.retain(|task| task.desired_state != REMOVE);
    tasks.sort_by_key(|task| (run(task), created(task)));
    // A task that waits for its start needs its predecessor, which determines the delay.
    let waits = |task: &Task| task.desired_state == READY && !has_ended(task);
    let waiting = tasks.iter().rfind(|task| task.desired_state == READY);
    if tasks.last().is_some_and(|task| waits(task)) {
        return;
    }
    // An update may have overtaken it.
    let overtaken = tasks.array_windows().find(|[_, next]| waits(next));
    let is_needed = |task: &Task| overtaken.is_some_and(|[previous, _]| previous.id == task.id);
    let Some(keep) = tasks.last().and_then(|task| history_limit(task, retention)) else {
        return;
    };
    // Without its image, each task is rejected while it waits, so some task always does.
    let keep = keep.max(1 + usize::from(waiting.is_some()));
    // An old task that runs until a successor does is no history. Counting it would lose an attempt, and the restarts would never end.
    let staying = tasks
        .iter()
        .rev()
        .skip(1)
        .filter(|task| is_wanted(task))
        .count();
    let surplus = (tasks.len() - staying).saturating_sub(keep);
    // No newer task is deleted in place of one that may still run, because that would lose an attempt, too.
    let oldest = tasks.iter().filter(|task| !is_wanted(task)).take(surplus);
    // The verdict of an update is read from the tasks.
    let decisive = LazyCell::new(|| decisive_tasks(view, &tasks).unwrap_or_default());
    let is_decisive = |task: &Task| decisive.iter().flatten().any(|it| it.id == task.id);
    let ended =
        oldest.filter(|task| cannot_run(view, task) && !is_needed(task) && !is_decisive(task));
    ended.for_each(|task| delete(task, plan));
}

/// Returns how many tasks a slot keeps; `None` for all. It always keeps one, which shows that the slot is used. To count restarts, it
/// keeps as many as the restart policy allows. That never shortens the history of a job, which also has the earlier runs.
fn history_limit(task: &Task, retention: i64) -> Option<usize> {
    let policy = task.spec.as_ref().and_then(|spec| spec.restart);
    let limit = match policy.map_or(0, |policy| policy.max_attempts) {
        0 => u64::try_from(retention).ok()?,
        attempts if task.job_iteration.is_some() => u64::try_from(retention)
            .ok()?
            .max(attempts.saturating_add(1)),
        attempts => attempts.saturating_add(1),
    };
    Some(usize::try_from(limit).unwrap_or(usize::MAX).max(1))
}

/// Returns the number of the run of a job that a task belongs to, and 0 for other tasks.
fn run(task: &Task) -> u64 {
    task.job_iteration.unwrap_or_default().index
}

fn slot_of(view: &View, task: &Task) -> SlotKey {
    let service = view.get::<Service>(Id::new(&task.service_id));
    let mode = service.and_then(|service| service.spec.as_ref()?.mode);
    SlotKey::of(task, is_per_node(mode.as_ref()))
}

/// Whether no node runs the task, or will run it.
fn cannot_run(view: &View, task: &Task) -> bool {
    !may_run(task) || view.get::<Node>(Id::new(&task.node_id)).is_none()
}

fn retention(cluster: &Cluster) -> i64 {
    let orchestration = cluster.spec.as_ref().and_then(|spec| spec.orchestration);
    orchestration.map_or(0, |orchestration| {
        orchestration.task_history_retention_limit
    })
}

fn delete(task: &Task, plan: &mut Plan) {
    plan.push(vec![Change::Delete {
        task: task.id.clone(),
    }]);
}
