//! Linearizable reads: a snapshot that contains everything that any replica had committed before.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use proposer::{AbortReason, Confirmation, Proposer};

use crate::commit::pipeline::Role;
use crate::commit::store_state::StoreState;
use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::store::Store;
use crate::view::snapshot::Snapshot;
use crate::wait::ticket::{Ticket, Verdict, complete_all};

impl<S: Schema, P: Proposer<Changes<S>>> Store<S, P> {
    /// Returns a snapshot with everything that any member had committed before this call: a linearizable read. Await the handle, or call
    /// [`LatestView::wait`].
    ///
    /// In a cluster, this works on any member, and takes a round of messages. It writes nothing, and does not wait for transactions. If the
    /// store is the only replica, the snapshot is ready at once.
    ///
    /// A member that reaches no leader with a majority fails after a time that its log sets. It never returns an old state.
    pub fn view_latest(&self) -> LatestView<S> {
        let (state, ticket) = (Arc::clone(self.shared()), Arc::new(Ticket::default()));
        let (answered, caught_up) = (Arc::clone(&ticket), Arc::downgrade(&state));
        let confirmation = Confirmation::new(move |answer| {
            // A follower of an empty history receives nothing else that would tell it so.
            if answer.is_ok()
                && let Some(state) = caught_up.upgrade()
                && state.standing.note_state()
            {
                state.standing.announce();
            }
            let verdict = answer.map_or_else(Verdict::Aborted, |()| Verdict::Committed);
            complete_all([(answered, verdict)]);
        });
        let (role, _) = state.pipeline().attempt();
        match self.proposer().quorum() {
            Some(quorum) if !matches!(role, Role::Ended(_)) => {
                quorum.catch_up(role.term(), confirmation);
            }
            _ => confirmation.answer(role.term().map(drop)),
        }
        LatestView {
            state,
            ticket,
            is_read_replica: self.proposer().is_read_replica(),
        }
    }
}

/// A handle to wait for the result of [`Store::view_latest`], with [`LatestView::wait`] or `.await`. It works with any executor.
#[must_use = "wait for it to get the snapshot"]
pub struct LatestView<S: Schema> {
    state: Arc<StoreState<S>>,
    ticket: Arc<Ticket>,
    is_read_replica: bool,
}

/// The store could not confirm that it has the newest state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the newest state: {reason}")]
#[non_exhaustive]
pub struct ViewError {
    /// Why not: no leader has answered in time, the store is closed, or its log has failed.
    pub reason: AbortReason,
    /// Whether the store is a [read replica](Proposer::is_read_replica), on which no retry succeeds.
    pub is_read_replica: bool,
}

impl<S: Schema> LatestView<S> {
    /// Waits for the snapshot.
    ///
    /// # Errors
    /// If no leader with a majority answers in time, the store is closed, or its log has failed.
    ///
    /// # Panics
    /// If called in the predicate of a watch of the same store, because that would be a deadlock.
    pub fn wait(self) -> Result<Snapshot<S>, ViewError> {
        self.state.refuse_in_predicate("waited for");
        self.outcome(self.ticket.wait())
    }

    fn outcome(&self, verdict: Verdict) -> Result<Snapshot<S>, ViewError> {
        match verdict {
            Verdict::Committed => Ok(self.state.snapshot()),
            // A log that fails drops its open confirmations, which only says that it has stopped.
            Verdict::Aborted(reason) | Verdict::Unknown(reason) => Err(ViewError {
                reason: self.state.versions.failure().unwrap_or(reason),
                is_read_replica: self.is_read_replica,
            }),
        }
    }
}

impl<S: Schema> Future for LatestView<S> {
    type Output = Result<Snapshot<S>, ViewError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let verdict = self.ticket.poll(context);
        verdict.map(|verdict| self.outcome(verdict))
    }
}

impl<S: Schema> fmt::Debug for LatestView<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LatestView").finish_non_exhaustive()
    }
}
