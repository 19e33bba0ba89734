//! Finds the best node for a task without ranking all nodes.
//!
//! A task goes to the best group, then to the best group within it, and so on, and finally to the best node. Groups and nodes have the same
//! [`Rank`], and the smaller name wins a tie. SwarmKit computes shares instead, and compares only neighbouring nodes, so its result can
//! be uneven.
//!
//! The lowest load in a part of a [`Tree`] gives the best rank that the part can have, so the search skips the parts that cannot win.
//! A part has a worse rank if the service has tasks or failures there. The search remembers such results until the part changes.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::SystemTime;

use super::host::Host;
use super::request::{Condition, Request};
use super::tally::Tally;
use super::tree::{Summary, Tree, Vertex};
use crate::work::count_step;

/// A search gives up when one condition has excluded this many nodes. That is more than a rack, so that a service which avoids a few
/// nodes needs no ranking of its own.
const EXCLUDED_MAX: usize = 64;

/// The scheduler prefers the node or group with the lowest rank. The *best node* of a group is the node that would get its next task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Recent failures on the best node.
    failures: usize,
    /// Tasks of the service.
    tasks: usize,
    /// False if the next task fills a gap within the group, such as the gap that a replaced task leaves.
    is_even: bool,
    /// Tasks of the service on the best node, plus those in each subgroup that contains it.
    tasks_nearby: usize,
    /// Tasks of all services on the best node.
    load: usize,
}

/// The results of a request's searches, for the parts that did not have the best possible rank.
#[derive(Debug, Default)]
pub(super) struct Memos {
    /// A stamp and a result, by the ID of the part.
    parts: HashMap<u64, (u64, Found)>,
    /// How often the searches have visited a node with tasks or failures of the service.
    pub(super) own_nodes: usize,
}

/// The result for a part of the tree.
#[derive(Clone, Debug, Default)]
struct Found {
    /// The best rank, and the ID of the best node.
    best: Option<(Rank, Arc<str>)>,
    /// When a failure stops counting, which may change the result.
    expires_at: Option<SystemTime>,
}

/// Ends a search early: this condition excludes many nodes, so the caller should build a ranking without those nodes.
pub(super) struct Narrower(pub(super) Condition);

/// One search.
pub(super) struct Search<'a> {
    hosts: &'a BTreeMap<Arc<str>, Host>,
    request: &'a Request,
    memos: &'a mut Memos,
    now: SystemTime,
    /// The number of nodes that each condition has excluded, by its index.
    excluded: BTreeMap<usize, usize>,
    /// The number of parts that did not have the best possible rank.
    detours: usize,
}

impl Rank {
    /// Returns the rank of a node or group that the service has not used.
    const fn unused(load: usize) -> Self {
        Self {
            failures: 0,
            tasks: 0,
            is_even: true,
            tasks_nearby: 0,
            load,
        }
    }
}

impl Memos {
    pub(super) fn len(&self) -> usize {
        self.parts.len()
    }
}

impl<'a> Search<'a> {
    pub(super) const fn new(
        hosts: &'a BTreeMap<Arc<str>, Host>,
        request: &'a Request,
        memos: &'a mut Memos,
        now: SystemTime,
    ) -> Self {
        Self {
            hosts,
            request,
            memos,
            now,
            excluded: BTreeMap::new(),
            detours: 0,
        }
    }

    /// Returns the ID of the best node that suits the request.
    pub(super) fn run(mut self, tree: &Tree, tally: &Tally) -> Result<Option<Arc<str>>, Narrower> {
        Ok(self.tree(tree, Some(tally))?.best.map(|(_, node)| node))
    }

    /// Searches the members of a group. `tally` has the service's tasks in that group.
    fn tree(&mut self, tree: &Tree, tally: Option<&Tally>) -> Result<Found, Narrower> {
        let Some(vertex) = tree.root() else {
            return Ok(Found::default());
        };
        self.remember(vertex.all, |search| {
            let [before, after] = &vertex.sides;
            let mut parts = [
                (before.load(), 0, Some(before)),
                (vertex.own.load, 1, None),
                (after.load(), 2, Some(after)),
            ];
            parts.sort_by_key(|(load, ..)| *load);
            let (mut found, mut best) = (Found::default(), None);
            for (load, place, side) in parts {
                let wins = |rank| best.is_none_or(|best| (rank, place) < best);
                if !load.map(Rank::unused).is_some_and(wins) {
                    continue;
                }
                let part = match side {
                    Some(side) => search.tree(side, tally)?,
                    None => search.remember(vertex.own, |search| search.member(vertex, tally))?,
                };
                found.expires_at = found.expires_at.into_iter().chain(part.expires_at).min();
                if let Some((rank, node)) = part.best.filter(|(rank, _)| wins(*rank)) {
                    (best, found.best) = (Some((rank, place)), Some((rank, node)));
                }
            }
            Ok(found)
        })
    }

    /// Ranks a node or a group.
    fn member(&mut self, vertex: &Vertex, tally: Option<&Tally>) -> Result<Found, Narrower> {
        if vertex.members.root().is_none() {
            return self.node(&vertex.name);
        }
        let tally = tally.and_then(|tally| tally.group(&vertex.name));
        let mut found = self.tree(&vertex.members, tally)?;
        if let (Some((best, _)), Some(tally)) = (&mut found.best, tally) {
            *best = Rank {
                tasks: tally.tasks(),
                is_even: best.is_even && best.tasks + 1 >= tally.most(),
                tasks_nearby: best.tasks + best.tasks_nearby,
                ..*best
            };
        }
        Ok(found)
    }

    fn node(&mut self, id: &Arc<str>) -> Result<Found, Narrower> {
        let (host, request) = (&self.hosts[id], self.request);
        let tasks = host.replicas_of(&request.service);
        let (failures, expires_at) =
            host.failures_of(&request.service, request.spec_version, self.now);
        let is_own = host.tasks_of(&request.service) > 0 || tasks > 0 || failures > 0;
        self.memos.own_nodes += usize::from(is_own);
        // Other services are more likely to share a ranking for a constraint than one for a port or a reservation.
        let unmet = request.unmet(host);
        let Some((index, condition)) = unmet.min_by_key(|(_, it)| it.depends_on_tasks()) else {
            let rank = Rank {
                failures,
                tasks,
                ..Rank::unused(host.load_for(&request.service))
            };
            let best = Some((rank, Arc::clone(id)));
            return Ok(Found { best, expires_at });
        };
        let excluded = self.excluded.entry(index).or_default();
        *excluded += usize::from(!is_own);
        if *excluded == EXCLUDED_MAX {
            return Err(Narrower(condition.clone()));
        }
        Ok(Found::default())
    }

    /// Returns the result for a part: the remembered one if the part has not changed, otherwise that of `search`.
    fn remember(
        &mut self,
        part: Summary,
        search: impl FnOnce(&mut Self) -> Result<Found, Narrower>,
    ) -> Result<Found, Narrower> {
        count_step();
        if let Some((stamp, found)) = self.memos.parts.get(&part.id)
            && *stamp == part.stamp
            && found.expires_at.is_none_or(|end| self.now < end)
        {
            self.detours += 1;
            return Ok(found.clone());
        }
        let detours = self.detours;
        let found = search(self)?;
        let rank = found.best.as_ref().map(|(rank, _)| *rank);
        self.detours += usize::from(rank != part.load.map(Rank::unused));
        if self.detours > detours {
            let memo = (part.stamp, found.clone());
            self.memos.parts.insert(part.id, memo);
        }
        Ok(found)
    }
}
