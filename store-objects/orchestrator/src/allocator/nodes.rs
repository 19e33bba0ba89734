//! Gives each node an address for its load balancer: on the ingress network, and on the networks of its tasks.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::{replace, take};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::SystemTime;

use store_core::Read as _;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::{Network, NetworkAttachment, Node};
use store_objects::{Id, network, pairing};
use store_specs::internal::node_networks::abbreviate;

use super::pause::Pause;
use super::pools::{Holder, Lease, Pools, network_id};
use super::subnets::Subnets;
use super::waiting::{Lack, Wait};
use crate::control_loop::View;
use crate::counts::Counts;
use crate::nodes::{has_availability, has_state};
use crate::ordered::Ordered;
use crate::plan::{Grant, Plan};

#[derive(Debug, Default)]
pub(super) struct Nodes {
    pub(super) touched: BTreeSet<String>,
    /// Nodes that may need other attachments.
    due: BTreeSet<String>,
    held: HashMap<String, Held>,
    /// The networks of each node's tasks.
    needed: HashMap<String, Counts<Arc<str>>>,
    /// Nodes that wait for an address, by network.
    waiting: BTreeMap<Arc<str>, BTreeSet<String>>,
    ingress: Option<Arc<str>>,
    /// The pause after the last write of each node.
    pauses: HashMap<String, Pause>,
    /// The attachments that nodes get when their pause ends. Their addresses are held already.
    gathered: BTreeMap<String, Vec<NetworkAttachment>>,
    /// The keys of `gathered`, by the end of their pause.
    ends: Ordered<String, SystemTime>,
}

#[derive(Debug)]
struct Held {
    holder: Holder,
    leases: Vec<Lease>,
    /// The address of the machine itself.
    machine: Option<IpAddr>,
}

impl Held {
    fn new(node: &Node, pools: &mut Pools) -> Self {
        let holder = if has_state(node, State::Down) {
            Holder::Lost
        } else if has_availability(node, Availability::Drain) {
            Holder::Other
        } else {
            Holder::Engine
        };
        pools.engines += usize::from(holder == Holder::Engine);
        let status = node.status.as_ref();
        let machine = status.and_then(|status| status.addr.parse::<IpAddr>().ok());
        Self {
            holder,
            leases: pools.hold_all(&node.attachments, holder),
            machine: machine.map(|address| address.to_canonical()),
        }
    }

    fn release(self, pools: &mut Pools) {
        pools.engines -= usize::from(self.holder == Holder::Engine);
        pools.release(self.leases);
    }
}

impl Nodes {
    /// Returns the nodes that have gone down, or are no longer down.
    pub(super) fn refresh(
        &mut self,
        view: &View,
        pools: &mut Pools,
        subnets: &mut Subnets,
    ) -> Vec<String> {
        let (engines, mut turned) = (pools.engines, Vec::new());
        for id in take(&mut self.touched) {
            let was_lost = self.is_lost(&id);
            let before = self.held.remove(&id);
            self.gathered.remove(&id);
            self.ends.set(&id, None);
            let now = view.get::<Node>(Id::new(&id));
            let now = now.map(|node| Held::new(node, pools));
            let [from, to] = [&before, &now].map(|held| held.as_ref()?.machine);
            subnets.move_machine(from, to);
            if let Some(before) = before {
                before.release(pools);
            }
            if let Some(now) = now {
                self.held.insert(id.clone(), now);
                self.due.insert(id.clone());
            } else {
                self.pauses.remove(&id);
            }
            if self.is_lost(&id) != was_lost {
                turned.push(id);
            }
        }
        if pools.engines < engines {
            pools.release_reserves();
        }
        let ingress = network::ingress(view).map(|network| Arc::from(&*network.id));
        if replace(&mut self.ingress, ingress) != self.ingress {
            self.due.extend(self.held.keys().cloned());
            self.pauses.clear();
        }
        turned
    }

    pub(super) fn is_lost(&self, node: &str) -> bool {
        let held = self.held.get(node);
        held.is_some_and(|held| held.holder == Holder::Lost)
    }

    /// Notes that a task with these addresses may run on a node.
    pub(super) fn add_task(&mut self, node: &str, leases: &[Lease]) {
        let needed = self.needed.entry(node.to_owned()).or_default();
        for lease in leases {
            if needed.add(Arc::clone(&lease.network)) {
                self.due.insert(node.to_owned());
            }
        }
    }

    /// Lets the next plan write the attachments of a node.
    pub(super) fn end_pause(&mut self, node: &str) {
        self.pauses.remove(node);
        if self.gathered.contains_key(node) {
            self.due.insert(node.to_owned());
        }
    }

    /// Undoes [`add_task`](Self::add_task).
    pub(super) fn remove_task(&mut self, node: &str, leases: &[Lease]) {
        let Some(needed) = self.needed.get_mut(node) else {
            return;
        };
        for lease in leases {
            if needed.remove(Arc::clone(&lease.network)) {
                self.due.insert(node.to_owned());
            }
        }
        if needed.keys().next().is_none() {
            self.needed.remove(node);
        }
    }

    pub(super) fn allocate(&mut self, view: &View, pools: &mut Pools, plan: &mut Plan) {
        let now = plan.now();
        while let Some((_, id)) = self.ends.first().cloned()
            && !self.pauses.get(&id).is_some_and(|pause| pause.lasts(now))
        {
            self.ends.set(&id, None);
            self.due.insert(id);
        }
        for id in take(&mut self.due) {
            self.attach(view, pools, id, plan);
        }
        let released = pools.released.iter().filter_map(|lack| match lack {
            Lack::Address(network) if self.waiting.contains_key(network) => {
                Some(Arc::clone(network))
            }
            _ => None,
        });
        for network in released.collect::<Vec<_>>() {
            let mut nodes = self.waiting.remove(&network).unwrap_or_default();
            while pools.free(&network) > 0
                && let Some(id) = nodes.pop_first()
            {
                self.attach(view, pools, id, plan);
            }
            if !nodes.is_empty() && view.get::<Network>(Id::new(&network)).is_some() {
                self.waiting.insert(network, nodes);
            }
        }
        if let Some((end, _)) = self.ends.first() {
            plan.wake_at(*end);
        }
    }

    /// Plans the attachments of a node, unless the plan has them already.
    fn attach(&mut self, view: &View, pools: &mut Pools, id: String, plan: &mut Plan) {
        let (Some(node), Some(Held { holder, leases, .. })) =
            (view.get::<Node>(Id::new(&id)), self.held.get_mut(&id))
        else {
            return;
        };
        if self.touched.contains(&id) {
            return;
        }
        // Managers run no engine, and neither do people with a certificate, who are never READY.
        let is_engine = !pairing::is_manager_process(node)
            && (has_state(node, State::Ready) || !node.attachments.is_empty());
        let of_tasks = self.needed.get(&id).into_iter().flat_map(Counts::keys);
        let ingress = self.ingress.iter().filter(|_| is_engine);
        let needed: Vec<_> = ingress.chain(of_tasks).collect();
        let mut missing: BTreeSet<&str> = needed.iter().map(|network| &***network).collect();
        let gathered = self.gathered.remove(&id);
        self.ends.set(&id, None);
        let has_gathered = gathered.is_some();
        let mut attachments = gathered.unwrap_or_else(|| node.attachments.clone());
        attachments.retain(|attachment| missing.remove(network_id(attachment)));
        for network in needed {
            if !missing.remove(&**network) {
                continue;
            }
            match attachment(pools, network) {
                Ok(attachment) => {
                    leases.extend(pools.hold_all(std::slice::from_ref(&attachment), *holder));
                    attachments.push(attachment);
                }
                Err(_) => {
                    self.waiting
                        .entry(Arc::clone(network))
                        .or_default()
                        .insert(id.clone());
                }
            }
        }
        if !has_gathered && attachments == node.attachments {
            return;
        }
        let now = plan.now();
        if let Some(pause) = self.pauses.get(&id).filter(|pause| pause.lasts(now)) {
            self.ends.set(&id, Some(pause.end));
            self.gathered.insert(id, attachments);
        } else {
            abbreviate(&mut attachments);
            self.pauses
                .insert(id.clone(), Pause::after(&attachments, now));
            self.touched.insert(id.clone());
            plan.grants.push(Grant::Node { id, attachments });
        }
    }
}

fn attachment(pools: &mut Pools, network: &str) -> Result<NetworkAttachment, Wait> {
    Ok(NetworkAttachment {
        network: Some(pools.network(network)?),
        addresses: vec![
            pools
                .choose(network, Holder::Engine)?
                .ok_or(Wait::NextPlan)?,
        ],
        ..NetworkAttachment::default()
    })
}
