//! A cluster in virtual time: a store, the control loops, and workers that obey.
//!
//! The store's log reports no more than every log must, and has a small limit.

#![allow(
    dead_code,
    missing_docs,
    unreachable_pub,
    reason = "each test uses only part of this module"
)]

pub mod large;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};
use std::{iter, mem};

use orchestrator::{Change, ControlLoop as _, Manager, Plan, TaskChange, commit, update_spec_at};
use proposer::Follower;
use proposer::testing::{Minimal, Random};
use store_core::{
    AbortReason, Kind, NoBatch, Object, Query, Read as _, Snapshot, Store, StoreOptions,
    Subscription, TransactionError, Watch,
};
use store_objects::internal::notes::Note;
use store_objects::internal::reserved;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State as NodeState;
use store_objects::wire::placement_preference::Preference;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{
    Annotations, Cluster as ClusterObject, ClusterSpec, ContainerSpec, GlobalJob, GlobalService,
    IpamConfig, IpamOptions, Network, NetworkAttachmentConfig, NetworkSpec, Node, NodeSpec,
    NodeStatus, OrchestrationConfig, Placement, PlacementPreference, PortConfig, ReplicatedJob,
    ReplicatedService, RestartPolicy, Service, ServiceSpec, Shared, SpreadOver, Task, TaskSpec,
    TaskState, TaskStatus, UpdateStatus, Version, task_spec,
};
use store_objects::{Id, IdSource, Orchestration, task};

pub const SECOND: Duration = Duration::from_secs(1);
pub const MILLISECOND: Duration = Duration::from_millis(1);

/// Maximum size of a transaction, unless a test sets another.
pub const LOG_BYTES_MAX: usize = 64 << 10;

pub type TestStore = Store<Orchestration>;

pub struct Cluster {
    pub store: TestStore,
    pub clock: Arc<Mutex<SystemTime>>,
    /// If set, the leader often fails between two writes.
    pub crashes: Option<Random>,
    manager: Manager,
    events: Subscription<Orchestration>,
    wake_at: Option<SystemTime>,
    /// Gets each transaction, and must have the leader's state at the end.
    follower: Option<TestStore>,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Some(follower) = self.follower.take().filter(|_| !std::thread::panicking()) {
            assert_eq!(follower.view().digest(), self.view().digest());
        }
    }
}

/// Returns ids that are the same in each run.
pub fn ids() -> IdSource {
    let next = AtomicU64::new(1);
    IdSource::from_bytes(move |bytes| {
        let next = next.fetch_add(1, Ordering::Relaxed);
        bytes.fill(0);
        bytes[2..10].copy_from_slice(&next.to_be_bytes());
    })
}

impl Cluster {
    /// Returns a cluster that keeps five tasks per slot, with these nodes, and with a follower.
    pub fn new(nodes: &[&str]) -> Self {
        let follower = Arc::new(Follower::new());
        let copy = Store::new(Arc::clone(&follower)).unwrap();
        let mut cluster = Self::on(Minimal::new(LOG_BYTES_MAX).feeding(&follower), nodes);
        cluster.follower = Some(copy);
        cluster
    }

    /// Like [`Self::new`], without the follower, which would slow down a long test.
    pub fn alone(nodes: &[&str]) -> Self {
        Self::with_log_limit(nodes, LOG_BYTES_MAX)
    }

    /// Like [`Self::alone`], with another maximum size of a transaction.
    pub fn with_log_limit(nodes: &[&str], log_limit: usize) -> Self {
        Self::on(Minimal::new(log_limit), nodes)
    }

    fn on(log: Minimal, nodes: &[&str]) -> Self {
        let clock = Arc::new(Mutex::new(SystemTime::UNIX_EPOCH + 1_000_000 * SECOND));
        let now = Arc::clone(&clock);
        let options = StoreOptions {
            clock: Arc::new(move || *now.lock().unwrap()),
            ..StoreOptions::default()
        };
        let store = Store::with_options(log, options).unwrap();
        let (view, events) = store.view_and_watch(Watch::everything().with_capacity(1 << 20));
        let mut manager = Manager::new(ids());
        manager.resume(&view);
        let cluster = Self {
            store,
            clock,
            crashes: None,
            manager,
            events,
            wake_at: None,
            follower: None,
        };
        cluster.set_retention(5);
        for node in nodes {
            cluster.create(ready(node));
        }
        cluster
    }

    pub fn now(&self) -> SystemTime {
        *self.clock.lock().unwrap()
    }

    pub fn view(&self) -> Snapshot<Orchestration> {
        self.store.view()
    }

    pub fn create<O: Kind<Orchestration> + Clone>(&self, object: impl Into<Arc<O>>) {
        let object = object.into();
        self.store
            .update(|tx| tx.create(O::clone(&object)))
            .unwrap();
    }

    pub fn delete<O: Kind<Orchestration> + Object<Key = Id<O>>>(&self, id: &str) {
        self.store.update(|tx| tx.delete::<O>(Id::new(id))).unwrap();
    }

    pub fn node(&self, id: &str, change: impl Fn(&mut Node)) {
        self.store
            .update(|tx| tx.modify::<Node>(Id::new(id), &change))
            .unwrap();
    }

    pub fn service(&self, id: &str) -> Arc<Service> {
        Arc::clone(self.view().get::<Service>(Id::new(id)).unwrap())
    }

    /// Changes the spec of a service like the control API. Drops the previous spec if the log has no room for it.
    pub fn update(&self, id: &str, change: impl Fn(&mut ServiceSpec)) {
        let (view, now) = (self.view(), self.now());
        let update = |service: &mut Service| {
            let mut spec = service.spec.clone().unwrap();
            change(&mut spec);
            let version = service.meta.and_then(|meta| meta.version);
            update_spec_at(&view, service, &spec, version.unwrap(), now);
            if let Some(job) = &mut service.job_status {
                job.job_iteration.get_or_insert_default().index += 1;
            }
        };
        let without_previous = |service: &mut Service| {
            update(service);
            (service.previous_spec, service.previous_spec_version) = (None, None);
        };
        let write = |change: &dyn Fn(&mut Service)| {
            self.store
                .update(|tx| tx.modify::<Service>(Id::new(id), change))
        };
        match write(&update) {
            Err(TransactionError::Aborted(AbortReason::TooLarge { .. })) => {
                write(&without_previous)
            }
            written => written,
        }
        .unwrap();
    }

    pub fn set_retention(&self, limit: i64) {
        self.create(ClusterObject {
            id: format!("cluster{limit}"),
            spec: Some(ClusterSpec {
                orchestration: Some(OrchestrationConfig {
                    task_history_retention_limit: limit,
                }),
                ..ClusterSpec::default()
            }),
            ..ClusterObject::default()
        });
    }

    /// Lets the loops work until nothing is due at this time. Checks that they then know what a new leader would.
    pub fn settle(&mut self) {
        let steps = (0..1_000).find(|_| !self.step());
        if steps.expect("the loops come to rest") > 0 {
            self.check_invariants();
        }
    }

    pub fn check_invariants(&self) {
        self.manager.check_invariants(&self.view(), self.now());
    }

    /// Makes one plan and commits it. Returns whether there was anything to do.
    pub fn step(&mut self) -> bool {
        let now = self.now();
        let mut has_changed = false;
        loop {
            match self.events.try_recv() {
                Ok(batch) => batch.iter().for_each(|event| self.manager.observe(event)),
                Err(NoBatch::Empty) => break,
                Err(end) => panic!("{end}"),
            }
            has_changed = true;
        }
        if !has_changed && self.wake_at.is_some_and(|time| time > now) {
            return false;
        }
        let writes = self.crashes.as_mut().map(|random| random.below(12));
        if let Some(writes @ ..4) = writes {
            self.crash(writes);
            return true;
        }
        self.plan() || has_changed
    }

    /// Makes one plan and commits it, after the events of only some transactions. The snapshot has the others, too.
    pub fn step_behind(&mut self, transactions: usize) {
        for batch in iter::from_fn(|| self.events.try_recv().ok()).take(transactions) {
            batch.iter().for_each(|event| self.manager.observe(event));
        }
        self.plan();
    }

    /// Lets the clock jump forward. The loops learn of it after the events of `meanwhile`.
    pub fn jump(&mut self, time: Duration, meanwhile: impl FnOnce(&Self)) {
        self.settle();
        let start = self.now();
        *self.clock.lock().unwrap() += time;
        meanwhile(self);
        while let Ok(batch) = self.events.try_recv() {
            batch.iter().for_each(|event| self.manager.observe(event));
        }
        self.fill(Plan::new(self.now()).after_pause(start));
    }

    /// Returns whether the plan had any changes.
    fn plan(&mut self) -> bool {
        self.fill(Plan::new(self.now()))
    }

    fn fill(&mut self, mut plan: Plan) -> bool {
        self.manager.plan(&self.view(), &mut plan);
        self.wake_at = plan.next_wake();
        self.assert_leaves_ends_to_nodes(&plan);
        commit(&self.store, &plan).unwrap();
        !plan.is_empty()
    }

    /// Only its node reports that an assigned task has ended, and the task stays until then.
    fn assert_leaves_ends_to_nodes(&self, plan: &Plan) {
        let view = self.view();
        for change in plan.steps().iter().flatten() {
            if let Change::Delete { task }
            | Change::Task {
                task,
                change: TaskChange::End { .. },
            } = change
                && let Some(task) = view.get::<Task>(Id::new(task))
            {
                let has_node = view.get::<Node>(Id::new(&task.node_id)).is_some();
                assert!(!(has_node && task::may_run(task)), "{change:?}");
            }
        }
    }

    /// Makes a plan, but fails after some of its steps. Another leader takes over.
    pub fn crash(&mut self, committed: usize) {
        while let Ok(batch) = self.events.try_recv() {
            batch.iter().for_each(|event| self.manager.observe(event));
        }
        let mut plan = Plan::new(self.now());
        self.manager.plan(&self.view(), &mut plan);
        plan.truncate(committed);
        commit(&self.store, &plan).unwrap();
        self.change_leader();
    }

    /// Lets time pass. The loops work whenever something is due.
    pub fn advance(&mut self, time: Duration) {
        let end = self.now() + time;
        self.settle();
        while let Some(next) = self.wake_at.filter(|next| *next <= end) {
            *self.clock.lock().unwrap() = next;
            self.settle();
        }
        *self.clock.lock().unwrap() = end;
    }

    /// Another leader takes over.
    pub fn change_leader(&mut self) {
        let (view, events) = self
            .store
            .view_and_watch(Watch::everything().with_capacity(1 << 20));
        self.manager.resume(&view);
        (self.events, self.wake_at) = (events, None);
    }

    /// Another leader takes over from one of release 0.2.13, which records no slots.
    pub fn take_over_without_record(&mut self, service: &str) {
        let forget = |task: &mut Task| {
            let labels = &mut task.annotations.get_or_insert_default().labels;
            labels.remove(reserved::UPDATE_LABEL);
        };
        for task in self.tasks(service) {
            self.store
                .update(|tx| tx.modify(task.key(), forget))
                .unwrap();
        }
        self.change_leader();
        self.settle();
    }

    /// Reports the state of a task, like its worker.
    pub fn report(&self, task: &str, state: TaskState) {
        let status = TaskStatus {
            state: state.into(),
            timestamp: Some(self.now().into()),
            ..TaskStatus::default()
        };
        let report = |task: &mut Task| task.status = Some(status.clone());
        self.store
            .update(|tx| tx.modify::<Task>(Id::new(task), report))
            .unwrap();
    }

    /// Notes a fact on a task, like the dispatcher.
    pub fn note(&self, task: &str, note: Note, value: Duration) {
        let raise = |task: &mut Task| note.raise(task, value);
        self.store
            .update(|tx| tx.modify(Id::new(task), raise))
            .unwrap();
    }

    /// Swaps the spec of a service with the previous one, like the control API.
    pub fn roll_back(&self, id: &str) {
        let roll_back = |service: &mut Service| {
            mem::swap(&mut service.spec, &mut service.previous_spec);
            mem::swap(
                &mut service.spec_version,
                &mut service.previous_spec_version,
            );
            let before = service.update_status.as_ref().map(UpdateStatus::state);
            let status = service.update_status.insert(UpdateStatus::default());
            status.set_state(match before {
                Some(UpdateState::RollbackStarted | UpdateState::RollbackPaused) => {
                    UpdateState::Updating
                }
                _ => UpdateState::RollbackStarted,
            });
            status.started_at = Some(self.now().into());
        };
        self.store
            .update(|tx| tx.modify(Id::new(id), roll_back))
            .unwrap();
    }

    /// Lets all nodes do what the manager wants, and the loops react, until nothing changes. Tasks that `hangs` selects stay as they
    /// are.
    pub fn obey_except(&mut self, hangs: impl Fn(&Task) -> bool) {
        loop {
            self.settle();
            let view = self.view();
            let mut is_done = true;
            for task in view.find(Query::<Task>::all()).filter(|task| !hangs(task)) {
                if let Some(next) = next_state(&view, task) {
                    self.report(&task.id, next);
                    is_done = false;
                }
            }
            if is_done {
                return;
            }
        }
    }

    /// Lets one of the tasks that have something to do take its next step.
    pub fn obey_one(&self, choice: usize) {
        let view = self.view();
        let due: Vec<_> = view
            .find(Query::<Task>::all())
            .filter_map(|task| Some((task, next_state(&view, task)?)))
            .collect();
        if let Some((task, next)) = due.iter().cycle().nth(choice) {
            self.report(&task.id, *next);
        }
    }

    pub fn obey(&mut self) {
        self.obey_except(|_| false);
    }

    /// Returns the tasks of a service, oldest first.
    pub fn tasks(&self, service: &str) -> Vec<Arc<Task>> {
        let view = self.view();
        let mut tasks: Vec<_> = view
            .find(task::BY_SERVICE.eq(Id::new(service)))
            .cloned()
            .collect();
        tasks.sort_by(|a, b| a.id.cmp(&b.id));
        tasks
    }

    /// Returns the tasks that should run.
    pub fn wanted(&self, service: &str) -> Vec<Arc<Task>> {
        let mut tasks = self.tasks(service);
        tasks.retain(|task| task.desired_state <= TaskState::Complete.into());
        tasks
    }

    /// Returns the observed and desired state of each task, oldest first.
    pub fn states(&self, service: &str) -> Vec<(TaskState, TaskState)> {
        let states = |task: &Arc<Task>| (state(task), desired(task));
        self.tasks(service).iter().map(states).collect()
    }

    pub fn update_status(&self, service: &str) -> UpdateStatus {
        self.service(service)
            .update_status
            .clone()
            .unwrap_or_default()
    }
}

fn next_state(view: &Snapshot<Orchestration>, task: &Task) -> Option<TaskState> {
    let node = view.get::<Node>(Id::new(&task.node_id))?;
    let is_up = node.status.as_ref()?.state == i32::from(NodeState::Ready);
    let (state, desired) = (state(task), desired(task));
    if !is_up || !(TaskState::Assigned..=TaskState::Running).contains(&state) {
        return None;
    }
    let next = match desired {
        TaskState::Ready => TaskState::Ready,
        TaskState::Running | TaskState::Complete => TaskState::Running,
        _ => TaskState::Shutdown,
    };
    (state < next).then_some(next)
}

pub fn state(task: &Task) -> TaskState {
    TaskState::try_from(task.status.as_ref().unwrap().state).unwrap()
}

pub fn desired(task: &Task) -> TaskState {
    TaskState::try_from(task.desired_state).unwrap()
}

pub fn err(task: &Task) -> &str {
    &task.status.as_ref().unwrap().err
}

pub fn ready(id: &str) -> Node {
    Node {
        id: id.to_owned(),
        spec: Some(NodeSpec::default()),
        status: Some(NodeStatus {
            state: NodeState::Ready.into(),
            ..NodeStatus::default()
        }),
        ..Node::default()
    }
}

/// Returns the node of a manager, which runs no tasks.
pub fn manager_without_engine(id: &str) -> Node {
    let mut node = ready(id);
    set_availability(Availability::Drain)(&mut node);
    set_memory(16)(&mut node);
    let description = node.description.get_or_insert_default();
    let engine = description.engine.get_or_insert_default();
    engine.engine_version = store_objects::pairing::PROGRAM.into();
    node
}

pub fn set_state(state: NodeState) -> impl Fn(&mut Node) {
    move |node| node.status.get_or_insert_default().state = state.into()
}

pub fn set_availability(availability: Availability) -> impl Fn(&mut Node) {
    move |node| node.spec.get_or_insert_default().availability = availability.into()
}

pub fn set_label(key: &str, value: &str) -> impl Fn(&mut Node) {
    move |node| {
        let annotations = node
            .spec
            .get_or_insert_default()
            .annotations
            .get_or_insert_default();
        annotations.labels.insert(key.to_owned(), value.to_owned());
    }
}

/// Sets the memory that a node offers.
pub fn set_memory(bytes: i64) -> impl Fn(&mut Node) {
    move |node| {
        node.description
            .get_or_insert_default()
            .resources
            .get_or_insert_default()
            .memory_bytes = bytes;
    }
}

pub fn reserve_memory(bytes: i64) -> impl Fn(&mut ServiceSpec) {
    move |spec| {
        let resources = spec
            .task
            .as_mut()
            .unwrap()
            .resources
            .get_or_insert_default();
        resources.reservations.get_or_insert_default().memory_bytes = bytes;
    }
}

pub fn placement(spec: &mut ServiceSpec) -> &mut Placement {
    spec.task
        .as_mut()
        .unwrap()
        .placement
        .get_or_insert_default()
}

/// Spreads the tasks over these labels of nodes.
pub fn spread_over(labels: &[&str]) -> impl Fn(&mut ServiceSpec) {
    let preference = |label: &&str| PlacementPreference {
        preference: Some(Preference::Spread(SpreadOver {
            spread_descriptor: format!("node.labels.{label}"),
        })),
    };
    move |spec| placement(spec).preferences = labels.iter().map(preference).collect()
}

pub fn container(spec: &mut TaskSpec) -> &mut ContainerSpec {
    match &mut spec.runtime {
        Some(task_spec::Runtime::Container(container)) => container,
        other => panic!("{other:?}"),
    }
}

pub fn set_image(image: &str) -> impl Fn(&mut ServiceSpec) {
    move |spec| image.clone_into(&mut container(spec.task.as_mut().unwrap()).image)
}

pub fn set_credentials(credentials: &str) -> impl Fn(&mut ServiceSpec) {
    move |spec| {
        let options = &mut container(spec.task.as_mut().unwrap()).pull_options;
        credentials.clone_into(&mut options.get_or_insert_default().registry_auth);
    }
}

pub fn image(task: &Task) -> String {
    container(&mut TaskSpec::clone(task.spec.as_ref().unwrap()))
        .image
        .clone()
}

pub fn with_mode(id: &str, mode: Mode) -> Service {
    let is_job = matches!(mode, Mode::ReplicatedJob(_) | Mode::GlobalJob(_));
    Service {
        id: id.to_owned(),
        spec: Some(Shared::new(ServiceSpec {
            annotations: Some(Annotations {
                name: id.to_owned(),
                ..Default::default()
            }),
            task: Some(Shared::new(TaskSpec {
                runtime: Some(task_spec::Runtime::Container(ContainerSpec {
                    image: "v1".to_owned(),
                    ..ContainerSpec::default()
                })),
                ..TaskSpec::default()
            })),
            mode: Some(mode),
            ..ServiceSpec::default()
        })),
        spec_version: Some(Version::default()),
        job_status: is_job.then(Default::default),
        ..Service::default()
    }
}

pub fn replicated(id: &str, replicas: u64) -> Service {
    with_mode(id, Mode::Replicated(ReplicatedService { replicas }))
}

pub fn global(id: &str) -> Service {
    with_mode(id, Mode::Global(GlobalService {}))
}

pub fn job(id: &str, max_concurrent: u64, total_completions: u64) -> Service {
    with_mode(
        id,
        Mode::ReplicatedJob(ReplicatedJob {
            max_concurrent,
            total_completions,
        }),
    )
}

pub fn global_job(id: &str) -> Service {
    with_mode(id, Mode::GlobalJob(GlobalJob {}))
}

pub fn with_spec(mut service: Service, change: impl Fn(&mut ServiceSpec)) -> Service {
    change(service.spec.as_mut().unwrap());
    service
}

pub fn with_task(service: Service, change: impl Fn(&mut TaskSpec)) -> Service {
    with_spec(service, |spec| change(spec.task.as_mut().unwrap()))
}

pub fn with_restart(service: Service, policy: RestartPolicy) -> Service {
    with_task(service, |spec| spec.restart = Some(policy))
}

pub fn with_placement(service: Service, placement: &Placement) -> Service {
    with_task(service, |spec| spec.placement = Some(placement.clone()))
}

/// Replaces the tasks although nothing else has changed.
pub fn force(spec: &mut ServiceSpec) {
    spec.task.as_mut().unwrap().force_update += 1;
}

pub fn set_replicas(replicas: u64) -> impl Fn(&mut ServiceSpec) {
    move |spec| spec.mode = Some(Mode::Replicated(ReplicatedService { replicas }))
}

pub fn restart(condition: i32, delay: Duration, max_attempts: u64) -> RestartPolicy {
    RestartPolicy {
        condition,
        delay: Some(delay.try_into().unwrap()),
        max_attempts,
        window: None,
    }
}

/// Returns an overlay network with these subnets. The one named `ingress` is the ingress network.
pub fn overlay(id: &str, subnets: &[&str]) -> Network {
    let configs = subnets.iter().map(|subnet| IpamConfig {
        subnet: (*subnet).to_owned(),
        ..IpamConfig::default()
    });
    Network {
        id: id.to_owned(),
        spec: Some(NetworkSpec {
            annotations: Some(Annotations {
                name: id.to_owned(),
                ..Annotations::default()
            }),
            ipam: Some(IpamOptions {
                driver: None,
                configs: configs.collect(),
            }),
            ingress: id == "ingress",
            ..NetworkSpec::default()
        }),
        ..Network::default()
    }
}

pub fn set_networks(ids: &[&str]) -> impl Fn(&mut ServiceSpec) {
    let attach = |id: &&str| NetworkAttachmentConfig {
        target: (*id).to_owned(),
        ..NetworkAttachmentConfig::default()
    };
    move |spec| spec.task.as_mut().unwrap().networks = ids.iter().map(attach).collect()
}

/// Sets the ingress ports, each as published and target port.
pub fn set_ports(ports: &[(u32, u32)]) -> impl Fn(&mut ServiceSpec) {
    let port = |&(published_port, target_port)| PortConfig {
        target_port,
        published_port,
        ..PortConfig::default()
    };
    move |spec| spec.endpoint.get_or_insert_default().ports = ports.iter().map(port).collect()
}

/// Returns the number of a service's tasks that run and should.
pub fn count_running(cluster: &Cluster, service: &str) -> usize {
    cluster
        .wanted(service)
        .iter()
        .filter(|task| state(task) == TaskState::Running)
        .count()
}
