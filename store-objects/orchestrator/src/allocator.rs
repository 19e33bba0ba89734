//! The allocator: gives networks their subnets, services their ports and virtual IPs, and tasks and nodes their addresses.
//!
//! # The books
//! What is taken is known only in memory ([`Pools`]), and follows the stored objects. Each plan has two phases:
//!
//! 1. *Refresh*: each part reads the objects that have changed, and holds exactly what they store.
//! 2. *Allocate*: networks, then nodes, services and tasks. What a part plans, it holds in addition, and it refreshes the object in the
//!    next plan. So a change that is dropped leaks nothing, and nothing is given away before the store has released it.
//!
//! A task that cannot be allocated stays in state NEW, and its status says why. It is tried again when something is released.

mod endpoints;
mod networks;
mod nodes;
mod pools;
mod tasks;

use store_core::{Event, Query, Read as _};
use store_objects::Orchestration;
use store_objects::wire::{Network, Node, Service, Task};

use self::endpoints::Endpoints;
use self::networks::Networks;
use self::nodes::Nodes;
use self::pools::Pools;
use self::tasks::Tasks;
use crate::control_loop::{ControlLoop, View};
use crate::plan::Plan;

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
            .find(Query::<Network>::all())
            .map(|network| network.id.clone())
            .collect();
        self.nodes.touched = view
            .find(Query::<Node>::all())
            .map(|node| node.id.clone())
            .collect();
        self.endpoints.touched = view
            .find(Query::<Service>::all())
            .map(|service| service.id.clone())
            .collect();
        view.find(Query::<Task>::all())
            .for_each(|task| self.tasks.touch(task));
    }

    fn observe(&mut self, event: &Event<Orchestration>) {
        if let Some(change) = event.of::<Task>() {
            self.tasks.observe(&change);
        } else if let Some(change) = event.of::<Service>() {
            self.endpoints.touched.insert(change.object().id.clone());
        } else if let Some(change) = event.of::<Node>() {
            self.nodes.touched.insert(change.object().id.clone());
        } else if let Some(change) = event.of::<Network>() {
            self.networks.touched.insert(change.object().id.clone());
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
        let has_other_networks = networks.refresh(view, pools);
        nodes.refresh(view, pools);
        endpoints.refresh(view, pools);
        tasks.refresh(view, pools, nodes, endpoints);
        let may_have_room = std::mem::take(&mut pools.may_have_room);

        if has_other_networks {
            networks.allocate(view, pools, plan);
        }
        nodes.allocate(view, pools, plan);
        endpoints.allocate(view, pools, may_have_room, plan);
        tasks.allocate(view, pools, endpoints, may_have_room, plan);
    }
}
