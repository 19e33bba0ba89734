//! Counts the addresses of a network that are in use.

use store_objects::AddressRange;
use store_objects::wire::{Network, NetworkAttachment, Node, Service, Task, TaskState};

use crate::connect::Client;
use crate::error::Error;
use crate::kind::Kind as _;
use crate::selection::Selection;
use crate::task;

/// Says how many IPv4 addresses are used, and by what. `None` if the nodes manage the addresses.
pub(super) async fn of(client: &mut Client, network: &Network) -> Result<Option<String>, Error> {
    let Some(ipam) = &network.ipam else {
        return Ok(Some(
            "not allocated; the tasks that need this network say why".to_owned(),
        ));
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
    let nodes = Node::list(client, &all)
        .await?
        .iter()
        .filter(|node| is_attached(&node.attachments))
        .count();
    let endpoints = Service::list(client, &all)
        .await?
        .into_iter()
        .filter_map(|service| service.endpoint);
    let services = endpoints
        .flat_map(|endpoint| endpoint.virtual_ips)
        .filter(|ip| ip.network_id == network.id)
        .count();
    Ok(Some(format!(
        "{} of {size} used (tasks: {tasks}, services: {services}, nodes: {nodes})",
        tasks + services + nodes
    )))
}
