//! The invariants of the allocator: one owner, and nothing leaks.

use std::collections::{BTreeMap, BTreeSet};

use store_core::{Query, Read as _};
use store_objects::wire::{Endpoint, NetworkAttachment, Node, Service, Task, TaskState};
use store_objects::{Id, task};

use crate::support::*;

/// No address or port has two owners.
pub(crate) fn check_one_owner(cluster: &Cluster) {
    let view = cluster.view();
    let mut owners = BTreeMap::new();
    let mut own = |owner: &String, things: Vec<String>| {
        for thing in things {
            assert_eq!(
                owners.entry(thing.clone()).or_insert_with(|| owner.clone()),
                owner,
                "both have {thing}"
            );
        }
    };
    let addresses = |all: &[NetworkAttachment]| {
        all.iter()
            .flat_map(|attached| attached.addresses.clone())
            .collect()
    };
    let numbers = |endpoint: &Endpoint| {
        let ports = endpoint
            .ports
            .iter()
            .map(|port| port.published_port.to_string());
        ports
            .chain(endpoint.virtual_ips.iter().map(|ip| ip.addr.clone()))
            .collect()
    };
    for node in view.find(Query::<Node>::all()) {
        own(&node.id, addresses(&node.attachments));
    }
    for service in view.find(Query::<Service>::all()) {
        own(
            &service.id,
            service.endpoint.as_ref().map_or_default(numbers),
        );
    }
    for task in view
        .find(Query::<Task>::all())
        .filter(|task| !task::has_ended(task))
    {
        own(&task.id, addresses(&task.networks));
        let served = task
            .endpoint
            .as_deref()
            .filter(|_| desired(task) <= TaskState::Complete);
        own(&task.service_id, served.map_or_default(numbers));
    }
}

/// At rest, each node is attached to exactly the networks that it needs, and new tasks can take every other address.
pub(crate) fn check_nothing_leaks(cluster: &mut Cluster, network: &str, size: usize) {
    let view = cluster.view();
    let ids = |all: &[NetworkAttachment]| {
        all.iter()
            .map(|attached| attached.network.as_ref().unwrap().id.clone())
            .collect::<BTreeSet<_>>()
    };
    for node in view.find(Query::<Node>::all()) {
        let tasks = view
            .find(task::BY_NODE.eq(Id::new(&node.id)))
            .filter(|task| !task::has_ended(task));
        let needed = tasks
            .flat_map(|task| ids(&task.networks))
            .chain(["ingress".to_owned()]);
        assert_eq!(ids(&node.attachments), needed.collect(), "{}", node.id);
    }
    cluster.create(with_spec(
        replicated("filler", size as u64),
        set_networks(&[network]),
    ));
    cluster.settle();
    check_one_owner(cluster);
    let view = cluster.view();
    let live = || {
        view.find(Query::<Task>::all())
            .filter(|task| !task::has_ended(task))
    };
    let endpoints = view
        .find(Query::<Service>::all())
        .filter_map(|service| service.endpoint.as_ref());
    let endpoints = endpoints.chain(live().filter_map(|task| task.endpoint.as_deref()));
    let virtual_ips: BTreeSet<_> = endpoints
        .flat_map(|endpoint| &endpoint.virtual_ips)
        .filter(|ip| ip.network_id == network)
        .map(|ip| &ip.addr)
        .collect();
    let tasks = live()
        .filter(|task| ids(&task.networks).contains(network))
        .count();
    assert_eq!(tasks + virtual_ips.len() + view.len::<Node>(), size);
    cluster.delete::<Service>("filler");
    cluster.obey();
}
