//! A proposer that offers as little as the contract allows, for tests of the code above a store.

use std::fmt;
use std::sync::{Arc, Mutex};

use crate::sync::lock;
use crate::{
    AbortReason, Accepted, Caller, Change, Cluster, Follower, HistoryError, Key, Limits, LogHealth,
    Loopback, LoopbackOptions, Proposal, Proposer, Rejected, Replica, StartError, Term, Version,
};

/// A log in memory that offers as little as [`Proposer`] allows. Code that works on it works on the proposers of others.
///
/// It leads from the start, in [`Minimal::TERM`]. It refuses large payloads, but tells its limit only in that refusal. To let it lose and
/// regain its leadership, wrap it in a [`Faulty`](crate::Faulty).
pub struct Minimal {
    log: Loopback,
    bytes_max: usize,
    follower: Option<Arc<Follower>>,
    /// Saves the state for the follower.
    replica: Mutex<Option<Arc<dyn Replica>>>,
}

impl Minimal {
    /// The term that it leads. It is not 1, to find code that assumes that.
    pub const TERM: Term = Term::new(40);

    /// Returns a log that takes payloads of up to `bytes_max` bytes.
    #[must_use]
    pub fn new(bytes_max: usize) -> Self {
        let options = LoopbackOptions {
            first_term: Self::TERM,
            ..LoopbackOptions::default()
        };
        Self {
            log: Loopback::with(options),
            bytes_max,
            follower: None,
            replica: Mutex::default(),
        }
    }

    /// Passes each commit to a follower before the transaction returns. The transaction panics if the follower cannot follow.
    #[must_use]
    pub fn feeding(mut self, follower: &Arc<Follower>) -> Self {
        self.follower = Some(Arc::clone(follower));
        self
    }

    fn feed(&self, follower: &Follower, change: &Change<Vec<u8>>) {
        let replica = lock(&self.replica).clone();
        let result = match (follower.apply(change), replica) {
            (Err(error), Some(replica)) if error.needs_checkpoint() => {
                let mut saved = Vec::new();
                replica.save(&mut saved).expect("a vector takes all bytes");
                follower.restore(&*saved).map(drop)
            }
            (applied, _) => applied.map(drop),
        };
        result.expect("the follower follows, because its store is open and has the same tables");
    }
}

impl Proposer for Minimal {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.log.start(Arc::clone(&replica))?;
        *lock(&self.replica) = Some(replica);
        Ok(())
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        let (size, max) = (proposal.payload.encoded_len(), self.bytes_max);
        if size > max {
            let reason = AbortReason::TooLarge { size, max };
            return Err(Rejected { proposal, reason });
        }
        let Some(follower) = &self.follower else {
            return self.log.propose(proposal, caller);
        };
        let change = Change::of(&proposal);
        let accepted = self.log.propose(proposal, caller)?;
        self.feed(follower, &change.encoded());
        Ok(accepted)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.log.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: None,
            encodes_payloads: true,
            is_read_replica: false,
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

    fn stop(&self) {
        self.log.stop();
        let replica = lock(&self.replica).take();
        drop(replica);
    }
}

impl fmt::Debug for Minimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Minimal")
            .field("bytes_max", &self.bytes_max)
            .finish_non_exhaustive()
    }
}
