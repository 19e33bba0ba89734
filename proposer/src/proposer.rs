//! The log's side of the interface between a store and its log.

use std::sync::Arc;
use std::time::Duration;

use crate::process::Process;
use crate::{
    Accepted, Caller, Change, Cluster, HistoryError, Key, LogStats, Proposal, Rejected, Replica,
    StartError, Version,
};

/// A flush that has taken this long is [overdue](LogHealth::overdue_flush). A busy disk takes a second at times.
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
/// - Calls to the replica never overlap, except for its questions, such as [`Replica::save`] and [`Replica::decode`].
/// - The proposer may call the replica from inside `propose`, but only `end`, or `apply` and `settle` for proposals that this
///   replica submitted, up to the current one. It must not pass on proposals of other replicas, or call `restore`, `lead` or
///   `follow` there.
/// - During a call of the replica, user code may read the history, ask for the health or call `stop`, on the same thread. So hold no lock
///   then that they need. `stop` returns at once there, and the transaction that is being applied is already in the history.
/// - Versions can [leap](Version::follows) when an epoch begins.
///
/// `testing::duties` lists what the conformance suite checks. No method has a default, so a wrapper cannot forget to forward one.
pub trait Proposer: Send + Sync + 'static {
    /// Connects the replica, restores its state (checkpoint, then the log), and starts to accept proposals. After it returns,
    /// the replica has everything that this proposer knows to be committed. A proposer that leads from the start calls
    /// [`Replica::lead`] before it returns.
    ///
    /// # Errors
    /// If the stored log or state cannot be read. Nothing on disk is changed then.
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError>;

    /// Submits a proposal. Does not wait for its replication. `Ok(Accepted::default())` is always a correct way to accept it.
    ///
    /// # Errors
    /// If the proposal is not in the log and never will be. The error contains the proposal and the reason.
    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected>;

    /// Returns the committed transactions with `after < version <= through`, in ascending order and without gaps.
    ///
    /// It may stop early once the encoded size of the returned transactions reaches `bytes_max`, but returns at least one, if there is
    /// any. So a long history can be read in pieces, and `usize::MAX` asks for all of it. A payload may be a plain `Vec<u8>`.
    ///
    /// # Errors
    /// If the log does not contain all of the returned range, or the versions are out of order.
    ///
    /// # Blocking
    /// May read from disk.
    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError>;

    /// Returns the facts that do not change after the start. A store asks once, right after [`Proposer::start`].
    fn limits(&self) -> Limits;

    /// Returns the state of the log's disk. Never waits for that disk.
    fn health(&self) -> LogHealth;

    /// Returns the key that encrypts the log's files, also after a stop. A store encrypts its backups with it, and not at all with `None`.
    ///
    /// # Blocking
    /// Blocks while the key is being changed.
    fn key(&self) -> Option<Key>;

    /// Returns the members of a replicated log. `None` suits a log with a single replica: the store then confirms no read, and forwards
    /// no command. It knows its role either way, from [`Replica::lead`] and [`Replica::follow`].
    fn cluster(&self) -> Option<&dyn Cluster>;

    /// Stops accepting proposals, applies or settles those already accepted, and drops the reference to the replica.
    ///
    /// Calling it again changes nothing.
    ///
    /// # Blocking
    /// Each call blocks until all accepted proposals have ended, also while another call is waiting for that.
    fn stop(&self);
}

/// The facts about a log that do not change after its start. See [`Proposer::limits`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The size above which the log refuses a payload as [too large](crate::AbortReason::TooLarge), in bytes. A
    /// [restore](Proposal::is_restore_over) may be larger, and [exempt bytes](crate::Payload::exempt_len) should not count. A store uses
    /// this to choose batches and portions that fit.
    ///
    /// `None` suits a log without a limit. If the log refuses a payload all the same, the store learns the limit from that refusal.
    pub payload_bytes_max: Option<usize>,
    /// Whether the log encodes the payloads that it is given. A store then prepares their bytes while it builds a transaction.
    ///
    /// False saves that work if the log keeps payloads only as values, like [`Loopback`](crate::Loopback).
    pub encodes_payloads: bool,
    /// Whether this is the log of a read replica, such as a [`Follower`](crate::Follower): it never leads, and never confirms a read.
    pub is_read_replica: bool,
    /// The process that has opened the log. A store refuses the calls of a forked child.
    ///
    /// A log with threads, files or connections records [`Process::current`] when it is opened. `None` suits a log in memory.
    pub process: Option<Process>,
}

/// The state of a log's disk. The default suits a log without a disk. See [`Proposer::health`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogHealth {
    /// How long the log has been waiting for its disk, once that is [`FLUSH_OVERDUE_AFTER`] or longer.
    pub overdue_flush: Option<Duration>,
    /// The size of the log, its flush times and its checkpoints.
    pub stats: Option<LogStats>,
}

/// Implements [`Proposer`] for a pointer to a proposer.
macro_rules! forward {
    ($(#[$doc:meta])* $pointer:ident) => {
        $(#[$doc])*
        impl<P: Proposer + ?Sized> Proposer for $pointer<P> {
            fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
                (**self).start(replica)
            }

            fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
                (**self).propose(proposal, caller)
            }

            fn history(
                &self,
                after: Version,
                through: Version,
                bytes_max: usize,
            ) -> Result<Vec<Change>, HistoryError> {
                (**self).history(after, through, bytes_max)
            }

            fn limits(&self) -> Limits {
                (**self).limits()
            }

            fn health(&self) -> LogHealth {
                (**self).health()
            }

            fn key(&self) -> Option<Key> {
                (**self).key()
            }

            fn cluster(&self) -> Option<&dyn Cluster> {
                (**self).cluster()
            }

            fn stop(&self) {
                (**self).stop();
            }
        }
    };
}

forward! {
    /// Lets the owner of the proposer keep a handle, for example to read statistics while a store uses it.
    Arc
}

forward! {
    /// Lets a program choose its log at run time, as a `Box<dyn Proposer>`.
    Box
}
