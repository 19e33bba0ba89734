//! The IDs of the members of a replicated log, and the errors of requests to them.
//!
//! `proposer-raft` exports both types. They are defined here, so that an API can report these errors without depending on a Raft engine.

use std::fmt;
use std::time::Duration;

use crate::{AbortReason, Peer};

/// The ID of a member. Never reuse one, even after its member was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId(u64);

impl MemberId {
    /// Wraps a number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Returns the number.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// Only the leader can do this.
    #[error("this member is not the leader{}", leader.as_ref().map_or_default(|peer| format!("; ask the leader, {peer}")))]
    NotLeader {
        /// The leader, if known.
        leader: Option<Peer>,
    },
    /// The cluster has no such member.
    #[error("the cluster has no member {0}")]
    UnknownMember(MemberId),
    /// The member does not answer.
    #[error("member {0} does not answer; start it, or check its address")]
    Unreachable(MemberId),
    /// The member leads the cluster.
    #[error("member {0} leads the cluster; hand the leadership over first")]
    Leads(MemberId),
    /// The member is the only one with a vote.
    #[error("member {0} is the only one with a vote; promote another one first")]
    LastVoter(MemberId),
    /// Too few members would be left to commit anything.
    #[error(
        "this would leave only {answering} of {voters} voting members reachable, but {} are needed; first start or remove {}",
        voters / 2 + 1, names(missing)
    )]
    LosesQuorum {
        /// Number of the remaining voting members that answer.
        answering: usize,
        /// Number of the remaining voting members.
        voters: usize,
        /// Those that do not answer.
        missing: Vec<Peer>,
    },
    /// Another change of the membership is not complete.
    #[error("another change of the membership is in progress; try again when it is complete")]
    ChangeInProgress,
    /// The cluster did not answer in time.
    #[error("no answer after {} s: {what}", after.as_secs_f32())]
    TimedOut {
        /// The time that has passed.
        after: Duration,
        /// What went wrong last.
        what: String,
    },
    /// The member was stopped, or has not been started.
    #[error("the member is not running")]
    Stopped,
    /// The member failed.
    #[error("the request failed: {0}")]
    Failed(String),
    /// The cluster has removed this member.
    #[error("{}", AbortReason::Removed)]
    Removed,
    /// The request contradicts itself or the current members, for example because another member has the address.
    #[error("{0}")]
    Invalid(String),
}

fn names(peers: &[Peer]) -> String {
    let names: Vec<_> = peers.iter().map(ToString::to_string).collect();
    names.join(", ")
}
