//! Whether this replica leads, in which term, and whether it has a state. All layers above the store ask here.
//!
//! The answers come from the calls that every proposer makes to its replica. A [`Cluster`] knows more, so its answer counts if there is
//! one: a leader may have lost its quorum, and a member may have applied transactions from before it was added.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;

use proposer::{AbortReason, Cluster, Term};

use crate::schema::Schema;
use crate::store::{Core, Store};
use crate::wait::wait_for::{Closed, StateArrival};

/// # Leadership
impl<S: Schema> Store<S> {
    /// Returns the term that this replica leads. `None` if it follows, has lost its quorum, or is closed. It works with every proposer.
    ///
    /// The term is the fencing token of the leadership. Send it with each request to another system, and let that system reject terms
    /// below the greatest one that it has seen. It grows with every election, with every start of a log on disk, and with every
    /// [restore](Store::restore) of another history.
    ///
    /// A transaction is proposed only in the term in which it has begun. So its closure can call this method to limit it to one term.
    #[must_use]
    pub fn leading_term(&self) -> Option<Term> {
        self.core.leading_term()
    }

    /// Waits until [`Store::leading_term`] differs from `known`, and returns it. Works with any executor.
    ///
    /// # Errors
    /// If the store is closed or its log fails first.
    ///
    /// # Cancel safety
    /// Cancelling this loses nothing.
    pub async fn wait_for_other_term(&self, known: Option<Term>) -> Result<Option<Term>, Closed> {
        self.check_process().map_err(|reason| Closed { reason })?;
        loop {
            // Subscribe before the check, so that no change is missed.
            let changed = self.core.next_change();
            let term = self.leading_term();
            if term != known {
                return Ok(term);
            }
            changed.await?;
        }
    }

    /// Returns the members that replicate the log. `None` if the log does not name them. For this replica's role, ask
    /// [`Store::leading_term`].
    #[must_use]
    pub fn cluster(&self) -> Option<&dyn Cluster> {
        self.core.proposer.cluster()
    }
}

impl Core {
    pub(super) fn leading_term(&self) -> Option<Term> {
        self.check_process().ok()?;
        let own = self.shared.pipeline().fencing_token()?;
        self.proposer
            .cluster()
            .map_or(Some(own), Cluster::leading_term)
    }

    /// Once this is true, it stays true, and every later snapshot has a state.
    #[inline]
    pub(crate) fn has_state(&self) -> bool {
        self.has_state.load(Ordering::Acquire) || self.ask_for_state()
    }

    #[cold]
    fn ask_for_state(&self) -> bool {
        let own = || self.shared.standing.has_state();
        let has_state = self.proposer.cluster().map_or_else(own, Cluster::has_state);
        self.has_state.fetch_or(has_state, Ordering::Release);
        has_state
    }

    /// Returns a future that waits for the first state. It does not keep the store open.
    pub(super) fn state_arrival(self: &Arc<Self>) -> StateArrival {
        let store = Arc::downgrade(self);
        Box::pin(async move {
            loop {
                let changed = {
                    let reason = AbortReason::Stopped;
                    let store = store.upgrade().ok_or(Closed { reason })?;
                    // Subscribe before the check, so that no change is missed.
                    let changed = store.next_change();
                    if store.has_state() {
                        return Ok(());
                    }
                    changed
                };
                changed.await?;
            }
        })
    }

    /// Returns a future that completes when the term or having a state may have changed since this call. It fails when the log has ended.
    fn next_change(&self) -> impl Future<Output = Result<(), Closed>> + Send + use<> {
        let mut own = self.shared.standing.next_change();
        let mut of_cluster = self.proposer.cluster().map(Cluster::changed);
        // The end of the log comes first, because the future of a stopped cluster may be ready for ever.
        poll_fn(
            move |context| match (Pin::new(&mut own).poll(context), &mut of_cluster) {
                (Poll::Pending, Some(changed)) => changed.as_mut().poll(context).map(Ok),
                (own, _) => own,
            },
        )
    }
}
