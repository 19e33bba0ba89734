//! What the sessions of engines must know about the forwarder of gossip (`server/gossip.rs`).

use std::time::Duration;

use store_objects::wire::NodeDescription;

/// Time for all managers to open or close the port before a new engine needs it.
pub const HEAD_START: Duration = Duration::from_millis(500);

/// Whether a node can run overlay networks.
pub fn takes_part(description: &NodeDescription) -> bool {
    description
        .engine
        .iter()
        .flat_map(|engine| &engine.plugins)
        .any(|plugin| plugin.name == "overlay")
}
