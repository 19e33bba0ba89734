//! Counts why the nodes do not suit the tasks that wait. A change of a node costs one check for each waiting group, not one of all nodes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use store_objects::pairing::{ENGINE_LABEL, label};
use store_objects::wire::Version;

use super::host::Host;
use super::request::{Mismatch, Request};
use crate::tasks::Group;

/// The censuses of the groups that wait, or have waited recently: in a rolling update, one task waits after the other.
#[derive(Debug, Default)]
pub(super) struct Censuses {
    by_group: BTreeMap<Group, Census>,
    /// The nodes that are changing, and count in no census.
    uncounted: BTreeSet<Arc<str>>,
}

#[derive(Debug)]
struct Census {
    request: Request,
    /// The number of nodes by the index of the first condition that they do not meet. The last entry counts the nodes that meet all.
    nodes: Vec<usize>,
    /// The same numbers at the time of the last [`reason`](Censuses::reason).
    reported: Vec<usize>,
    /// The number of changed nodes since the census was last read.
    unread: usize,
}

impl Censuses {
    /// Must be called before a node or its tasks change. `host` is `None` for a new node.
    pub(super) fn before_change(&mut self, id: &Arc<str>, host: Option<&Host>) {
        if !self.by_group.is_empty()
            && self.uncounted.insert(Arc::clone(id))
            && let Some(host) = host
        {
            for census in self.by_group.values_mut() {
                census.count(host, -1);
            }
        }
    }

    /// Counts the nodes that have changed. Drops the censuses that have cost more since their last use than a new one would.
    pub(super) fn refresh(&mut self, hosts: &BTreeMap<Arc<str>, Host>) {
        let changed = take(&mut self.uncounted);
        if changed.is_empty() {
            return;
        }
        self.by_group.retain(|_, census| {
            for host in changed.iter().filter_map(|id| hosts.get(id)) {
                census.count(host, 1);
            }
            census.unread += changed.len();
            census.unread <= hosts.len()
        });
    }

    /// Drops the censuses of a service, except that of its `current` version.
    pub(super) fn forget_outdated(&mut self, service: &str, current: Option<Version>) {
        let all = (service.to_owned(), None)..=(service.to_owned(), Some(u64::MAX));
        let is_outdated =
            |group: &Group, _: &mut Census| current.is_none_or(|it| group.1 != Some(it.index));
        self.by_group.extract_if(all, is_outdated).for_each(drop);
    }

    /// Whether the last reason of a group still holds. Call [`refresh`](Self::refresh) first.
    pub(super) fn is_unchanged(&mut self, group: &Group) -> bool {
        self.by_group.get_mut(group).is_some_and(|census| {
            census.unread = 0;
            census.nodes == census.reported
        })
    }

    /// Whether a census shows that no node suits a request. Call [`refresh`](Self::refresh) first.
    pub(super) fn excludes_all(&self, group: &Group, request: &Request) -> bool {
        let census = self.by_group.get(group);
        census.is_some_and(|census| census.nodes.last() == Some(&0) && census.request == *request)
    }

    /// Returns why no node suits a group. Call [`refresh`](Self::refresh) first.
    pub(super) fn reason(
        &mut self,
        group: &Group,
        request: &Request,
        hosts: &BTreeMap<Arc<str>, Host>,
    ) -> String {
        let known = self.by_group.remove(group);
        let known = known.filter(|census| census.request == *request);
        let mut census = known.unwrap_or_else(|| Census::new(request, hosts));
        census.reported.clone_from(&census.nodes);
        census.unread = 0;
        let reason = census.reason();
        self.by_group.insert(group.clone(), census);
        reason
    }

    /// Returns the groups that have a census.
    pub(super) fn groups(&self) -> impl Iterator<Item = &Group> {
        self.by_group.keys()
    }

    /// Checks that each census is what these hosts would give it.
    pub(super) fn check(&self, hosts: &BTreeMap<Arc<str>, Host>) {
        for Census { request, nodes, .. } in self.by_group.values() {
            assert_eq!(*nodes, Census::new(request, hosts).nodes, "a census");
        }
    }
}

impl Census {
    fn new(request: &Request, hosts: &BTreeMap<Arc<str>, Host>) -> Self {
        let mut census = Self {
            request: request.clone(),
            nodes: vec![0; request.conditions.len() + 1],
            reported: Vec::new(),
            unread: 0,
        };
        for host in hosts.values() {
            census.count(host, 1);
        }
        census
    }

    fn count(&mut self, host: &Host, change: isize) {
        let index = match self.request.unmet(host).next() {
            // Clients show a manager and the engine beside it as one node, so the engine counts for both.
            Some(_) if label(&host.node, ENGINE_LABEL).is_some() => return,
            Some((index, _)) => index,
            None => self.request.conditions.len(),
        };
        self.nodes[index] = self.nodes[index].strict_add_signed(change);
    }

    fn reason(&self) -> String {
        let unmet = self.request.conditions.iter().zip(&self.nodes);
        let unmet = unmet.filter(|(_, nodes)| **nodes > 0);
        let mut counts: BTreeMap<Mismatch, usize> = BTreeMap::new();
        for (condition, nodes) in unmet.clone() {
            *counts.entry(condition.mismatch()).or_default() += nodes;
        }
        let mut counts: Vec<_> = counts.into_iter().collect();
        counts.sort_by_key(|(_, nodes)| Reverse(*nodes));
        let reasons: Vec<_> = counts
            .into_iter()
            .map(|(mismatch, nodes)| mismatch.text(nodes))
            .collect();
        let details = self.request.details(unmet.map(|(condition, _)| condition));
        if reasons.is_empty() {
            format!("no suitable node{details}")
        } else {
            format!("no suitable node ({}){details}", reasons.join("; "))
        }
    }
}
