//! Clusters of any size, on which the benchmark measures time and the tests of the cost count work.
//!
//! Nothing here reads all tasks between the changes that are measured.

use store_core::{Event, Read as _, Subscription, Watch};
use store_objects::wire::port_config::PublishMode;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{PortConfig, Service, ServiceSpec, Task, TaskState, UpdateConfig};
use store_objects::{Id, Orchestration};

use super::*;

/// A cluster whose nodes differ: every second is too small for any reservation, and every fourth has the label `tier=web`.
/// The nodes are in 5 zones, and in racks of 20.
pub struct Large {
    pub cluster: Cluster,
    events: Subscription<Orchestration>,
}

/// Services of one kind, and how their tasks end.
pub struct Case {
    pub name: &'static str,
    pub services: Vec<Service>,
    /// `None` if a user deletes the tasks.
    end: Option<TaskState>,
}

/// Returns services that use each rule of placement, with about seven tasks for each node in all.
pub fn cases(nodes: u64) -> Vec<Case> {
    let case = |name, services: Vec<Service>| {
        let policy = restart(RestartCondition::Any.into(), Duration::ZERO, 0);
        let services = services.into_iter().map(|it| with_restart(it, policy));
        Case {
            name,
            services: services.collect(),
            end: Some(TaskState::Failed),
        }
    };
    let one = |name, replicas, change: &dyn Fn(&mut ServiceSpec)| {
        case(name, vec![with_spec(replicated(name, replicas), change)])
    };
    let small = |number: u32| {
        with_spec(replicated(&format!("small{number}"), 3), |spec| {
            on_web_tier(spec);
            let other = format!("node.id!={}", node_id(number.into()));
            placement(spec).constraints.push(other);
            reserve_memory(1_000 + i64::from(number))(spec);
            publish(10_000 + number)(spec);
        })
    };
    let smalls = (0..).map(small).take((nodes / 10).try_into().unwrap());
    let agent = with_spec(global("agent"), reserve_memory(1));
    vec![
        one("plain", nodes * 3 / 2, &|_| {}),
        one("constraint", nodes / 2, &on_web_tier),
        one("reservation", nodes / 2, &reserve_memory(1_000)),
        one("spread", nodes / 2, &spread_over(&["zone", "rack"])),
        one("host port", nodes / 2, &publish(80)),
        one("limit for each node", nodes / 2, &|spec| {
            placement(spec).max_replicas = 1;
        }),
        one("network", nodes / 2, &set_networks(&["back"])),
        case("many services", smalls.collect()),
        one("waiting for nodes", nodes / 2, &|spec| {
            on_web_tier(spec);
            publish(443)(spec);
        }),
        one("waiting for addresses", nodes / 2, &set_networks(&["tiny"])),
        case("global", vec![agent]),
        Case {
            end: Some(TaskState::Complete),
            ..case("job", vec![job("job", nodes / 2, 100_000)])
        },
        Case {
            end: None,
            ..one("deleted task", nodes / 2, &|_| {})
        },
    ]
}

impl Large {
    pub fn new(nodes: u64) -> Self {
        let cluster = Cluster::with_log_limit(&[], orchestrator::TRANSACTION_BYTES_MAX);
        cluster.create(overlay("back", &["10.0.0.0/12"]));
        cluster.create(overlay("tiny", &["10.16.0.0/26"]));
        for number in 0..nodes {
            let mut node = ready(&node_id(number));
            set_memory(if number % 2 == 0 { 1 << 40 } else { 0 })(&mut node);
            set_label("tier", if number % 4 == 0 { "web" } else { "db" })(&mut node);
            set_label("zone", &(number / 20 % 5).to_string())(&mut node);
            set_label("rack", &(number / 20).to_string())(&mut node);
            cluster.create(node);
        }
        let watch = Watch::table::<Task>().with_capacity(1 << 20);
        let events = cluster.store.watch(watch);
        let mut large = Self { cluster, events };
        large.settle();
        large
    }

    /// Creates services. Their tasks get nodes, but do not start.
    pub fn create(&mut self, services: &[Service]) {
        for service in services {
            self.cluster.create(service.clone());
        }
        self.settle();
    }

    /// Writes as many small transactions as [`Loopback`] keeps. Otherwise, later ones would pay for freeing the large ones of the setup.
    pub fn flush_log(&mut self) {
        (0..10_000).for_each(|_| self.cluster.node(&node_id(0), |_| {}));
        self.settle();
    }

    /// Returns at most `count` tasks of a case that have a node, from all over the cluster.
    pub fn some_tasks(&self, case: &Case, count: usize) -> Vec<String> {
        let services = case.services.iter();
        let tasks = services.flat_map(|service| self.cluster.wanted(&service.id));
        let tasks: Vec<_> = tasks
            .filter(|task| state(task) == TaskState::Assigned)
            .collect();
        let some = tasks.iter().step_by((tasks.len() / count).max(1));
        some.take(count).map(|task| task.id.clone()).collect()
    }

    /// Ends a task, and lets the loops work until another task has a node.
    pub fn end(&mut self, case: &Case, task: &str) {
        while self.events.try_recv().is_ok() {}
        *self.cluster.clock.lock().unwrap() += MILLISECOND;
        match case.end {
            Some(state) => self.cluster.report(task, state),
            None => self.cluster.delete::<Task>(task),
        }
        self.settle();
        let is_successor = |new: &Arc<Task>| new.id != task && state(new) == TaskState::Assigned;
        assert!(self.changed().iter().any(is_successor), "{}", case.name);
    }

    /// Creates the service `web`, and starts its tasks.
    pub fn run(&mut self, replicas: u64, config: UpdateConfig, change: impl Fn(&mut ServiceSpec)) {
        let service = with_spec(replicated("web", replicas), change);
        self.create(&[with_spec(service, |spec| spec.update = Some(config))]);
        self.obey();
        self.cluster.advance(60 * SECOND);
    }

    /// Changes the service `web`, and runs its rolling update to the end.
    pub fn update(&mut self, change: impl Fn(&mut ServiceSpec)) {
        self.cluster.update("web", change);
        self.obey();
        *self.cluster.clock.lock().unwrap() += 60 * SECOND;
        self.settle();
        let status = self.cluster.update_status("web");
        assert_eq!(status.state(), UpdateState::Completed);
    }

    /// Like [`Cluster::obey`], but looks only at the tasks that have changed.
    fn obey(&mut self) {
        loop {
            self.settle();
            let changed = self.changed();
            if changed.is_empty() {
                return;
            }
            *self.cluster.clock.lock().unwrap() += MILLISECOND;
            for task in changed {
                let view = self.cluster.view();
                let task = view.get::<Task>(Id::new(&task.id));
                if let Some((task, next)) = task.and_then(|it| Some((it, next_state(&view, it)?))) {
                    self.cluster.report(&task.id, next);
                }
            }
        }
    }

    /// Like [`Cluster::settle`], but without the check, which reads everything.
    fn settle(&mut self) {
        while self.cluster.step() {}
    }

    fn changed(&mut self) -> Vec<Arc<Task>> {
        let mut tasks = Vec::new();
        while let Ok(batch) = self.events.try_recv() {
            let changes = batch.iter().filter_map(Event::of::<Task>);
            tasks.extend(changes.map(|change| Arc::clone(change.object())));
        }
        tasks
    }
}

/// Returns an ID whose order says nothing about the node.
fn node_id(number: u64) -> String {
    format!("{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

pub fn on_web_tier(spec: &mut ServiceSpec) {
    placement(spec).constraints = vec!["node.labels.tier==web".to_owned()];
}

/// Publishes a port on the node of each task.
pub fn publish(port: u32) -> impl Fn(&mut ServiceSpec) {
    move |spec| {
        spec.endpoint.get_or_insert_default().ports = vec![PortConfig {
            target_port: port,
            published_port: port,
            publish_mode: PublishMode::Host.into(),
            ..PortConfig::default()
        }];
    }
}
