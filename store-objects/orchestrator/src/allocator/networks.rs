//! Gives networks their subnets, gateways and VXLAN IDs.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use store_core::{Change as Changed, Read as _};
use store_objects::phrases::TAKEN;
use store_objects::wire::ipam_config::AddressFamily;
use store_objects::wire::{Driver, IpamConfig, Network};
use store_objects::{Annotated as _, Id, Subnet, network};
use store_specs::internal::network_spec::{
    OVERLAY, Overlay, Request, VXLAN_IDS, VXLAN_OPTION, complete, vxlan_ids,
};

use super::pools::Pools;
use super::subnets::Subnets;
use super::waiting::{Lack, Wait, Waiting};
use crate::control_loop::View;
use crate::counts::Counts;
use crate::plan::{Change, Grant, Plan};

#[derive(Debug, Default)]
pub(super) struct Networks {
    pub(super) touched: BTreeSet<String>,
    pub(super) subnets: Subnets,
    waiting: Waiting<(Rank, String)>,
    /// VXLAN IDs by network.
    held: BTreeMap<String, Vec<u32>>,
    vxlan_ids: Counts<u32>,
    /// Where the next search begins. Engines need a moment to remove a deleted network, so its IDs rest.
    next_vxlan_id: u32,
}

/// The order in which new networks are allocated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Ingress,
    Other,
}

impl Networks {
    pub(super) fn observe(&mut self, change: &Changed<'_, Network>) {
        self.touched.insert(change.object().id.clone());
        match change {
            Changed::Created(_) => {}
            Changed::Updated { old: None, .. } => self.subnets.release_all(),
            Changed::Updated { old: Some(old), .. } | Changed::Deleted(old) => {
                let wanted = old.spec.iter().filter_map(|spec| spec.ipam.as_ref());
                let configs = wanted.chain(&old.ipam).flat_map(|ipam| &ipam.configs);
                for subnet in configs.filter_map(|config| Subnet::parse(&config.subnet)) {
                    self.subnets.release(subnet);
                }
            }
        }
    }

    pub(super) fn refresh(&mut self, view: &View, pools: &mut Pools) {
        self.subnets.refresh(view);
        for id in take(&mut self.touched) {
            for rank in [Rank::Ingress, Rank::Other] {
                self.waiting.remove(&(rank, id.clone()));
            }
            for vxlan_id in self.held.remove(&id).unwrap_or_default() {
                self.vxlan_ids.remove(vxlan_id);
                pools.released.insert(Lack::VxlanId(vxlan_id));
            }
            let Some(network) = view.get::<Network>(Id::new(&id)) else {
                pools.remove_network(&id);
                continue;
            };
            let rank = if network::is_ingress(network) {
                pools.released.insert(Lack::IngressNetwork);
                Rank::Ingress
            } else {
                Rank::Other
            };
            if let Some(driver) = &network.driver_state {
                pools.set_network(&id, Ok(network));
                self.hold(&id, driver);
            } else {
                self.waiting.touch((rank, id));
            }
        }
    }

    pub(super) fn allocate(&mut self, view: &View, pools: &mut Pools, plan: &mut Plan) {
        if take(&mut self.subnets.may_have_room) {
            pools.released.insert(Lack::Subnet);
        }
        let mut waiting = take(&mut self.waiting);
        waiting.wake(&pools.released);
        waiting.retry(|(_, id)| {
            let Some(network) = view.get::<Network>(Id::new(id)) else {
                return Ok(());
            };
            let planned = self.plan_network(view, network, plan);
            let of_users = if let Err(Wait::Because(obstacle)) = &planned {
                let (name, reason) = (network.name(), &obstacle.reason);
                let reason = format!("network {name} cannot be allocated: {reason}");
                Wait::because(Lack::Address(id.as_str().into()), reason)
            } else {
                self.touched.insert(id.clone());
                Wait::NextPlan
            };
            pools.set_network(id, Err(of_users));
            planned
        });
        self.waiting = waiting;
    }

    fn plan_network(
        &mut self,
        view: &View,
        network: &Network,
        plan: &mut Plan,
    ) -> Result<(), Wait> {
        let id = network.id.clone();
        match Request::of(network.spec.clone().unwrap_or_default()).map_err(invalid)? {
            Request::NodeLocal(driver) => plan.push(vec![Change::AllocateNetwork {
                network: id,
                driver,
            }]),
            Request::Overlay(asked) => plan.grants.push(self.grant(view, id, asked)?),
        }
        Ok(())
    }

    fn grant(&mut self, view: &View, id: String, asked: Overlay) -> Result<Grant, Wait> {
        let Overlay {
            mut driver,
            mut ipam,
            subnets,
            mut vxlan_ids,
        } = asked;
        for subnet in &subnets {
            if let Some(other) = network::overlapping(view, subnet, &id) {
                let other = other.name();
                let reason =
                    format!("subnet {subnet} overlaps with network {other}; remove one of them");
                return Err(Wait::because(Lack::Subnet, reason));
            }
        }
        if let Some(taken) = vxlan_ids.iter().find(|id| self.vxlan_ids.contains(id)) {
            let reason = format!("VXLAN ID {taken} is {TAKEN}; choose another one");
            return Err(Wait::because(Lack::VxlanId(*taken), reason));
        }
        let is_ipv4 = |subnet: &&Subnet| subnet.address().is_ipv4();
        let ipv4_subnets = subnets.iter().filter(is_ipv4).count();
        if ipv4_subnets == 0 {
            let mut config = IpamConfig {
                family: AddressFamily::Ipv4.into(),
                subnet: self.subnets.choose(view)?.to_string(),
                ..IpamConfig::default()
            };
            complete(&mut config).map_err(invalid)?;
            ipam.configs.insert(0, config);
        }
        while vxlan_ids.len() < ipv4_subnets.max(1) {
            vxlan_ids.push(self.choose_vxlan_id(&vxlan_ids)?);
        }
        let list: Vec<_> = vxlan_ids.iter().map(u32::to_string).collect();
        OVERLAY.clone_into(&mut driver.name);
        driver
            .options
            .insert(VXLAN_OPTION.to_owned(), list.join(","));
        "default".clone_into(&mut ipam.driver.get_or_insert_default().name);
        self.hold(&id, &driver);
        Ok(Grant::Network { id, driver, ipam })
    }

    /// Returns a free VXLAN ID. `own` are the network's other IDs.
    fn choose_vxlan_id(&mut self, own: &[u32]) -> Result<u32, Wait> {
        let next = self.next_vxlan_id.max(VXLAN_IDS.start);
        let id = (next..VXLAN_IDS.end)
            .chain(VXLAN_IDS.start..next)
            .find(|id| !self.vxlan_ids.contains(id) && !own.contains(id))
            // A network that gives its IDs back also releases its subnets.
            .ok_or_else(|| {
                let reason = format!("all VXLAN IDs are {TAKEN}; remove a network");
                Wait::because(Lack::Subnet, reason)
            })?;
        self.next_vxlan_id = id + 1;
        Ok(id)
    }

    fn hold(&mut self, network: &str, driver: &Driver) {
        for id in vxlan_ids(driver).filter_map(|text| text.parse().ok()) {
            self.vxlan_ids.add(id);
            self.held.entry(network.to_owned()).or_default().push(id);
        }
    }
}

fn invalid(reason: String) -> Wait {
    Wait::because(Lack::ValidSpec, reason)
}
