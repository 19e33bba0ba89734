//! The details that the control loops of `orchestrator` need. They may change in any release.

pub mod namesakes;
pub mod network_spec;
pub mod node_networks;
pub mod release;
pub mod restore;
pub mod slot_key;
pub mod task_times;

pub use crate::equivalence::constraints;
pub use crate::replace_spec::has_same_previous_release;
