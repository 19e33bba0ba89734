//! What a replicated log offers besides proposals: who leads, a way to the leader, and statistics.

use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::SystemTime;

use crate::{AbortReason, Quorum, RequestError, Term};

/// A future that a [`Cluster`] or a [`Handler`] returns. It works with any executor.
pub type ClusterFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The members of a replicated log, as one of them sees them. See [`Proposer::cluster`](crate::Proposer::cluster).
///
/// # Correctness
/// - A forwarded request reaches at most one handler, at most once.
/// - After any error but [`ForwardError::Lost`], it reaches none.
/// - After that error, it reaches no handler of a leader that is elected later. Callers rely on a read under such a leader.
pub trait Cluster: Quorum + Send + Sync {
    /// Returns the term that this member leads. `None` if it does not lead, or has lost its quorum.
    ///
    /// The term is the fencing token of the leadership. Send it with each request to another system, and let that system reject terms
    /// below the greatest one that it has seen. It grows with every election, forced new cluster, and restore of another history.
    fn leading_term(&self) -> Option<Term>;

    /// Whether the replica has a state of the cluster, which may be old. Once true, it stays true.
    ///
    /// It is false while the member waits to be added or bootstrapped, and until it has applied what was committed before it was added. The
    /// replica is then empty or incomplete, and must not be taken for the truth.
    ///
    /// To wait for a state, call [`Cluster::changed`], then this method, and await the future if the answer is false. Repeat that, and
    /// give up when the replica ends. Members that start with a state always return true.
    fn has_state(&self) -> bool;

    /// Returns a future that completes when the leadership or [`Cluster::has_state`] has changed since this call. It may also complete
    /// without a change.
    fn changed(&self) -> ClusterFuture<()>;

    /// Sends a request to the handler of the other member that leads, and returns its answer.
    fn forward(&self, request: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>>;

    /// Returns the size limit of a forwarded request and of its answer, in bytes. `Commands` of `store-service` lowers its own
    /// limits to fit. The default, `None`, states no limit.
    fn forward_bytes_max(&self) -> Option<usize> {
        None
    }

    /// Lets `handler` answer forwarded requests as long as it exists. Returns false, and changes nothing, if another one does that.
    fn serve(&self, handler: Weak<dyn Handler>) -> bool;

    /// Lets `comparer` answer [`Cluster::ask_comparer`] as long as it exists, and shows its findings in [`Cluster::stats`]. Returns false,
    /// and changes nothing, if another one does that. The default always returns false.
    fn serve_comparer(&self, comparer: Weak<dyn Comparer>) -> bool {
        let _ = comparer;
        false
    }

    /// Sends a request to the comparer of another member, and returns its answer. `None` if that member has none, or cannot be reached.
    fn ask_comparer(&self, member: u64, request: Vec<u8>) -> ClusterFuture<Option<Vec<u8>>> {
        let _ = (member, request);
        Box::pin(async { None })
    }

    /// Returns the size limit of a transaction that [restores](crate::Proposal::is_restore_over) a backup, in bytes. A store then refuses
    /// a larger backup before it [raises the term](crate::Quorum::raise_term). The default, `None`, leaves the refusal to the log.
    fn restore_bytes_max(&self) -> Option<usize> {
        None
    }

    /// Fails with [`AbortReason::NoSpace`] if this member leads, and its disk cannot hold both the log entry of a restore and the restored
    /// state. A store asks before it writes anything. The default never fails.
    ///
    /// # Errors
    /// If the disk lacks that space.
    fn check_room(&self, entry_bytes: usize, state_bytes: u64) -> Result<(), AbortReason> {
        let _ = (entry_bytes, state_bytes);
        Ok(())
    }

    /// Returns what the other members have said about their programs. A store asks under its writer lock, so this must not wait.
    ///
    /// Leave out a member that has said nothing and cannot be reached. While members may run that this one does not know yet, as after an
    /// outage, add `MemberProgram::default()`. Without this method, nothing protects an earlier release.
    fn other_programs(&self) -> Vec<MemberProgram> {
        Vec::new()
    }

    /// Returns statistics.
    fn stats(&self) -> ClusterStats;

    /// Returns the members as [`Instances`], if they share one log. The default, `None`, suits members that each keep a copy.
    fn as_instances(&self) -> Option<&dyn Instances> {
        None
    }
}

/// Replicas that share one log, for example in a database. They need no quorum, and nobody adds or removes them.
///
/// [`Cluster::stats`] lists those that run, each as a member with a vote. The commands for operators call them instances.
pub trait Instances {
    /// Lets another instance lead. Returns false, and changes nothing, if no other one could.
    ///
    /// # Errors
    /// If this instance does not lead, or no other one takes over in time.
    ///
    /// # Blocking
    /// Blocks until another instance leads.
    fn hand_over(&self) -> Result<bool, RequestError>;

    /// Says what keeps this instance from reading the log or from leading. Does not wait.
    fn problems(&self) -> Vec<String>;
}

/// Answers the requests that other members [forward](Cluster::forward).
pub trait Handler: Send + Sync {
    /// Returns the answer. The log's thread calls this and polls the future, so neither may block.
    fn answer(self: Arc<Self>, request: Vec<u8>) -> ClusterFuture<Vec<u8>>;
}

/// A member's part in comparing the states of all members. `compare_members` of `store-service` implements it.
pub trait Comparer: Handler {
    /// Returns [`MemberStats::differing_tables`]. Does not block.
    fn differing_tables(&self, member: u64) -> Option<Vec<String>>;
}

/// Why a forwarded request has no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ForwardError {
    /// No handler got the request, for example because nobody leads. A retry is safe.
    #[error("{0}")]
    Undelivered(String),
    /// A handler may have got the request, or may still get it until the next election.
    #[error("the connection to the leader ended before its answer")]
    Lost,
}

/// What a member has last said about its program. See [`Cluster::other_programs`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberProgram {
    /// The ID of the member.
    pub id: u64,
    /// Its [build](crate::Replica::build). `None` for release 0.2, and until the member has said it.
    pub build: Option<u64>,
    /// Its [formats](crate::Replica::formats).
    pub formats: Arc<[u8]>,
    /// Whether it has said these formats, and still answers.
    pub is_running: bool,
}

/// Statistics of a cluster, according to one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterStats {
    /// The ID of this member.
    pub id: u64,
    /// The ID of the cluster, as text. `None` if the member belongs to none yet, or its log has no such IDs.
    pub cluster_id: Option<String>,
    /// The newest term.
    pub term: Term,
    /// Number of elections with a winner that this member has seen since its start.
    pub elections: u64,
    /// All members, in the order of their IDs.
    pub members: Vec<MemberStats>,
    /// When the certificate expires with which this member opens new connections. `None` if its transport does not tell.
    pub certificate_expiry: Option<SystemTime>,
}

/// Statistics of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct MemberStats {
    /// Its ID.
    pub id: u64,
    /// The address at which the others reach it.
    pub address: String,
    /// Whether it has a vote.
    pub is_voter: bool,
    /// Whether it leads.
    pub is_leader: bool,
    /// Whether this member has heard from it recently.
    pub is_in_contact: bool,
    /// Number of committed log entries that it is not known to have stored. An entry holds one or more transactions.
    pub lag: u64,
    /// Whether it reports an [overdue flush](crate::LogHealth::overdue_flush).
    pub is_flush_overdue: bool,
    /// The tables in which it differed from the other members at this member's last [comparison](Comparer). `None` if it was not compared.
    /// A difference stays until that member is compared again.
    pub differing_tables: Option<Vec<String>>,
}
