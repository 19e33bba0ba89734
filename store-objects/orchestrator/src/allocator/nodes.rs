//! Gives each node an address for its load balancer: on the ingress network, and on the networks of its tasks.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::{replace, take};
use std::sync::Arc;

use store_core::Read as _;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::{Network, NetworkAttachment, Node};
use store_objects::{Id, network, pairing};

use super::pools::{Counts, Holder, Lease, Pools, Wait, network_id};
use crate::control_loop::View;
use crate::nodes::{has_availability, has_state};
use crate::plan::{Grant, Plan};

#[derive(Debug, Default)]
pub(super) struct Nodes {
    pub(super) touched: BTreeSet<String>,
    /// Nodes that may need other attachments.
    due: BTreeSet<String>,
    held: HashMap<String, (Holder, Vec<Lease>)>,
    /// The networks of each node's tasks.
    needed: HashMap<String, Counts<Arc<str>>>,
    /// Nodes that wait for an address, by network.
    waiting: BTreeMap<Arc<str>, BTreeSet<String>>,
    ingress: Option<Arc<str>>,
}

impl Nodes {
    pub(super) fn refresh(&mut self, view: &View, pools: &mut Pools) {
        for id in take(&mut self.touched) {
            if let Some((holder, leases)) = self.held.remove(&id) {
                pools.engines -= usize::from(holder == Holder::Engine);
                pools.may_have_room = true;
                pools.release(leases);
            }
            if let Some(node) = view.get::<Node>(Id::new(&id)) {
                let is_closed =
                    has_state(node, State::Down) || has_availability(node, Availability::Drain);
                let holder = if is_closed {
                    Holder::Other
                } else {
                    Holder::Engine
                };
                pools.engines += usize::from(!is_closed);
                self.held.insert(
                    id.clone(),
                    (holder, pools.hold_all(&node.attachments, holder)),
                );
                self.due.insert(id);
            }
        }
        let ingress = network::ingress(view).map(|network| Arc::from(&*network.id));
        if replace(&mut self.ingress, ingress) != self.ingress {
            self.due.extend(self.held.keys().cloned());
        }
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
        for id in take(&mut self.due) {
            self.attach(view, pools, id, plan);
        }
        for network in self.waiting.keys().cloned().collect::<Vec<_>>() {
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
    }

    /// Plans the attachments of a node, unless the plan has them already.
    fn attach(&mut self, view: &View, pools: &mut Pools, id: String, plan: &mut Plan) {
        let (Some(node), Some((holder, leases))) =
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
        let needed: Vec<_> = self
            .ingress
            .iter()
            .filter(|_| is_engine)
            .chain(of_tasks)
            .collect();
        let mut attachments = node.attachments.clone();
        attachments.retain(|attachment| {
            needed
                .iter()
                .any(|network| ***network == *network_id(attachment))
        });
        for network in needed {
            if attachments
                .iter()
                .any(|attachment| *network_id(attachment) == **network)
            {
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
        if attachments != node.attachments {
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
