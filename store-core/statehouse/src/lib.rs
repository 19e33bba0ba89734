//! [derive]: derive@store::Object
//! [stream]: crate::inspect#streams
//! [Watching]: store::guides::watching
//! [Changing a table]: store::guides::changing_a_table
//! [Operating a service]: crate::operating
//! [Agents]: crate::agents
//! [Running in Kubernetes]: crate::kubernetes
//! [Running on PostgreSQL]: crate::on_postgres
//! [members]: crate::operating#three-members
//! [`StoreSettings`]: cli::StoreSettings
//! [Three members]: raft::three_members
//! [A job queue]: raft::job_queue
//! [The example `jobs`]: crate#in-the-repository
//! [Large objects]: store::guides::large_objects
//! [Memory]: store::guides::memory
//! [`mirror.js`]: crate#in-the-repository
//! [`store-core`]: store_core
//! [`proposer`]: crate::proposer
//! [`store-service`]: crate::service
//! [`store-inspect`]: crate::inspect
//! [`proposer-postgres`]: crate::postgres
//! [`proposer-raft`]: crate::raft
//! [`store-cli`]: crate::cli
//! [An operator]: crate#in-the-repository
//! [`Feed::map`]: inspect::Feed::map
//! [`HttpError::new`]: inspect::HttpError::new
//! [`Journal`]: Journal
//! [`Reconciler::watches`]: Reconciler::watches
//! [`Reconciler`]: Reconciler
//! [`Store::follow`]: Store::follow
//! [`TestCluster`]: raft::testing::TestCluster
//! [`cli`]: cli
//! [`client`]: client
//! [`store-client`]: crate::client
//! [`inspect`]: inspect
//! [`postgres`]: postgres
//! [`prelude`]: prelude
//! [`raft`]: raft
//! [`service`]: service
//! [`store`]: store
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/ARCHITECTURE.md`
//! - `docs/benchmarks.md`
//! - `docs/health.md`
//! - `docs/limits.md`
//! - `docs/metrics.md`
//! - `store-core/inspect/page/mirror.js`
//! - `store-core/service/guides/operator.md`
//! - `store-core/statehouse/examples/fleet/main.rs`
//! - `store-core/statehouse/examples/fleet_agent.rs`
//! - `store-core/statehouse/examples/jobs/main.rs`
// The tutorial links to the modules of all features.
#![cfg_attr(
    not(all(
        feature = "cli",
        feature = "client",
        feature = "inspect",
        feature = "postgres",
        feature = "raft"
    )),
    allow(rustdoc::broken_intra_doc_links)
)]

pub mod prelude;

/// [tutorial]: crate
/// [Running in Kubernetes]: crate::kubernetes
/// [Running on PostgreSQL]: crate::on_postgres
/// [repair]: crate::postgres#the-repair-after-a-failover
/// [Benchmarks]: crate#in-the-repository
/// [settings and subcommands]: crate::cli
/// [epoch]: crate#in-the-repository
/// [limits]: crate#in-the-repository
/// [rule]: crate::store::guides::memory#choosing-a-quota
/// [metric]: crate#in-the-repository
/// [problems]: crate#in-the-repository
/// [counters]: crate::store::guides::from_sql#numbers-that-must-never-repeat
/// [Unreadable objects]: crate::store::guides::unreadable_objects
/// [Changing a table]: crate::store::guides::changing_a_table
///
#[doc = include_str!("../guides/operating.md")]
pub mod operating {}

/// [Operating a service]: crate::operating
/// [backups]: crate::operating#backups
/// [replacing]: crate::operating#replacing-a-member
/// [rotating]: crate::operating#rotating-certificates
/// [rule for forcing]: crate::operating#forcing-a-new-cluster
/// [Running on PostgreSQL]: crate::on_postgres
/// [Choosing a quota]: crate::store::guides::memory#choosing-a-quota
/// [restoring]: crate::operating#restoring
/// [settings and subcommands]: crate::cli
/// [Changing a table]: crate::store::guides::changing_a_table
///
#[doc = include_str!("../guides/kubernetes.md")]
pub mod kubernetes {}

/// [Running in Kubernetes]: crate::kubernetes
/// [ports]: crate::kubernetes#ports
/// [hourly job]: crate::kubernetes#backups
/// [restore]: crate::operating#restoring
/// [alerts]: crate::kubernetes#alerts
/// [reference]: crate::postgres
/// [repair]: crate::postgres#the-repair-after-a-failover
/// [URL]: crate::postgres#the-url
/// [changes a table]: crate::postgres#releases
///
#[doc = include_str!("../guides/postgres.md")]
pub mod on_postgres {}

/// [tutorial]: crate
/// [`fleet`]: crate#in-the-repository
/// [`fleet_agent`]: crate#in-the-repository
/// [client]: crate::client
/// [Changing a table]: crate::store::guides::changing_a_table
/// [Commands]: crate::inspect#commands
/// [Errors]: crate::inspect#errors
/// [Streams]: crate::inspect#streams
///
#[doc = include_str!("../guides/agents.md")]
pub mod agents {}

/// Tables, transactions, queries, snapshots, watches and backups: the crate `store-core`.
pub mod store {
    pub use store_core::*;
    // They replace the derives of `store-core`, whose code needs that crate as a dependency.
    pub use store_derive::{StatehouseKey as Key, StatehouseObject as Object};
}

#[doc(no_inline)]
pub use prelude::*;

/// The logs in memory and on disk, and the trait for a log of your own: the crates `proposer` and `proposer-journal`.
pub mod proposer {
    pub use ::proposer::*;
    #[cfg(unix)]
    pub use proposer_journal::{Journal, JournalOptions, JournalStats};
}

// Rustdoc appends each crate's page, which begins with definitions of links. They need an empty line before them.
/// The log in PostgreSQL. Needs the feature `postgres`.
///
#[cfg(feature = "postgres")]
#[doc(inline)]
pub use proposer_postgres as postgres;
/// The replicated log. Needs the feature `raft`.
///
#[cfg(feature = "raft")]
#[doc(inline)]
pub use proposer_raft as raft;
/// The settings that start a store, and subcommands for stored data and for a running service. Needs the feature `cli`.
///
#[cfg(feature = "cli")]
#[doc(inline)]
pub use store_cli as cli;
/// Commands, mirrors and pages from another process. Needs the feature `client`.
///
#[cfg(feature = "client")]
#[doc(inline)]
pub use store_client as client;
/// Queries over HTTP, a live page, probes and metrics. Needs the feature `inspect`.
///
#[cfg(feature = "inspect")]
#[doc(inline)]
pub use store_inspect as inspect;
/// Commands, reconcilers, leader-only tasks and expiry. Needs the feature `service`.
///
/// [An operator]: crate#in-the-repository
///
#[cfg(feature = "service")]
#[doc(inline)]
pub use store_service as service;
