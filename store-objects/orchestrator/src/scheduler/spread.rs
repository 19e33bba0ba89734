//! The scheduler's state for a service between placements. Its size follows the service's tasks, not the cluster's nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::SystemTime;

use super::host::Host;
use super::rankings::{RankingId, Rankings};
use super::request::{Condition, Request};
use super::search::{Memos, Narrower, Search};
use super::tally::Tally;

/// The memos of a service are dropped after a placement unless its searches have visited this many of its own nodes. Fewer are quick to
/// visit again.
const OWN_NODES_MIN: usize = 32;

/// The memos are dropped when they have grown by this factor, because many belong to parts that no search visits any more.
const MEMOS_GROWTH_MAX: usize = 4;

/// The state of the searches for one request.
#[derive(Debug)]
pub(super) struct Spread {
    pub(super) request: Request,
    /// The conditions of its ranking.
    conditions: Vec<Condition>,
    ranking: Option<RankingId>,
    /// Empty if the request has no labels.
    pub(super) tally: Tally,
    pub(super) memos: Memos,
    memos_max: Option<usize>,
}

impl Spread {
    /// Returns the state for a request. `used` are the nodes with replicas of the service.
    pub(super) fn new<'a>(request: Request, used: impl Iterator<Item = &'a Host>) -> Self {
        let mut tally = Tally::default();
        if !request.labels.is_empty() {
            for host in used {
                let path = request.labels.path(&host.node);
                tally.change(&path, 0, host.replicas_of(&request.service));
            }
        }
        Self {
            request,
            conditions: vec![Condition::Available],
            ranking: None,
            tally,
            memos: Memos::default(),
            memos_max: None,
        }
    }

    /// Notes that a node has another number of the service's replicas.
    pub(super) fn count(&mut self, host: &Host, from: usize, to: usize, rankings: &mut Rankings) {
        let labels = &self.request.labels;
        if !labels.is_empty() {
            self.tally.change(&labels.path(&host.node), from, to);
            self.update(host, rankings);
        }
    }

    /// Shows the next search a change of the tasks on a node.
    pub(super) fn update(&self, host: &Host, rankings: &mut Rankings) {
        if let Some(id) = self.ranking {
            rankings.update(id, host);
        }
    }

    /// Returns the ID of the best node that suits the request.
    pub(super) fn best(
        &mut self,
        hosts: &BTreeMap<Arc<str>, Host>,
        rankings: &mut Rankings,
        now: SystemTime,
    ) -> Option<Arc<str>> {
        loop {
            if let Some(tree) = self.ranking.and_then(|id| rankings.tree(id)) {
                let search = Search::new(hosts, &self.request, &mut self.memos, now);
                match search.run(tree, &self.tally) {
                    Ok(best) => return best,
                    Err(Narrower(condition)) => self.conditions.push(condition),
                }
            }
            self.ranking = Some(rankings.find(&self.request.labels, &self.conditions, hosts));
            (self.memos, self.memos_max) = (Memos::default(), None);
        }
    }

    /// Drops the memos if they are not worth their memory.
    pub(super) fn trim(&mut self) {
        let memos = self.memos.len();
        let max = *self.memos_max.get_or_insert(MEMOS_GROWTH_MAX * memos);
        if self.memos.own_nodes < OWN_NODES_MIN || memos > max {
            (self.memos, self.memos_max) = (Memos::default(), None);
        }
    }
}
