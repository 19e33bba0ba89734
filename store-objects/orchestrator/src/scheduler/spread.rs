//! Spreads the tasks of a service over nodes, and over groups of nodes with the same label.
//!
//! Each task goes to the best group, then to the best group within it, and so on, and finally to the best node. Groups and nodes have the
//! same [`Rank`]. SwarmKit computes shares instead, and compares only neighbouring nodes, so its result can be uneven.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::SystemTime;

use store_objects::placement::{NodeLabel, spread_labels};

use super::host::Host;
use super::request::Request;

/// The nodes for the tasks of one request, grouped by the values of labels.
pub(super) struct Spread<'a> {
    judge: Judge<'a>,
    all: Group,
}

/// What the rank of a node depends on, besides the node.
struct Judge<'a> {
    request: &'a Request<'a>,
    /// What to add to the number of the service's tasks on a node, because some are being replaced.
    corrections: BTreeMap<&'a str, isize>,
    now: SystemTime,
}

/// Nodes with the same values of some labels.
#[derive(Default)]
struct Group {
    /// The members that can take a task, the best first. Each is an index into `subgroups`, or into the hosts if there are no subgroups.
    open: BinaryHeap<Reverse<(Rank, usize)>>,
    subgroups: Vec<Self>,
    /// Tasks of the service in all members, including those that cannot take more.
    tasks: usize,
    /// Tasks of the service in the fullest member.
    most: usize,
}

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

impl<'a> Spread<'a> {
    /// Groups the hosts as the request prefers.
    pub(super) fn new(
        request: &'a Request<'a>,
        hosts: &[&mut Host],
        corrections: BTreeMap<&'a str, isize>,
        now: SystemTime,
    ) -> Self {
        let labels = request
            .task
            .spec
            .as_deref()
            .map(spread_labels)
            .unwrap_or_default();
        let judge = Judge {
            request,
            corrections,
            now,
        };
        let all = Group::new(&judge, hosts, (0..hosts.len()).collect(), &labels);
        Self { judge, all }
    }

    /// Calls `claim` with the best host that suits the request. Returns whether there is one.
    pub(super) fn place(
        &mut self,
        hosts: &mut [&mut Host],
        claim: &mut dyn FnMut(&mut Host),
    ) -> bool {
        self.all.place(&self.judge, hosts, claim)
    }
}

impl Judge<'_> {
    /// Returns the number of the service's tasks on a node, and the node's rank if it can take another.
    fn assess(&self, host: &Host) -> (usize, Option<Rank>) {
        let task = self.request.task;
        let correction = self
            .corrections
            .get(&*host.node.id)
            .copied()
            .unwrap_or_default();
        let tasks = host
            .tasks_of(&task.service_id)
            .saturating_add_signed(correction);
        let rank = self.request.mismatch(host).is_none().then(|| Rank {
            failures: host.failures_of(task, self.now),
            tasks,
            is_even: true,
            tasks_nearby: 0,
            load: host.tasks.saturating_add_signed(correction),
        });
        (tasks, rank)
    }
}

impl Group {
    fn new(
        judge: &Judge<'_>,
        hosts: &[&mut Host],
        members: Vec<usize>,
        labels: &[NodeLabel<'_>],
    ) -> Self {
        let mut group = Self::default();
        let Some((label, labels)) = labels.split_first() else {
            for index in members {
                group.tasks += group.enter(index, judge.assess(hosts[index]));
            }
            return group;
        };
        let mut by_value: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for index in members {
            let value = label.value(&hosts[index].node);
            by_value.entry(value).or_default().push(index);
        }
        for (index, members) in by_value.into_values().enumerate() {
            let subgroup = Self::new(judge, hosts, members, labels);
            group.tasks += group.enter(index, subgroup.assess());
            group.subgroups.push(subgroup);
        }
        group
    }

    fn place(
        &mut self,
        judge: &Judge<'_>,
        hosts: &mut [&mut Host],
        claim: &mut dyn FnMut(&mut Host),
    ) -> bool {
        let Some(Reverse((_, index))) = self.open.pop() else {
            return false;
        };
        let assessed = if let Some(subgroup) = self.subgroups.get_mut(index) {
            subgroup.place(judge, hosts, claim);
            subgroup.assess()
        } else {
            claim(hosts[index]);
            judge.assess(hosts[index])
        };
        self.enter(index, assessed);
        self.tasks += 1;
        true
    }

    /// Notes the tasks and the rank of a member. Returns the number of its tasks.
    fn enter(&mut self, index: usize, (tasks, rank): (usize, Option<Rank>)) -> usize {
        self.most = self.most.max(tasks);
        self.open.extend(rank.map(|rank| Reverse((rank, index))));
        tasks
    }

    /// Like [`Judge::assess`], for the group.
    fn assess(&self) -> (usize, Option<Rank>) {
        let rank = self.open.peek().map(|Reverse((best, _))| Rank {
            tasks: self.tasks,
            is_even: best.is_even && best.tasks + 1 >= self.most,
            tasks_nearby: best.tasks + best.tasks_nearby,
            ..*best
        });
        (self.tasks, rank)
    }
}
