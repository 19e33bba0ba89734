//! Gives networks their subnets, gateways and VXLAN IDs.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::net::IpAddr;
use std::ops::Range;

use store_core::{Query, Read as _};
use store_objects::wire::ipam_config::AddressFamily;
use store_objects::wire::{Cluster, Driver, IpamConfig, IpamOptions, Network, Node};
use store_objects::{AddressRange, Annotated as _, Id, Subnet, defaults, network};

use super::pools::{Counts, Pools, Wait};
use crate::control_loop::View;
use crate::plan::{Change, Grant, Plan};

/// Drivers of networks that need no addresses from the manager.
const NODE_LOCAL: [&str; 4] = ["bridge", "host", "ipvlan", "macvlan"];
const OVERLAY: &str = "overlay";
/// The driver's option with one VXLAN ID for each IPv4 subnet.
const VXLAN_OPTION: &str = "com.docker.network.driver.overlay.vxlanid_list";
/// The VXLAN IDs to choose from. Users may also name lower ones.
const VXLAN_IDS: Range<u32> = 4_096..1 << 24;

#[derive(Debug, Default)]
pub(super) struct Networks {
    pub(super) touched: BTreeSet<String>,
    waiting: BTreeSet<String>,
    /// VXLAN IDs by network.
    held: BTreeMap<String, Vec<u32>>,
    vxlan_ids: Counts<u32>,
    /// Where the next searches begin. Engines need a moment to remove a deleted network, so its numbers rest.
    next_vxlan_id: u32,
    next_subnet: usize,
}

impl Networks {
    /// Returns whether a network has changed.
    pub(super) fn refresh(&mut self, view: &View, pools: &mut Pools) -> bool {
        let touched = take(&mut self.touched);
        for id in &touched {
            self.waiting.remove(id);
            for vxlan_id in self.held.remove(id).unwrap_or_default() {
                self.vxlan_ids.remove(vxlan_id);
            }
            let Some(network) = view.get::<Network>(Id::new(id)) else {
                pools.remove_network(id);
                continue;
            };
            if let Some(driver) = &network.driver_state {
                pools.set_network(id, Ok(network));
                self.hold(id, driver);
            } else {
                self.waiting.insert(id.clone());
            }
        }
        !touched.is_empty()
    }

    pub(super) fn allocate(&mut self, view: &View, pools: &mut Pools, plan: &mut Plan) {
        let mut waiting: Vec<_> = self
            .waiting
            .iter()
            .filter_map(|id| view.get::<Network>(Id::new(id)))
            .collect();
        if waiting.is_empty() {
            return;
        }
        waiting.sort_by_key(|network| !network::is_ingress(network));
        // Containers could not reach a machine whose address is also in their overlay network.
        let machines = view
            .find(Query::<Node>::all())
            .filter_map(|node| node.status.as_ref()?.addr.parse::<IpAddr>().ok());
        let mut avoided: Vec<_> = machines.map(Subnet::from).collect();
        for network in waiting {
            let wait = match self.plan_network(view, network, &mut avoided, plan) {
                Ok(()) => {
                    self.touched.insert(network.id.clone());
                    Wait::NextPlan
                }
                Err(problem) => Wait::Because(format!(
                    "network {} cannot be allocated: {problem}",
                    network.name()
                )),
            };
            pools.set_network(&network.id, Err(wait));
        }
    }

    fn plan_network(
        &mut self,
        view: &View,
        network: &Network,
        avoided: &mut Vec<Subnet>,
        plan: &mut Plan,
    ) -> Result<(), String> {
        let (id, spec) = (network.id.clone(), network.spec.clone().unwrap_or_default());
        let mut driver = spec.driver_config.unwrap_or_default();
        if NODE_LOCAL.contains(&&*driver.name) {
            driver.options.clear();
            plan.push(vec![Change::AllocateNetwork {
                network: id,
                driver,
            }]);
            return Ok(());
        }
        if !["", OVERLAY].contains(&&*driver.name) {
            return Err(format!("there is no driver {}; use {OVERLAY}", driver.name));
        }
        let mut ipam: IpamOptions = spec.ipam.unwrap_or_default();
        let mut subnets = Vec::new();
        for config in &mut ipam.configs {
            subnets.push(complete(view, &id, config, &subnets)?);
        }
        let ipv4_subnets = subnets
            .iter()
            .filter(|subnet| subnet.address().is_ipv4())
            .count();
        let vxlan_ids = self.choose_vxlan_ids(&driver, ipv4_subnets.max(1))?;
        if ipv4_subnets == 0 {
            let subnet = self.choose_subnet(view, avoided)?.to_string();
            let mut config = IpamConfig {
                family: AddressFamily::Ipv4.into(),
                subnet,
                ..IpamConfig::default()
            };
            avoided.push(complete(view, &id, &mut config, &subnets)?);
            ipam.configs.insert(0, config);
        }
        OVERLAY.clone_into(&mut driver.name);
        driver.options.insert(VXLAN_OPTION.to_owned(), vxlan_ids);
        "default".clone_into(&mut ipam.driver.get_or_insert_default().name);
        self.hold(&id, &driver);
        plan.grants.push(Grant::Network { id, driver, ipam });
        Ok(())
    }

    fn choose_subnet(&mut self, view: &View, avoided: &[Subnet]) -> Result<Subnet, String> {
        let none = Cluster::default();
        let (pools, bits) = defaults::address_pools(
            view.find(Query::<Cluster>::all())
                .next()
                .map_or(&none, |cluster| cluster),
        );
        let parsed = pools
            .iter()
            .filter_map(|pool| Subnet::parse(pool))
            .filter(|pool| pool.address().is_ipv4());
        let all = parsed
            .flat_map(|pool| (0..=u32::MAX).map_while(move |index| pool.part(bits, index)))
            .enumerate();
        let is_free = |(_, subnet): &(usize, Subnet)| {
            network::overlapping(view, subnet, "").is_none()
                && !avoided.iter().any(|other| other.overlaps(subnet))
        };
        let found = all
            .clone()
            .skip(self.next_subnet)
            .chain(all.take(self.next_subnet))
            .find(is_free);
        let (index, subnet) = found.ok_or_else(|| {
            format!("every /{bits} of the cluster's pool {} is taken; remove a network, or create this one with a subnet", pools.join(", "))
        })?;
        self.next_subnet = index + 1;
        Ok(subnet)
    }

    /// Returns the value of [`VXLAN_OPTION`]: the user's IDs, then chosen ones.
    fn choose_vxlan_ids(&mut self, wished: &Driver, count: usize) -> Result<String, String> {
        let mut ids = Vec::new();
        for text in vxlan_ids(wished) {
            match text.parse().ok().filter(|id| *id < VXLAN_IDS.end) {
                Some(id) if !self.vxlan_ids.contains(&id) && !ids.contains(&id) => ids.push(id),
                Some(id) => return Err(format!("VXLAN ID {id} is taken; choose another one")),
                None => {
                    return Err(format!(
                        "{text:?} is not a VXLAN ID below {}",
                        VXLAN_IDS.end
                    ));
                }
            }
        }
        while ids.len() < count {
            let next = self.next_vxlan_id.max(VXLAN_IDS.start);
            let mut all = (next..VXLAN_IDS.end).chain(VXLAN_IDS.start..next);
            let id = all
                .find(|id| !self.vxlan_ids.contains(id) && !ids.contains(id))
                .ok_or("all VXLAN IDs are taken")?;
            self.next_vxlan_id = id + 1;
            ids.push(id);
        }
        Ok(ids.iter().map(u32::to_string).collect::<Vec<_>>().join(","))
    }

    fn hold(&mut self, network: &str, driver: &Driver) {
        for id in vxlan_ids(driver).filter_map(|text| text.parse().ok()) {
            self.vxlan_ids.add(id);
            self.held.entry(network.to_owned()).or_default().push(id);
        }
    }
}

fn vxlan_ids(driver: &Driver) -> impl Iterator<Item = &str> {
    driver
        .options
        .get(VXLAN_OPTION)
        .into_iter()
        .flat_map(|list| list.split_terminator(','))
}

/// Checks a subnet of a network, and gives it a gateway. `own` are the network's other subnets.
fn complete(
    view: &View,
    id: &str,
    config: &mut IpamConfig,
    own: &[Subnet],
) -> Result<Subnet, String> {
    let range =
        AddressRange::of(config).ok_or_else(|| format!("{:?} is not a subnet", config.subnet))?;
    let subnet = range.subnet();
    if let Some(other) = network::overlapping(view, &subnet, id) {
        return Err(format!(
            "subnet {subnet} overlaps with network {}; remove one of them",
            other.name()
        ));
    }
    if let Some(other) = own.iter().find(|other| other.overlaps(&subnet)) {
        return Err(format!(
            "its subnets {other} and {subnet} overlap; create it again with one of them"
        ));
    }
    if config.gateway.is_empty() {
        let first = range.after(None).next();
        config.gateway = first
            .ok_or_else(|| {
                format!("subnet {subnet} has no address for a gateway; choose a larger one")
            })?
            .to_string();
    }
    config.subnet = subnet.to_string();
    Ok(subnet)
}
