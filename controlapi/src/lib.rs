//! [guide]: crate#in-the-repository
//! [`CLUSTER_NAME`]: CLUSTER_NAME
//! [`Code`]: Code
//! [`Control`]: Control
//! [`Manager`]: Manager
//! [`Refusal::code`]: Refusal::code
//! [`Refusal`]: Refusal
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `controlapi/guides/embedded.md`

mod refusal;

mod manager;

mod runtime;

mod public;

mod list;

mod write;

mod any_store;

mod control;

#[cfg(feature = "authority")]
mod authority;

#[cfg(any(test, not(feature = "authority")))]
mod no_authority;
#[cfg(not(feature = "authority"))]
use no_authority as authority;

mod cluster;

mod roles;

mod orphans;

mod revocations;

mod access;

mod removal;

mod handlers;

/// What the crates of `stated` share with the handlers. It is internal, and promises nothing.
#[doc(hidden)]
pub mod internal {
    pub use crate::access::keep_access;
    #[cfg(feature = "authority")]
    pub use crate::authority::uses_root_of;
    pub use crate::cluster::{MANAGERS, UNSEEN, cluster_object, new_key};
    pub use crate::control::require_state;
    pub use crate::handlers::configure;
    pub use crate::orphans::{orphan, write_while_room};
    pub use crate::public::{Public, object as public_object};
    pub use crate::refusal::TOO_LARGE;
    #[cfg(feature = "grpc")]
    pub use crate::refusal::status::{
        demoted_in, is_of_other_cluster, is_removal_of, is_without_leader, unreadable,
    };
    pub use crate::refusal::text::{TEXT_BYTES_MAX, shortened};
    pub use crate::removal::remove_node;
    pub use crate::revocations::{
        RECORD_PREFIX, forget as forget_records, has_records, is_revoked, list as list_records,
    };
    pub use crate::roles::{is_demoted, is_to_be_worker};
    pub use crate::runtime::{Runtime, Value, Work};
}

pub use cluster::CLUSTER_NAME;
pub use control::Control;
pub use controlapi_rules::Invalid;
pub use manager::{BoxFuture, Manager};
#[cfg(feature = "grpc")]
pub use refusal::status::DOMAIN;
pub use refusal::{Code, NodeRefusal, Refusal, RoleProblem, WatchEnded};
