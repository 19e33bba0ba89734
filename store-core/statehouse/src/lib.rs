//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # Modules and features
//!
//! This crate only re-exports other crates, each of which you can also take alone. Their docs use the original crate names: read
//! `store_core::Table` as `statehouse::store::Table`. `cargo doc -p statehouse --open` in your project shows the reference.
//!
//! | module | crate | feature | contents |
//! |---|---|---|---|
//! | [`prelude`] | | | the names that most programs need |
//! | [`store`] | [`store-core`] | | tables, transactions, queries, watches, backups |
//! | `proposer` | [`proposer`] and `proposer-journal` | | the logs `Loopback` and [`Journal`], and the trait for a log of your own |
//! | [`service`] | [`store-service`] | `service` | commands, reconcilers, leader-only tasks, expiry |
//! | [`inspect`] | [`store-inspect`] | `inspect` | commands and queries over HTTP, the live page, probes, Prometheus metrics; includes [`service`] |
//! | [`client`] | [`store-client`] | `client` | commands, mirrors and pages from another process |
//! | [`postgres`] | [`proposer-postgres`] | `postgres` | the log in PostgreSQL, for instances without disks or a quorum |
//! | [`raft`] | [`proposer-raft`] | `raft` | the replicated log |
//! | [`cli`] | [`store-cli`] | `cli` | the settings that start a store, and subcommands such as `init`, `check` and `status` |
//!
//! The features `chrono`, `time`, `jiff`, `ipnet` and `uuid` allow the types of those crates as keys. `encryption` adds encryption at rest
//! to the journal; `postgres` and `raft` include it. The derives refer to this crate as `statehouse`, so do not rename the dependency.
//!
//! [`store-core`]: store_core
//! [`store-service`]: crate::service
//! [`store-inspect`]: crate::inspect
//! [`proposer-postgres`]: crate::postgres
//! [`proposer-raft`]: crate::raft
//! [`store-cli`]: crate::cli
//! [`store-client`]: crate::client
// The table links to the modules of all features.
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
