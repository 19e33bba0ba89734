//! A service, and what its tasks should be.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::iter::once;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use store_core::{Object as _, Query, Read as _};
use store_objects::internal::notes::Note;
use store_objects::pairing::{has_dead_socket, mounts_docker_socket};
use store_objects::placement::Constraint;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::update_config::UpdateOrder;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{
    Cluster, ContainerSpec, Driver, Endpoint, Node, Service, ServiceSpec, Shared, Task, TaskSpec,
    TaskState, UpdateConfig, Version,
};
use store_objects::{Annotated as _, Id, IdSource, defaults, references, service, task};
use store_specs::internal::constraints;
use store_specs::{SpecCheck, is_same_endpoint};

use super::pauses::Pauses;
use crate::apply::status;
use crate::control_loop::View;
use crate::nodes::{accepts_tasks, has_availability, has_state};
use crate::plan::Grant;
use crate::scheduler::room::Successor;
use crate::slot_key::SlotKey;
use crate::tasks::{ASSIGNED, REJECTED, RUNNING, created, duration, is_wanted, may_run, observed};
use crate::update_note::{Role, UpdateNote};
use crate::work::{Scan as _, count_step};

/// One service during one plan.
pub(super) struct Target<'a> {
    pub(super) view: &'a View,
    pub(super) service: &'a Service,
    pub(super) spec: &'a ServiceSpec,
    pub(super) mode: Mode,
    pub(super) now: SystemTime,
    pub(super) pauses: &'a Pauses,
    /// The IDs of nodes that had room for a new task at an earlier step of the update.
    pub(super) roomy: RefCell<Vec<String>>,
    ids: &'a IdSource,
    constraints: OnceCell<Vec<Constraint>>,
    template: OnceCell<Task>,
    fits_somewhere: OnceCell<bool>,
    /// For a slot without and with room on an available node.
    fits_worse: [OnceCell<bool>; 2],
    check: SpecCheck,
}

/// What a node means for the tasks on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    /// They stay.
    Fine,
    /// They still run, but must move.
    Drained,
    /// They do not run as far as the manager knows.
    Lost,
}

/// What a slot may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    /// A task, new or old.
    Open,
    /// The task that is there, but no new one.
    Paused,
    /// Nothing.
    Closed,
    /// Nothing, and no history either: the node is gone.
    Gone,
}

impl<'a> Target<'a> {
    /// Returns `None` for a service without a spec or a mode, which has no tasks.
    pub(super) fn new(
        view: &'a View,
        service: &'a Service,
        now: SystemTime,
        pauses: &'a Pauses,
        ids: &'a IdSource,
    ) -> Option<Self> {
        let spec = service.spec.as_deref()?;
        Some(Self {
            view,
            service,
            spec,
            mode: spec.mode?,
            now,
            pauses,
            roomy: RefCell::default(),
            ids,
            constraints: OnceCell::new(),
            template: OnceCell::new(),
            fits_somewhere: OnceCell::new(),
            fits_worse: Default::default(),
            check: SpecCheck::counting(count_step),
        })
    }

    pub(super) const fn is_job(&self) -> bool {
        matches!(self.mode, Mode::ReplicatedJob(_) | Mode::GlobalJob(_))
    }

    /// Returns the desired state of a task that may start.
    pub(super) const fn goal(&self) -> TaskState {
        if self.is_job() {
            TaskState::Complete
        } else {
            TaskState::Running
        }
    }

    /// Returns which run of a job the tasks belong to. The tasks of other runs do not count.
    pub(super) fn iteration(&self) -> Option<Version> {
        let status = self.service.job_status.as_ref();
        let iteration = status.and_then(|status| status.job_iteration);
        self.is_job().then(|| iteration.unwrap_or_default())
    }

    /// Whether a task belongs to an earlier run of a job.
    pub(super) fn is_past(&self, task: &Task) -> bool {
        let iteration = self.iteration();
        iteration.is_some()
            && task.job_iteration.unwrap_or_default() != iteration.unwrap_or_default()
    }

    /// Whether the service asks for something else than the task's spec. A new spec of a job begins a new run instead.
    pub(super) fn is_outdated(&self, task: &Task) -> bool {
        !self.is_job() && self.check.is_outdated(self.view, self.service, task)
    }

    /// Whether a node has rejected a task whose registry credentials have been replaced since. The new ones may let it pull the image.
    pub(super) fn lacked_credentials(&self, task: &Task) -> bool {
        observed(task) == REJECTED
            && credentials(task.spec.as_deref()) != credentials(self.spec.task.as_deref())
            && !self.is_outdated(task)
    }

    /// Whether a task must move, because the service now allows fewer replicas per node.
    pub(super) fn is_surplus(&self, task: &Task) -> bool {
        self.check.is_surplus(self.view, self.service, task)
    }

    /// Whether no node can ever meet the constraints.
    pub(super) fn has_impossible_constraints(&self) -> bool {
        Constraint::flaw(self.constraints()).is_some()
    }

    pub(super) fn update_state(&self) -> UpdateState {
        let status = self.service.update_status.as_ref();
        let state = status.map(|status| UpdateState::try_from(status.state));
        state.and_then(Result::ok).unwrap_or(UpdateState::Unknown)
    }

    /// Whether an update or a rollback is under way.
    pub(super) fn is_updating(&self) -> bool {
        [UpdateState::Updating, UpdateState::RollbackStarted].contains(&self.update_state())
    }

    /// Returns when the update or rollback that is under way began. A request that resumes one leaves that to the loop.
    pub(super) fn update_start(&self) -> Option<SystemTime> {
        self.last_start().filter(|_| self.is_updating())
    }

    /// Whether a task was created since the update began that the status describes, even if that update has ended.
    pub(super) fn is_of_last_update(&self, task: &Task) -> bool {
        self.last_start()
            .is_some_and(|start| created(task) >= start)
    }

    /// Returns the note that the update under way has left in a slot, with its task.
    pub(super) fn note<'t>(&self, slot: &[&'t Task]) -> Option<(&'t Task, UpdateNote)> {
        UpdateNote::find(slot, self.update_start()?)
    }

    /// Whether the update under way judges a node, given the service's tasks there.
    pub(super) fn judges(&self, slot: &[&Task]) -> bool {
        self.note(slot)
            .is_some_and(|(_, note)| note.role != Role::Outside)
    }

    /// Whether a judged node takes no tasks, but may do so again. A node that a later request has excluded never will.
    pub(super) fn is_away(&self, key: &SlotKey, slot: &[&Task]) -> bool {
        // The noted task adopts all constraints that its node meets.
        let has_met = |task: &Task| {
            constraints(task.spec.as_deref()) == constraints(self.spec.task.as_deref())
        };
        matches!(self.room(key), Room::Paused | Room::Closed)
            && self.note(slot).is_some_and(|(task, _)| has_met(task))
    }

    /// Whether a task is an attempt of the last update on its node.
    pub(super) fn is_attempt(&self, task: &Task) -> bool {
        self.is_of_last_update(task)
            && !self.is_outdated(task)
            && (observed(task) >= ASSIGNED || Note::Overdue.of(task).is_some())
    }

    fn last_start(&self) -> Option<SystemTime> {
        let started_at = self.service.update_status.as_ref()?.started_at?;
        started_at.try_into().ok()
    }

    /// Whether the node of a task is connected. After an election, its state is unknown until it is.
    pub(super) fn is_reporting(&self, task: &Task) -> bool {
        let node = self.view.get::<Node>(Id::new(&task.node_id));
        node.is_some_and(|node| has_state(node, State::Ready))
    }

    /// Whether the last update or rollback has completed.
    pub(super) fn is_complete(&self) -> bool {
        [UpdateState::Completed, UpdateState::RollbackCompleted].contains(&self.update_state())
    }

    pub(super) fn is_paused(&self) -> bool {
        [UpdateState::Paused, UpdateState::RollbackPaused].contains(&self.update_state())
    }

    /// Returns how to update the service, or to roll it back.
    pub(super) fn update_config(&self) -> UpdateConfig {
        let config = match self.update_state() {
            UpdateState::RollbackStarted | UpdateState::RollbackPaused => self.spec.rollback,
            _ => self.spec.update,
        };
        config.unwrap_or_else(defaults::update)
    }

    /// Whether a new task must run before the old one stops. Never for jobs, which limit the number of tasks at a time.
    fn is_start_first(&self, old: &Task) -> bool {
        let config = match self.update_state() {
            // The rollback has left this task behind.
            UpdateState::RollbackCompleted if self.is_outdated(old) => {
                self.spec.rollback.unwrap_or_default()
            }
            _ => self.update_config(),
        };
        !self.is_job()
            && config.order == i32::from(UpdateOrder::StartFirst)
            && !self.blocks_late_successor(old)
    }

    /// Whether an old task of a global service is replaced outside an update, and the successor does not fit beside that task.
    ///
    /// With `start-first`, the successor would then wait for ever, and no status would say so. But if the release has had an attempt on
    /// that node, the old task is all that works there, so it stays.
    fn blocks_late_successor(&self, old: &Task) -> bool {
        let node = Id::new(&old.node_id);
        let is_outside = || {
            let key = SlotKey::Node(old.node_id.clone());
            let tasks = self.view.scan(key.tasks(&self.service.id));
            let slot: Vec<_> = tasks.map(|task| &**task).collect();
            self.room(&key) == Room::Open
                && !self.judges(&slot)
                && !slot.iter().any(|it| self.is_attempt(it))
        };
        matches!(self.mode, Mode::Global(_))
            && (self.is_complete() || self.update_start().is_some())
            && self.is_outdated(old)
            && is_outside()
            && !self
                .successor(self.spec, &|_| false)
                .fit_together(1, self.view.get(node).into_iter())
    }

    /// Returns the state that a successor must reach before a task stops.
    ///
    /// Even if the old task stops first, it stays as long as its end would not help the new one: while that waits for a network or a port
    /// that the old one does not have, or fits on no node beside the tasks that stay.
    pub(super) fn stays_until(&self, old: &Task) -> TaskState {
        let health = self.health(old);
        let has_hung =
            observed(old) < RUNNING && Note::Overdue.of(old).is_some() && self.is_outdated(old);
        // A task that still waits, or that hangs, serves nobody, and would take the room of its successor.
        if !may_run(old) || has_hung || health == Health::Lost {
            TaskState::New
        } else if self.is_start_first(old) {
            TaskState::Running
        } else if health == Health::Drained || !self.is_outdated(old) {
            TaskState::New
        } else if !self.successor_fits(old) {
            TaskState::Assigned
        } else if self.needs_more_than(old) {
            TaskState::Pending
        } else {
            TaskState::New
        }
    }

    /// Whether the successor of a task has room, once the old tasks have stopped. In a global service, it needs room on the same node.
    fn successor_fits(&self, old: &Task) -> bool {
        let leaves = |old: &Task| old.service_id == self.service.id && self.is_outdated(old);
        let successor = || self.successor(self.spec, &leaves);
        let Mode::Replicated(mode) = self.mode else {
            return successor().fits_instead_of(old);
        };
        *self.fits_somewhere.get_or_init(|| {
            let count = usize::try_from(mode.replicas.max(1)).unwrap_or(usize::MAX);
            let successor = successor();
            !self.has_impossible_constraints()
                && (successor.fits_instead_of(old)
                    || successor.fits_somewhere(&mut self.roomy.borrow_mut(), count))
        })
    }

    /// Whether it is the release's fault that a task has no node: it asks more of a node than the previous spec, fits nowhere, and would fit
    /// on no missing node, but its slot would have room with the previous spec.
    ///
    /// The nodes must have room for one more task of that spec than the other slots have there, which may be larger or smaller now.
    pub(super) fn fits_worse_than_before(&self, task: &Task, slot: &[&Task]) -> bool {
        let node = |task: &Task| self.view.get::<Node>(Id::new(&task.node_id));
        let (is_own, previous) = (
            |it: &Task| it.service_id == self.service.id,
            self.service.previous_spec.as_deref(),
        );
        let previous = self.successor(previous.unwrap_or(self.spec), &is_own);
        if !self.successor(self.spec, &is_own).asks_more_than(&previous) {
            return false;
        }
        if let Some(own) = node(task) {
            let new = Successor::new(self.view, task.clone(), &|_| false);
            return !new.fit_together(1, once(own)) && previous.fit_together(1, once(own));
        }
        let has_room = |it: &Task| {
            is_wanted(it) && may_run(it) && node(it).is_some_and(|node| accepts_tasks(node))
        };
        let is_placed = slot.iter().any(|it| has_room(it));
        *self.fits_worse[usize::from(is_placed)].get_or_init(|| {
            let tasks = self
                .view
                .scan(task::BY_SERVICE.eq(Id::new(&self.service.id)));
            let slots: BTreeSet<_> = tasks
                .filter(|it| has_room(it))
                .map(|it| it.slot)
                .chain([task.slot])
                .collect();
            let nodes = || self.view.scan(Query::<Node>::all());
            // Node events decide where the old tasks are. With `start-first`, they keep serving while the update waits for a spare node.
            let keeps_serving =
                |it: &Task| is_own(it) && self.is_outdated(it) && self.is_start_first(it);
            let new = Successor::new(self.view, task.clone(), &keeps_serving);
            !nodes().any(|node| new.suits_missing(node))
                && previous.fit_together(slots.len(), nodes())
                && !new.fit_together(1, nodes())
        })
    }

    fn successor<'s>(
        &'s self,
        spec: &ServiceSpec,
        leaves: &'s dyn Fn(&Task) -> bool,
    ) -> Successor<'s> {
        let mut task = self.template(spec);
        // As the allocator will set them.
        if let (Some(endpoint), Some(spec)) = (&mut task.endpoint, &spec.endpoint) {
            endpoint.ports.clone_from(&spec.ports);
        }
        Successor::new(self.view, task, leaves)
    }

    /// Gives a task the current constraints if its node meets them. From then on, the enforcer holds the node to them.
    pub(super) fn adopt_constraints(&self, task: &Task) -> Option<Grant> {
        let of = self
            .spec
            .task
            .as_ref()
            .filter(|of| constraints(Some(of)) != constraints(task.spec.as_deref()))?;
        let node = self.view.get::<Node>(Id::new(&task.node_id))?;
        Constraint::all_match(self.constraints(), node).then(|| Grant::Constraints {
            task: task.id.clone(),
            of: of.clone(),
        })
    }

    /// Whether new tasks need a network, a virtual IP or an ingress port that a task may not have.
    fn needs_more_than(&self, old: &Task) -> bool {
        let networks = references::networks(self.spec);
        let has = |id: &str| {
            old.networks
                .iter()
                .flat_map(|attached| &attached.network)
                .any(|network| network.id == id)
        };
        let endpoint = old
            .endpoint
            .as_ref()
            .and_then(|endpoint| endpoint.spec.as_ref());
        !networks.iter().all(|asked| has(&asked.target))
            || (!is_same_endpoint(endpoint, self.spec.endpoint.as_ref())
                && (service::needs_ingress(self.spec) || !networks.is_empty()))
    }

    pub(super) fn health(&self, task: &Task) -> Health {
        if task.node_id.is_empty() {
            return Health::Fine;
        }
        match self.view.get::<Node>(Id::new(&task.node_id)) {
            None => Health::Lost,
            Some(node) if has_state(node, State::Down) => Health::Lost,
            Some(node) if has_availability(node, Availability::Drain) => Health::Drained,
            Some(_) => Health::Fine,
        }
    }

    /// Whether the node of a slot has changed since the last request, which needed no update.
    pub(super) fn has_returned(&self, key: &SlotKey) -> bool {
        let is_later = |node: &Arc<Node>| node.meta().version > self.service.meta().version;
        self.service.update_status.is_none()
            && matches!(key, SlotKey::Node(id) if self.view.get(Id::new(id)).is_some_and(is_later))
    }

    pub(super) fn room(&self, key: &SlotKey) -> Room {
        let SlotKey::Node(id) = key else {
            return Room::Open;
        };
        let Some(node) = self.view.get::<Node>(Id::new(id)) else {
            return Room::Gone;
        };
        if has_state(node, State::Down)
            || has_availability(node, Availability::Drain)
            || !Constraint::all_match(self.constraints(), node)
        {
            Room::Closed
        } else if has_availability(node, Availability::Pause)
            || (self.is_job() && !has_state(node, State::Ready))
            || (has_dead_socket(node) && mounts_docker_socket(self.spec.task.as_deref()))
        {
            Room::Paused
        } else {
            Room::Open
        }
    }

    /// Returns a new task for a slot. If it `waits`, it is prepared, but not started yet.
    pub(super) fn new_task(&self, key: &SlotKey, waits: bool) -> Task {
        let template = self.template.get_or_init(|| self.template(self.spec));
        let (slot, node_id) = match key {
            SlotKey::Number(slot) => (*slot, String::new()),
            SlotKey::Node(node) => (0, node.clone()),
        };
        let state = if waits { TaskState::Ready } else { self.goal() };
        Task {
            id: self.ids.next(),
            slot,
            node_id,
            desired_state: state.into(),
            ..template.clone()
        }
    }

    /// Returns what all new tasks have in common. They share its parts in memory.
    fn template(&self, of: &ServiceSpec) -> Task {
        let Service {
            id, spec_version, ..
        } = self.service;
        let spec = of.task.clone().unwrap_or_default();
        let log_driver = spec
            .log_driver
            .clone()
            .or_else(|| self.default_log_driver());
        Task {
            service_id: id.clone(),
            spec_version: *spec_version,
            spec: Some(spec),
            service_annotations: self.service.annotations().cloned().map(Shared::new),
            status: Some(status(TaskState::New, "created", "", self.now)),
            endpoint: of.endpoint.clone().map(|spec| {
                Shared::new(Endpoint {
                    spec: Some(spec),
                    ..Endpoint::default()
                })
            }),
            log_driver: log_driver.map(Shared::new),
            job_iteration: self.iteration(),
            ..Task::default()
        }
    }

    fn default_log_driver(&self) -> Option<Driver> {
        let cluster = self.view.scan(Query::<Cluster>::all()).next()?;
        let defaults = cluster.spec.as_ref()?.task_defaults.as_ref()?;
        defaults.log_driver.clone()
    }

    fn constraints(&self) -> &[Constraint] {
        self.constraints.get_or_init(|| {
            let task = self.spec.task.as_deref();
            task.map_or_default(Constraint::of_task)
        })
    }
}

/// Returns how long a task's container may take to stop.
pub(super) fn stop_grace_period(task: &Task) -> Duration {
    let given = container(task.spec.as_deref()).and_then(|it| it.stop_grace_period);
    duration(given, defaults::STOP_GRACE_PERIOD)
}

/// Returns how long the health check in a task's spec lets its container start.
pub(super) fn start_period(task: &Task) -> Duration {
    let check = container(task.spec.as_deref()).and_then(|it| it.healthcheck.as_ref());
    check.map_or(Duration::ZERO, |check| {
        let [period, interval] =
            [check.start_period, check.interval].map(|time| duration(time, Duration::ZERO));
        period.saturating_add(interval)
    })
}

fn credentials(spec: Option<&TaskSpec>) -> &str {
    let options = container(spec).and_then(|it| it.pull_options.as_ref());
    options.map_or("", |options| &options.registry_auth)
}

fn container(spec: Option<&TaskSpec>) -> Option<&ContainerSpec> {
    match spec?.runtime.as_ref()? {
        Runtime::Container(container) => Some(container),
        _ => None,
    }
}
