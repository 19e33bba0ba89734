//! Reads the committed state of this replica, or the newest state of the cluster.

use std::fmt;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use proposer::{AbortReason, Confirmation, Version};

use crate::commit::pipeline::Role;
use crate::commit::store_state::StoreState;
use crate::object::error::NO_STATE;
use crate::schema::Schema;
use crate::store::{Core, Store};
use crate::view::snapshot::{AnySnapshot, Snapshot};
use crate::wait::ticket::{Ticket, Verdict, complete_all};
use crate::wait::wait_for::{Versions, WaitFor};

/// # Reading
impl<S: Schema> Store<S> {
    /// Returns the committed state. In a cluster, it may be a moment behind other members; [`Store::view_latest`] is not.
    ///
    /// A new member of a cluster [has no state](Snapshot::has_state) yet. The tasks of a `Service` begin only once it has one, and a handler
    /// behind `serve` of `store-inspect` answers with status 503 at its first query. Any other query on its snapshot panics, so use
    /// [`Store::try_view`] there.
    ///
    /// # Complexity
    /// O(1). Never waits for writers or other readers. A thread that has dropped its snapshots costs the writers nothing.
    #[must_use]
    pub fn view(&self) -> Snapshot<S> {
        Snapshot::of(self.core.view())
    }

    /// Like [`Store::view`], but fails on a member that [has no state](Snapshot::has_state) yet.
    ///
    /// # Errors
    /// On such a member. The client can retry, here or on another member.
    pub fn try_view(&self) -> Result<Snapshot<S>, NoState> {
        if !self.core.has_state() {
            return Err(NoState);
        }
        Ok(self.partial_view())
    }

    /// For the cluster manager: returns what this member has received so far, even if that is no state yet. A missing object proves nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn partial_view(&self) -> Snapshot<S> {
        Snapshot::of(self.core.shared.snapshot())
    }

    /// Returns a snapshot with everything that any member had committed before this call: a linearizable read. Await the handle, or call
    /// [`LatestView::wait`].
    ///
    /// Prefer it to [`Store::view`] if the answer must include writes that went through other members.
    ///
    /// In a cluster, this works on any member, and takes a round of messages. It writes nothing, and does not wait for transactions. If the
    /// store is the only replica, the snapshot is ready at once.
    ///
    /// A member that reaches no leader with a majority fails after a time that its log sets. It never returns an old state.
    pub fn view_latest(&self) -> LatestView<S> {
        LatestView {
            any: self.core.view_latest(),
            schema: PhantomData,
        }
    }

    /// Returns a handle to wait until this store has committed a version.
    ///
    /// It also waits until this member [has a state](Snapshot::has_state). To wait only for that, pass [`Version::ZERO`].
    pub fn wait_for(&self, version: Version) -> WaitFor {
        self.core.wait_for(version)
    }
}

impl Core {
    #[inline]
    pub(super) fn view(&self) -> AnySnapshot {
        // Ask first: the state may arrive between the two steps.
        let has_state = self.has_state();
        let mut view = self.shared.snapshot();
        view.has_state = has_state;
        view
    }

    pub(super) fn view_latest(&self) -> AnyLatestView {
        let (state, ticket) = (Arc::clone(&self.shared), Arc::new(Ticket::default()));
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
        let role = self
            .check_process()
            .map_or_else(Role::Ended, |()| state.pipeline().attempt().0);
        match self.proposer.cluster() {
            Some(quorum) if !matches!(role, Role::Ended(_)) => {
                quorum.catch_up(role.term(), confirmation);
            }
            _ => confirmation.answer(role.term().map(drop)),
        }
        AnyLatestView {
            state,
            ticket,
            is_read_replica: self.limits.is_read_replica,
        }
    }

    pub(super) fn wait_for(self: &Arc<Self>, version: Version) -> WaitFor {
        if let Err(reason) = self.check_process() {
            let ended = Arc::<Versions>::default();
            ended.end(&reason);
            return Versions::wait_for(&ended, version.max(Version::new(1)), || Version::ZERO);
        }
        let shared = &self.shared;
        let reached = Versions::wait_for(&shared.versions, version, || shared.committed_version());
        if self.has_state() {
            reached
        } else {
            reached.after(self.state_arrival())
        }
    }
}

/// A handle to wait for the result of [`Store::view_latest`], with [`LatestView::wait`] or `.await`. It works with any executor.
#[must_use = "wait for it to get the snapshot"]
pub struct LatestView<S: Schema> {
    any: AnyLatestView,
    schema: PhantomData<fn() -> S>,
}

pub(super) struct AnyLatestView {
    state: Arc<StoreState>,
    ticket: Arc<Ticket>,
    is_read_replica: bool,
}

/// This member [has no state](Snapshot::has_state) yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{NO_STATE}")]
#[non_exhaustive]
pub struct NoState;

/// The store could not confirm that it has the newest state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the newest state: {reason}")]
#[non_exhaustive]
pub struct ViewError {
    /// Why not: no leader has answered in time, the store is closed, or its log has failed.
    pub reason: AbortReason,
    /// Whether the store is a [read replica](proposer::Limits::is_read_replica), on which no retry succeeds.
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
        self.any.wait().map(Snapshot::of)
    }
}

impl AnyLatestView {
    pub(super) fn wait(&self) -> Result<AnySnapshot, ViewError> {
        self.state.refuse_in_predicate("waited for");
        self.outcome(self.ticket.wait())
    }

    fn outcome(&self, verdict: Verdict) -> Result<AnySnapshot, ViewError> {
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
        let verdict = self.any.ticket.poll(context);
        verdict.map(|verdict| self.any.outcome(verdict).map(Snapshot::of))
    }
}

impl<S: Schema> fmt::Debug for LatestView<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LatestView").finish_non_exhaustive()
    }
}
