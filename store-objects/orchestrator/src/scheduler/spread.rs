//! Spreads the tasks of a service over nodes, and over groups of nodes with the same label.
//!
//! Each task goes to the group with the fewest tasks of the service, then to the group within it, and so on, and finally to the best
//! node. SwarmKit computes shares instead, and compares only neighbouring nodes, so its result can be uneven.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::SystemTime;

use store_objects::wire::Task;
use store_objects::wire::placement_preference::Preference;

use super::host::{Host, Rank};
use super::request::Request;
use store_objects::placement::NodeLabel;

/// The nodes for the tasks of one request, grouped by the values of labels.
pub(super) enum Spread {
    /// Suitable nodes, the best first.
    Nodes(BinaryHeap<Reverse<(Rank, usize)>>),
    /// Groups that are not full, that with the fewest tasks first.
    Groups(BinaryHeap<Reverse<(usize, usize)>>, Vec<Self>),
}

impl Spread {
    /// Groups the hosts as the request prefers.
    pub(super) fn new(request: &Request<'_>, hosts: &[&mut Host], now: SystemTime) -> Self {
        let labels = preferences(request.task);
        Self::of(request, hosts, (0..hosts.len()).collect(), &labels, now)
    }

    /// Calls `claim` with the best host that suits the request. Returns whether there is one.
    pub(super) fn place(
        &mut self,
        request: &Request<'_>,
        hosts: &mut [&mut Host],
        now: SystemTime,
        claim: &mut dyn FnMut(&mut Host),
    ) -> bool {
        match self {
            Self::Nodes(nodes) => {
                while let Some(Reverse((_, index))) = nodes.pop() {
                    // It may have become full.
                    if request.mismatch(hosts[index]).is_none() {
                        claim(hosts[index]);
                        nodes.push(Reverse((hosts[index].rank(request.task, now), index)));
                        return true;
                    }
                }
                false
            }
            Self::Groups(order, groups) => {
                while let Some(Reverse((tasks, index))) = order.pop() {
                    if groups[index].place(request, hosts, now, claim) {
                        order.push(Reverse((tasks + 1, index)));
                        return true;
                    }
                }
                false
            }
        }
    }

    fn of(
        request: &Request<'_>,
        hosts: &[&mut Host],
        members: Vec<usize>,
        labels: &[NodeLabel<'_>],
        now: SystemTime,
    ) -> Self {
        let Some((label, labels)) = labels.split_first() else {
            let suitable = members
                .into_iter()
                .filter(|index| request.mismatch(hosts[*index]).is_none());
            let ranked =
                suitable.map(|index| Reverse((hosts[index].rank(request.task, now), index)));
            return Self::Nodes(ranked.collect());
        };
        let mut by_value: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for index in members {
            by_value
                .entry(label.value(&hosts[index].node))
                .or_default()
                .push(index);
        }
        let (mut order, mut groups) = (BinaryHeap::new(), Vec::new());
        for members in by_value.into_values() {
            // Nodes that cannot take new tasks count too.
            let tasks = members
                .iter()
                .map(|index| hosts[*index].tasks_of(&request.task.service_id));
            order.push(Reverse((tasks.sum(), groups.len())));
            groups.push(Self::of(request, hosts, members, labels, now));
        }
        Self::Groups(order, groups)
    }
}

/// Returns the labels to spread over. Other descriptors are ignored.
fn preferences(task: &Task) -> Vec<NodeLabel<'_>> {
    let placement = task.spec.as_ref().and_then(|spec| spec.placement.as_ref());
    let preferences = placement
        .into_iter()
        .flat_map(|placement| &placement.preferences);
    let spreads = preferences.filter_map(|preference| preference.preference.as_ref());
    spreads
        .filter_map(|Preference::Spread(over)| NodeLabel::parse(&over.spread_descriptor))
        .collect()
}
