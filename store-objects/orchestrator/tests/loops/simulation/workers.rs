//! Workers: they run the tasks of their nodes, and report to the manager like a dispatcher does.

use std::collections::{BTreeMap, BTreeSet};

use proposer::testing::Random;
use store_core::{Query, Read as _};
use store_objects::wire::TaskState::{
    Accepted, Assigned, Complete, Failed, Orphaned, Ready, Rejected, Running, Shutdown,
};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, Task, TaskState};
use store_objects::{Id, task};

use crate::support::*;

/// All workers of the cluster.
#[derive(Default)]
pub(crate) struct Workers {
    /// By task.
    pub(crate) containers: BTreeMap<String, Container>,
    disconnected: BTreeSet<String>,
    /// Reports on their way to the manager.
    reports: Vec<(String, TaskState)>,
}

pub(crate) struct Container {
    pub(crate) node: String,
    pub(crate) state: TaskState,
    /// Whether the manager lost sight of it at some time.
    pub(crate) was_lost: bool,
}

impl Workers {
    /// Lets each connected worker do some of its work. Without random choices, everything succeeds at once.
    pub(crate) fn work(&mut self, cluster: &Cluster, mut random: Option<&mut Random>) {
        let view = cluster.view();
        self.containers.retain(|id, container| {
            let is_known = view.get::<Task>(Id::new(id)).is_some();
            is_known || self.disconnected.contains(&container.node)
        });
        let is_assigned = |task: &&std::sync::Arc<Task>| {
            !task.node_id.is_empty() && (Assigned..=Running).contains(&state(task))
        };
        for task in view.find(Query::<Task>::all()).filter(is_assigned) {
            let mut one_in = |many| random.as_mut().is_some_and(|random| random.one_in(many));
            if self.disconnected.contains(&task.node_id) || one_in(2) {
                continue;
            }
            let container = self.containers.entry(task.id.clone());
            let container = container.or_insert_with(|| Container {
                node: task.node_id.clone(),
                state: Accepted,
                was_lost: false,
            });
            let desired = desired(task);
            let is_job = desired == Complete;
            let next = if container.state > Running {
                container.state
            } else if desired > Complete {
                if one_in(4) { container.state } else { Shutdown }
            } else if container.state < Ready {
                if one_in(10) { Rejected } else { Ready }
            } else if container.state == Ready {
                if desired == Ready { Ready } else { Running }
            } else if one_in(20) {
                Failed
            } else if is_job || one_in(40) {
                Complete
            } else {
                Running
            };
            container.state = next;
            self.reports.push((task.id.clone(), next));
            if one_in(5) {
                self.reports.push((task.id.clone(), next));
            }
        }
    }

    /// Delivers the reports. With random choices, some take longer.
    pub(crate) fn deliver(&mut self, cluster: &Cluster, mut random: Option<&mut Random>) {
        let view = cluster.view();
        for (id, reported) in std::mem::take(&mut self.reports) {
            let Some(task) = view.get::<Task>(Id::new(&id)) else {
                continue;
            };
            let is_late = random.as_mut().is_some_and(|random| random.one_in(4));
            if self.disconnected.contains(&task.node_id) || is_late {
                self.reports.push((id, reported));
                continue;
            }
            let stored = cluster.view();
            let stored = stored.get::<Task>(Id::new(&id));
            if stored.is_some_and(|task| state(task) < reported) {
                cluster.report(&id, reported);
            }
        }
    }

    pub(crate) fn disconnect(&mut self, cluster: &Cluster, node: &str) {
        self.disconnected.insert(node.to_owned());
        for container in self
            .containers
            .values_mut()
            .filter(|container| container.node == node)
        {
            container.was_lost = true;
        }
        cluster.node(node, set_state(State::Down));
    }

    pub(crate) fn connect(&mut self, cluster: &Cluster, node: &str) {
        self.disconnected.remove(node);
        cluster.node(node, set_state(State::Ready));
    }

    /// Removes a node like the control API: its tasks are orphaned.
    pub(crate) fn remove(&mut self, cluster: &Cluster, node: &str) {
        self.containers
            .retain(|_, container| container.node != node);
        let orphans = cluster.view();
        let orphans = orphans.find(task::BY_NODE.eq(Id::new(node)));
        for task in orphans.filter(|task| state(task) < Complete) {
            cluster.report(&task.id, Orphaned);
        }
        cluster.delete::<Node>(node);
    }

    /// Ends all faults of nodes.
    pub(crate) fn connect_all(&mut self, cluster: &Cluster) {
        for node in cluster.view().find(Query::<Node>::all()) {
            self.connect(cluster, &node.id);
            cluster.node(&node.id, set_availability(Availability::Active));
        }
    }
}
