//! Replicas that are being replaced. Each slot must count once, or each replacement could make a service uneven.
//!
//! A [`Host`](super::host::Host) counts the tasks that should run on it. That is wrong in two cases:
//!
//! - A task keeps running until its successor is ready, as with the update order `start-first`. Then only the successor counts.
//! - A task is stopping, and its successor [waits for its room](room_to_await). Then the task still counts.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use store_core::Read as _;
use store_objects::Id;
use store_objects::placement::spread_labels;
use store_objects::wire::{Node, Resources, Task};

use super::host::host_ports;
use super::hosts::Hosts;
use super::resources::reservations;
use crate::control_loop::View;
use crate::nodes::accepts_tasks;
use crate::slot_key::SlotKey;
use crate::tasks::{READY, created, is_wanted, may_run};
use crate::work::Scan as _;

/// The corrections of the hosts' counts.
#[derive(Debug, Default)]
pub(super) struct Predecessors {
    /// The slots that have two wanted tasks or a prepared one, by service. Some have a node, and what to add to its count.
    replacing: HashMap<String, BTreeMap<u64, Option<(String, isize)>>>,
    /// Services and slots to check.
    touched: BTreeSet<(String, u64)>,
}

impl Predecessors {
    pub(super) fn resume(tasks: &[Arc<Task>]) -> Self {
        let mut seen = BTreeSet::new();
        let replicas = tasks.iter().filter(|task| task.slot > 0 && is_wanted(task));
        let replacing = replicas.filter(|task| {
            !seen.insert((&task.service_id, task.slot)) || task.desired_state == READY
        });
        Self {
            touched: replacing
                .map(|task| (task.service_id.clone(), task.slot))
                .collect(),
            ..Self::default()
        }
    }

    /// Notes that a task or its node has changed.
    pub(super) fn touch(&mut self, task: &Task) {
        let slots = self.replacing.get(&task.service_id);
        if (task.desired_state == READY && task.slot > 0)
            || slots.is_some_and(|slots| slots.contains_key(&task.slot))
        {
            self.touched.insert((task.service_id.clone(), task.slot));
        }
    }

    /// Notes that a node was removed, and its corrections with it.
    pub(super) fn forget_node(&mut self, node: &str) {
        for (service, slots) in &mut self.replacing {
            for (slot, correction) in slots {
                if correction.take_if(|(of, _)| of == node).is_some() {
                    self.touched.insert((service.clone(), *slot));
                }
            }
        }
    }

    pub(super) fn refresh(&mut self, view: &View, hosts: &mut Hosts) {
        for (service, slot) in std::mem::take(&mut self.touched) {
            let tasks = view.scan(SlotKey::Number(slot).tasks(&service));
            let mut wanted: Vec<_> = tasks.filter(|task| is_wanted(task)).collect();
            wanted.sort_by_key(|task| created(task));
            let correction = match wanted[..] {
                [old, _, ..] if may_run(old) => Some((old.node_id.clone(), -1)),
                [new] => room_to_await(view, new).map(|node| (node.to_owned(), 1)),
                _ => None,
            };
            let correction = correction.filter(|(node, _)| hosts.get(node).is_some());
            let slots = self.replacing.entry(service.clone()).or_default();
            let before = slots.remove(&slot).flatten();
            if before != correction {
                let undone = before.map(|(node, by)| (node, -by));
                for (node, by) in undone.iter().chain(&correction) {
                    hosts.change(node, &service, |host| host.correct(&service, *by));
                }
            }
            if wanted.len() > 1 || wanted.iter().any(|task| task.desired_state == READY) {
                slots.insert(slot, correction);
            } else if slots.is_empty() {
                self.replacing.remove(&service);
            }
        }
    }
}

/// Returns the node on which the predecessor of a task is stopping, if the task should be placed only afterwards. That is the case if the
/// task has a spread preference, and the predecessor still holds a reservation or a port: this may be the only room in its group.
///
/// The wait ends when the orchestrator lets the task start, which it does even if the predecessor hangs.
pub(super) fn room_to_await<'a>(view: &'a View, task: &Task) -> Option<&'a str> {
    if task.desired_state != READY
        || !task.node_id.is_empty()
        || spread_labels(task.spec.as_ref()?).is_empty()
    {
        return None;
    }
    let frees_room = |old: &&Arc<Task>| {
        let node = view.get::<Node>(Id::new(&old.node_id));
        !is_wanted(old)
            && may_run(old)
            && node.is_some_and(|node| accepts_tasks(node))
            && (host_ports(old).next().is_some()
                || reservations(old).is_some_and(|reserved| *reserved != Resources::default()))
    };
    let mut tasks = view.scan(SlotKey::Number(task.slot).tasks(&task.service_id));
    tasks.find(frees_room).map(|old| &*old.node_id)
}
