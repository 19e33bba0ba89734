//! What the scheduler knows of a node: its object, and what the tasks on it use.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{GenericResource, Node, PortConfig, Task, Version};

use super::resources::{Reserved, reservations};
use crate::tasks::{is_wanted, reached};

/// How long a failed task counts against its node.
const FAILURE_AGE_MAX: Duration = Duration::from_mins(5);

/// After this many recent failures, the scheduler prefers other nodes.
const FAILURES_MIN: usize = 5;

/// A node with its tasks.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) id: Arc<str>,
    pub(super) node: Arc<Node>,
    pub(super) reserved: Reserved,
    /// Number of wanted tasks.
    tasks: usize,
    /// Number of wanted tasks by service.
    by_service: HashMap<String, usize>,
    /// Corrections of these numbers, by service, because of [replicas that are being replaced](super::predecessors).
    corrections: BTreeMap<String, isize>,
    /// Number of tasks that use a port, by protocol and port.
    ports: HashMap<(i32, u32), usize>,
    failures: Vec<Failures>,
}

/// The failed tasks of one spec of a service.
#[derive(Debug)]
struct Failures {
    service: String,
    spec_version: Option<Version>,
    /// In ascending order, so that ranking a node need not visit each failure of a service that crashes in a loop.
    times: VecDeque<SystemTime>,
}

impl Failures {
    fn are_of(&self, service: &str, spec_version: Option<Version>) -> bool {
        self.service == service && self.spec_version == spec_version
    }

    /// Returns the number of failures that are too old to count.
    fn expired(&self, now: SystemTime) -> usize {
        self.times
            .partition_point(|at| *at + FAILURE_AGE_MAX <= now)
    }
}

impl Host {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self {
            id: node.id.as_str().into(),
            node,
            reserved: Reserved::default(),
            tasks: 0,
            by_service: HashMap::new(),
            corrections: BTreeMap::new(),
            ports: HashMap::new(),
            failures: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, task: &Task) {
        self.reserved.add(task);
        for port in host_ports(task) {
            *self.ports.entry(port).or_default() += 1;
        }
        if is_wanted(task) {
            self.tasks += 1;
            match self.by_service.get_mut(&task.service_id) {
                Some(count) => *count += 1,
                None => _ = self.by_service.insert(task.service_id.clone(), 1),
            }
        }
    }

    /// Removes a task that was added.
    pub(super) fn remove(&mut self, task: &Task) {
        self.reserved.remove(task);
        for port in host_ports(task) {
            subtract(&mut self.ports, &port);
        }
        if is_wanted(task) {
            self.tasks = self.tasks.saturating_sub(1);
            subtract(&mut self.by_service, &task.service_id);
        }
    }

    /// Notes that a task failed here.
    pub(super) fn note_failure(&mut self, task: &Task) {
        let at = reached(task);
        self.failures.retain_mut(|failures| {
            failures.times.drain(..failures.expired(at));
            !failures.times.is_empty()
        });
        let is_same = |of: &&mut Failures| of.are_of(&task.service_id, task.spec_version);
        match self.failures.iter_mut().find(is_same) {
            Some(Failures { times, .. }) => {
                times.insert(times.partition_point(|other| *other <= at), at);
            }
            None => self.failures.push(Failures {
                service: task.service_id.clone(),
                spec_version: task.spec_version,
                times: [at].into(),
            }),
        }
    }

    /// Adds to the correction for a service.
    pub(super) fn correct(&mut self, service: &str, by: isize) {
        match self.correction(service) + by {
            0 => self.corrections.remove(service),
            sum => self.corrections.insert(service.to_owned(), sum),
        };
    }

    /// Returns how often the tasks of a spec have recently failed here, and when that number falls. It is zero below [`FAILURES_MIN`].
    pub(super) fn failures_of(
        &self,
        service: &str,
        spec_version: Option<Version>,
        now: SystemTime,
    ) -> (usize, Option<SystemTime>) {
        let of = self
            .failures
            .iter()
            .find(|of| of.are_of(service, spec_version));
        match of.map(|of| (&of.times, of.expired(now))) {
            Some((times, expired)) if times.len() - expired >= FAILURES_MIN => (
                times.len() - expired,
                Some(times[expired] + FAILURE_AGE_MAX),
            ),
            _ => (0, None),
        }
    }

    /// Returns the number of wanted tasks of a service.
    pub(super) fn tasks_of(&self, service: &str) -> usize {
        self.by_service.get(service).copied().unwrap_or_default()
    }

    /// Like [`tasks_of`](Self::tasks_of), but a slot whose task is being replaced counts once.
    pub(super) fn replicas_of(&self, service: &str) -> usize {
        let correction = self.correction(service);
        self.tasks_of(service).saturating_add_signed(correction)
    }

    /// Returns each service that has tasks or a correction here, with the number of its replicas.
    pub(super) fn replicas(&self) -> impl Iterator<Item = (&str, usize)> {
        let others = self.corrections.keys().filter(|it| self.tasks_of(it) == 0);
        let services = self.by_service.keys().chain(others);
        services.map(|service| (&**service, self.replicas_of(service)))
    }

    /// Returns the number of all wanted tasks, with the correction for one service.
    pub(super) fn load_for(&self, service: &str) -> usize {
        self.tasks.saturating_add_signed(self.correction(service))
    }

    /// Returns the lowest [load for](Self::load_for) any service.
    pub(super) fn lowest_load(&self) -> usize {
        let correction = self.corrections.values().copied().fold(0, isize::min);
        self.tasks.saturating_add_signed(correction)
    }

    /// Whether a task publishes a port here.
    pub(super) fn has_port(&self, port: (i32, u32)) -> bool {
        self.ports.contains_key(&port)
    }

    /// Returns the generic resources that a task would get here.
    pub(super) fn claim(&self, task: &Task) -> Vec<GenericResource> {
        let claimed = reservations(task).and_then(|wanted| self.reserved.claim(&self.node, wanted));
        claimed.unwrap_or_default()
    }

    /// Checks that another host has the same tasks. Its failures may differ, because the reaper deletes failed tasks.
    pub(super) fn check(&self, expected: &Self) {
        let [kept, expected] = [self, expected].map(|host| {
            let tasks = (host.tasks, &host.by_service, &host.corrections);
            (tasks, &host.ports, host.reserved.left(&host.node))
        });
        assert_eq!(kept, expected, "the tasks of node {}", self.id);
    }

    fn correction(&self, service: &str) -> isize {
        self.corrections.get(service).copied().unwrap_or_default()
    }
}

/// Returns the ports that a task publishes on its node, by protocol. The node chooses the missing ones.
pub(super) fn host_ports(task: &Task) -> impl Iterator<Item = (i32, u32)> {
    let ports = task.endpoint.iter().flat_map(|endpoint| &endpoint.ports);
    let is_fixed = |port: &&PortConfig| {
        port.publish_mode == i32::from(PublishMode::Host) && port.published_port != 0
    };
    ports
        .filter(is_fixed)
        .map(|port| (port.protocol, port.published_port))
}

fn subtract<K: std::hash::Hash + Eq + Clone>(counts: &mut HashMap<K, usize>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}
