//! [derive]: derive@store::Object
//! [stream]: crate::inspect#streams
//! [Watching]: store::guides::watching
//! [Changing a table]: store::guides::changing_a_table
//! [Operating a service]: crate::operating
//! [Running in Kubernetes]: crate::kubernetes
//! [Three members]: raft::three_members
//! [A job queue]: raft::job_queue
//!
#![doc = include_str!("../README.md")]
// The tutorial links to the modules of all features.
#![cfg_attr(
    not(all(feature = "cli", feature = "inspect", feature = "raft")),
    allow(rustdoc::broken_intra_doc_links)
)]

pub mod prelude;

#[doc = include_str!("../guides/operating.md")]
pub mod operating {}

#[doc = include_str!("../guides/kubernetes.md")]
pub mod kubernetes {}

/// Tables, transactions, queries, snapshots, watches and backups: the crate `store-core`.
pub mod store {
    pub use store_core::*;
    // They replace the derives of `store-core`, whose code needs that crate as a dependency.
    pub use store_derive::{StatehouseKey as Key, StatehouseObject as Object};
}

#[doc(no_inline)]
pub use prelude::*;
/// The logs in memory and on disk, and the trait for a log of your own.
#[doc(inline)]
pub use proposer;
/// The replicated log. Needs the feature `raft`.
#[cfg(feature = "raft")]
#[doc(inline)]
pub use proposer_raft as raft;
/// Subcommands for stored data and for a running service. Needs the feature `cli`.
#[cfg(feature = "cli")]
#[doc(inline)]
pub use store_cli as cli;
/// Queries over HTTP, a live page, probes and metrics. Needs the feature `inspect`.
#[cfg(feature = "inspect")]
#[doc(inline)]
pub use store_inspect as inspect;
/// Commands, reconcilers, leader-only tasks and expiry. Needs the feature `service`.
#[cfg(feature = "service")]
#[doc(inline)]
pub use store_service as service;
