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

#[doc(hidden)]
pub mod internal;

pub use equivalence::{is_same_endpoint, is_same_task};
#[doc(inline)]
pub use internal::network_spec::network_obstacle;
#[doc(inline)]
pub use internal::node_networks::fill_in_networks;
pub use outdated::{SpecCheck, is_current, predates_limit};
pub use replace_spec::update_spec_at;
pub use rollback::{may_roll_back, rollback_obstacle};
