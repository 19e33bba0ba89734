//! What the scheduler knows of a node: its object, and what the tasks on it use.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{Node, PortConfig, Task, Version};

use super::resources::Reserved;
use crate::tasks::{is_wanted, reached};

/// How long a failed task counts against its node.
const FAILURE_AGE_MAX: Duration = Duration::from_mins(5);

/// After this many recent failures, the scheduler prefers other nodes.
const FAILURES_MIN: usize = 5;

/// A node with its tasks.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) node: Arc<Node>,
    pub(super) reserved: Reserved,
    /// Number of wanted tasks.
    pub(super) tasks: usize,
    /// Number of wanted tasks by service.
    by_service: HashMap<String, usize>,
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
    fn are_of(&self, task: &Task) -> bool {
        self.service == task.service_id && self.spec_version == task.spec_version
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
            node,
            reserved: Reserved::default(),
            tasks: 0,
            by_service: HashMap::new(),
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
        match self.failures.iter_mut().find(|of| of.are_of(task)) {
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

    /// Returns how often tasks like this one have recently failed here; zero below [`FAILURES_MIN`].
    pub(super) fn failures_of(&self, task: &Task, now: SystemTime) -> usize {
        let failures = self.failures.iter().find(|of| of.are_of(task));
        failures
            .map(|of| of.times.len() - of.expired(now))
            .filter(|count| *count >= FAILURES_MIN)
            .unwrap_or_default()
    }

    /// Returns the number of wanted tasks of a service.
    pub(super) fn tasks_of(&self, service: &str) -> usize {
        self.by_service.get(service).copied().unwrap_or_default()
    }

    /// Whether a port that the task publishes on its node is in use.
    pub(super) fn has_port_of(&self, task: &Task) -> bool {
        host_ports(task).any(|port| self.ports.contains_key(&port))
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
