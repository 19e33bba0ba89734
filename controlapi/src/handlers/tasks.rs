//! Tasks: read and remove.

use std::slice;
use std::sync::Arc;

use controlapi_rules as validate;
use store_core::Read;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{
    GetTaskRequest, GetTaskResponse, ListTasksRequest, ListTasksResponse, Node, NodeSpec,
    NodeStatus, RemoveTaskRequest, RemoveTaskResponse, Service, Task, TaskState,
    list_tasks_request,
};
use store_objects::{FoldedName, Id, Orchestration, task};

use crate::control::Control;
use crate::list::{Listing, Text};
use crate::public::credentials;
use crate::refusal::Refusal;
use crate::task_reasons;

impl Control {
    /// Returns a task.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no task has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_task(&self, request: GetTaskRequest) -> Result<GetTaskResponse, Refusal> {
        let mut task = self.find::<Task>(&request.task_id, "task_id")?;
        task_reasons::add(&self.view(), slice::from_mut(&mut task));
        Ok(GetTaskResponse { task: Some(task) })
    }

    /// Returns the tasks that match the filters.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_tasks(
        &self,
        request: ListTasksRequest,
    ) -> Result<ListTasksResponse, Refusal> {
        let mut tasks = self.list(request.filters, selected).await?;
        task_reasons::add(&self.view(), &mut tasks);
        Ok(ListTasksResponse { tasks })
    }

    /// Removes a task at once in any state, without stopping it first.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no task has this id.
    pub async fn remove_task(
        &self,
        request: RemoveTaskRequest,
    ) -> Result<RemoveTaskResponse, Refusal> {
        self.remove::<Task>(&request.task_id, "task_id").await?;
        Ok(RemoveTaskResponse {})
    }
}

fn selected(filters: &list_tasks_request::Filters) -> Listing<'_, Task> {
    let list_tasks_request::Filters {
        names,
        id_prefixes,
        labels,
        service_ids,
        node_ids,
        desired_states,
        name_prefixes,
        runtimes,
        up_to_date,
    } = filters;
    let name: Text<Task> = |task| Some(task::name(task));
    let check = store_specs::SpecCheck::default();
    Listing::new()
        .text(names, |name| task::BY_NAME.eq(FoldedName::new(name)), name)
        .prefix(name_prefixes, |prefix| task::BY_NAME.prefix(prefix), name)
        .prefix(
            id_prefixes,
            |prefix| task::BY_ID.prefix(prefix),
            |task| Some((&*task.id).into()),
        )
        .text(
            service_ids,
            |id| task::BY_SERVICE.eq(Id::new(id)),
            |task| Some((&*task.service_id).into()),
        )
        .text(
            runtimes,
            |runtime| task::BY_RUNTIME.eq(runtime),
            |task| validate::runtime_name(task.spec.as_ref()?),
        )
        .text(
            node_ids,
            |id| task::BY_NODE.eq(Id::new(id)),
            |task| Some((&*task.node_id).into()),
        )
        .number(
            desired_states,
            |state| task::BY_DESIRED_STATE.eq(state),
            |task| task.desired_state,
        )
        .labelled(labels, |task| {
            Some(&task.service_annotations.as_ref()?.labels)
        })
        .filter(move |task, state| {
            !up_to_date
                || (check.is_current(state, task)
                    && is_of_current_run(state, task)
                    && !is_left_on_absent_node(state, task)
                    && !pulls_with_old_credentials(state, task))
        })
}

/// Whether a task does not belong to an earlier run of a job. Docker's client calls a global job complete if it sees only earlier runs.
fn is_of_current_run(state: &impl Read<Schema = Orchestration>, task: &Task) -> bool {
    let service = state.get::<Service>(Id::new(&task.service_id));
    let job = service.and_then(|service| service.job_status);
    job.is_none_or(|job| {
        job.job_iteration.unwrap_or_default() == task.job_iteration.unwrap_or_default()
    })
}

/// Whether a task of a global service was stopped on a node that gets no successor, because it is down, drained or removed. Docker's client
/// waits for a running task on each node that it sees.
fn is_left_on_absent_node(state: &impl Read<Schema = Orchestration>, task: &Task) -> bool {
    let is_global = || {
        let service = state.get::<Service>(Id::new(&task.service_id));
        let mode = service.and_then(|service| service.spec.as_ref()?.mode);
        matches!(mode, Some(Mode::Global(_)))
    };
    let is_absent = |node: &Arc<Node>| {
        node.status.as_ref().map(NodeStatus::state) == Some(State::Down)
            || node.spec.as_ref().map(NodeSpec::availability) == Some(Availability::Drain)
    };
    !task::is_wanted(task) && is_global() && state.get(Id::new(&task.node_id)).is_none_or(is_absent)
}

/// Whether a task has yet to pull its image, with registry credentials that its service no longer has. It is replaced if the pull fails.
fn pulls_with_old_credentials(state: &impl Read<Schema = Orchestration>, task: &Task) -> bool {
    let service = state.get::<Service>(Id::new(&task.service_id));
    let asked = service.and_then(|service| service.spec.as_ref()?.task.as_ref());
    task::state(task) < i32::from(TaskState::Ready)
        && credentials::of(asked) != credentials::of(task.spec.as_ref())
}
