//! [Three members, your own tables]: crate::three_members
//! [A job queue]: crate::job_queue
//! [Recovery]: crate#in-the-repository
//! [Operating a service]: crate#in-the-repository
//! [leap]: crate#in-the-repository
//! [forcing]: RaftBuilder::force_new_cluster_from
//! [`Authority`]: Authority
//! [`InProcess`]: InProcess
//! [`Key`]: Key
//! [`MemberStatus::is_flush_overdue`]: MemberStatus::is_flush_overdue
//! [`Raft::add_member`]: Raft::add_member
//! [`Raft::add`]: Raft::add
//! [`Raft::builder`]: Raft::builder
//! [`Raft::burst`]: Raft::burst
//! [`Raft::catch_up`]: Raft::catch_up
//! [`Raft::cluster_id`]: Raft::cluster_id
//! [`Raft::demote`]: Raft::demote
//! [`Raft::leadership`]: Raft::leadership
//! [`Raft::leading_term`]: Raft::leading_term
//! [`Raft::look_for`]: Raft::look_for
//! [`Raft::members`]: Raft::members
//! [`Raft::outlive_removal`]: Raft::outlive_removal
//! [`Raft::promote`]: Raft::promote
//! [`Raft::remove_member`]: Raft::remove_member
//! [`Raft::replace_member`]: Raft::replace_member
//! [`Raft::set_key`]: Raft::set_key
//! [`RaftBuilder::key`]: RaftBuilder::key
//! [`RaftOptions::commit_timeout`]: RaftOptions::commit_timeout
//! [`RaftOptions::election_timeout`]: RaftOptions::election_timeout
//! [`RaftOptions::state_bytes_per_second`]: RaftOptions::state_bytes_per_second
//! [`Storage::open_encrypted`]: Storage::open_encrypted
//! [`Tls`]: Tls
//! [`Transport`]: Transport
//! [`backup`]: RaftBuilder::backup
//! [`bootstrap`]: RaftBuilder::bootstrap
//! [`dir`]: RaftBuilder::dir
//! [`listen`]: RaftBuilder::listen
//! [`members`]: RaftBuilder::members
//! [`open`]: RaftBuilder::open
//! [`take_over_from`]: RaftBuilder::take_over_from
//! [`testing::TestCluster`]: testing::TestCluster
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/formats.md`
//! - `docs/recovery.md`
//! - `store-core/statehouse/examples/three_members/main.rs`
//! - `store-core/guides/changing_a_table.md`
//! - `store-core/service/guides/operator.md`
//! - `store-core/statehouse/README.md`
//! - `store-core/statehouse/guides/operating.md`

/// [tutorial]: crate#in-the-repository
/// [The program]: crate#in-the-repository
/// [backup]: crate#in-the-repository
/// [Operating a service]: crate#in-the-repository
///
#[doc = include_str!("../guides/three_members.md")]
pub mod three_members {}

/// [Three members]: crate::three_members
/// [tutorial]: crate#in-the-repository
/// [An operator]: crate#in-the-repository
/// [Changing a table]: crate#in-the-repository
/// [Operating a service]: crate#in-the-repository
///
#[doc = include_str!("../guides/job_queue.md")]
pub mod job_queue {}

// The layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
mod base;

mod transport;

mod shared;

mod storage;

mod member;

mod raft;

pub mod testing;

/// What our other crates need. It may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::storage::stopped::replay_stopped;
    pub use crate::transport::tcp::Connector;
}

#[cfg(test)]
mod cluster_tests;

#[cfg(test)]
mod simulation;

pub use base::cluster_id::{ClusterId, ParseClusterIdError};
pub use base::leadership::Leadership;
pub use base::options::RaftOptions;
pub use base::request::Request;
pub use member::MemberStatus;
pub use proposer::{
    AbortReason, CompactionLimit, Key, Payload, Peer, RestoreError, StartError, Term,
};
#[doc(inline)]
pub use proposer::{MemberId, RequestError};
pub use raft::Raft;
pub use raft::builder::RaftBuilder;
pub use shared::bursts::Burst;
pub use storage::Storage;
pub use transport::certificates::Authority;
pub use transport::identity::Identity;
pub use transport::in_process::InProcess;
pub use transport::renewal::IdentityFiles;
pub use transport::tls::Tls;
pub use transport::{Connection, Transport, TransportFuture};
