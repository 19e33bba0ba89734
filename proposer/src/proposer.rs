//! The log's side of the interface between a store and its log.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::process::Process;
use crate::{
    Change, Cluster, HistoryError, Key, LogStats, Proposal, ProposalId, Quorum, Rejected, Replica,
    StartError, Version, Wrapped,
};

/// A flush that has taken this long is [overdue](Proposer::overdue_flush). A busy disk takes a second at times.
pub const FLUSH_OVERDUE_AFTER: Duration = Duration::from_secs(5);

/// A replicated (or durable, or merely ordered) log of transactions. A [`Replica`] submits proposals in version order, without
/// waiting for them. The proposer ends each one exactly once: it calls [`Replica::apply`] when the proposal is committed, or
/// [`Replica::settle`] when it was dropped.
///
/// # Correctness
/// - Every proposal that [`Proposer::propose`] accepted ends exactly once, in the order of submission: it is applied, settled, or
///   ended by [`Replica::end`].
/// - A proposer that has failed and can commit nothing more calls [`Replica::end`] once with the reason, and rejects every later
///   proposal with the same reason.
/// - *Applied*: the proposal was durable, as far as this proposer guarantees durability, before the replica was called.
/// - *Aborted*: no replica ever applies the proposal. *Unknown*: this or another replica may still apply it.
/// - If a proposal is dropped, all later ones of its term and incarnation are dropped too (the suffix property).
/// - While a proposal that was settled as unknown may still be applied, the proposer rejects new proposals of the same term. They would
///   reuse its version, and replicas cannot always tell which of the two a later proposal was built on.
/// - Calls to the replica never overlap, except that [`Replica::save`] may run concurrently with any other call.
/// - The proposer may call the replica from inside `propose`, but only `end`, or `apply` and `settle` for proposals that this
///   replica submitted, up to the current one. It must not pass on proposals of other replicas, or call `restore`, `lead` or
///   `follow` there.
/// - During a call of the replica, user code may read the history, ask for statistics or call `stop`, on the same thread. So hold no lock
///   then that they need. `stop` returns at once there, and the transaction that is being applied is already in the history.
/// - Versions can [leap](Version::follows) when an epoch begins.
///
/// `testing::duties` lists what the conformance suite checks.
pub trait Proposer<T>: Send + Sync + 'static {
    /// Connects the replica, restores its state (checkpoint, then the log), and starts to accept proposals. After it returns,
    /// the replica has everything that this proposer knows to be committed. A proposer that leads from the start calls
    /// [`Replica::lead`] before it returns.
    ///
    /// # Errors
    /// If the stored log or state cannot be read. Nothing on disk is changed then.
    fn start(&self, replica: Arc<dyn Replica<T>>) -> Result<(), StartError>;

    /// Submits a proposal. Does not wait for its replication.
    ///
    /// # Errors
    /// If the proposal is not in the log and never will be. The error contains the proposal and the reason.
    fn propose(&self, proposal: Proposal<T>) -> Result<(), Rejected<T>>;

    /// Calls `submit` once, which may [propose](Proposer::propose). The caller waits for that proposal next, and holds no lock of the
    /// replica. So an idle log may make the proposal durable and apply it on this thread, before this method returns.
    ///
    /// The default only calls `submit`, and is always correct. A wrapper may forward this method if its `propose` never waits.
    ///
    /// # Blocking
    /// May wait for the disk. Async code must not call it.
    fn commit_on_this_thread(&self, submit: &mut dyn FnMut()) {
        submit();
    }

    /// Whether the proposal that [`Proposer::propose`] has just accepted ends together with its predecessor: one call of
    /// [`Replica::apply_group`] gets both, or one outcome drops both. A store then frees the state between them at once.
    ///
    /// The default, `false`, is always correct. A proposer that wraps another one may forward this method only if it keeps groups whole.
    fn joins_previous(&self, id: ProposalId) -> bool {
        let _ = id;
        false
    }

    /// Returns the committed transactions with `after < version <= through`, in ascending order and without gaps.
    ///
    /// # Errors
    /// If the log does not contain all of them.
    ///
    /// # Blocking
    /// May read from disk.
    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<T>>, HistoryError>;

    /// Like [`Proposer::changes_between`], but stops once the encoded size of the returned transactions reaches `bytes`. Returns
    /// at least one transaction, if there is any.
    ///
    /// Use it to read a long history in pieces. The default implementation returns everything, which suits a log that is in memory
    /// anyway.
    ///
    /// # Errors
    /// If the log does not contain all of the returned range, or the versions are out of order.
    ///
    /// # Blocking
    /// May read from disk.
    fn first_changes_between(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        let _ = bytes;
        self.changes_between(after, through)
    }

    /// Names the proposer that this one wraps: return `Some(Wrapped::new(&self.inner))`. The default, `None`, suits a log of its own.
    ///
    /// The defaults of the next seven methods ask that proposer, and so will those of later methods. Without it, a store writes plain
    /// backups of an encrypted log, and answers from old state after its member was replaced. `testing::wrapper_conformance` checks this.
    fn wrapped(&self) -> Option<Wrapped<'_>> {
        None
    }

    /// Returns the quorum that confirms a leadership. `None` suits a log with a single replica.
    fn quorum(&self) -> Option<&dyn Quorum> {
        let inner = self.wrapped()?;
        (inner.quorum)(inner.proposer)
    }

    /// Returns the members of a replicated log. With `None`, commands are not forwarded to a leader. The store knows its role either way,
    /// from [`Replica::lead`] and [`Replica::follow`].
    fn cluster(&self) -> Option<&dyn Cluster> {
        let inner = self.wrapped()?;
        (inner.cluster)(inner.proposer)
    }

    /// Returns how long the log has been waiting for its disk, once that is [`FLUSH_OVERDUE_AFTER`] or longer. Does not wait for the disk.
    ///
    /// `None` suits a log without a disk.
    fn overdue_flush(&self) -> Option<Duration> {
        let inner = self.wrapped()?;
        (inner.overdue_flush)(inner.proposer)
    }

    /// Returns the size of the log, its flush times and its checkpoints, for metrics. Does not wait for the disk.
    ///
    /// `None` suits a log without a disk.
    fn log_stats(&self) -> Option<LogStats> {
        let inner = self.wrapped()?;
        (inner.log_stats)(inner.proposer)
    }

    /// Returns the size above which the log refuses a payload as [too large](crate::AbortReason::TooLarge), in bytes. A
    /// [restore](Proposal::is_restore_over) may be larger, and [exempt bytes](crate::Payload::exempt_len) should not count. A store uses
    /// this to choose batches and portions that fit.
    ///
    /// `None` suits a log without a limit. If the log refuses a payload all the same, the store learns the limit from that refusal.
    fn payload_bytes_max(&self) -> Option<usize> {
        let inner = self.wrapped()?;
        (inner.payload_bytes_max)(inner.proposer)
    }

    /// Whether this is the log of a read replica, such as a [`Follower`](crate::Follower): it never leads, and never confirms a read.
    fn is_read_replica(&self) -> bool {
        self.wrapped()
            .is_some_and(|inner| (inner.is_read_replica)(inner.proposer))
    }

    /// Returns the key that encrypts the log's files, also after a stop. A store encrypts its backups with it, and not at all with `None`.
    ///
    /// # Blocking
    /// Blocks while the key is being changed.
    fn key(&self) -> Option<Key> {
        let inner = self.wrapped()?;
        (inner.key)(inner.proposer)
    }

    /// Whether the log encodes the payloads that it is given. A store then prepares their bytes while it builds a transaction.
    ///
    /// The default is true. Return false to save that work if the log keeps payloads only as values, like [`Loopback`](crate::Loopback).
    fn encodes_payloads(&self) -> bool {
        self.wrapped()
            .is_none_or(|inner| (inner.encodes_payloads)(inner.proposer))
    }

    /// Returns the process that has opened the log. A store asks once, and then refuses the calls of a forked child.
    ///
    /// Implement it if the log has threads, files or connections: record [`Process::current`] when you open it. The default is `None`.
    fn process(&self) -> Option<Process> {
        let inner = self.wrapped()?;
        (inner.process)(inner.proposer)
    }

    /// Stops accepting proposals, applies or settles those already accepted, and drops the reference to the replica.
    ///
    /// Calling it again changes nothing.
    ///
    /// # Blocking
    /// Each call blocks until all accepted proposals have ended, also while another call is waiting for that.
    fn stop(&self);
}

/// Lets the owner of the proposer keep a handle, for example to read statistics while a store uses it.
impl<T, P: Proposer<T>> Proposer<T> for Arc<P> {
    fn start(&self, replica: Arc<dyn Replica<T>>) -> Result<(), StartError> {
        (**self).start(replica)
    }

    fn propose(&self, proposal: Proposal<T>) -> Result<(), Rejected<T>> {
        (**self).propose(proposal)
    }

    fn commit_on_this_thread(&self, submit: &mut dyn FnMut()) {
        (**self).commit_on_this_thread(submit);
    }

    fn joins_previous(&self, id: ProposalId) -> bool {
        (**self).joins_previous(id)
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        (**self).changes_between(after, through)
    }

    fn first_changes_between(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        (**self).first_changes_between(after, through, bytes)
    }

    fn wrapped(&self) -> Option<Wrapped<'_>> {
        Some(Wrapped::new(&**self))
    }

    fn stop(&self) {
        (**self).stop();
    }
}

/// A proposer of any type, so that the type of a store need not name its log.
pub struct AnyProposer<T>(Box<dyn Proposer<T>>);

impl<T> AnyProposer<T> {
    /// Hides the type of a proposer.
    pub fn new(proposer: impl Proposer<T>) -> Self {
        Self(Box::new(proposer))
    }
}

impl<T> fmt::Debug for AnyProposer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AnyProposer").finish_non_exhaustive()
    }
}

impl<T: 'static> Proposer<T> for AnyProposer<T> {
    fn start(&self, replica: Arc<dyn Replica<T>>) -> Result<(), StartError> {
        self.0.start(replica)
    }

    fn propose(&self, proposal: Proposal<T>) -> Result<(), Rejected<T>> {
        self.0.propose(proposal)
    }

    fn commit_on_this_thread(&self, submit: &mut dyn FnMut()) {
        self.0.commit_on_this_thread(submit);
    }

    fn joins_previous(&self, id: ProposalId) -> bool {
        self.0.joins_previous(id)
    }

    fn encodes_payloads(&self) -> bool {
        self.0.encodes_payloads()
    }

    fn process(&self) -> Option<Process> {
        self.0.process()
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        self.0.changes_between(after, through)
    }

    fn first_changes_between(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        self.0.first_changes_between(after, through, bytes)
    }

    fn quorum(&self) -> Option<&dyn Quorum> {
        self.0.quorum()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.0.cluster()
    }

    fn overdue_flush(&self) -> Option<Duration> {
        self.0.overdue_flush()
    }

    fn log_stats(&self) -> Option<LogStats> {
        self.0.log_stats()
    }

    fn payload_bytes_max(&self) -> Option<usize> {
        self.0.payload_bytes_max()
    }

    fn is_read_replica(&self) -> bool {
        self.0.is_read_replica()
    }

    fn key(&self) -> Option<Key> {
        self.0.key()
    }

    fn stop(&self) {
        self.0.stop();
    }
}
