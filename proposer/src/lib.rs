//! [Writing a proposer]: crate#in-the-repository
//! [Journal]: crate#in-the-repository
//! [Formats]: crate#in-the-repository
//! [`AnyProposer`]: AnyProposer
//! [`Cluster`]: Cluster
//! [`Epoch`]: Epoch
//! [`Faulty`]: Faulty
//! [`Follower`]: Follower
//! [`Incarnation`]: Incarnation
//! [`Journal::bootstrap_from`]: Journal::bootstrap_from
//! [`Journal::set_key`]: Journal::set_key
//! [`JournalStats::failure`]: JournalStats::failure
//! [`Journal`]: Journal
//! [`Loopback`]: Loopback
//! [`Outcome`]: Outcome
//! [`Payload`]: Payload
//! [`ProposalId`]: ProposalId
//! [`Proposal`]: Proposal
//! [`Proposer::overdue_flush`]: Proposer::overdue_flush
//! [`Proposer`]: Proposer
//! [`Quorum`]: Quorum
//! [`Replica`]: Replica
//! [`StartError`]: StartError
//! [`Term`]: Term
//! [`Version`]: Version
//! [`Wrapped`]: Wrapped
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/formats.md`
//! - `docs/journal.md`
//! - `store-core/guides/writing_a_proposer.md`

mod version;

mod proposal;

mod history;

mod quorum;

mod cluster;

mod membership;

mod log_stats;

pub mod process;

mod proposer;

mod wrapped;

mod replica;

#[doc(hidden)]
pub mod erased;

mod stamp;

mod advice;

mod start_error;

mod tail;

#[doc(hidden)]
pub mod threads;

#[doc(hidden)]
pub mod pem;

#[doc(hidden)]
pub mod ahead;

mod calling_thread;

#[cfg(unix)]
mod running_time;

mod loopback;

mod follower;

// Four layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
mod encryption;

#[cfg(unix)]
mod disk;

#[cfg(unix)]
mod journal;

#[cfg(unix)]
mod raft_log;

#[doc(hidden)]
pub mod saved_header;

#[doc(hidden)]
pub mod backup;

/// The log of a cluster member, for `proposer-raft`.
#[cfg(unix)]
#[doc(hidden)]
pub mod log {
    pub use crate::raft_log::*;
}

/// The cipher of all logs, for `proposer-postgres`.
#[doc(hidden)]
pub mod cipher {
    pub use crate::encryption::cipher::{Cipher, Preamble};
}

mod random;

mod faulty;

mod sync;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use cluster::{
    Cluster, ClusterFuture, ClusterStats, Comparer, ForwardError, Handler, Instances, MemberStats,
};
pub use encryption::key::Key;
pub use faulty::{DropOutcome, Fault, Faulty, Plan};
pub use follower::{FollowError, Follower, Received};
pub use history::{Change, HistoryError};
pub use log_stats::LogStats;
pub use loopback::{Loopback, LoopbackOptions};
pub use membership::{MemberId, RequestError};
pub use proposal::{
    AbortReason, DecodeError, Outcome, Payload, Peer, Proposal, ProposalId, Rejected,
};
pub use proposer::{AnyProposer, FLUSH_OVERDUE_AFTER, Proposer};
pub use quorum::{Confirmation, Quorum};
pub use replica::{Applied, FirstState, LogPosition, Replica, RestoreError};
pub use stamp::{NewerFormat, Release, Stamp};
pub use start_error::{DatabaseProblem, StartError};
pub use tail::{Evicted, Tail};
pub use version::{Epoch, Incarnation, Term, Version};
pub use wrapped::Wrapped;

// On other systems, the compiler's error quotes the line with the condition.
#[cfg(unix)] // `Journal` needs Unix. On Windows, use `Loopback`, or build in WSL.
pub use {
    disk::compaction_limit::CompactionLimit,
    disk::options::JournalOptions,
    journal::{Journal, JournalStats},
};
