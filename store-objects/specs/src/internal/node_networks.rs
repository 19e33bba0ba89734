//! The networks in the attachments of a stored node.
//!
//! A node has an attachment for each network of its tasks, and each attachment has a copy of its network. The log and the node's session
//! carry the whole node at each change. So beyond a few kilobytes, a stored attachment has only the ID of its network.
//!
//! The attachments themselves must stay in the node. An engine forgets each address that a message of its session lacks, and a leader of
//! release 0.2.2 would give that address away. Both read only the ID and the address, except for the ingress network.

use std::collections::HashMap;

use store_core::{Encoding, Read as _, Snapshot};
use store_objects::wire::{Network, NetworkAttachment, Node, Shared};
use store_objects::{Id, Orchestration, network};

/// Maximum size of the whole networks in a stored node, apart from the ingress network, in bytes. That is room for about 20 networks.
const WHOLE_BYTES_MAX: usize = 4 << 10;

/// Replaces the networks that exceed a few kilobytes by their IDs.
pub fn abbreviate(attachments: &mut [NetworkAttachment]) {
    let mut bytes = 0;
    for network in networks(attachments) {
        if is_abbreviated(network) || network::is_ingress(network) {
            continue;
        }
        bytes += Encoding::encoded_len(&**network);
        if bytes > WHOLE_BYTES_MAX {
            *network = Shared::new(Network {
                id: network.id.clone(),
                ..Network::default()
            });
        }
    }
}

/// Gives the attachments of nodes their whole networks. A stored node with many networks has only the IDs of most of them.
///
/// A network that was deleted keeps only its ID.
pub fn fill_in_networks<'a>(
    view: &Snapshot<Orchestration>,
    nodes: impl IntoIterator<Item = &'a mut Node>,
) {
    let mut copies = HashMap::new();
    for node in nodes {
        for network in networks(&mut node.attachments).filter(|network| is_abbreviated(network)) {
            if let Some(whole) = view.get::<Network>(Id::new(&network.id)) {
                let copy = copies.entry(&whole.id);
                network.clone_from(copy.or_insert_with(|| Shared::new(Network::clone(whole))));
            }
        }
    }
}

fn networks(attachments: &mut [NetworkAttachment]) -> impl Iterator<Item = &mut Shared<Network>> {
    attachments
        .iter_mut()
        .filter_map(|attachment| attachment.network.as_mut())
}

/// Whether a network has only its ID. Only allocated networks have attachments, so a whole copy has a driver.
#[must_use]
pub const fn is_abbreviated(network: &Network) -> bool {
    network.driver_state.is_none()
}
