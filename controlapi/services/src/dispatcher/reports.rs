//! Stores what nodes report about their tasks.
//!
//! A report is answered at once, and stored with all others that arrive while the log writes the previous ones. If the server
//! stops in between, nothing is lost: a node reports all its tasks again in its next session.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::mem;
use std::sync::{Mutex, MutexGuard, PoisonError};

use control_core::{NodeRefusal, Refusal};
use controlapi_manager::background::write_each;
use store_core::{Read as _, UpdateError, WriteTx};
use store_objects::wire::update_task_status_request::TaskStatusUpdate;
use store_objects::wire::{Task, TaskStatus};
use store_objects::{Id, Orchestration};
use tokio::sync::Notify;

use super::{Dispatcher, State, limits};

/// The reports that are not stored yet: the latest for each task. In the order of the ids, a transaction copies few pages.
#[derive(Debug, Default)]
pub(super) struct Reports {
    pending: Mutex<BTreeMap<String, TaskStatus>>,
    added: Notify,
}

impl Reports {
    fn pending(&self) -> MutexGuard<'_, BTreeMap<String, TaskStatus>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, task: String, status: TaskStatus) {
        match self.pending().entry(task) {
            Entry::Occupied(mut entry) if entry.get().state <= status.state => {
                entry.insert(status);
            }
            Entry::Occupied(_) => {}
            Entry::Vacant(entry) => {
                entry.insert(status);
            }
        }
        self.added.notify_one();
    }

    /// Takes all reports.
    fn take(&self) -> Vec<(String, TaskStatus)> {
        mem::take(&mut *self.pending()).into_iter().collect()
    }
}

impl Dispatcher {
    /// Accepts the reports of a node. Ignores those about tasks that do not exist any more.
    ///
    /// # Errors
    /// If a task belongs to another node, or a state is unknown. Then no report is accepted.
    pub(super) fn report(&self, node: &str, updates: Vec<TaskStatusUpdate>) -> Result<(), Refusal> {
        let view = self.shared.store.view();
        let mut accepted = Vec::new();
        for TaskStatusUpdate { task_id, status } in updates {
            let (Some(task), Some(status)) = (view.get::<Task>(Id::new(&task_id)), status) else {
                continue;
            };
            if task.node_id != node {
                return Err(NodeRefusal::TaskElsewhere {
                    task: task_id,
                    node: task.node_id.clone(),
                }
                .into());
            }
            let status = limits::status(task, status)?;
            if is_news(task, &status) {
                accepted.push((task_id, status));
            }
        }
        for (task, status) in accepted {
            self.shared.reports.add(task, status);
        }
        Ok(())
    }

    /// Stores reports as they arrive, until the store accepts no more writes.
    ///
    /// # Blocking
    /// Blocks its task for as long as reports keep arriving, so it must not share a task with anything that has timers.
    pub(crate) async fn write_reports(self) {
        let State {
            store,
            cluster,
            reports,
            ..
        } = &*self.shared;
        loop {
            let taken = reports.take();
            if taken.is_empty() {
                reports.added.notified().await;
                continue;
            }
            let manager = cluster.node();
            let write = |tx: &mut WriteTx<'_, Orchestration>,
                         (task, status): &(String, TaskStatus)| {
                store_report(tx, task, status, &manager)
            };
            if !write_each(store, &taken, write).await {
                return;
            }
        }
    }
}

/// Whether a report says something that is not stored yet. Reports may arrive late or repeatedly.
fn is_news(task: &Task, status: &TaskStatus) -> bool {
    let Some(stored) = &task.status else {
        return true;
    };
    let reported = TaskStatus {
        applied_by: stored.applied_by.clone(),
        applied_at: stored.applied_at,
        ..status.clone()
    };
    status.state >= stored.state && reported != *stored
}

/// Stores a report, unless the task was deleted or has a newer status.
fn store_report(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    status: &TaskStatus,
    manager: &str,
) -> Result<(), UpdateError> {
    let Some(task) = tx.get::<Task>(Id::new(id)) else {
        return Ok(());
    };
    if is_news(task, status) {
        let task = Task {
            status: Some(TaskStatus {
                applied_by: manager.to_owned(),
                applied_at: Some(tx.now().into()),
                ..status.clone()
            }),
            ..Task::clone(task)
        };
        tx.update(task)?;
    }
    Ok(())
}
