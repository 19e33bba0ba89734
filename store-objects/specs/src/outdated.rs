//! Whether a task still matches its service (SwarmKit, `manager/orchestrator/task.go`).

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};

use store_core::Read;
use store_objects::placement::{Constraint, has_platform};
use store_objects::task::{is_wanted, may_run};
use store_objects::wire::{Node, Platform, Service, Task, TaskSpec, TaskState, task_spec};
use store_objects::{Id, Orchestration, task};

/// Compares tasks with the specs of their services. Use it for one state only: it remembers which tasks exceed a limit of replicas per
/// node, so that it reads the tasks of a node once.
#[derive(Debug, Default)]
pub struct SpecCheck {
    /// The ids of the tasks that exceed the limit, by service and node.
    surplus: RefCell<HashMap<(String, String), BTreeSet<String>>>,
    count_row: Option<fn()>,
}

impl SpecCheck {
    /// Returns a check that calls `count_row` for each task that it scans. The control loops test their cost with it.
    #[doc(hidden)]
    #[must_use]
    pub fn counting(count_row: fn()) -> Self {
        Self {
            count_row: Some(count_row),
            ..Self::default()
        }
    }

    /// Whether the task's service exists, and the task matches the service's current spec.
    #[must_use]
    pub fn is_current(&self, state: &impl Read<Schema = Orchestration>, task: &Task) -> bool {
        let service = state.get::<Service>(Id::new(&task.service_id));
        service.is_some_and(|service| !self.is_outdated(state, service, task))
    }

    /// Whether the task must be replaced, because the service asks for something else now.
    pub fn is_outdated(
        &self,
        state: &impl Read<Schema = Orchestration>,
        service: &Service,
        task: &Task,
    ) -> bool {
        differs(state, service, task) || self.is_surplus(state, service, task)
    }

    /// Whether the task must move, because the service now allows fewer replicas per node.
    pub fn is_surplus(
        &self,
        state: &impl Read<Schema = Orchestration>,
        service: &Service,
        task: &Task,
    ) -> bool {
        may_run(task)
            && predates_limit(service, task)
            && self
                .surplus
                .borrow_mut()
                .entry((service.id.clone(), task.node_id.clone()))
                .or_insert_with(|| surplus(state, service, &task.node_id, self.count_row))
                .contains(&task.id)
    }
}

/// Whether the task's service exists, and the task matches the service's current spec. For many tasks, use a [`SpecCheck`].
#[must_use]
pub fn is_current(state: &impl Read<Schema = Orchestration>, task: &Task) -> bool {
    SpecCheck::default().is_current(state, task)
}

/// Whether an update of the service would replace a task that should run.
pub(crate) fn has_outdated_tasks(
    state: &impl Read<Schema = Orchestration>,
    service: &Service,
) -> bool {
    let check = SpecCheck::default();
    let mut tasks = state.find(task::BY_SERVICE.eq(Id::new(&service.id)));
    tasks.any(|task| is_wanted(task) && check.is_outdated(state, service, task))
}

/// Whether a task was placed without the service's current limit of replicas per node. Only such a task can exceed the limit.
#[must_use]
pub fn predates_limit(service: &Service, task: &Task) -> bool {
    limit(task.spec.as_deref()) > limit(task_spec(service))
}

/// Returns the tasks on a node that must move only because they exceed the limit of replicas per node. The oldest tasks stay.
fn surplus(
    state: &impl Read<Schema = Orchestration>,
    service: &Service,
    node: &str,
    count_row: Option<fn()>,
) -> BTreeSet<String> {
    let on_node = task::BY_NODE.eq(Id::new(node));
    let created = |task: &Task| task.meta?.created_at.map(|at| (at.seconds, at.nanos));
    let mut tasks: Vec<_> = state
        .find(on_node.and(task::BY_SERVICE.eq(Id::new(&service.id))))
        .inspect(|_| count_row.into_iter().for_each(|count| count()))
        .filter(|task| is_wanted(task) && may_run(task) && !differs(state, service, task))
        .collect();
    tasks.sort_by_key(|task| (predates_limit(service, task), created(task), task.slot));
    let limit = usize::try_from(limit(task_spec(service))).unwrap_or(usize::MAX);
    tasks
        .iter()
        .skip(limit)
        .map(|task| task.id.clone())
        .collect()
}

/// Whether the task differs from the service's spec in a way that matters, apart from the limit of replicas per node.
///
/// A task keeps running if only the placement has changed, and its node suits the new one.
fn differs(state: &impl Read<Schema = Orchestration>, service: &Service, task: &Task) -> bool {
    if service.spec_version.is_some() && service.spec_version == task.spec_version {
        return false;
    }
    let empty = TaskSpec::default();
    let spec = service.spec.as_deref();
    let asked = task_spec(service).unwrap_or(&empty);
    let running = task.spec.as_deref().unwrap_or(&empty);
    let endpoint = spec.and_then(|spec| spec.endpoint.as_ref());
    let has_other_endpoint = match &task.endpoint {
        Some(given) => given.spec.as_ref() != endpoint,
        // Tasks without networks and ports may lack it.
        None => endpoint.is_some_and(|endpoint| !endpoint.ports.is_empty()),
    };
    if *asked == *running {
        return has_other_endpoint;
    }
    if asked.placement != running.placement
        && let Some(node) = state.get::<Node>(Id::new(&task.node_id))
        && Constraint::all_match(&Constraint::of_task(asked), node)
        && (platforms(asked) == platforms(running) || has_platform(node, platforms(asked)))
    {
        let mut placed = running.clone();
        placed.placement.clone_from(&asked.placement);
        if *asked == placed {
            return has_other_endpoint;
        }
    }
    has_other_endpoint || *asked != *comparable(asked, running, task)
}

fn task_spec(service: &Service) -> Option<&TaskSpec> {
    service.spec.as_ref()?.task.as_deref()
}

/// Returns how many replicas a node may have.
fn limit(spec: Option<&TaskSpec>) -> u64 {
    let limit = spec.and_then(|spec| Some(spec.placement.as_ref()?.max_replicas));
    limit.filter(|limit| *limit > 0).unwrap_or(u64::MAX)
}

fn platforms(spec: &TaskSpec) -> &[Platform] {
    spec.placement
        .as_ref()
        .map_or(&[], |placement| &placement.platforms)
}

/// Returns the task's spec for the comparison. If the image has already been pulled, differences in the pull options do not
/// matter, so the service's options replace the task's.
fn comparable<'a>(asked: &TaskSpec, running: &'a TaskSpec, task: &Task) -> Cow<'a, TaskSpec> {
    let pulled = i32::from(TaskState::Ready)..=i32::from(TaskState::Running);
    if task.desired_state > i32::from(TaskState::Running) || !pulled.contains(&task::state(task)) {
        return Cow::Borrowed(running);
    }
    let mut running = running.clone();
    if let (
        Some(task_spec::Runtime::Container(asked)),
        Some(task_spec::Runtime::Container(container)),
    ) = (&asked.runtime, &mut running.runtime)
    {
        container.pull_options.clone_from(&asked.pull_options);
    }
    Cow::Owned(running)
}
