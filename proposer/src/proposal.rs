//! A transaction in flight through the log, and its possible outcomes.
//!
//! The same type serves for submitting a transaction and for applying it, on the replica that made it and on all others.

use std::fmt;
use std::sync::Arc;

use crate::{Epoch, Incarnation, Payload, Term, Version};

/// The ID of a proposal, unique within a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ProposalId {
    /// The term in which it was submitted.
    pub term: Term,
    /// The attempt within that term.
    pub incarnation: Incarnation,
    /// The version that the transaction will have once committed.
    pub version: Version,
}

impl fmt::Display for ProposalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} (term {}.{})",
            self.version, self.term, self.incarnation
        )
    }
}

/// A transaction in flight through the log. With `T = &[u8]`, it is one that a log has read and not decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal<T = Arc<dyn Payload>> {
    /// Its ID.
    pub id: ProposalId,
    /// The history that it belongs to. A proposal that restores a backup begins a new one.
    pub epoch: Epoch,
    /// The transaction's changes, opaque to the proposer.
    pub payload: T,
}

impl<T> Proposal<T> {
    /// Whether this proposal restores a backup over one of the epoch `current`. It may then exceed the log's
    /// [limit](crate::Limits::payload_bytes_max). The first transaction of an empty store has a new epoch, too, but is no restore.
    #[must_use]
    pub fn is_restore_over(&self, current: Epoch) -> bool {
        self.epoch != current && self.id.version != Version::ZERO.next()
    }
}

/// The name of another replica. A member of a cluster is named by the address at which the others reach it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer(String);

impl Peer {
    /// Wraps a name.
    #[must_use]
    pub fn new(name: impl Into<String>) -> Self {
        Self(name.into())
    }

    /// Returns the name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

fn no_quorum(answering: usize, members: usize, missing: &[Peer]) -> String {
    if missing.is_empty() {
        return "the leader has lost contact to the other members for a moment; try again"
            .to_owned();
    }
    let (needed, missing) = (members / 2 + 1, names(missing));
    if answering >= needed {
        return format!(
            "{answering} of {members} members answer, but fewer than {needed} store transactions in time; check their disks, the \
             network and the leader's processor time, or start {missing}"
        );
    }
    format!(
        "only {answering} of {members} members answer, but {needed} are needed; start {missing}, or repair the network"
    )
}

fn flush_overdue(hanging: &[Peer], missing: &[Peer]) -> String {
    let text = format!(
        "the disk of {} hangs: a flush is overdue; repair that disk",
        names(hanging)
    );
    if missing.is_empty() {
        return text;
    }
    format!("{text}, or start {}", names(missing))
}

fn first_write(table: &str, format: u32, member: Option<u64>) -> String {
    let write = format!("the first write of table `{table}` in format {format}");
    match member {
        Some(member) => format!(
            "{write} would stop member {member}, which runs an earlier release; try again when it leads, or upgrade it"
        ),
        None => format!(
            "a canary never makes {write}; start the previous release again, or restart this one without being a canary"
        ),
    }
}

fn names(peers: &[Peer]) -> String {
    peers.iter().map(Peer::name).collect::<Vec<_>>().join(", ")
}

/// Why a proposal is not, or possibly not, in the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AbortReason {
    /// This replica does not lead; only the leader proposes.
    #[error("this replica is not the leader{}", leader.as_ref().map_or_default(|peer| format!("; the leader is {peer}")))]
    NotLeader {
        /// The leader, if known.
        leader: Option<Peer>,
    },
    /// The leader reaches too few members to commit anything.
    #[error("{}", no_quorum(*answering, *members, missing))]
    NoQuorum {
        /// Number of voting members that answer, with the leader.
        answering: usize,
        /// Number of voting members.
        members: usize,
        /// Those that do not answer.
        missing: Vec<Peer>,
    },
    /// The encoded payload is too large.
    #[error("the transaction has {size} bytes, the log takes {max} at most; split it")]
    TooLarge {
        /// Size of the payload in bytes.
        size: usize,
        /// Maximum size in bytes.
        max: usize,
    },
    /// The transaction makes too many changes.
    #[error("the transaction makes {changes} changes, one may make {max} at most; split it")]
    TooManyChanges {
        /// Number of changes.
        changes: usize,
        /// Maximum number of changes.
        max: usize,
    },
    /// An earlier proposal, on which this one was built, was dropped.
    #[error("an earlier transaction that this one was built on was dropped")]
    Superseded,
    /// The log's queue is full.
    #[error("{queued} transactions wait for the log already; try again later")]
    Overloaded {
        /// Number of queued proposals.
        queued: usize,
    },
    /// The disk is full, and the transaction would grow the state.
    #[error(
        "the disk of {path} has no room for a transaction of {bytes} bytes; delete objects or free space there, then try again"
    )]
    NoSpace {
        /// The directory of the log. In a cluster of several members, followed by `on` and the address of the member.
        path: String,
        /// Encoded size of the transaction in bytes.
        bytes: usize,
    },
    /// The proposer was stopped.
    #[error("the log was stopped")]
    Stopped,
    /// The log has failed, and accepts nothing until it is restarted.
    #[error("the log has failed: {0}")]
    Failed(String),
    /// The cluster has removed this member, so it receives no more transactions.
    #[error(
        "this member was removed from its cluster; use another member, or let the leader add this one again and then restart it"
    )]
    Removed,
    /// Nothing commits here, and the disk of this member or of a voter hangs: a flush is [overdue](crate::LogHealth::overdue_flush).
    #[error("{}", flush_overdue(hanging, missing))]
    FlushOverdue {
        /// The members whose disks hang.
        hanging: Box<[Peer]>,
        /// The other voting members that do not answer.
        missing: Box<[Peer]>,
    },
    /// This member could not [catch up](crate::Quorum::catch_up) with a leader in time. The text says why.
    #[error("{0}; try again, or ask another member")]
    NotCaughtUp(String),
    /// The transaction would grow the state beyond the store's quota.
    #[error(
        "the state would grow to {size} bytes, but its quota is {quota} bytes; delete objects or raise the quota, then try again"
    )]
    OverQuota {
        /// Encoded size of the state in bytes, with this transaction and those in flight.
        size: u64,
        /// The quota in bytes.
        quota: u64,
    },
    /// The log is in a database that cannot be used at the moment. The log recovers by itself.
    ///
    /// The text says why. It may name the role and the hosts, so log it, and do not pass it to your clients.
    #[error("the database is unavailable: {0}")]
    DatabaseUnavailable(String),
    /// The transaction would be the first write of a table or a format, which the previous release cannot read. A retry succeeds once
    /// that release leads, or once the upgrade is complete.
    #[error("{}", first_write(table, *format, *member))]
    FirstWrite {
        /// The table.
        table: &'static str,
        /// Its format.
        format: u32,
        /// A running member that would stop. `None` if the reason is that this member is a canary.
        member: Option<u64>,
    },
    /// The transaction was begun within the closure of another one. Waiting for that one would be a deadlock.
    #[error(
        "a transaction was begun inside a transaction of the same store; make this change through the outer one"
    )]
    Nested,
}

impl AbortReason {
    /// Whether an immediate retry on this replica can succeed.
    #[must_use]
    pub const fn is_transient(&self) -> bool {
        matches!(self, Self::Superseded)
    }
}

/// A rejected proposal, returned to its owner. It is not in the log.
#[derive(Debug)]
pub struct Rejected {
    /// The unchanged proposal.
    pub proposal: Proposal,
    /// Why it was rejected.
    pub reason: AbortReason,
}

/// The outcome of dropped proposals.
///
/// It applies to a suffix: the proposal `from` and all later ones of its term and incarnation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// No replica will ever apply them. It is safe to retry.
    Aborted {
        /// The first of them.
        from: ProposalId,
        /// Why.
        reason: AbortReason,
    },
    /// They may be in the log. A later leader may still commit some of them.
    Unknown {
        /// The first of them.
        from: ProposalId,
        /// Why.
        reason: AbortReason,
    },
}

impl Outcome {
    /// Returns the first dropped proposal.
    #[must_use]
    pub const fn from(&self) -> ProposalId {
        match self {
            Self::Aborted { from, .. } | Self::Unknown { from, .. } => *from,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text was "only 2 of 3 members answer, but 2 are needed".
    #[test]
    fn enough_members_that_answer_are_not_called_too_few() {
        let reason = AbortReason::NoQuorum {
            answering: 2,
            members: 3,
            missing: vec![Peer::new("c")],
        };
        assert_eq!(
            reason.to_string(),
            "2 of 3 members answer, but fewer than 2 store transactions in time; check their disks, the network and the leader's \
             processor time, or start c"
        );
    }
}
