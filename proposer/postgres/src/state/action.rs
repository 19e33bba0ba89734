//! What the state asks of the threads.

use std::time::Instant;

use proposer::{AbortReason, Confirmation, Outcome, Peer, Proposal, Term};

use crate::tables::lost::LostRows;
use crate::tables::row::{Cursor, Head, NewRow};

/// The driver's next step.
pub(crate) enum Action {
    /// Until this time, or until it is woken.
    Wait(Instant),
    Call(Call),
    /// Read the head and the rows after this one.
    Read(Cursor),
    /// Find out what has happened to the server.
    Inspect,
    /// Commit a small write on this server, to prove that its standbys still follow it.
    Prove(i64),
    /// Send a heartbeat, to get a current list of the instances.
    List,
    /// Replace the term of the head `seen` by one that is at least `least`.
    Elect {
        seen: Head,
        least: i64,
        /// Whether the server has restarted or was replaced, and the last leader has not confirmed that it has all writes.
        is_unwitnessed: bool,
    },
    /// Record that the epoch of this term has begun, if it has needed one, and look up the checkpoint.
    Prepare {
        term: i64,
        needs_epoch: bool,
    },
    /// Make the statement for a row. The first row of an entry comes with its proposals, and with their size.
    Encode(NewRow, Option<(Vec<Proposal>, usize)>),
    /// Send the statements of the first `rows` rows, and wait for the oldest, as since `since`.
    Append {
        rows: usize,
        since: Instant,
        takes_more: bool,
    },
    /// Give this term up.
    Release(i64),
    /// Append these rows again.
    Repair(LostRows),
    /// Fence the leader with a term above this one, so that the next one begins an epoch.
    Depose(i64),
    /// Fence the leader of the term `seen` with a term above `newest`, and halt the log for the replica's version.
    Halt {
        seen: i64,
        newest: i64,
    },
    /// Save the replica's state in the database.
    Rescue,
    /// Ask all hosts, and go to the one that has the service.
    Survey,
    /// The state is rescued, but no other instance leads that could replace it.
    GiveUp,
    /// The instance has ended, and no proposal is left.
    End,
}

/// A call of the replica.
pub(crate) enum Call {
    /// Entries that were read.
    ApplyEntries(Vec<Vec<u8>>),
    /// A group of this instance, and its size.
    ApplyGroup(Vec<Proposal>, usize),
    LoadCheckpoint,
    /// Ask for the first transaction of an epoch in this term.
    BeginEpoch(Term),
    Lead(Term),
    Follow(Option<Peer>),
    /// The proposals are only carried here to be dropped.
    Settle(Vec<Outcome>, Vec<Proposal>),
}

impl Call {
    /// Returns the size of its work, as far as that is known.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::ApplyEntries(entries) => entries.iter().map(Vec::len).sum(),
            Self::ApplyGroup(_, bytes) => *bytes,
            _ => 0,
        }
    }
}

/// What any thread does after a decision, once it has released the lock.
#[derive(Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent effects"
)]
pub(crate) struct Effects {
    pub(crate) answers: Vec<(Confirmation, Result<(), AbortReason>)>,
    pub(crate) wakes_driver: bool,
    /// The term, its leader, or the role of this instance has changed.
    pub(crate) has_changed: bool,
    /// The other instances should read the log.
    pub(crate) announces: bool,
    /// The other instances have a wrong idea of whether this one could lead.
    pub(crate) needs_heartbeat: bool,
    /// Messages wait for this instance.
    pub(crate) has_mail: bool,
    /// Notifications do not arrive, which is worth one warning.
    pub(crate) lacks_hints: bool,
    /// The problems to log, if they have changed.
    pub(crate) problems: Option<Vec<String>>,
}
