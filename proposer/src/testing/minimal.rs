//! A proposer that offers as little as the contract allows, for tests of the code above a store.

use std::fmt;
use std::sync::{Arc, Mutex};

use crate::sync::lock;
use crate::{
    AbortReason, Change, Follower, HistoryError, Loopback, LoopbackOptions, Payload, Proposal,
    Proposer, Rejected, Replica, StartError, Term, Version,
};

/// A log in memory that has only the required methods of [`Proposer`]. Code that works on it works on the proposers of others.
///
/// It leads from the start, in [`Minimal::TERM`]. It refuses large payloads, but tells its limit only in that refusal. To let it lose and
/// regain its leadership, wrap it in a [`Faulty`](crate::Faulty).
pub struct Minimal<T> {
    log: Loopback<T>,
    bytes_max: usize,
    follower: Option<Arc<Follower<T>>>,
    /// Saves the state for the follower.
    replica: Mutex<Option<Arc<dyn Replica<T>>>>,
}

impl<T: Payload> Minimal<T> {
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
    pub fn feeding(mut self, follower: &Arc<Follower<T>>) -> Self {
        self.follower = Some(Arc::clone(follower));
        self
    }

    fn feed(&self, follower: &Follower<T>, change: &Change<Vec<u8>>) {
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

impl<T: Payload> Proposer<T> for Minimal<T> {
    fn start(&self, replica: Arc<dyn Replica<T>>) -> Result<(), StartError> {
        self.log.start(Arc::clone(&replica))?;
        *lock(&self.replica) = Some(replica);
        Ok(())
    }

    fn propose(&self, proposal: Proposal<T>) -> Result<(), Rejected<T>> {
        let (size, max) = (proposal.payload.encoded_len(), self.bytes_max);
        if size > max {
            let reason = AbortReason::TooLarge { size, max };
            return Err(Rejected { proposal, reason });
        }
        let Some(follower) = &self.follower else {
            return self.log.propose(proposal);
        };
        let change = Change {
            version: proposal.id.version,
            epoch: proposal.epoch,
            payload: proposal.payload.clone(),
        };
        self.log.propose(proposal)?;
        self.feed(follower, &change.encoded());
        Ok(())
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        self.log.changes_between(after, through)
    }

    fn stop(&self) {
        self.log.stop();
        let replica = lock(&self.replica).take();
        drop(replica);
    }
}

impl<T> fmt::Debug for Minimal<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Minimal")
            .field("bytes_max", &self.bytes_max)
            .finish_non_exhaustive()
    }
}
