//! What the spec of a network asks for, and whether any cluster could provide it.

use std::ops::Range;

use store_objects::wire::{Driver, IpamConfig, IpamOptions, NetworkSpec};
use store_objects::{AddressRange, Subnet};

/// Drivers of networks that need no addresses from the manager.
const NODE_LOCAL: [&str; 4] = ["bridge", "host", "ipvlan", "macvlan"];
/// The driver of networks that span nodes.
pub const OVERLAY: &str = "overlay";
/// The driver's option with one VXLAN ID for each IPv4 subnet.
pub const VXLAN_OPTION: &str = "com.docker.network.driver.overlay.vxlanid_list";
/// The VXLAN IDs to choose from. Users may also name lower ones.
pub const VXLAN_IDS: Range<u32> = 4_096..1 << 24;

/// What a network needs from the allocator.
#[derive(Debug)]
pub enum Request {
    /// Each node creates the network, and chooses its addresses.
    NodeLocal(Driver),
    /// The manager chooses subnets and VXLAN IDs.
    Overlay(Overlay),
}

/// What the spec of an overlay network has chosen already.
#[derive(Debug)]
pub struct Overlay {
    /// The driver, with its options.
    pub driver: Driver,
    /// Each subnet has a gateway.
    pub ipam: IpamOptions,
    /// The subnets of `ipam`.
    pub subnets: Vec<Subnet>,
    /// The IDs that the user has named.
    pub vxlan_ids: Vec<u32>,
}

/// Returns why a network with this spec can never be allocated, and what to do about it.
#[must_use]
pub fn network_obstacle(spec: &NetworkSpec) -> Option<String> {
    Request::of(spec.clone()).err()
}

impl Request {
    /// Reads a spec.
    ///
    /// # Errors
    /// If no cluster could provide the network. The text says what to do.
    pub fn of(spec: NetworkSpec) -> Result<Self, String> {
        let driver = spec.driver_config.unwrap_or_default();
        if NODE_LOCAL.contains(&&*driver.name) {
            return Ok(Self::NodeLocal(driver));
        }
        if !["", OVERLAY].contains(&&*driver.name) {
            return Err(format!("there is no driver {}; use {OVERLAY}", driver.name));
        }
        let mut ipam = spec.ipam.unwrap_or_default();
        let mut subnets: Vec<Subnet> = Vec::new();
        for config in &mut ipam.configs {
            let subnet = complete(config)?;
            if let Some(other) = subnets.iter().find(|other| other.overlaps(&subnet)) {
                return Err(format!(
                    "its subnets {other} and {subnet} overlap; create it again with one of them"
                ));
            }
            subnets.push(subnet);
        }
        let parse = |text: &str| {
            let id = text.parse().ok().filter(|id| *id < VXLAN_IDS.end);
            id.ok_or_else(|| format!("{text:?} is not a VXLAN ID below {}", VXLAN_IDS.end))
        };
        let vxlan_ids: Vec<u32> = vxlan_ids(&driver).map(parse).collect::<Result<_, _>>()?;
        let mut sorted = vxlan_ids.clone();
        sorted.sort_unstable();
        if let Some(pair) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
            let id = pair[0];
            return Err(format!(
                "it names VXLAN ID {id} twice; give each subnet its own"
            ));
        }
        Ok(Self::Overlay(Overlay {
            driver,
            ipam,
            subnets,
            vxlan_ids,
        }))
    }
}

/// Returns the VXLAN IDs in the options of a driver.
pub fn vxlan_ids(driver: &Driver) -> impl Iterator<Item = &str> {
    driver
        .options
        .get(VXLAN_OPTION)
        .into_iter()
        .flat_map(|list| list.split_terminator(','))
}

/// Gives a subnet its gateway, and writes it without host bits.
///
/// # Errors
/// If it is no subnet, or has no room for a gateway.
pub fn complete(config: &mut IpamConfig) -> Result<Subnet, String> {
    let range =
        AddressRange::of(config).ok_or_else(|| format!("{:?} is not a subnet", config.subnet))?;
    let subnet = range.subnet();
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
