//! The `Status` of a network: how many addresses of each subnet are in use. An engine knows only the addresses of its own containers.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Map, Value, json};
use store_objects::task::has_ended;
use store_objects::wire::{IpamConfig, Network, Node, Service, Task};
use store_objects::{AddressRange, Subnet};

use crate::control::Control;
use crate::error::Result;
use crate::lookup::{Listed as _, Selection};

/// Returns `None` if the cluster manages no addresses of the network.
pub(crate) async fn of(control: &Control, network: &Network) -> Result<Option<Value>> {
    let Some(ipam) = network
        .ipam
        .as_ref()
        .filter(|ipam| !ipam.configs.is_empty())
    else {
        return Ok(None);
    };
    let held = held(control, &network.id).await?;
    let subnets = ipam.configs.iter();
    let subnets: Map<_, _> = subnets.filter_map(|config| subnet(config, &held)).collect();
    Ok(Some(json!({ "IPAM": { "Subnets": subnets } })))
}

/// Returns the addresses that tasks, nodes and services have on a network.
async fn held(control: &Control, network: &str) -> Result<BTreeSet<IpAddr>> {
    let tasks = Task::list(control, Selection::default()).await?;
    let nodes = Node::list(control, Selection::default()).await?;
    let services = Service::list(control, Selection::default()).await?;
    let of_tasks = tasks.iter().filter(|task| !has_ended(task));
    let attached = of_tasks
        .flat_map(|task| &task.networks)
        .chain(nodes.iter().flat_map(|node| &node.attachments))
        .filter(|attached| attached.network.iter().any(|it| it.id == network))
        .flat_map(|attached| &attached.addresses);
    let endpoints = services.iter().flat_map(|service| &service.endpoint);
    let virtual_ips = endpoints
        .flat_map(|endpoint| &endpoint.virtual_ips)
        .filter(|ip| ip.network_id == network)
        .map(|ip| &ip.addr);
    let all = attached.chain(virtual_ips);
    Ok(all
        .filter_map(|text| Some(Subnet::parse(text)?.address()))
        .collect())
}

/// Returns a subnet with its numbers. As in Docker, reserved addresses count as used, and the numbers saturate.
fn subnet(config: &IpamConfig, held: &BTreeSet<IpAddr>) -> Option<(String, Value)> {
    let range = AddressRange::of(config)?;
    let whole = AddressRange::of(&IpamConfig {
        range: String::new(),
        ..config.clone()
    })?;
    let subnet = range.subnet();
    let width = if subnet.address().is_ipv4() { 32 } else { 128 };
    let size = 1_u128
        .checked_shl(width - subnet.prefix_bits())
        .unwrap_or(u128::MAX);
    let used = |range: &AddressRange| held.iter().filter(|it| range.contains(**it)).count() as u128;
    let number = |count: u128| u64::try_from(count).unwrap_or(u64::MAX);
    let status = json!({
        "IPsInUse": number(size - whole.size() + used(&whole)),
        "DynamicIPsAvailable": number(range.size() - used(&range)),
    });
    Some((subnet.to_string(), status))
}
