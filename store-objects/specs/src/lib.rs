#![doc = include_str!("../README.md")]
//!
//! | to | see |
//! |---|---|
//! | find out whether a task still matches its service | [`is_current`], [`SpecCheck`] |
//! | give a service a new spec | [`update_spec_at`] |
//! | find out whether two specs mean the same | [`is_same_task`], [`is_same_endpoint`] |
//! | find out whether a service can roll back | [`rollback_obstacle`], [`may_roll_back`] |
//! | find out whether a network can ever be allocated | [`network_obstacle`] |
//! | read the networks of a node | [`fill_in_networks`] |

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
