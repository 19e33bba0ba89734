//! The argument and the result of `propose` that decide which thread commits a proposal.

use std::fmt;

/// Says whether the caller of [`Proposer::propose`](crate::Proposer::propose) blocks until the proposal ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// It blocks until this proposal has ended. Before that, it runs the proposal's [`Turn`], if it gets one.
    Blocking,
    /// It does anything else, or must not wait for the disk. It gets no [`Turn`].
    Other,
}

/// The answer of a log that has accepted a proposal. The default is always correct; both fields only save work.
#[derive(Debug, Default)]
pub struct Accepted {
    /// Whether the proposal ends together with its predecessor: one call of [`Replica::apply_group`](crate::Replica::apply_group) gets
    /// both, or one outcome drops both. A store then frees the state between them at once.
    ///
    /// A proposer that wraps another one may pass this on only if it keeps groups whole.
    pub joins_previous: bool,
    /// Lets a [blocking caller](Caller::Blocking) commit the proposal on its own thread.
    pub turn: Option<Turn>,
}

type Step = Box<dyn FnOnce() + Send>;

/// The work of committing one proposal, which an idle log lends to a [blocking caller](Caller::Blocking). That saves two context switches.
///
/// The log wakes no thread for such a proposal. Dropping the turn without running it hands the proposal to the log's thread.
///
/// # Correctness
/// The caller runs or drops its turn soon, but the log must not depend on that. Later proposals and `stop` end without it: the log's
/// thread then commits the proposal first, and the turn finds nothing to do.
#[must_use = "dropping a turn leaves the proposal to the log's thread"]
pub struct Turn(Option<Steps>);

struct Steps {
    commit: Step,
    hand_over: Step,
}

impl Turn {
    /// Returns a turn that calls exactly one of two functions: `commit` if it is run, or `hand_over` if it is dropped.
    ///
    /// `commit` makes the proposal durable and applies it, or wakes the log's thread if it cannot. `hand_over` only wakes that thread. It
    /// must not wait or call the replica, because the caller may still hold its writer lock.
    pub fn new(
        commit: impl FnOnce() + Send + 'static,
        hand_over: impl FnOnce() + Send + 'static,
    ) -> Self {
        Self(Some(Steps {
            commit: Box::new(commit),
            hand_over: Box::new(hand_over),
        }))
    }

    /// Commits the proposal on this thread, if the log is still idle. Call it without any lock of the replica, because it applies the
    /// proposal. The proposal may still be in flight afterwards.
    ///
    /// # Blocking
    /// May wait for the disk. Async code must not call it.
    pub fn run(mut self) {
        if let Some(steps) = self.0.take() {
            (steps.commit)();
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(steps) = self.0.take() {
            (steps.hand_over)();
        }
    }
}

impl fmt::Debug for Turn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Turn").finish_non_exhaustive()
    }
}
