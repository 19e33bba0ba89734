//! Counts the addresses that are in use on a network, so that clients need not list all tasks, nodes and services.

use std::collections::BTreeSet;
use std::net::IpAddr;

use controlapi_rules::Steps;
use store_core::{Query, Read as _, Snapshot};
use store_objects::wire::{IpamConfig, Network, NetworkAttachment, Node, Service, Task};
use store_objects::{AddressRange, Id, Orchestration, Subnet, network, service, task};

/// Returns the value of [`ADDRESSES_HEADER`](controlapi_rpc::statehouse::ADDRESSES_HEADER). It is wrong if the steps run out.
pub(super) fn counts(view: &Snapshot<Orchestration>, network: &Network, steps: &Steps) -> String {
    let held = held(view, network, steps);
    let count = |config: &IpamConfig| {
        let range = AddressRange::of(config).filter(|_| steps.spend(held.len()));
        range.map_or(0, |range| {
            held.iter().filter(|it| range.contains(**it)).count()
        })
    };
    let configs = network.ipam.iter().flat_map(|ipam| &ipam.configs);
    let counts = configs.map(|config| {
        let whole = IpamConfig {
            range: String::new(),
            ..config.clone()
        };
        format!("{}/{}", count(&whole), count(config))
    });
    counts.collect::<Vec<_>>().join(",")
}

/// Returns the addresses that tasks, nodes and services have on a network.
fn held(view: &Snapshot<Orchestration>, network: &Network, steps: &Steps) -> BTreeSet<IpAddr> {
    let id = Id::<Network>::new(&network.id);
    // The index has only the networks in a task's own spec. It lacks the ingress network, and the deprecated list of a service.
    let queries: Vec<_> = if network::is_ingress(network) {
        vec![Query::<Task>::all()]
    } else {
        let services = view
            .find(service::BY_NETWORK.eq(id))
            .take_while(|_| steps.spend(1));
        let of_services = services.map(|it| task::BY_SERVICE.eq(Id::new(&it.id)));
        of_services.chain([task::BY_NETWORK.eq(id)]).collect()
    };
    let tasks = queries.into_iter().flat_map(|query| view.find(query));
    let tasks = tasks
        .take_while(|_| steps.spend(1))
        .filter(|task| !task::has_ended(task));
    let nodes = view
        .find(Query::<Node>::all())
        .take_while(|_| steps.spend(1));
    let is_here =
        |attached: &&NetworkAttachment| attached.network.iter().any(|it| it.id == network.id);
    let attached = tasks
        .flat_map(|task| &task.networks)
        .chain(nodes.flat_map(|node| &node.attachments))
        .filter(is_here)
        .flat_map(|attached| &attached.addresses);
    let services = view
        .find(Query::<Service>::all())
        .take_while(|_| steps.spend(1));
    let virtual_ips = services
        .flat_map(|service| &service.endpoint)
        .flat_map(|endpoint| &endpoint.virtual_ips)
        .filter(|ip| ip.network_id == network.id)
        .map(|ip| &ip.addr);
    let all = attached.chain(virtual_ips);
    all.filter_map(|text| Some(Subnet::parse(text)?.address()))
        .collect()
}

#[cfg(test)]
mod tests {
    use proposer::Loopback;
    use store_core::Store;
    use store_objects::wire::{IpamOptions, NetworkAttachmentConfig, Shared, TaskSpec};

    use super::*;

    /// Regression: each inspection of a network listed all tasks of the cluster.
    #[test]
    fn the_tasks_of_other_networks_cost_nothing() {
        let config = IpamConfig {
            subnet: "10.5.0.0/24".to_owned(),
            range: "10.5.0.16/28".to_owned(),
            ..IpamConfig::default()
        };
        let network = |id: &str| Network {
            id: id.to_owned(),
            ipam: Some(IpamOptions {
                configs: vec![config.clone()],
                ..IpamOptions::default()
            }),
            ..Network::default()
        };
        let task = |number: u8| {
            let on = if [2, 17].contains(&number) {
                "back"
            } else {
                "front"
            };
            let spec = TaskSpec {
                networks: vec![NetworkAttachmentConfig {
                    target: on.to_owned(),
                    ..NetworkAttachmentConfig::default()
                }],
                ..TaskSpec::default()
            };
            Task {
                id: number.to_string(),
                spec: Some(Shared::new(spec)),
                networks: vec![NetworkAttachment {
                    network: Some(network(on).into()),
                    addresses: vec![format!("10.5.0.{number}/24")],
                    ..NetworkAttachment::default()
                }],
                ..Task::default()
            }
        };
        let store = Store::<Orchestration>::new(Loopback::new()).unwrap();
        let created = store.update(|tx| (2..100).try_for_each(|it| tx.create(task(it)).map(drop)));
        created.unwrap();
        let steps = Steps::limited(10);
        assert_eq!(counts(&store.view(), &network("back"), &steps), "2/1");
        assert!(!steps.ran_out());
    }
}
