//! Stores what nodes report about their tasks.
//!
//! A report is answered at once, and stored with all others that arrive while the log writes the previous ones. If the server
//! stops in between, nothing is lost: a node reports all its tasks again in its next session.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use controlapi::{NodeRefusal, Refusal};
use stated_manager::background::write_each;
use store_core::{Read as _, UpdateError, WriteTx};
use store_objects::internal::notes::Note;
use store_objects::task::{has_ended, is_wanted, state};
use store_objects::wire::update_task_status_request::TaskStatusUpdate;
use store_objects::wire::{Service, Task, TaskState, TaskStatus};
use store_objects::{Id, Orchestration};
use tokio::sync::Notify;

use super::tracker::PAUSE_MIN;
use super::{Dispatcher, State, limits};

/// The reports that are not stored yet: the latest for each task. In the order of the ids, a transaction copies few pages.
#[derive(Debug, Default)]
pub(super) struct Reports {
    queue: Mutex<Queue>,
    added: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    pending: BTreeMap<String, Report>,
    /// The reports that are being written, by ascending id.
    taken: Arc<[(String, Report)]>,
}

#[derive(Debug)]
struct Report {
    status: TaskStatus,
    /// When the task began to run, by an earlier report that this one has replaced.
    began: Option<SystemTime>,
    /// Whether the task's engine has restarted since the task began to run.
    is_after_restart: bool,
}

impl Reports {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, task: String, report: Report) {
        match self.queue().pending.entry(task) {
            Entry::Occupied(mut entry) if entry.get().status.state <= report.status.state => {
                let began = entry.get().began.or(running_since(&entry.get().status));
                entry.insert(Report { began, ..report });
            }
            Entry::Occupied(_) => {}
            Entry::Vacant(entry) => {
                entry.insert(report);
            }
        }
        self.added.notify_one();
    }

    /// Takes all reports. Those of the previous call must be stored.
    fn take(&self) -> Arc<[(String, Report)]> {
        let mut queue = self.queue();
        queue.taken = mem::take(&mut queue.pending).into_iter().collect();
        Arc::clone(&queue.taken)
    }

    fn has(&self, task: &String) -> bool {
        let Queue { pending, taken } = &*self.queue();
        pending.contains_key(task) || taken.binary_search_by_key(&task, |(id, _)| id).is_ok()
    }
}

impl Dispatcher {
    /// Accepts the reports of a node. Ignores those about tasks that do not exist any more.
    ///
    /// # Errors
    /// If a task belongs to another node, or a state is unknown. Then no report is accepted.
    pub(super) fn report(&self, node: &str, updates: Vec<TaskStatusUpdate>) -> Result<(), Refusal> {
        let view = self.shared.store.view();
        let backlog = self.presences().backlog(node, view.epoch()).copied();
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
                let is_after_restart = state(task) == i32::from(TaskState::Running)
                    && backlog.is_some_and(|it| it.is_restart && it.concerns(stored_at(task)));
                accepted.push((
                    task_id,
                    Report {
                        status,
                        began: None,
                        is_after_restart,
                    },
                ));
            }
        }
        for (task, report) in accepted {
            self.shared.reports.add(task, report);
        }
        Ok(())
    }

    /// Whether the store has all that the node of a task has to report about it.
    pub(crate) fn is_reported(&self, task: &Task) -> bool {
        let epoch = self.shared.store.view().epoch();
        let mut presences = self.presences();
        // Right after a pause, reports wait in the sockets, and the tracker has not noticed it yet.
        let listens = presences
            .listened_at
            .is_some_and(|at| at.elapsed() < PAUSE_MIN);
        let backlog = presences.backlog(&task.node_id, epoch);
        listens
            && backlog.is_some_and(|it| !it.concerns(stored_at(task)))
            && !self.shared.reports.has(&task.id)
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
            let write = |tx: &mut WriteTx<'_, Orchestration>, (task, report): &(String, Report)| {
                store_report(tx, task, report, &manager)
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
    report: &Report,
    manager: &str,
) -> Result<(), UpdateError> {
    let Some(stored) = tx
        .get::<Task>(Id::new(id))
        .filter(|it| is_news(it, &report.status))
    else {
        return Ok(());
    };
    let before = stored.status.as_ref();
    // Periods count from the time at which a task reached its state, so a repeated state keeps that time.
    let repeated = before.filter(|it| it.state == report.status.state);
    let running = repeated.filter(|it| it.state() == TaskState::Running);
    let mut task = Task {
        status: Some(TaskStatus {
            timestamp: running
                .and_then(|it| it.timestamp)
                .or(report.status.timestamp),
            applied_by: manager.to_owned(),
            applied_at: repeated
                .and_then(|it| it.applied_at)
                .or(Some(tx.now().into())),
            ..report.status.clone()
        }),
        ..Task::clone(stored)
    };
    let service = tx.get::<Service>(Id::new(&task.service_id));
    if has_ended(&task)
        && !has_ended(stored)
        && is_wanted(stored)
        && service.is_some_and(|it| it.update_status.is_some())
    {
        // Both times are the node's, so it does not matter how late the reports are.
        let began = before.and_then(running_since).or(report.began);
        if report.is_after_restart {
            Note::EngineRestarted.raise(&mut task, Duration::ZERO);
        } else if let Some((began, end)) = began.zip(time(&report.status)) {
            Note::Ran.raise(&mut task, end.duration_since(began).unwrap_or_default());
        }
    }
    tx.update(task).map(drop)
}

fn stored_at(task: &Task) -> Option<SystemTime> {
    task.status.as_ref()?.applied_at?.try_into().ok()
}

fn running_since(status: &TaskStatus) -> Option<SystemTime> {
    time(status).filter(|_| status.state() == TaskState::Running)
}

fn time(status: &TaskStatus) -> Option<SystemTime> {
    status.timestamp?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use proposer::Loopback;
    use stated_manager::cluster::Cluster;
    use stated_manager::shutdown::channel;
    use store_core::Store;
    use tokio::time::{Instant, advance};

    use super::*;

    /// Regression: an update completed while a stalled disk or a new session held back the report of a crash.
    #[tokio::test(start_paused = true)]
    async fn a_task_is_reported_only_while_no_report_can_be_on_its_way() {
        let store = Store::<Orchestration>::new(Loopback::new()).unwrap();
        let (epoch, period) = (store.view().epoch(), Duration::from_secs(5));
        let dispatcher = Dispatcher::new(store, Cluster::default(), channel().1);
        let task = Task {
            id: "t1".to_owned(),
            node_id: "n1".to_owned(),
            ..Task::default()
        };
        let listen = |time| {
            dispatcher.presences().listened(time);
            dispatcher.presences().listened_at = Some(Instant::now());
            dispatcher.is_reported(&task)
        };
        assert!(!listen(period), "the node has no session");
        dispatcher
            .presences()
            .open("n1", "", String::new, epoch, period, Instant::now())
            .unwrap();
        assert_eq!([period / 2; 2].map(listen), [false, true]);

        let reports = &dispatcher.shared.reports;
        reports.add(
            task.id.clone(),
            Report {
                status: TaskStatus::default(),
                began: None,
                is_after_restart: false,
            },
        );
        for _ in 0..2 {
            assert!(!dispatcher.is_reported(&task), "the report is not stored");
            reports.take();
        }
        assert!(dispatcher.is_reported(&task));

        advance(PAUSE_MIN).await;
        assert!(!dispatcher.is_reported(&task), "the manager stood still");
        dispatcher.presences().paused(period);
        assert!(!listen(period), "the connection may be lost");
        dispatcher.presences().heartbeat("n1", "", period).unwrap();
        assert_eq!([period / 2; 2].map(listen), [false, true]);
    }
}
