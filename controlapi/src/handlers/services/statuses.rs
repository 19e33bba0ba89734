//! Counts the desired and running tasks of services.

use std::collections::HashMap;

use controlapi_rules::Steps;
use store_core::{Read, Snapshot};
use store_objects::phrases::CONSTRAINTS_NO_LONGER_MET;
use store_objects::task::{self, state};
use store_objects::wire::list_service_statuses_response::ServiceStatus;
use store_objects::wire::node_status::State;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{
    ListServiceStatusesRequest, ListServiceStatusesResponse, Node, Service, Task, TaskState,
};
use store_objects::{Id, Orchestration};

use crate::control::Control;
use crate::refusal::Refusal;

impl Control {
    /// Returns one entry per id, in the same order. If no service has the id, the counts are zero.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_service_statuses(
        &self,
        request: ListServiceStatusesRequest,
    ) -> Result<ListServiceStatusesResponse, Refusal> {
        let (view, ids) = (self.state()?, request.services);
        let count = move |steps: &Steps| {
            // Count the tasks of a repeated id only once.
            let mut known: HashMap<&str, ServiceStatus> = HashMap::new();
            let ids = ids.iter().take_while(|_| steps.spend(1));
            ids.map(|id| {
                let status = known.entry(id).or_insert_with(|| status(&view, id, steps));
                status.clone()
            })
            .collect()
        };
        Ok(ListServiceStatusesResponse {
            statuses: self.run_long(count).await?,
        })
    }
}

fn status(view: &Snapshot<Orchestration>, id: &str, steps: &Steps) -> ServiceStatus {
    let service = view.get::<Service>(Id::new(id));
    let iteration = service
        .and_then(|service| service.job_status.as_ref())
        .map(|job| job.job_iteration.unwrap_or_default());
    let (mut wanted, mut running, mut completed) = (0, 0, 0);
    // Consecutive tasks often have the same node.
    let (mut node, mut is_down) = ("", false);
    let mode = service.and_then(|service| service.spec.as_ref()?.mode);
    // The newest task of a global job on each node.
    let mut newest: HashMap<&str, &Task> = HashMap::new();
    let tasks = view.find(task::BY_SERVICE.eq(Id::new(id)));
    for task in tasks.take_while(|_| steps.spend(1)) {
        // For a job, count only the tasks of its current run.
        if iteration.is_none() || task.job_iteration == iteration {
            wanted += u64::from(is_wanted(task));
            if state(task) == i32::from(TaskState::Running) {
                if task.node_id != node {
                    (node, is_down) = (&task.node_id, is_on_down_node(view, task));
                }
                running += u64::from(!is_down);
            }
            completed += u64::from(state(task) == i32::from(TaskState::Complete));
            if let Some(Mode::GlobalJob(_)) = mode {
                let created = |task: &Task| task.meta?.created_at.map(|at| (at.seconds, at.nanos));
                let last = newest.entry(&task.node_id).or_insert(task);
                if created(task) > created(last) {
                    *last = task;
                }
            }
        }
    }
    // Clients add the desired and the completed tasks, so a job would look complete without these.
    wanted += newest.values().filter(|task| is_given_up(task)).count() as u64;
    ServiceStatus {
        service_id: id.to_owned(),
        desired_tasks: match mode {
            Some(Mode::Replicated(replicated)) => replicated.replicas,
            Some(Mode::ReplicatedJob(job)) => job.max_concurrent,
            Some(Mode::Global(_) | Mode::GlobalJob(_)) => wanted,
            None => 0,
        },
        running_tasks: running,
        completed_tasks: if iteration.is_some() { completed } else { 0 },
    }
}

/// Whether the task's state is only the last thing that its node has said.
fn is_on_down_node(view: &Snapshot<Orchestration>, task: &Task) -> bool {
    let status = view
        .get::<Node>(Id::new(&task.node_id))
        .and_then(|node| node.status.as_ref());
    status.is_some_and(|status| status.state() == State::Down)
}

/// Whether the last task of a slot has failed, and gets no successor.
fn is_given_up(task: &Task) -> bool {
    task.desired_state() == TaskState::Shutdown
        && task.status.as_ref().is_some_and(|status| {
            matches!(status.state(), TaskState::Failed | TaskState::Rejected)
                && !status.err.contains(CONSTRAINTS_NO_LONGER_MET)
        })
}

/// Whether a task of a global service should be running, or a task of a global job should still complete.
fn is_wanted(task: &Task) -> bool {
    let complete = i32::from(TaskState::Complete);
    task.desired_state == i32::from(TaskState::Running)
        || (task.desired_state == complete && state(task) != complete)
}
