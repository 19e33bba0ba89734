//! Counts the addresses of a network that are in use.

use store_objects::wire::node_status::State;
use store_objects::wire::{Network, NetworkAttachment, Node, Service, Task, TaskState};
use store_objects::{AddressRange, Subnet};

use crate::connect::Client;
use crate::error::Error;
use crate::kind::Kind as _;
use crate::selection::Selection;
use crate::task;

/// Says how many IPv4 addresses are used, and by what. `None` if the nodes manage the addresses.
pub(super) async fn of(client: &mut Client, network: &Network) -> Result<Option<String>, Error> {
    let Some(ipam) = &network.ipam else {
        return Ok(Some(why_not_allocated(network).to_owned()));
    };
    if ipam.configs.is_empty() {
        return Ok(None);
    }
    let ranges = ipam.configs.iter().filter_map(AddressRange::of);
    let size: u128 = ranges
        .filter(|range| range.subnet().address().is_ipv4())
        .map(|range| range.size())
        .sum();
    let is_attached = |all: &[NetworkAttachment]| {
        all.iter()
            .flat_map(|attachment| &attachment.network)
            .any(|other| other.id == network.id)
    };
    let all = Selection::default();
    let tasks = Task::list(client, &all)
        .await?
        .iter()
        .filter(|task| task::state(task) <= TaskState::Running && is_attached(&task.networks))
        .count();
    let mut nodes = Node::list(client, &all).await?;
    nodes.retain(|node| is_attached(&node.attachments));
    let is_down = |node: &&Node| node.status.iter().any(|it| it.state() == State::Down);
    let lost = match nodes.iter().filter(is_down).count() {
        0 => String::new(),
        down => format!("; nodes that are down: {down}, whose addresses `node rm` gives back"),
    };
    let nodes = nodes.len();
    let endpoints = Service::list(client, &all)
        .await?
        .into_iter()
        .filter_map(|service| service.endpoint);
    let services = endpoints
        .flat_map(|endpoint| endpoint.virtual_ips)
        .filter(|ip| ip.network_id == network.id)
        .count();
    Ok(Some(format!(
        "{} of {size} used (tasks: {tasks}, services: {services}, nodes: {nodes}){lost}",
        tasks + services + nodes
    )))
}

/// The server refuses a network that can never be allocated. So only the pool or a VXLAN ID can keep it waiting.
fn why_not_allocated(network: &Network) -> &'static str {
    let wanted = network.spec.iter().flat_map(|spec| &spec.ipam);
    let configs = wanted.flat_map(|ipam| &ipam.configs);
    let mut subnets = configs.filter_map(|config| Subnet::parse(&config.subnet));
    if subnets.any(|subnet| subnet.address().is_ipv4()) {
        "not allocated; if that lasts, its VXLAN ID is taken: create it again with another one"
    } else {
        "not allocated; if that lasts, the cluster's pool is full or its VXLAN ID is taken: remove a network, or create this one again \
         with --subnet"
    }
}
