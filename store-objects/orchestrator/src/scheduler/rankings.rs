//! The nodes by their load, in trees that services share.
//!
//! A ranking has the nodes that meet some conditions, grouped by some labels. It knows nothing of any service. A service begins with
//! a ranking of all available nodes, and moves to a narrower one only if its search passes many nodes in vain.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::host::Host;
use super::request::{Condition, Labels};
use super::tree::{Clock, Tree};

/// Maximum number of entries in all rankings, for each node of the cluster. It limits the memory, at about 200 bytes for an entry, and the
/// work for a change of a node's tasks. Beyond it, the ranking that was not used for the longest time is dropped.
pub(super) const ENTRIES_PER_NODE_MAX: usize = 32;

pub(super) type RankingId = u64;

#[derive(Debug, Default)]
pub(super) struct Rankings {
    all: BTreeMap<RankingId, Ranking>,
    /// The rankings that have a node, by the ID of the node. Some may have been dropped.
    by_node: HashMap<Arc<str>, Vec<RankingId>>,
    clock: Clock,
}

#[derive(Debug)]
struct Ranking {
    labels: Labels,
    conditions: Vec<Condition>,
    /// Has the nodes that meet the conditions, and those that will when their tasks leave room. The latter have no load.
    tree: Tree,
    nodes: usize,
    used_at: u64,
}

impl Rankings {
    /// Returns the ranking with these labels and conditions. Builds it if there is none.
    pub(super) fn find(
        &mut self,
        labels: &Labels,
        conditions: &[Condition],
        hosts: &BTreeMap<Arc<str>, Host>,
    ) -> RankingId {
        let is_same = |ranking: &Ranking| {
            ranking.conditions.len() == conditions.len()
                && conditions.iter().all(|it| ranking.conditions.contains(it))
                && ranking.labels == *labels
        };
        if let Some((id, _)) = self.all.iter().find(|(_, ranking)| is_same(ranking)) {
            return *id;
        }
        let id = self.clock.tick();
        let mut ranking = Ranking {
            labels: labels.clone(),
            conditions: conditions.to_vec(),
            tree: Tree::default(),
            nodes: 0,
            used_at: id,
        };
        for (node, host) in hosts {
            if ranking.add(host, &mut self.clock) {
                let ids = self.by_node.entry(Arc::clone(node)).or_default();
                ids.retain(|id| self.all.contains_key(id));
                ids.push(id);
            }
        }
        self.all.insert(id, ranking);
        self.trim(hosts.len());
        id
    }

    /// Returns the tree of a ranking for a search. `None` if the ranking was dropped.
    pub(super) fn tree(&mut self, id: RankingId) -> Option<&Tree> {
        let ranking = self.all.get_mut(&id)?;
        ranking.used_at = self.clock.tick();
        Some(&ranking.tree)
    }

    /// Drops rankings until the others fit the limit for a cluster of this size. The ranking that was used last stays.
    pub(super) fn trim(&mut self, nodes: usize) {
        while self.entries() > ENTRIES_PER_NODE_MAX * nodes.max(1)
            && let Some((&id, _)) = self.all.iter().min_by_key(|(_, it)| it.used_at)
        {
            self.all.remove(&id);
        }
    }

    /// Returns the number of nodes in all rankings. An empty ranking counts, too.
    pub(super) fn entries(&self) -> usize {
        self.all.values().map(|it| it.nodes.max(1)).sum()
    }

    /// Adds a node to the rankings that it belongs to.
    pub(super) fn add(&mut self, host: &Host) {
        let all = self.all.iter_mut();
        let ids = all.filter_map(|(id, it)| it.add(host, &mut self.clock).then_some(*id));
        self.by_node.insert(Arc::clone(&host.id), ids.collect());
    }

    /// Undoes [`add`](Self::add).
    pub(super) fn remove(&mut self, host: &Host) {
        for id in self.by_node.remove(&*host.node.id).unwrap_or_default() {
            if let Some(ranking) = self.all.get_mut(&id) {
                let path = ranking.labels.path(&host.node);
                ranking.tree.remove(&path, &mut self.clock);
                ranking.nodes -= 1;
            }
        }
    }

    /// Follows a change of the tasks on a node, in all rankings that have the node.
    pub(super) fn update_all(&mut self, host: &Host) {
        for id in self.by_node.get(&*host.node.id).into_iter().flatten() {
            if let Some(ranking) = self.all.get_mut(id) {
                ranking.set(host, &mut self.clock);
            }
        }
    }

    /// Follows a change of the tasks on a node in one ranking. The groups of the node count as changed, even if the ranking lacks the node.
    pub(super) fn update(&mut self, id: RankingId, host: &Host) {
        let Some(ranking) = self.all.get_mut(&id) else {
            return;
        };
        let ids = self.by_node.get(&*host.node.id);
        if ids.is_some_and(|ids| ids.contains(&id)) {
            ranking.set(host, &mut self.clock);
        } else {
            let path = ranking.labels.path(&host.node);
            ranking.tree.remove(&path, &mut self.clock);
        }
    }

    /// Checks that each ranking is what these hosts would give it.
    pub(super) fn check(&self, hosts: &BTreeMap<Arc<str>, Host>) {
        for ranking in self.all.values() {
            let members = hosts.values().filter(|host| ranking.admits(host));
            let mut expected: Vec<_> = members
                .map(|host| (ranking.labels.path(&host.node), ranking.load(host)))
                .collect();
            expected.sort_unstable();
            assert_eq!(ranking.tree.checked_nodes(), expected, "a ranking");
            assert_eq!(ranking.nodes, expected.len(), "the size of a ranking");
        }
    }
}

impl Ranking {
    /// Adds a node if it belongs here. Returns whether it does.
    fn add(&mut self, host: &Host, clock: &mut Clock) -> bool {
        let is_member = self.admits(host);
        if is_member {
            self.set(host, clock);
            self.nodes += 1;
        }
        is_member
    }

    fn set(&mut self, host: &Host, clock: &mut Clock) {
        let load = self.load(host);
        self.tree.set(&self.labels.path(&host.node), load, clock);
    }

    fn admits(&self, host: &Host) -> bool {
        let mut fixed = self.conditions.iter().filter(|it| !it.depends_on_tasks());
        fixed.all(|condition| condition.holds(host))
    }

    fn load(&self, host: &Host) -> Option<usize> {
        let mut room = self.conditions.iter().filter(|it| it.depends_on_tasks());
        room.all(|condition| condition.holds(host))
            .then(|| host.lowest_load())
    }
}
