//! How a replica learns that its state is the newest, without writing to the log.

use std::fmt;

use crate::{AbortReason, Term};

/// The replicas that can replace a leader without its knowledge. Every [`Cluster`](crate::Cluster) is a quorum.
///
/// A transaction without changes has no proposal whose commit would show that it read the newest state. So the store asks the quorum
/// before it returns the result.
///
/// # Correctness
/// - A confirmation succeeds only if no later term had committed anything when [`Quorum::confirm`] was called.
/// - Every confirmation ends in bounded time.
pub trait Quorum {
    /// Begins to check that this replica still leads `term`. Does not wait, and does not call the replica.
    fn confirm(&self, term: Term, confirmation: Confirmation);

    /// Answers once this replica has applied everything that was committed before the call. Does not wait, and does not call the replica.
    ///
    /// `leads` is the term that the replica leads, or why it leads none. The default confirms that term, and so fails on followers.
    fn catch_up(&self, leads: Result<Term, AbortReason>, confirmation: Confirmation) {
        match leads {
            Ok(term) => self.confirm(term, confirmation),
            Err(reason) => confirmation.answer(Err(reason)),
        }
    }

    /// Answers once this replica, which must lead, leads a term above `passed`. Does not wait, and does not call the replica.
    ///
    /// A store calls this before it restores a state of another history, whose terms other systems may have seen as
    /// [fencing tokens](crate::Cluster::leading_term). If the log cannot raise its term, answer `Ok` at once. The store then finds
    /// that the term is too small, and refuses the restore.
    fn raise_term(&self, passed: Term, confirmation: Confirmation);
}

type Callback = Box<dyn FnOnce(Result<(), AbortReason>) + Send>;

/// Receives the answer of a [`Quorum`]. Dropping it answers [`AbortReason::Stopped`].
pub struct Confirmation(Option<Callback>);

impl Confirmation {
    /// Wraps a callback, which is called exactly once.
    pub fn new(callback: impl FnOnce(Result<(), AbortReason>) + Send + 'static) -> Self {
        Self(Some(Box::new(callback)))
    }

    /// Delivers the answer. Call it without locks, because it wakes the caller's task.
    pub fn answer(mut self, answer: Result<(), AbortReason>) {
        if let Some(callback) = self.0.take() {
            callback(answer);
        }
    }
}

impl Drop for Confirmation {
    fn drop(&mut self) {
        if let Some(callback) = self.0.take() {
            callback(Err(AbortReason::Stopped));
        }
    }
}

impl fmt::Debug for Confirmation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Confirmation").finish_non_exhaustive()
    }
}
