//! Whether a task still matches its service (SwarmKit, `manager/orchestrator/task.go`).

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::ptr;

use store_core::Read;
use store_objects::placement::{Constraint, has_platform};
use store_objects::task::{is_wanted, may_run};
use store_objects::wire::{Node, Platform, Service, Shared, Task, TaskSpec};
use store_objects::{Id, Orchestration, task};

use crate::equivalence::{constraints, is_same_endpoint, is_same_placement, is_same_task};

/// The spec of a task, as services and tasks share it.
type Spec = Shared<TaskSpec>;

/// Two specs, and whether they give the same task. Holding the specs keeps their addresses unique.
type Comparison = ([Spec; 2], bool);

/// Compares tasks with the specs of their services. Use it for one state only: it remembers which tasks exceed a limit of replicas per
/// node, so that it reads the tasks of a node once.
#[derive(Debug, Default)]
pub struct SpecCheck {
    /// The ids of the tasks that exceed the limit, by service and node.
    surplus: RefCell<HashMap<(String, String), BTreeSet<String>>>,
    /// The pairs of specs that were compared, by their addresses.
    compared: RefCell<HashMap<[usize; 2], Comparison>>,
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
        self.differs(state, service, task) || self.is_surplus(state, service, task)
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
                .or_insert_with(|| self.surplus_on(state, service, &task.node_id))
                .contains(&task.id)
    }

    /// Returns the tasks on a node that must move only because they exceed the limit of replicas per node. The oldest tasks stay.
    fn surplus_on(
        &self,
        state: &impl Read<Schema = Orchestration>,
        service: &Service,
        node: &str,
    ) -> BTreeSet<String> {
        let on_node = task::BY_NODE.eq(Id::new(node));
        let created = |task: &Task| task.meta?.created_at.map(|at| (at.seconds, at.nanos));
        let mut tasks: Vec<_> = state
            .find(on_node.and(task::BY_SERVICE.eq(Id::new(&service.id))))
            .inspect(|_| self.count_row.into_iter().for_each(|count| count()))
            .filter(|task| is_wanted(task) && may_run(task) && !self.differs(state, service, task))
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
    /// A task keeps running if only the placement has changed, and its node suits the new one. It then adopts the new constraints, so a later
    /// change of its node does not make it outdated.
    fn differs(
        &self,
        state: &impl Read<Schema = Orchestration>,
        service: &Service,
        task: &Task,
    ) -> bool {
        let has_constraints = constraints(task.spec.as_deref()) == constraints(task_spec(service));
        if service.spec_version.is_some()
            && has_constraints
            && service.spec_version == task.spec_version
        {
            return false;
        }
        let spec = service.spec.as_deref();
        let asked = spec.and_then(|spec| spec.task.clone()).unwrap_or_default();
        let running = task.spec.clone().unwrap_or_default();
        let endpoint = spec.and_then(|spec| spec.endpoint.as_ref());
        let has_other_endpoint = match &task.endpoint {
            Some(given) => !is_same_endpoint(given.spec.as_ref(), endpoint),
            // Tasks without networks and ports may lack it.
            None => endpoint.is_some_and(|endpoint| !endpoint.ports.is_empty()),
        };
        let suits = |node: &Node| {
            (has_constraints || Constraint::all_match(&Constraint::of_task(&asked), node))
                && (platforms(&asked) == platforms(&running)
                    || has_platform(node, platforms(&asked)))
        };
        let node = || state.get::<Node>(Id::new(&task.node_id));
        has_other_endpoint
            || !self.is_same_task([&asked, &running])
            || !(is_same_placement(&asked, &running) || node().is_some_and(|node| suits(node)))
    }

    fn is_same_task(&self, specs @ [a, b]: [&Spec; 2]) -> bool {
        let addresses = specs.map(|spec| ptr::from_ref::<TaskSpec>(spec).addr());
        let compare = || (specs.map(Spec::clone), is_same_task(a, b));
        a == b
            || self
                .compared
                .borrow_mut()
                .entry(addresses)
                .or_insert_with(compare)
                .1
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
