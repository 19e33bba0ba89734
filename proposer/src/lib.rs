#![doc = include_str!("../README.md")]

mod version;

mod proposal;

mod history;

mod quorum;

mod cluster;

mod proposer;

mod replica;

#[doc(hidden)]
pub mod erased;

mod stamp;

mod start_error;

mod tail;

mod calling_thread;

mod loopback;

mod journal;

mod random;

mod faulty;

mod sync;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use cluster::{Cluster, ClusterFuture, ClusterStats, ForwardError, Handler, MemberStats};
pub use faulty::{DropOutcome, Fault, Faulty, Plan};
pub use history::{Change, HistoryError};
#[cfg(feature = "encryption")]
pub use journal::key::Key;
#[doc(hidden)]
pub use journal::raft_log as log;
pub use journal::{Journal, JournalOptions, JournalStats};
pub use loopback::{Loopback, LoopbackOptions};
pub use proposal::{
    AbortReason, DecodeError, Outcome, Payload, Peer, Proposal, ProposalId, Rejected,
};
pub use proposer::{AnyProposer, Proposer};
pub use quorum::{Confirmation, Quorum};
pub use replica::{Applied, LogPosition, Replica, RestoreError};
pub use stamp::{NewerFormat, Release, Stamp};
pub use start_error::StartError;
pub use tail::{Evicted, Tail};
pub use version::{Epoch, Incarnation, Term, Version};
