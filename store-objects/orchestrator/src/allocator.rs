//! The allocator: gives networks their subnets, services their ports and virtual IPs, and tasks and nodes their addresses.
//!
//! # The books
//! What is taken is known only in memory ([`Pools`]), and follows the stored objects. Each plan has two phases:
//!
//! 1. *Refresh*: each part reads the objects that have changed, and holds exactly what they store.
//! 2. *Allocate*: networks, then nodes, services and tasks. What a part plans, it holds in addition, and it refreshes the object in the
//!    next plan. So a change that is dropped leaks nothing, and nothing is given away before the store has released it.
//!
//! A task that cannot be allocated stays in state NEW, and its status says why. It gets another attempt when something that it
//! lacks is released ([`waiting`]).

mod endpoints;
mod networks;
mod nodes;
mod pause;
mod pools;
mod subnets;
mod tasks;
#[cfg(test)]
mod tests;
mod waiting;

use store_core::{Event, Query};
use store_objects::wire::{Network, Node, Service, Task};
use store_objects::{Id, task};

use self::endpoints::Endpoints;
use self::networks::Networks;
use self::nodes::Nodes;
use self::pools::Pools;
use self::tasks::Tasks;
use crate::control_loop::{ControlLoop, View};
use crate::plan::Plan;
use crate::work::Scan as _;

/// Allocates subnets, addresses and ports.
#[derive(Debug, Default)]
pub struct Allocator {
    pools: Pools,
    networks: Networks,
    nodes: Nodes,
    endpoints: Endpoints,
    tasks: Tasks,
}

impl ControlLoop for Allocator {
    fn resume(&mut self, view: &View) {
        *self = Self::default();
        self.networks.touched = view
            .scan(Query::<Network>::all())
            .map(|network| network.id.clone())
            .collect();
        self.nodes.touched = view
            .scan(Query::<Node>::all())
            .map(|node| node.id.clone())
            .collect();
        self.endpoints.touched = view
            .scan(Query::<Service>::all())
            .map(|service| service.id.clone())
            .collect();
        view.scan(Query::<Task>::all())
            .for_each(|task| self.tasks.touch(task));
    }

    fn observe(&mut self, event: &Event) {
        if let Some(change) = event.of::<Task>() {
            self.tasks.observe(&change);
        } else if let Some(change) = event.of::<Service>() {
            self.endpoints.touched.insert(change.object().id.clone());
        } else if let Some(change) = event.of::<Node>() {
            self.nodes.touched.insert(change.object().id.clone());
        } else if let Some(change) = event.of::<Network>() {
            self.networks.observe(&change);
        }
    }

    fn plan(&mut self, view: &View, plan: &mut Plan) {
        let Self {
            pools,
            networks,
            nodes,
            endpoints,
            tasks,
        } = self;
        networks.refresh(view, pools);
        for node in nodes.refresh(view, pools, &mut networks.subnets) {
            view.scan(task::BY_NODE.eq(Id::new(&node)))
                .for_each(|task| tasks.touch(task));
        }
        endpoints.refresh(view, pools);
        tasks.refresh(view, pools, nodes, endpoints);

        networks.allocate(view, pools, plan);
        nodes.allocate(view, pools, plan);
        endpoints.allocate(view, pools, plan);
        tasks.allocate(view, pools, endpoints, plan);
        pools.released.clear();
    }
}
