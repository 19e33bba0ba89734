//! What a reconcile function gets, and what it returns.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::Term;

/// An object to reconcile.
#[derive(Debug)]
#[non_exhaustive]
pub struct Item<O> {
    /// The newest matching state that the reconciler has seen. The store may already have a newer one.
    pub object: Arc<O>,
    /// Whether the object was deleted, or no longer matches the query. The store may already have a new object with its key, which gets
    /// its first run after this cleanup.
    pub is_gone: bool,
    /// Number of runs for this key that have failed since the last success.
    pub failures: u32,
    /// Time since the reconciler first saw this state, by the monotonic clock. A new leader counts from zero, so this never exceeds the
    /// real age of the state.
    pub unchanged_for: Duration,
    /// The fencing token: the term of the leadership under which this run began. `None` under
    /// [`Reconciler::run_here`](crate::Reconciler::run_here).
    ///
    /// A paused leader may continue a run after another member has taken over. So send the term with each request to another system, and
    /// let that system reject terms below the greatest one that it has seen. The term does not order the requests of one leader: one
    /// that has timed out may arrive after a later one. If that matters, also send the store's version, as the guide "Reconcilers"
    /// does.
    pub term: Option<Term>,
}

/// When to run again after a success. A change of the object causes a run, too.
///
/// **A periodic function must return `Done` if [`Item::is_gone`].** Any other answer polls the cleanup, so the runs go on for ever. The
/// reconciler logs a warning after a minute.
///
/// A new object with the same key waits 15 minutes for a cleanup that polls. Then the cleanup has its last run, and the reconciler logs a
/// warning. To make the new object wait without a limit, return an error instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Next {
    /// Only after a change.
    Done,
    /// After this time, unless a change comes first.
    After(Duration),
    /// When the [store's clock](store_core::Store::now) shows this time, unless a change comes first. A past time means at once. If the
    /// clock jumps past the time, the run is due within a second.
    ///
    /// A function that keeps returning a past time never rests, and the reconciler logs a warning.
    At(SystemTime),
}
