#![doc = include_str!("../README.md")]

mod version;

mod proposal;

mod history;

mod quorum;

mod cluster;

mod membership;

mod proposer;

mod wrapped;

mod replica;

#[doc(hidden)]
pub mod erased;

mod stamp;

mod start_error;

mod tail;

mod calling_thread;

mod loopback;

// Three layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
mod disk;

mod journal;

mod raft_log;

/// The log of a cluster member, for `proposer-raft`.
#[doc(hidden)]
pub mod log {
    pub use crate::raft_log::*;
}

mod random;

mod faulty;

mod sync;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use cluster::{Cluster, ClusterFuture, ClusterStats, ForwardError, Handler, MemberStats};
#[doc(hidden)]
pub use disk::backup;
pub use disk::key::Key;
pub use disk::options::JournalOptions;
pub use faulty::{DropOutcome, Fault, Faulty, Plan};
pub use history::{Change, HistoryError};
pub use journal::{Journal, JournalStats};
pub use loopback::{Loopback, LoopbackOptions};
pub use membership::{MemberId, RequestError};
pub use proposal::{
    AbortReason, DecodeError, Outcome, Payload, Peer, Proposal, ProposalId, Rejected,
};
pub use proposer::{AnyProposer, FLUSH_OVERDUE_AFTER, Proposer};
pub use quorum::{Confirmation, Quorum};
pub use replica::{Applied, FirstState, LogPosition, Replica, RestoreError};
pub use stamp::{NewerFormat, Release, Stamp};
pub use start_error::StartError;
pub use tail::{Evicted, Tail};
pub use version::{Epoch, Incarnation, Term, Version};
pub use wrapped::Wrapped;
