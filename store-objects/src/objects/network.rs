//! Networks: tasks are attached to them.

use std::sync::Arc;

use store_core::plumbing::Indexes;
use store_core::{Index, Object, Read};

use super::{ById, Orchestration, extract};
use crate::wire::{IndexEntry, Network};
use crate::{Annotated as _, FoldedName, Id, Subnet};

/// The id.
pub const BY_ID: ById<Network> = ById::NEW;

/// The name in the spec; unique.
pub const BY_NAME: Index<Network, FoldedName> = Index::unique("name", extract::name);

/// Each custom index entry of the spec.
pub const BY_CUSTOM: Index<Network, IndexEntry> = Index::non_unique("custom", extract::custom);

/// `true` for a network that [`is_ingress`]. Other networks are not in the index.
pub const BY_INGRESS: Index<Network, bool> = Index::non_unique("ingress", |network, keys| {
    if is_ingress(network) {
        keys.push(&true);
    }
});

/// Each subnet, wanted or allocated. Leaves out subnets that cannot be parsed.
pub const BY_SUBNET: Index<Network, Subnet> = Index::non_unique("subnet", |network, keys| {
    let wanted = network.spec.iter().filter_map(|spec| spec.ipam.as_ref());
    let configs = wanted.chain(&network.ipam).flat_map(|ipam| &ipam.configs);
    for subnet in configs.filter_map(|config| Subnet::parse(&config.subnet)) {
        keys.push(&subnet);
    }
});

/// Name of the ingress network that a new cluster has.
pub const INGRESS_NAME: &str = "ingress";

/// The label of the ingress network in old clusters, before there was a field for it.
const INGRESS_LABEL: &str = "com.docker.swarm.internal";

/// Whether this is the ingress network, which carries ports published on every node.
#[must_use]
pub fn is_ingress(network: &Network) -> bool {
    let has_label = || {
        let annotations = network.annotations();
        annotations.is_some_and(|annotations| annotations.labels.contains_key(INGRESS_LABEL))
    };
    network.spec.as_ref().is_some_and(|spec| spec.ingress)
        || (network.name() == INGRESS_NAME && has_label())
}

/// Returns the ingress network.
pub fn ingress(state: &impl Read<Schema = Orchestration>) -> Option<&Arc<Network>> {
    state.find(BY_INGRESS.eq(&true)).next()
}

/// Returns a network that has or wants an address of a subnet. Ignores the network with the id `own`.
pub fn overlapping<'a>(
    state: &'a impl Read<Schema = Orchestration>,
    subnet: &Subnet,
    own: &str,
) -> Option<&'a Arc<Network>> {
    let inside = state.find(BY_SUBNET.prefix(subnet));
    inside
        .chain(state.find_longest_prefix(&BY_SUBNET, subnet))
        .find(|network| network.id != own)
}

impl Object for Network {
    type Key = Id<Self>;

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME)
            .add(BY_CUSTOM)
            .add(BY_INGRESS)
            .add(BY_SUBNET);
    }

    stored_as_message!();
}

encoded_as_message!(Network);
