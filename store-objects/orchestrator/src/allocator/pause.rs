//! Limits how often the networks of a node are stored.
//!
//! The log and the node's session carry the whole node at each change. So if a node has many networks, a [`Pause`] follows each write.
//! The pause grows with the node, so the bytes per second do not.

use std::time::{Duration, SystemTime};

use store_objects::wire::NetworkAttachment;
use store_specs::internal::node_networks::is_abbreviated;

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
