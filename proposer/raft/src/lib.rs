#![doc = include_str!("../README.md")]

#[doc = include_str!("../guides/three_members.md")]
pub mod three_members {}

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

#[cfg(test)]
mod cluster_tests;

#[cfg(test)]
mod simulation;

pub use base::cluster_id::{ClusterId, ParseClusterIdError};
pub use base::leadership::Leadership;
pub use base::options::RaftOptions;
pub use base::request::Request;
pub use member::MemberStatus;
pub use proposer::{AbortReason, Key, Payload, Peer, RestoreError, StartError, Term};
#[doc(inline)]
pub use proposer::{MemberId, RequestError};
pub use raft::Raft;
pub use raft::builder::RaftBuilder;
pub use shared::bursts::Burst;
pub use storage::Storage;
#[doc(hidden)]
pub use storage::stopped::replay_stopped;
pub use transport::certificates::Authority;
pub use transport::identity::Identity;
pub use transport::in_process::InProcess;
pub use transport::renewal::IdentityFiles;
#[doc(hidden)]
pub use transport::tcp::Connector;
pub use transport::tls::Tls;
pub use transport::{Connection, Transport, TransportFuture};
