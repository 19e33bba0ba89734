//! Chooses subnets from the cluster's pools.
//!
//! The search never looks at a block of addresses twice, unless something in it was released. It passes a block that one network covers
//! in a single step.

use std::collections::BTreeMap;
use std::mem::take;
use std::net::IpAddr;

use store_core::{Query, Read as _};
use store_objects::phrases::TAKEN;
use store_objects::wire::Cluster;
use store_objects::{Subnet, defaults, network};

use super::waiting::{Lack, Wait};
use crate::control_loop::View;
use crate::counts::Counts;
use crate::work::{Scan as _, count_step};

#[derive(Debug, Default)]
pub(super) struct Subnets {
    /// The cluster's setting: its pools, and the prefix length of their parts.
    setting: (Vec<String>, u32),
    /// The pools that have parts of that length.
    pools: Vec<Subnet>,
    /// The blocks that may have a free part. The search continues with the last one.
    ahead: Vec<Subnet>,
    /// Blocks for the search after that. Engines need a moment to remove a deleted network, so its subnet rests.
    released: BTreeMap<(IpAddr, u32), Subnet>,
    /// The parts that the current plan has chosen.
    planned: BTreeMap<IpAddr, Subnet>,
    /// The addresses of the nodes. Containers could not reach a machine whose address is also in their overlay network.
    machines: Counts<IpAddr>,
    /// Whether a network that waits for a subnet may get it now.
    pub(super) may_have_room: bool,
}

impl Subnets {
    /// Follows the cluster's setting, and forgets the last plan, whose changes are stored or dropped by now.
    pub(super) fn refresh(&mut self, view: &View) {
        let none = Cluster::default();
        let cluster = view.scan(Query::<Cluster>::all()).next();
        let setting = defaults::address_pools(cluster.map_or(&none, |cluster| cluster));
        if setting != self.setting {
            let pools = setting.0.iter().filter_map(|pool| Subnet::parse(pool));
            self.pools = pools
                .filter(|pool| pool.address().is_ipv4() && pool.part(setting.1, 0).is_some())
                .collect();
            self.setting = setting;
            self.release_all();
        }
        for subnet in take(&mut self.planned).into_values() {
            self.release(subnet);
        }
    }

    /// Begins the search anew.
    pub(super) fn release_all(&mut self) {
        self.may_have_room = true;
        self.released.clear();
        self.ahead = self.pools.iter().rev().copied().collect();
    }

    /// Notes that the addresses of a subnet may be free again.
    pub(super) fn release(&mut self, subnet: Subnet) {
        self.may_have_room = true;
        for pool in self.pools.iter().filter(|pool| pool.overlaps(&subnet)) {
            let block = if subnet.prefix_bits() <= pool.prefix_bits() {
                Some(*pool)
            } else {
                let bits = subnet.prefix_bits().min(self.setting.1);
                Subnet::parse(&format!("{}/{bits}", subnet.address()))
            };
            if let Some(block) = block.and_then(|block| block.part(block.prefix_bits(), 0)) {
                let key = (block.address(), block.prefix_bits());
                self.released.insert(key, block);
            }
        }
    }

    /// Notes that a node has another address.
    pub(super) fn move_machine(&mut self, from: Option<IpAddr>, to: Option<IpAddr>) {
        if let Some(address) = to {
            self.machines.add(address);
        }
        if let Some(address) = from.filter(|address| self.machines.remove(*address)) {
            self.release(address.into());
        }
    }

    /// Returns the next free part of the pools.
    pub(super) fn choose(&mut self, view: &View) -> Result<Subnet, Wait> {
        let bits = self.setting.1;
        while let Some(block) = self.next_block() {
            count_step();
            if block.prefix_bits() < bits {
                let mut around = view.find_longest_prefix(&network::BY_SUBNET, &block);
                if around.next().is_none() {
                    let halves = [1, 0].map(|half| block.part(block.prefix_bits() + 1, half));
                    self.ahead.extend(halves.into_iter().flatten());
                }
            } else if let Some(part) = block.part(bits, 0).filter(|part| self.is_free(view, part)) {
                self.planned.insert(part.address(), part);
                return Ok(part);
            }
        }
        let pools = self.setting.0.join(", ");
        Err(Wait::because(
            Lack::Subnet,
            format!(
                "every /{bits} of the cluster's pool {pools} is {TAKEN}; remove a network, or create this one with a subnet"
            ),
        ))
    }

    fn next_block(&mut self) -> Option<Subnet> {
        if self.ahead.is_empty() {
            self.ahead = take(&mut self.released).into_values().rev().collect();
        }
        self.ahead.pop()
    }

    fn is_free(&self, view: &View, part: &Subnet) -> bool {
        let machine = self.machines.first_from(&part.address());
        !self.planned.contains_key(&part.address())
            && !machine.is_some_and(|machine| part.contains(*machine))
            && network::overlapping(view, part, "").is_none()
    }
}
