//! Whether a service has its tasks, will get them, or cannot.

use std::collections::BTreeSet;

use store_objects::phrases::{
    CONSTRAINTS_NO_LONGER_MET, HOST_PORT_IN_USE, INSUFFICIENT_RESOURCES, TAKEN, WAITS_FOR_NODE,
};
use store_objects::wire::list_service_statuses_response::ServiceStatus;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{
    Node, Service, Task, TaskSpec, TaskState, UpdateStatus, list_tasks_request,
};

use super::obstacle::{Needs, competes, engines, has_state};
use super::statuses;
use crate::connect::Client;
use crate::error::Error;
use crate::kind::{Kind as _, Requests as _};
use crate::selection::Selection;
use crate::task::{self, Nodes, is_wanted, state};

/// What will become of a service if nobody acts.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outlook {
    /// It has all its tasks: these.
    Complete(Vec<String>),
    UnderWay,
    /// Its update has stopped: why, and what to do.
    Paused(String),
    /// Nothing that is under way can start the missing tasks: why, and what to do.
    Stuck(String),
    /// The state may be old.
    NoLeader,
}

/// What a wait is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// All tasks run, and have the service's spec.
    Spec,
    /// All tasks run. The update of the service was paused before, and does not matter.
    Count,
}

/// A service with its tasks, and all nodes.
pub(super) struct ServiceView {
    service: Service,
    update: UpdateStatus,
    /// Newest first within each slot. Of a job, only the tasks of its current run.
    pub(super) tasks: Vec<Task>,
    nodes: Nodes,
    /// The IDs of the tasks that match the service's spec. Read only if a task has exited with 0.
    current: BTreeSet<String>,
    done: u64,
    total: u64,
}

impl ServiceView {
    pub(super) async fn read(client: &mut Client, id: &str) -> Result<Self, Error> {
        let service = Service::get(client, id).await?;
        let status = statuses(client, std::slice::from_ref(&service))
            .await?
            .remove(id);
        let (done, total) = progress(&service, &status.unwrap_or_default());
        let mut tasks = task::fetch_sorted(
            client,
            list_tasks_request::Filters {
                service_ids: vec![id.to_owned()],
                ..Default::default()
            },
        )
        .await?;
        if let Some(job) = service.job_status {
            let run = job.job_iteration.unwrap_or_default();
            tasks.retain(|task| task.job_iteration.unwrap_or_default() == run);
        }
        let nodes = Node::list(client, &Selection::default())
            .await?
            .into_iter()
            .map(|node| (node.id.clone(), node))
            .collect();
        let has_completed = |task: &Task| state(task) == TaskState::Complete;
        let current = if service.job_status.is_none() && tasks.iter().any(has_completed) {
            current_tasks(client, id).await?
        } else {
            BTreeSet::new()
        };
        let mut view = Self {
            current,
            update: service.update_status.clone().unwrap_or_default(),
            service,
            tasks,
            nodes,
            done,
            total,
        };
        let finished = view.ended().filter(|task| view.has_finished(task)).count() as u64;
        view.done += finished;
        if view.is_per_node() {
            view.total += finished;
        }
        Ok(view)
    }

    fn task_spec(&self) -> Option<&TaskSpec> {
        self.service.spec.as_ref()?.task.as_deref()
    }

    /// Whether a task of the current spec was to run only once, and has exited with 0.
    fn has_finished(&self, task: &Task) -> bool {
        let restart = self.task_spec().and_then(|spec| spec.restart);
        state(task) == TaskState::Complete
            && self.current.contains(&task.id)
            && restart.is_some_and(|policy| policy.condition() == RestartCondition::None)
    }

    /// Returns the counts, with the latest error of a task if some are missing.
    pub(super) fn summary(&self) -> String {
        let mut parts = vec![format!(
            "{}: {}/{} tasks",
            self.service.display_name(),
            self.done,
            self.total
        )];
        if self.is_updating() {
            parts.push(self.update.message.clone());
        }
        let is_current = |task: &&Task| {
            is_wanted(task)
                || (self.done < self.total && task.spec_version == self.service.spec_version)
        };
        let problems = self
            .tasks
            .iter()
            .filter(|task| !reason(task).is_empty())
            .filter(is_current);
        let newest = problems.max_by_key(|task| {
            task.status
                .as_ref()
                .and_then(|status| status.timestamp)
                .map(|time| (time.seconds, time.nanos))
        });
        parts.extend(newest.map(|task| format!("{}: {}", task.display_name(), reason(task))));
        parts.join("; ")
    }

    fn is_per_node(&self) -> bool {
        matches!(
            self.service.spec.as_ref().and_then(|spec| spec.mode),
            Some(Mode::Global(_) | Mode::GlobalJob(_))
        )
    }

    /// Returns what a task has in common with its predecessors and successors.
    pub(super) fn slot(&self, task: &Task) -> String {
        if self.is_per_node() {
            task.node_id.clone()
        } else {
            task.slot.to_string()
        }
    }

    pub(super) fn is_updating(&self) -> bool {
        [UpdateState::Updating, UpdateState::RollbackStarted].contains(&self.update.state())
    }

    /// Returns the message of a complete rollback.
    pub(super) fn rollback(&self) -> Option<&str> {
        (self.update.state() == UpdateState::RollbackCompleted).then_some(&self.update.message)
    }

    pub(super) async fn outlook(&self, client: &mut Client, goal: Goal) -> Result<Outlook, Error> {
        let mut managers = self
            .nodes
            .values()
            .filter_map(|node| node.manager_status.as_ref())
            .peekable();
        if managers.peek().is_some() && !managers.any(|manager| manager.leader) {
            return Ok(Outlook::NoLeader);
        }
        let waiting = self
            .tasks
            .iter()
            .find(|task| is_wanted(task) && state(task) < TaskState::Assigned);
        if is_paused(&self.service) && goal == Goal::Spec {
            let refused = waiting
                .filter(|task| state(task) == TaskState::Pending && !reason(task).is_empty());
            let advice = refused.map_or_else(String::new, |task| self.advice(task) + "; then ");
            return Ok(Outlook::Paused(format!(
                "{}; {advice}update the service again, or run `statectl service rollback`",
                self.update.message
            )));
        }
        if goal == Goal::Count && self.done == self.total {
            // Successors that fail again and again beside their predecessors do not matter.
            let running = self
                .tasks
                .iter()
                .filter(|task| state(task) == TaskState::Running);
            return Ok(Outlook::Complete(
                running.map(|task| task.id.clone()).collect(),
            ));
        }
        if (self.is_updating() && !self.update.message.ends_with(WAITS_FOR_NODE))
            || self
                .tasks
                .iter()
                .any(|task| self.is_starting(task) || self.is_ending(task))
        {
            return Ok(Outlook::UnderWay);
        }
        if let Some(task) = waiting {
            let may_get_room = self.may_get_room(client, task).await?;
            return Ok(if may_get_room {
                Outlook::UnderWay
            } else {
                Outlook::Stuck(format!(
                    "{} waits: {}; {}",
                    task.display_name(),
                    reason(task),
                    self.advice(task)
                ))
            });
        }
        Ok(if let Some(task) = self.given_up() {
            Outlook::Stuck(why_given_up(task))
        } else if self.total == 0 && self.is_per_node() {
            let why = Needs::new(self.task_spec(), "", &self.nodes).why_nowhere();
            Outlook::Stuck(format!("no node runs a task; {why}"))
        } else if goal == Goal::Spec
            && let Some(task) = self.outdated(client).await?
        {
            Outlook::Stuck(format!(
                "{} still has an earlier spec ({}); activate its node if that is paused, or update the service again",
                task.display_name(),
                self.update.message
            ))
        } else if self.done == self.total && !self.is_updating() {
            Outlook::Complete(
                self.tasks
                    .iter()
                    .filter(|task| is_wanted(task))
                    .map(|task| task.id.clone())
                    .collect(),
            )
        } else if self.update.state() == UpdateState::Unknown && !self.update.message.is_empty() {
            Outlook::Stuck(self.update.message.clone())
        } else {
            Outlook::UnderWay
        })
    }

    /// Returns a task that should run, but has not the service's spec.
    async fn outdated(&self, client: &mut Client) -> Result<Option<&Task>, Error> {
        let current = current_tasks(client, &self.service.id).await?;
        Ok(self
            .tasks
            .iter()
            .find(|task| task.desired_state() == TaskState::Running && !current.contains(&task.id)))
    }

    fn is_starting(&self, task: &Task) -> bool {
        is_wanted(task)
            && state(task) < TaskState::Running
            && (state(task) >= TaskState::Assigned || reason(task).is_empty())
            && !task::is_lost(task, &self.nodes)
    }

    /// Whether a task is stopping, or works for a job.
    fn is_ending(&self, task: &Task) -> bool {
        task.desired_state() > TaskState::Running
            && (TaskState::Assigned..=TaskState::Running).contains(&state(task))
            && self.nodes.contains_key(&task.node_id)
            && !task::is_lost(task, &self.nodes)
    }

    /// Whether a node is about to return, or a task of any service is about to free what this one lacks.
    async fn may_get_room(&self, client: &mut Client, task: &Task) -> Result<bool, Error> {
        let needs_node = state(task) == TaskState::Pending;
        let needs = Needs::new(task.spec.as_deref(), &task.node_id, &self.nodes);
        let nodes: Vec<_> = if needs_node {
            needs.candidates().collect()
        } else {
            engines(&self.nodes).collect()
        };
        if nodes.iter().any(|node| has_state(node, State::Unknown)) {
            return Ok(true);
        }
        if ![INSUFFICIENT_RESOURCES, HOST_PORT_IN_USE, TAKEN]
            .iter()
            .any(|lack| reason(task).contains(lack))
        {
            return Ok(false);
        }
        let desired_states = [TaskState::Complete, TaskState::Shutdown, TaskState::Remove]
            .map(i32::from)
            .into();
        let others = Task::fetch(
            client,
            list_tasks_request::Filters {
                desired_states,
                ..Default::default()
            },
        )
        .await?;
        let holds_something = |other: &Task| {
            if needs_node {
                competes(task, other) && nodes.iter().any(|node| node.id == other.node_id)
            } else {
                !other.networks.is_empty()
                    || other
                        .endpoint
                        .iter()
                        .any(|endpoint| !endpoint.ports.is_empty())
            }
        };
        Ok(others
            .iter()
            .any(|other| self.is_ending(other) && holds_something(other)))
    }

    /// Returns what lets a waiting task start.
    fn advice(&self, task: &Task) -> String {
        if state(task) < TaskState::Pending {
            "the task starts once that is done".to_owned()
        } else {
            Needs::new(task.spec.as_deref(), &task.node_id, &self.nodes).advice(task, reason(task))
        }
    }

    /// Returns the newest task of each slot in which no task should run.
    fn ended(&self) -> impl Iterator<Item = &Task> {
        let mut slots: BTreeSet<_> = self
            .tasks
            .iter()
            .filter(|task| is_wanted(task))
            .map(|task| self.slot(task))
            .collect();
        self.tasks
            .iter()
            .filter(move |task| slots.insert(self.slot(task)))
            .filter(|task| task.desired_state() == TaskState::Shutdown)
    }

    /// Returns a task that has ended by itself, before its work was done, and gets no successor.
    fn given_up(&self) -> Option<&Task> {
        let is_open = |node: &Node| {
            node.spec
                .as_ref()
                .is_some_and(|spec| spec.availability() == Availability::Active)
                && has_state(node, State::Ready)
        };
        self.ended()
            .filter(|task| !self.has_finished(task))
            .find(|task| match state(task) {
                TaskState::Complete => {
                    task.job_iteration.is_none()
                        && (self.done < self.total
                            || self.nodes.get(&task.node_id).is_some_and(is_open))
                }
                // In a global service, the server does not count the slots of nodes that have given up.
                TaskState::Failed | TaskState::Rejected => {
                    self.done < self.total
                        || (!reason(task).contains(CONSTRAINTS_NO_LONGER_MET)
                            && self.nodes.get(&task.node_id).is_some_and(is_open))
                }
                _ => false,
            })
    }
}

/// Returns the IDs of the tasks that match the spec of their service. Only the server knows which differences matter.
async fn current_tasks(client: &mut Client, service: &str) -> Result<BTreeSet<String>, Error> {
    let current = list_tasks_request::Filters {
        service_ids: vec![service.to_owned()],
        up_to_date: true,
        ..Default::default()
    };
    let tasks = Task::fetch(client, current).await?;
    Ok(tasks.into_iter().map(|task| task.id).collect())
}

fn why_given_up(task: &Task) -> String {
    let (cause, remark) = match state(task) {
        TaskState::Complete => (
            "exit code 0",
            "; an engine reports the same if its machine stops the container for a reboot, so services that must keep running need --restart-condition any",
        ),
        _ => (reason(task), ""),
    };
    format!(
        "{} has ended ({cause}), and its restart policy allows no successor{remark}; `statectl service update --force` starts it again",
        task.display_name()
    )
}

pub(super) fn is_paused(service: &Service) -> bool {
    matches!(
        service.update_status.as_ref().map(UpdateStatus::state),
        Some(UpdateState::Paused | UpdateState::RollbackPaused)
    )
}

/// Whether the last change of a service is a rollback.
pub(super) fn is_rolled_back(service: &Service) -> bool {
    matches!(
        service.update_status.as_ref().map(UpdateStatus::state),
        Some(UpdateState::RollbackStarted | UpdateState::RollbackCompleted)
    )
}

fn reason(task: &Task) -> &str {
    task.status.as_ref().map_or("", |status| &status.err)
}

/// Returns the number of tasks that run, and of those that should. For jobs, the completed and the total ones.
pub(super) fn progress(service: &Service, status: &ServiceStatus) -> (u64, u64) {
    let (running, complete) = (status.running_tasks, status.completed_tasks);
    match service.spec.as_ref().and_then(|spec| spec.mode) {
        Some(Mode::Replicated(mode)) => (running, mode.replicas),
        Some(Mode::ReplicatedJob(mode)) => (complete, mode.total_completions),
        // The server does not count completed tasks as desired.
        Some(Mode::GlobalJob(_)) => (complete, complete.saturating_add(status.desired_tasks)),
        Some(Mode::Global(_)) | None => (running, status.desired_tasks),
    }
}
