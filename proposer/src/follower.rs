//! The log of a read replica: it never leads, and applies the transactions of another store. It has no thread, no transport and no files.
//!
//! Invariant: the replica gets only the transaction that comes next. It would bar the term of any other one, and then skip the right one.

use std::sync::{Arc, Mutex};
use std::{fmt, io};

use crate::sync::lock;
use crate::{
    AbortReason, Accepted, Applied, Caller, Change, Cluster, DecodeError, Epoch, HistoryError, Key,
    Limits, LogHealth, LogPosition, Proposal, ProposalId, Proposer, Rejected, Replica,
    RestoreError, StartError, Tail, Version,
};

/// A proposer that keeps its store equal to another store, the *original*. This is SwarmKit's `ApplyStoreActions`.
///
/// You carry the original's transactions to [`Follower::apply`], over any transport. The follower ignores a transaction that it already
/// has, and refuses one that does not come next. Then give a checkpoint of the original to [`Follower::restore`], and continue from there.
///
/// ```
/// # use proposer::{Change, FollowError, Follower};
/// fn receive(follower: &Follower, change: &Change<Vec<u8>>, saved: impl Fn() -> Vec<u8>) -> Result<(), FollowError> {
///     match follower.apply(change) {
///         Err(error) if error.needs_checkpoint() => follower.restore(&*saved()).map(drop),
///         applied => applied.map(drop),
///     }
/// }
/// ```
///
/// The follower's store can be read and watched. It refuses writes, does no work of a leader, and has no state until the first transaction
/// or checkpoint arrives. The follower keeps no log, so watches resume only from the history in the store's memory.
pub struct Follower {
    /// Never locked during a call of the replica, which may stop the follower.
    connection: Mutex<Connection>,
    /// The epochs that checkpoints have replaced. Locked during calls of the replica, so that they do not overlap.
    past_epochs: Mutex<Vec<Epoch>>,
}

enum Connection {
    New,
    Following(Arc<dyn Replica>),
    Stopped,
}

/// What a [`Follower`] did with a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Received {
    /// It was the next transaction, and the store shows it now.
    Applied,
    /// The store was already past it, and is unchanged.
    Repeated,
}

/// Why a [`Follower`] refused a transaction or a checkpoint. The store is unchanged, and the follower accepts further calls.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FollowError {
    /// Transactions are missing before this one.
    #[error(
        "version {received} does not follow version {current}; apply the transactions in between, or restore a checkpoint of the original"
    )]
    Gap {
        /// The version of the follower's store.
        current: Version,
        /// The version of the transaction.
        received: Version,
    },
    /// The transaction belongs to another history: the original was restored, or replaced. Its version cannot tell which.
    #[error(
        "the transaction belongs to epoch {received}, but the follower has epoch {current}; restore a checkpoint of the original"
    )]
    OtherEpoch {
        /// The epoch of the follower's store.
        current: Epoch,
        /// The epoch of the transaction.
        received: Epoch,
    },
    /// A table rejects the transaction, so the follower's state differs from the original's.
    #[error("the follower differs from the original: {0}; restore a checkpoint of the original")]
    Diverged(String),
    /// The transaction is damaged, or has tables or formats that this program does not know.
    #[error("the transaction cannot be decoded: {0}")]
    Decode(DecodeError),
    /// The store rejects the checkpoint.
    #[error(transparent)]
    Restore(#[from] RestoreError),
    /// No store uses the follower.
    #[error("the follower's store is closed, or has not been opened")]
    Closed,
}

impl FollowError {
    /// Whether [`Follower::restore`] repairs this error.
    #[must_use]
    pub const fn needs_checkpoint(&self) -> bool {
        matches!(
            self,
            Self::Gap { .. } | Self::OtherEpoch { .. } | Self::Diverged(_)
        )
    }
}

impl Follower {
    /// Returns a follower that has not been started. Put it into an [`Arc`], and open the store on a clone.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            connection: Mutex::new(Connection::New),
            past_epochs: Mutex::new(Vec::new()),
        }
    }

    /// Applies a committed transaction of the original, in its [encoded](Change::encoded) form.
    ///
    /// # Errors
    /// If the transaction does not come next, or cannot be decoded or applied.
    pub fn apply(&self, change: &Change<impl AsRef<[u8]>>) -> Result<Received, FollowError> {
        let past_epochs = lock(&self.past_epochs);
        let replica = self.replica()?;
        let (last, version, epoch) = (replica.log_position(), change.version, change.epoch);
        // An empty store learns its epoch from the first transaction.
        if epoch != last.epoch && last.version != Version::ZERO {
            if version <= last.version && past_epochs.contains(&epoch) {
                return Ok(Received::Repeated);
            }
            let (current, received) = (last.epoch, epoch);
            return Err(FollowError::OtherEpoch { current, received });
        }
        if version <= last.version {
            return Ok(Received::Repeated);
        }
        let (current, received) = (last.version, version);
        let gap = FollowError::Gap { current, received };
        // Versions leap only when an epoch begins.
        if version != last.version.next() {
            return Err(gap);
        }
        // The original has already decided what is committed, so its terms do not matter here.
        let id = ProposalId {
            term: last.term,
            incarnation: last.incarnation,
            version,
        };
        let payload = replica
            .decode(change.payload.as_ref())
            .map_err(FollowError::Decode)?;
        match replica.apply(Proposal { id, epoch, payload }) {
            Applied::Accepted => Ok(Received::Applied),
            Applied::Skipped => Err(gap),
            Applied::Diverged(what) => Err(FollowError::Diverged(what)),
        }
    }

    /// Replaces the store's state with a checkpoint of the original, and returns its position. Watchers receive the difference.
    ///
    /// # Errors
    /// If the checkpoint cannot be read. A store never goes back, so an [older](RestoreError::Older) state is refused, too. If the
    /// original has lost its data and begun again, open a new follower.
    pub fn restore(&self, mut saved: impl io::Read) -> Result<LogPosition, FollowError> {
        let mut past_epochs = lock(&self.past_epochs);
        let replica = self.replica()?;
        let before = replica.log_position().epoch;
        let position = replica.restore(&mut saved)?;
        if position.epoch != before {
            past_epochs.push(before);
        }
        Ok(position)
    }

    fn replica(&self) -> Result<Arc<dyn Replica>, FollowError> {
        match &*lock(&self.connection) {
            Connection::Following(replica) => Ok(Arc::clone(replica)),
            Connection::New | Connection::Stopped => Err(FollowError::Closed),
        }
    }
}

impl Default for Follower {
    fn default() -> Self {
        Self::new()
    }
}

impl Proposer for Follower {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let _calls = lock(&self.past_epochs);
        match &mut *lock(&self.connection) {
            new @ Connection::New => *new = Connection::Following(Arc::clone(&replica)),
            _ => return Err(StartError::Started),
        }
        replica.follow(None);
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        let reason = match *lock(&self.connection) {
            Connection::New | Connection::Following(_) => AbortReason::NotLeader { leader: None },
            Connection::Stopped => AbortReason::Stopped,
        };
        Err(Rejected { proposal, reason })
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        _: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        let closed = |error: FollowError| HistoryError::Failed(error.to_string());
        let position = self.replica().map_err(closed)?.log_position();
        Tail::new(position, 0, 0).between(after, through)
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: None,
            encodes_payloads: true,
            is_read_replica: true,
            process: None,
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth::default()
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    /// Does not wait for a call under way, because the reader of a checkpoint may block.
    fn stop(&self) {
        let before = std::mem::replace(&mut *lock(&self.connection), Connection::Stopped);
        drop(before);
    }
}

impl fmt::Debug for Follower {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Follower").finish_non_exhaustive()
    }
}
