//! [Writing a proposer]: crate#in-the-repository
//! [`proposer-journal`]: crate#in-the-repository
//! [`Accepted`]: Accepted
//! [`Cluster`]: Cluster
//! [`Epoch`]: Epoch
//! [`Faulty`]: Faulty
//! [`Follower`]: Follower
//! [`Incarnation`]: Incarnation
//! [`Limits`]: Limits
//! [`LogHealth`]: LogHealth
//! [`Loopback`]: Loopback
//! [`Outcome`]: Outcome
//! [`Payload`]: Payload
//! [`ProposalId`]: ProposalId
//! [`Proposal`]: Proposal
//! [`Proposer`]: Proposer
//! [`Quorum`]: Quorum
//! [`Replica`]: Replica
//! [`Term`]: Term
//! [`Version`]: Version
//! [`kit`]: kit
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `proposer/journal/README.md`
//! - `store-core/guides/writing_a_proposer.md`

mod version;

mod payload;

mod proposal;

mod accepted;

mod history;

mod quorum;

mod cluster;

mod membership;

mod log_stats;

pub mod process;

mod proposer;

mod replica;

mod stamp;

mod advice;

mod start_error;

mod tail;

pub mod kit;

mod loopback;

mod follower;

mod encryption;

mod compaction_limit;

#[doc(hidden)]
pub mod internal;

mod random;

mod faulty;

mod sync;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use accepted::{Accepted, Caller, Turn};
pub use cluster::{
    Cluster, ClusterFuture, ClusterStats, Comparer, ForwardError, Handler, Instances,
    MemberProgram, MemberStats,
};
pub use compaction_limit::CompactionLimit;
pub use encryption::key::Key;
pub use faulty::{DropOutcome, Fault, Faulty, Plan};
pub use follower::{FollowError, Follower, Received};
pub use history::{Change, HistoryError};
pub use log_stats::LogStats;
pub use loopback::{Loopback, LoopbackOptions};
pub use membership::{MemberId, RequestError};
pub use payload::{DecodeError, Payload};
pub use proposal::{AbortReason, Outcome, Peer, Proposal, ProposalId, Rejected};
pub use proposer::{FLUSH_OVERDUE_AFTER, Limits, LogHealth, Proposer};
pub use quorum::{Confirmation, Quorum};
pub use replica::{Applied, FirstState, LogPosition, Replica, RestoreError};
pub use stamp::{NewerFormat, Release, Stamp};
pub use start_error::{DatabaseProblem, StartError};
pub use tail::{Evicted, Tail};
pub use version::{Epoch, Incarnation, Term, Version};
