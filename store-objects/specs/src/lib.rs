//! [`SpecCheck`]: SpecCheck
//! [`fill_in_networks`]: fill_in_networks
//! [`is_current`]: is_current
//! [`is_same_endpoint`]: is_same_endpoint
//! [`is_same_task`]: is_same_task
//! [`may_roll_back`]: may_roll_back
//! [`network_obstacle`]: network_obstacle
//! [`rollback_obstacle`]: rollback_obstacle
//! [`update_spec_at`]: update_spec_at
//!
#![doc = include_str!("../README.md")]

mod equivalence;

mod outdated;

mod replace_spec;

mod rollback;

// The control loops of `orchestrator` use the details of the hidden modules.
#[doc(hidden)]
pub mod network_spec;

#[doc(hidden)]
pub mod node_networks;

#[doc(hidden)]
pub mod release;

#[doc(hidden)]
pub mod slot_key;

#[doc(hidden)]
pub mod task_times;

#[doc(hidden)]
pub use equivalence::constraints;
pub use equivalence::{is_same_endpoint, is_same_task};
#[doc(inline)]
pub use network_spec::network_obstacle;
#[doc(inline)]
pub use node_networks::fill_in_networks;
pub use outdated::{SpecCheck, is_current, predates_limit};
#[doc(hidden)]
pub use replace_spec::has_same_previous_release;
pub use replace_spec::update_spec_at;
pub use rollback::{may_roll_back, rollback_obstacle};
