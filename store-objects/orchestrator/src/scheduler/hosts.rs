//! All nodes with their tasks, and the indexes that choose among them.
//!
//! Every change of a [`Host`] goes through this file, which keeps the indexes in step with it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::take;
use std::sync::Arc;
use std::time::SystemTime;

use store_objects::wire::{GenericResource, Node, Task, Version};

use super::census::Censuses;
use super::host::Host;
use super::rankings::Rankings;
use super::request::Request;
use super::spread::Spread;
use crate::nodes::affects_tasks;
use crate::tasks::Group;
use crate::work::count_step;

#[derive(Debug, Default)]
pub(super) struct Hosts {
    by_id: BTreeMap<Arc<str>, Host>,
    replicas: Replicas,
    pub(super) rankings: Rankings,
    /// The nodes whose tasks have changed since the rankings were last updated.
    stale: BTreeSet<Arc<str>>,
    pub(super) censuses: Censuses,
}

/// Where the services have their replicas.
#[derive(Debug, Default)]
struct Replicas {
    /// The IDs of the nodes, by service.
    nodes: HashMap<String, BTreeSet<Arc<str>>>,
    /// The state of the last placement, by service.
    spreads: HashMap<String, Spread>,
}

/// A node for a task, and the generic resources that the task gets there.
pub(super) type Choice = (Arc<str>, Vec<GenericResource>);

impl Hosts {
    pub(super) fn get(&self, id: &str) -> Option<&Host> {
        self.by_id.get(id)
    }

    /// Adds a node, or replaces its object.
    pub(super) fn set_node(&mut self, node: &Arc<Node>) {
        if let Some(host) = self.by_id.get_mut(&*node.id)
            && !affects_tasks(&host.node, node)
        {
            host.node = Arc::clone(node);
            return;
        }
        let before = self.remove_node(&node.id);
        let mut host = before.unwrap_or_else(|| Host::new(Arc::clone(node)));
        host.node = Arc::clone(node);
        self.censuses.before_change(&host.id, None);
        self.rankings.add(&host);
        for (service, replicas) in host.replicas() {
            let rankings = &mut self.rankings;
            self.replicas.count(service, &host, 0, replicas, rankings);
        }
        self.by_id.insert(Arc::clone(&host.id), host);
        self.rankings.trim(self.by_id.len());
    }

    pub(super) fn remove_node(&mut self, id: &str) -> Option<Host> {
        let host = self.by_id.remove(id)?;
        self.censuses.before_change(&host.id, Some(&host));
        self.rankings.remove(&host);
        for (service, replicas) in host.replicas() {
            let rankings = &mut self.rankings;
            self.replicas.count(service, &host, replicas, 0, rankings);
        }
        Some(host)
    }

    /// Changes what a node has of one service. Does nothing if the node does not exist.
    pub(super) fn change(&mut self, id: &str, service: &str, change: impl FnOnce(&mut Host)) {
        let Some(host) = self.by_id.get_mut(id) else {
            return;
        };
        self.censuses.before_change(&host.id, Some(host));
        let from = host.replicas_of(service);
        change(host);
        let (to, rankings) = (host.replicas_of(service), &mut self.rankings);
        self.replicas.count(service, host, from, to, rankings);
        self.stale.insert(Arc::clone(&host.id));
    }

    /// Brings the indexes up to date. Each plan ends with this, so that no placement pays for the changes of earlier plans.
    pub(super) fn refresh(&mut self) {
        for id in take(&mut self.stale) {
            if let Some(host) = self.by_id.get(&id) {
                self.rankings.update_all(host);
            }
        }
        self.censuses.refresh(&self.by_id);
    }

    /// Chooses nodes for at most `count` tasks like `task`, one after the other, and counts the tasks there.
    pub(super) fn place(
        &mut self,
        group: &Group,
        request: &Request,
        task: &Task,
        count: usize,
        now: SystemTime,
    ) -> Vec<Choice> {
        self.refresh();
        let mut choices = Vec::new();
        if self.censuses.excludes_all(group, request) {
            return choices;
        }
        let service = &request.service;
        let spread = self.replicas.spreads.get(service);
        if spread.is_none_or(|spread| spread.request != *request) {
            let spread = self.new_spread(request);
            self.replicas.spreads.insert(service.clone(), spread);
        }
        let mut stand_in = task.clone();
        while let Some(spread) = self.replicas.spreads.get_mut(service) {
            if let Some((last, _)) = choices.last() {
                spread.update(&self.by_id[last], &mut self.rankings);
            }
            let best = || spread.best(&self.by_id, &mut self.rankings, now);
            let Some(id) = (choices.len() < count).then(best).flatten() else {
                spread.trim();
                break;
            };
            self.change(&id, service, |host| {
                stand_in.assigned_generic_resources = host.claim(task);
                host.add(&stand_in);
            });
            choices.push((id, take(&mut stand_in.assigned_generic_resources)));
        }
        choices
    }

    /// Returns why no node suits a group.
    pub(super) fn reason(&mut self, group: &Group, request: &Request) -> String {
        self.censuses.refresh(&self.by_id);
        self.censuses.reason(group, request, &self.by_id)
    }

    /// Whether a group still has no node, for the same [`reason`](Self::reason).
    pub(super) fn has_same_reason(&mut self, group: &Group) -> bool {
        count_step();
        self.censuses.refresh(&self.by_id);
        self.censuses.is_unchanged(group)
    }

    /// Forgets the last placement and the censuses of a service, unless they are for the `current` version of its spec. `None` is for a
    /// deleted service.
    pub(super) fn forget_outdated(&mut self, service: &str, current: Option<Version>) {
        self.censuses.forget_outdated(service, current);
        let spread = self.replicas.spreads.get(service);
        if current.is_none() || spread.is_some_and(|it| it.request.spec_version != current) {
            self.replicas.spreads.remove(service);
        }
    }

    /// Checks that the hosts have the same tasks as others, and that the indexes are what the hosts would give them.
    pub(super) fn check(&self, expected: &Self) {
        assert!(self.by_id.keys().eq(expected.by_id.keys()), "the nodes");
        for (host, expected) in self.by_id.values().zip(expected.by_id.values()) {
            host.check(expected);
        }
        assert_eq!(self.replicas.nodes, expected.replicas.nodes);
        for Spread { request, tally, .. } in self.replicas.spreads.values() {
            assert_eq!(*tally, expected.new_spread(request).tally, "a tally");
        }
        self.rankings.check(&expected.by_id);
        self.censuses.check(&expected.by_id);
    }

    fn new_spread(&self, request: &Request) -> Spread {
        let used = self.replicas.nodes.get(&request.service).into_iter();
        let used = used.flatten().inspect(|_| count_step());
        Spread::new(request.clone(), used.map(|id| &self.by_id[id]))
    }
}

#[cfg(test)]
impl Hosts {
    pub(super) fn all(&self) -> Vec<&Host> {
        self.by_id.values().collect()
    }

    pub(super) fn memos(&self) -> usize {
        let spreads = self.replicas.spreads.values();
        spreads.map(|spread| spread.memos.len()).sum()
    }
}

impl Replicas {
    /// Notes that a node has another number of a service's replicas.
    fn count(
        &mut self,
        service: &str,
        host: &Host,
        from: usize,
        to: usize,
        rankings: &mut Rankings,
    ) {
        if from == to {
            return;
        }
        if from == 0 {
            let nodes = self.nodes.entry(service.to_owned()).or_default();
            nodes.insert(Arc::clone(&host.id));
        } else if to == 0
            && let Some(nodes) = self.nodes.get_mut(service)
            && nodes.remove(&host.id)
            && nodes.is_empty()
        {
            self.nodes.remove(service);
        }
        if let Some(spread) = self.spreads.get_mut(service) {
            spread.count(host, from, to, rankings);
        }
    }
}
