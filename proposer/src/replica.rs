//! The store's side of the interface between a store and its log.

use std::sync::Arc;
use std::{fmt, io};

use crate::cluster::MemberProgram;
use crate::{
    AbortReason, Change, DecodeError, Epoch, Incarnation, NewerFormat, Outcome, Payload, Peer,
    Proposal, ProposalId, Term, Version,
};

/// A state machine that a [`Proposer`](crate::Proposer) drives; the store implements it.
///
/// # Correctness
/// - `apply` is deterministic: the same proposals in the same order give the same state and the same return values on every
///   replica.
/// - `apply` accepts a proposal if and only if its version [follows](Version::follows) the replica's, and its term and incarnation
///   are not smaller than the replica's. It skips all others, so all replicas skip the same ones. After skipping a proposal, the replica
///   moves to the next incarnation, which also rejects later proposals of the skipped term and incarnation: they may have been built on the
///   skipped one.
/// - `end` ends all proposals of this replica that are still in flight. They may or may not be in the log.
/// - No method calls the proposer.
pub trait Replica: Send + Sync {
    /// Applies a committed proposal: makes it visible, and notifies watchers and waiters.
    ///
    /// The payload may have any type, such as a `Vec<u8>` that the log has read. The replica decodes its bytes then.
    fn apply(&self, proposal: Proposal) -> Applied;

    /// Applies committed proposals in order, like repeated calls of [`apply`](Replica::apply), but more efficiently. Stops after
    /// the first that is not accepted. Returns the result of the last one applied.
    ///
    /// Takes each proposal from the iterator only after the previous one was applied, and leaves the rest there when it stops.
    /// Several proposals may become visible at once. Waiters are notified before this method returns, but possibly after later proposals
    /// were applied.
    fn apply_group(&self, group: &mut dyn Iterator<Item = Proposal>) -> Applied {
        for proposal in group {
            let applied = self.apply(proposal);
            if applied != Applied::Accepted {
                return applied;
            }
        }
        Applied::Accepted
    }

    /// Applies committed proposals that a log has read during its start, and has not decoded. Each continues the accepted sequence.
    ///
    /// Returns how many of the first ones it has applied. The log decodes and applies the others as usual, and reports their errors. So the
    /// default, zero, is always correct; a replica implements this method only to start faster.
    fn replay(&self, encoded: &[Proposal<&[u8]>]) -> usize {
        let _ = encoded;
        0
    }

    /// Called during the start of a log that may lack committed proposals, or that writes nothing if the replica refuses its state. Until
    /// [`end_catch_up`](Replica::end_catch_up), the replica gets past states, which may violate a constraint that its program has added
    /// since. The default does nothing.
    fn begin_catch_up(&self) {}

    /// Called once after [`begin_catch_up`](Replica::begin_catch_up), when the replica has everything that was committed before its start.
    /// That is before it leads, and before its first linearizable read.
    ///
    /// # Errors
    /// If the state still violates a constraint. The proposer stops and reports the text.
    fn end_catch_up(&self) -> Result<(), String> {
        Ok(())
    }

    /// Decodes a payload. Accepts any bytes without panicking.
    ///
    /// Any thread may call this at any time, also during other calls and after [`end`](Replica::end). So a log can decode on several
    /// threads, and refuse a payload before it stores it.
    ///
    /// # Errors
    /// If the bytes are not an encoded payload.
    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError>;

    /// Describes the formats in which this program writes payloads. [`Replica::check_formats`] reads the description. Like
    /// [`decode`](Replica::decode), both may be called at any time.
    ///
    /// The default returns no bytes, for payloads that all releases can read.
    fn formats(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Checks that this program can decode payloads in these formats.
    ///
    /// While the members of a cluster run different releases, a log uses this to choose a leader whose payloads most of them can read.
    ///
    /// # Errors
    /// If it cannot decode them. The error says what is too new.
    fn check_formats(&self, formats: &[u8]) -> Result<(), DecodeError> {
        let _ = formats;
        Ok(())
    }

    /// Identifies this program's build, by a number below 2^63. A cluster tells it to the other members,
    /// [with its formats](crate::Cluster::other_programs).
    fn build(&self) -> u64 {
        0
    }

    /// Whether a member with these formats can read the committed state, but not everything that this replica may write.
    ///
    /// The replica refuses such writes while that member runs, so a log should let that member lead. It may be called at any time.
    fn has_unwritten_formats_for(&self, formats: &[u8]) -> bool {
        let _ = formats;
        false
    }

    /// Whether this replica refuses writes that another member would make, as a canary does.
    ///
    /// A log should then let that member lead. It may be called at any time.
    fn refuses_more_than(&self, other: &MemberProgram) -> bool {
        let _ = other;
        false
    }

    /// Called when proposals of this replica were dropped.
    fn settle(&self, outcome: Outcome);

    /// Called when this replica becomes the leader, after it has applied everything committed before.
    fn lead(&self, term: Term);

    /// Called when this replica is not, or no longer, the leader; `leader` is the current one, if known.
    ///
    /// All proposals in flight have been settled before this call. A proposal that another thread is just submitting does not count
    /// as in flight: it is rejected after this call.
    fn follow(&self, leader: Option<Peer>);

    /// Called when the log has failed and commits nothing more. Only questions may follow, such as [`save`](Replica::save),
    /// [`decode`](Replica::decode) and [`log_position`](Replica::log_position).
    ///
    /// The replica should pass the reason on to writers, watchers and waiters.
    fn end(&self, reason: AbortReason);

    /// Returns the position of the committed state.
    fn log_position(&self) -> LogPosition;

    /// Writes the committed state at one version. Other calls may run concurrently.
    ///
    /// # Errors
    /// If writing to `out` fails.
    fn save(&self, out: &mut dyn io::Write) -> io::Result<LogPosition>;

    /// Returns about how many bytes [`save`](Replica::save) would write now. Other calls may run concurrently.
    ///
    /// A log on disk limits its files by this size, so that they shrink with the state. It first asks during its start, and then after
    /// every group: only the first call may take long. With the default, `None`, it uses the size of the last checkpoint.
    fn state_bytes(&self) -> Option<u64> {
        None
    }

    /// Replaces the whole state with a checkpoint, atomically. Watchers receive the difference, and learn that transactions were skipped.
    ///
    /// # Errors
    /// If the checkpoint is damaged or has another schema. The replica's state is then unchanged.
    fn restore(&self, from: &mut dyn io::Read) -> Result<LogPosition, RestoreError>;

    /// Returns a transaction without changes that begins a new epoch after `last`, and whose version [leaps](Version::leap_above). Does not
    /// change the replica.
    ///
    /// A log commits it when the end of its history may be lost, so that no watch resumes from there. The default returns `None`.
    fn new_epoch_after(&self, last: LogPosition) -> Option<Change> {
        let _ = last;
        None
    }

    /// Reads a backup of another history, from which a new cluster is to be bootstrapped. Does not change the replica.
    ///
    /// # Errors
    /// If the backup is damaged or has another schema. The default always fails.
    fn read_backup(&self, from: &mut dyn io::Read) -> Result<FirstState, RestoreError> {
        let _ = from;
        let what = "its replica does not implement `Replica::read_backup`";
        Err(RestoreError::Incompatible(what.to_owned()))
    }
}

type Save = Box<dyn Fn(&mut dyn io::Write) -> io::Result<()>>;

/// The content of a backup, as the first state of a new history. See [`Replica::read_backup`].
pub struct FirstState {
    origin: LogPosition,
    passed_term: Term,
    save: Save,
}

impl FirstState {
    /// Returns the state of a backup that was saved at `origin`.
    ///
    /// # Correctness
    /// `save` writes a state that [`Replica::restore`] accepts. That state has a new epoch, a version that has
    /// [leapt](Version::leap_above) above the backup's, and zero as term and incarnation.
    pub fn new(
        origin: LogPosition,
        save: impl Fn(&mut dyn io::Write) -> io::Result<()> + 'static,
    ) -> Self {
        let save = Box::new(save);
        let known = origin.version.max(Version::new(origin.term.get()));
        let passed = Version::ZERO.leap_above(known).unwrap_or(known);
        Self {
            origin,
            passed_term: Term::new(passed.get()),
            save,
        }
    }

    /// Lets the terms of the new cluster begin above `passed`, too. By default, they begin a billion above the backup's version and term.
    #[must_use]
    pub fn after_term(mut self, passed: Term) -> Self {
        self.passed_term = self.passed_term.max(passed);
        self
    }

    /// Returns a term that the history of the backup has not reached. The terms of the new cluster begin above it.
    #[must_use]
    pub const fn passed_term(&self) -> Term {
        self.passed_term
    }

    /// Returns the position at which the backup was saved.
    #[must_use]
    pub const fn origin(&self) -> LogPosition {
        self.origin
    }

    /// Writes the state at its new position.
    ///
    /// # Errors
    /// If writing to `out` fails.
    pub fn save(&self, out: &mut dyn io::Write) -> io::Result<()> {
        (self.save)(out)
    }
}

impl fmt::Debug for FirstState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FirstState")
            .field("origin", &self.origin)
            .finish_non_exhaustive()
    }
}

/// What a replica did with a committed proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a skipped proposal is not part of the history"]
pub enum Applied {
    /// The proposal is part of the history now.
    Accepted,
    /// The proposal does not continue the accepted sequence. Every replica skips it.
    Skipped,
    /// The proposal continues the sequence, but a table rejects it: this replica's state differs from the leader's.
    ///
    /// The state is unchanged. The proposer stops and reports the text.
    Diverged(String),
}

impl Applied {
    /// Checks the answer of a replica to the proposal `id`, in a log that commits only proposals that continue the sequence.
    ///
    /// # Errors
    /// If the replica has not accepted the proposal. The log fails with this text.
    #[inline]
    pub fn require_accepted(self, id: ProposalId) -> Result<(), String> {
        match self {
            Self::Accepted => Ok(()),
            Self::Skipped => Err(format!("the replica skipped transaction {id}")),
            Self::Diverged(what) => Err(format!("the replica refused transaction {id}: {what}")),
        }
    }
}

/// The position of a state in its history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogPosition {
    /// The version of the last transaction in it.
    pub version: Version,
    /// The history that the version belongs to.
    pub epoch: Epoch,
    /// The term of the last accepted proposal.
    pub term: Term,
    /// The incarnation of the last accepted proposal within that term.
    pub incarnation: Incarnation,
}

impl LogPosition {
    /// Returns the position of a state whose last proposal is this one.
    #[must_use]
    pub const fn of<T>(proposal: &Proposal<T>) -> Self {
        let ProposalId {
            term,
            incarnation,
            version,
        } = proposal.id;
        Self {
            version,
            epoch: proposal.epoch,
            term,
            incarnation,
        }
    }

    /// Returns the position after skipping the proposal `id`.
    ///
    /// The new position rejects later proposals of the same term and incarnation, because they may have been built on the skipped
    /// one. Skipping a repeated proposal changes nothing.
    #[must_use]
    pub fn having_skipped(self, id: ProposalId) -> Self {
        let (own, skipped) = ((self.term, self.incarnation), (id.term, id.incarnation));
        if skipped < own || (skipped == own && id.version <= self.version) {
            return self;
        }
        Self {
            term: id.term,
            incarnation: id.incarnation.next(),
            ..self
        }
    }

    /// Whether the proposal `id` continues the accepted sequence. All replicas use this rule to accept or skip proposals.
    #[must_use]
    #[inline]
    pub fn is_continued_by(&self, id: ProposalId) -> bool {
        id.version.follows(self.version)
            && (id.term, id.incarnation) >= (self.term, self.incarnation)
    }
}

/// Why a checkpoint was rejected.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// It could not be read.
    #[error("the data could not be read: {0}")]
    Io(#[from] io::Error),
    /// It is damaged, or not a checkpoint at all.
    #[error("the data is damaged at byte {offset}: {what}")]
    Damaged {
        /// Where the damage is, in bytes from the beginning.
        offset: u64,
        /// What is wrong there.
        what: String,
    },
    /// A later release wrote it.
    #[error(transparent)]
    Format(#[from] NewerFormat),
    /// It is intact, but contains an object that this program cannot read.
    #[error("this program cannot read the data: {0}; nothing is damaged")]
    Incompatible(String),
    /// This program could decode it, but would lose or misread values. The text says what to declare.
    #[error("{0}")]
    Refused(String),
    /// Its version is older than the committed one, and its content differs.
    #[error("the checkpoint is of version {saved}, version {committed} is committed already")]
    Older {
        /// Its version.
        saved: Version,
        /// The committed version.
        committed: Version,
    },
    /// It contains an object that violates a rule of its table.
    #[error("the data holds an object that its table refuses: {0}")]
    Object(String),
    /// It is another kind of file, such as a compressed one.
    #[error("this is not a backup: {0}")]
    OtherFile(String),
    /// It is encrypted, and no key was given.
    #[error("the backup is encrypted; give the key that it was saved with")]
    MissingKey,
    /// It is encrypted with another key.
    #[error("the backup is encrypted with another key; give the key that it was saved with")]
    WrongKey,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: u64, incarnation: u64, version: u64) -> ProposalId {
        ProposalId {
            term: Term::new(term),
            incarnation: Incarnation::new(incarnation),
            version: Version::new(version),
        }
    }

    fn log_position() -> LogPosition {
        LogPosition::of(&Proposal {
            id: id(2, 1, 7),
            epoch: Epoch::new(1),
            payload: (),
        })
    }

    #[test]
    fn the_next_version_of_this_attempt_or_a_later_one_continues() {
        for (next, continues) in [
            (id(2, 1, 8), true),
            (id(2, 2, 8), true),
            (id(3, 0, 8), true),
            (id(2, 1, 7), false),
            (id(2, 1, 9), false),
            (id(2, 0, 8), false),
            (id(1, 9, 8), false),
        ] {
            assert_eq!(log_position().is_continued_by(next), continues, "{next}");
        }
    }

    #[test]
    fn skipping_a_proposal_rejects_those_built_on_it() {
        // Version 8 was lost and 9 skipped. If a late 8 were accepted now, other replicas might accept 9 after it.
        let barred = log_position().having_skipped(id(2, 1, 9));
        assert!(!barred.is_continued_by(id(2, 1, 8)));
        assert!(barred.is_continued_by(id(2, 2, 8)));
        let barred = log_position().having_skipped(id(3, 4, 20));
        assert!(!barred.is_continued_by(id(3, 4, 8)));
        assert!(barred.is_continued_by(id(3, 5, 8)));
    }

    #[test]
    fn skipping_a_repetition_or_an_older_attempt_changes_nothing() {
        for skipped in [id(2, 1, 7), id(2, 1, 3), id(2, 0, 9), id(1, 7, 8)] {
            assert_eq!(
                log_position().having_skipped(skipped),
                log_position(),
                "{skipped}"
            );
        }
    }
}
