//! What it costs to store the networks of a node.
//!
//! A node has an attachment for each network of its tasks, and each attachment has a copy of its network. The log and the node's session
//! carry the whole node at each change. So beyond a few kilobytes, a stored attachment has only the ID of its network, and a [`Pause`]
//! follows each write. The pause grows with the node, so the bytes per second do not.
//!
//! The attachments themselves must stay in the node. An engine forgets each address that a message of its session lacks, and a leader of
//! release 0.2.2 would give that address away. Both read only the ID and the address, except for the ingress network.

use std::collections::HashMap;
use std::time::{Duration, SystemTime};

use store_core::{Object, Read as _};
use store_objects::wire::{Network, NetworkAttachment, Node, Shared};
use store_objects::{Id, network};

use crate::control_loop::View;

/// Maximum size of the whole networks in a stored node, apart from the ingress network, in bytes. That is room for about 20 networks.
const WHOLE_BYTES_MAX: usize = 4 << 10;

/// Length of a [`Pause`] for each abbreviated network. Such a network takes about 50 bytes, so a node writes about 25 kB per second.
const PAUSE_PER_NETWORK: Duration = Duration::from_millis(2);
/// An engine waits 30 seconds for its address before it rejects a task.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The time after a write of a node's attachments, in which further changes gather.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pause {
    start: SystemTime,
    pub(super) end: SystemTime,
}

impl Pause {
    /// Returns the pause after these attachments were written. It is empty for a node with few networks.
    pub(super) fn after(attachments: &[NetworkAttachment], now: SystemTime) -> Self {
        let networks = attachments.iter().flat_map(|it| &it.network);
        let abbreviated = networks.filter(|network| is_abbreviated(network));
        let length: Duration = abbreviated.map(|_| PAUSE_PER_NETWORK).sum();
        Self {
            start: now,
            end: now + length.min(PAUSE_MAX),
        }
    }

    /// A clock that is set back ends the pause.
    pub(super) fn lasts(self, now: SystemTime) -> bool {
        (self.start..self.end).contains(&now)
    }
}

/// Replaces the networks that exceed [`WHOLE_BYTES_MAX`] by their IDs.
pub(super) fn abbreviate(attachments: &mut [NetworkAttachment]) {
    let mut bytes = 0;
    for network in networks(attachments) {
        if is_abbreviated(network) || network::is_ingress(network) {
            continue;
        }
        bytes += Object::encoded_len(&**network);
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
pub fn fill_in_networks<'a>(view: &View, nodes: impl IntoIterator<Item = &'a mut Node>) {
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

/// Only allocated networks have attachments, so a whole copy has a driver.
const fn is_abbreviated(network: &Network) -> bool {
    network.driver_state.is_none()
}
