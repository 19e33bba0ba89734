//! Counts the addresses of a network that are in use.

use store_objects::pairing::is_manager_process;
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
        return Ok(Some(why_not_allocated(network)));
    };
    if ipam.configs.is_empty() {
        return Ok(None);
    }
    let ranges = ipam.configs.iter().filter_map(AddressRange::of);
    let size: u128 = ranges
        .filter(|range| range.subnet().address().is_ipv4())
        .map(|range| range.size())
        .sum();
    let all = Selection::default();
    let tasks = Task::list(client, &all)
        .await?
        .iter()
        .filter(|task| {
            task::state(task) <= TaskState::Running && is_attached(network, &task.networks)
        })
        .count();
    let all_nodes = Node::list(client, &all).await?;
    let attached = |node: &&Node| is_attached(network, &node.attachments);
    let nodes = all_nodes.iter().filter(attached).count();
    let endpoints = Service::list(client, &all)
        .await?
        .into_iter()
        .filter_map(|service| service.endpoint);
    let services = endpoints
        .flat_map(|endpoint| endpoint.virtual_ips)
        .filter(|ip| ip.network_id == network.id)
        .count();
    let used = tasks + services + nodes;
    let remarks = remarks(network, &all_nodes, used as u128 >= size);
    Ok(Some(format!(
        "{used} of {size} used (tasks: {tasks}, services: {services}, nodes: {nodes}){remarks}"
    )))
}

/// The server refuses a new network that can never be allocated. So a network waits only for the pool or for a VXLAN ID.
fn why_not_allocated(network: &Network) -> String {
    let wanted = network.spec.iter().flat_map(|spec| &spec.ipam);
    let configs = wanted.flat_map(|ipam| &ipam.configs);
    let mut subnets = configs.filter_map(|config| Subnet::parse(&config.subnet));
    let cause = if subnets.any(|subnet| subnet.address().is_ipv4()) {
        "its VXLAN ID is taken: create it again with another one"
    } else {
        "the cluster's pool is full: remove a network, or create this one again with --subnet"
    };
    format!("not allocated; the tasks that need this network say why. Most likely {cause}")
}

fn is_attached(network: &Network, attachments: &[NetworkAttachment]) -> bool {
    let mut networks = attachments
        .iter()
        .flat_map(|attachment| &attachment.network);
    networks.any(|other| other.id == network.id)
}

/// Says which nodes hold addresses although they are down, and which wait for an address on a full ingress network.
fn remarks(network: &Network, nodes: &[Node], is_full: bool) -> String {
    let count = |state: State, has_address: bool| {
        let matches = |node: &&Node| {
            node.status.iter().any(|status| status.state() == state)
                && is_attached(network, &node.attachments) == has_address
                && !is_manager_process(node)
        };
        nodes.iter().filter(matches).count()
    };
    let (down, waiting) = (count(State::Down, true), count(State::Ready, false));
    let is_ingress = network.spec.as_ref().is_some_and(|spec| spec.ingress);
    let down = (down > 0)
        .then(|| format!("; nodes that are down: {down}, whose addresses `node rm` gives back"));
    let waiting = (is_ingress && is_full && waiting > 0).then(|| {
        format!("; nodes that wait for an address and answer on no published port: {waiting}, so create it again with a larger --subnet")
    });
    down.into_iter().chain(waiting).collect()
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{NetworkSpec, NodeStatus};

    use super::*;

    #[test]
    fn the_remarks_name_nodes_that_are_down_or_wait() {
        let ingress = Network {
            spec: Some(NetworkSpec {
                ingress: true,
                ..NetworkSpec::default()
            }),
            ..Network::default()
        };
        let attachment = NetworkAttachment {
            network: Some(ingress.clone().into()),
            ..NetworkAttachment::default()
        };
        let node = |state: State, attachments| Node {
            status: Some(NodeStatus {
                state: state.into(),
                ..NodeStatus::default()
            }),
            attachments: vec![attachment.clone(); attachments],
            ..Node::default()
        };
        let healthy = [node(State::Ready, 1), node(State::Down, 0)];
        assert_eq!(remarks(&ingress, &healthy, true), "");
        let nodes = [node(State::Down, 1), node(State::Ready, 0)];
        let down = "; nodes that are down: 1, whose addresses `node rm` gives back";
        assert_eq!(remarks(&ingress, &nodes, false), down);
        assert!(remarks(&ingress, &nodes, true).contains("no published port: 1"));
    }
}
