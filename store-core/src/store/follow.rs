//! A watch that continues: it resumes when it falls behind, and starts again from a snapshot when it must.

use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::{fmt, mem};

use futures_core::Stream;
use proposer::{Epoch, Version};

use crate::schema::Schema;
use crate::store::replay::Reach;
use crate::store::{Core, Store};
use crate::view::snapshot::{AnySnapshot, Snapshot};
use crate::wait::block::block_on;
use crate::wait::position::Position;
use crate::wait::wait_for::WaitFor;
use crate::watch::Watch;
use crate::watch::any_subscription::{AnyBatch, WatchEnd};
use crate::watch::any_watch::AnyWatch;
use crate::watch::stream::AnyStream;
use crate::watch::subscription::EventBatch;

/// An item of a [`Follow`]: a snapshot, or the changes of a transaction.
#[derive(Debug)]
pub enum Followed<S: Schema> {
    /// The whole state. It replaces everything that was returned before.
    Snapshot(Snapshot<S>),
    /// The matching changes of the next transaction, or a bookmark. The batch is never [merged](EventBatch::is_merged).
    Changes(EventBatch<S>),
}

impl<S: Schema> Followed<S> {
    /// Returns the position from which [`Follow::after`] continues after this item.
    #[must_use]
    pub fn position(&self) -> Position {
        match self {
            Self::Snapshot(view) => view.position(),
            Self::Changes(batch) => batch.position(),
        }
    }
}

/// A watch that continues with a snapshot if it falls behind. See [`Store::follow`]. It does not keep the store open.
///
/// As a [`Stream`], it just ends when the store is closed. After any other end, the last item is the error.
#[must_use = "it does nothing until you receive from it"]
pub struct Follow<S: Schema> {
    any: AnyFollow,
    schema: PhantomData<fn() -> S>,
}

/// A [`Followed`] of any schema.
enum Item {
    Snapshot(AnySnapshot),
    Changes(AnyBatch),
}

/// A [`Follow`] of any schema.
struct AnyFollow {
    store: Weak<Core>,
    watch: AnyWatch,
    /// The epoch of the last item.
    epoch: Epoch,
    resumes: bool,
    reach: Reach,
    /// Whether the limit for watchers has taken the log out of reach, and no warning has said so yet.
    owes_warning: bool,
    stage: Stage,
}

enum Stage {
    Snapshot,
    Resume(Position),
    /// This replica has no state, or has not reached the position yet.
    Behind(Option<Position>, WaitFor),
    Watching(AnyStream),
    Ended(WatchEnd),
}

/// # Watching
impl<S: Schema> Store<S> {
    /// Returns a snapshot, and then all matching changes after it, without a gap. On a member that has
    /// [no state](Snapshot::has_state) yet, the first item comes when it has one.
    ///
    /// Prefer it to the other watches, because it recovers from every gap by itself. To continue from a stored position, add
    /// [`Follow::after`].
    ///
    /// A receiver that falls behind gets the changes from the history. It gets a new snapshot whenever the store cannot return exactly the
    /// matching changes: the history no longer has them, it lacks an old object that decides whether a change matches, or this replica has
    /// received the leader's checkpoint instead of the transactions. In a store [that limits the watch](Store::set_unread_bytes_max), a
    /// receiver that has fallen behind uses only the history in memory. If that history is shorter than the writes during the handling of
    /// one snapshot, the receiver gets only snapshots. The first of them logs a warning.
    pub fn follow(&self, watch: Watch<S>) -> Follow<S> {
        let any = AnyFollow {
            store: Arc::downgrade(&self.core),
            // A snapshot replaces such a batch.
            watch: watch.with_merged_batches().any,
            epoch: Epoch::ZERO,
            resumes: true,
            reach: Reach::Log,
            owes_warning: false,
            stage: Stage::Snapshot,
        };
        let schema = PhantomData;
        Follow { any, schema }
    }

    /// Waits until the store is closed or its log has failed, and returns which. Adds no cost to commits.
    pub async fn closed(&self) -> WatchEnd {
        let mut nothing = self.follow(Watch::any_of([]));
        loop {
            if let Err(end) = nothing.recv_async().await {
                return end;
            }
        }
    }
}

impl<S: Schema> Follow<S> {
    /// Continues after a position instead of beginning with a snapshot. Takes a `Position` or an `Option`; `None` changes nothing.
    ///
    /// The first item is still a snapshot if the store cannot return exactly the changes after the position. The position may come from
    /// another replica. If this one is behind, nothing is returned until it has caught up.
    pub fn after(mut self, position: impl Into<Option<Position>>) -> Self {
        if let Some(position) = position.into() {
            (self.any.epoch, self.any.stage) = (position.epoch, Stage::Resume(position));
        }
        self
    }

    /// Returns a snapshot whenever the receiver falls behind, instead of the changes that it missed. This suits receivers that only need
    /// the current state.
    pub const fn skipping_ahead(mut self) -> Self {
        self.any.resumes = false;
        self
    }

    /// Resumes only from the [history in memory](crate::StoreOptions::history_changes_max), and returns a snapshot if that is too short. So
    /// receiving never reads the disk, and a receiver that is slower than the writers cannot fall ever further behind.
    pub const fn memory_only(mut self) -> Self {
        self.any.reach = Reach::Memory;
        self
    }

    /// Waits for the next item.
    ///
    /// # Errors
    /// If the store was closed, its log has failed, or the predicate has panicked. Never [`WatchEnd::Lagged`].
    ///
    /// # Panics
    /// Like [`Store::watch_from`].
    ///
    /// # Blocking
    /// Blocks until there is an item.
    pub fn recv(&mut self) -> Result<Followed<S>, WatchEnd> {
        block_on(None, |context| self.poll_recv(context))
            .expect("an item, because there is no deadline")
    }

    /// Async version of [`Follow::recv`]. Works with any executor.
    ///
    /// # Errors
    /// Like [`Follow::recv`].
    ///
    /// # Cancel safety
    /// Cancelling this loses nothing.
    ///
    /// # Blocking
    /// While it resumes, it may read a part of the log from disk, unless it is [`Follow::memory_only`].
    pub async fn recv_async(&mut self) -> Result<Followed<S>, WatchEnd> {
        poll_fn(|context| self.poll_recv(context)).await
    }

    /// Like [`Subscription::progress`](crate::Subscription::progress).
    #[must_use]
    pub fn progress(&self) -> Option<Position> {
        match &self.any.stage {
            Stage::Watching(changes) => changes.progress(),
            _ => None,
        }
    }

    fn poll_recv(&mut self, context: &mut Context<'_>) -> Poll<Result<Followed<S>, WatchEnd>> {
        self.any.poll_recv(context).map_ok(|item| match item {
            Item::Snapshot(view) => Followed::Snapshot(Snapshot::of(view)),
            Item::Changes(batch) => Followed::Changes(EventBatch::of(batch)),
        })
    }
}

impl AnyFollow {
    fn poll_recv(&mut self, context: &mut Context<'_>) -> Poll<Result<Item, WatchEnd>> {
        let store = || self.store.upgrade().ok_or(WatchEnd::Closed);
        loop {
            self.stage = match &mut self.stage {
                Stage::Snapshot | Stage::Resume(_)
                    if let Err(reason) = store()?.check_process() =>
                {
                    Stage::Ended(WatchEnd::Failed(reason))
                }
                Stage::Snapshot if !store()?.has_state() => {
                    Stage::Behind(None, store()?.wait_for(Version::ZERO))
                }
                Stage::Snapshot => {
                    let (view, changes) = store()?.view_and_watch(self.watch.clone());
                    (self.epoch, self.stage) = (
                        view.position().epoch,
                        Stage::Watching(AnyStream::of(changes)),
                    );
                    return Poll::Ready(Ok(Item::Snapshot(view)));
                }
                Stage::Resume(position) => {
                    let store = store()?;
                    let next = resume(&store, *position, &self.watch, self.reach);
                    // After a restore, the log would not have helped.
                    if matches!(next, Stage::Snapshot)
                        && position.is_of(store.view().position().epoch)
                        && mem::take(&mut self.owes_warning)
                    {
                        warn_of_snapshots();
                    }
                    next
                }
                Stage::Behind(position, reached) => match ready!(Pin::new(reached).poll(context)) {
                    Ok(()) => position.map_or(Stage::Snapshot, Stage::Resume),
                    Err(_) => Stage::Ended(WatchEnd::closed(&store()?.shared.versions)),
                },
                Stage::Watching(changes) => match ready!(changes.poll_next(context)) {
                    Some(Ok(batch)) if batch.is_merged => Stage::Snapshot,
                    Some(Ok(batch)) => {
                        self.epoch = batch.position.epoch;
                        return Poll::Ready(Ok(Item::Changes(batch)));
                    }
                    Some(Err(WatchEnd::Lagged { resume_from })) if self.resumes => {
                        // Each slow receiver would keep its own copy of the log's objects.
                        if store()?.shared.limits(&self.watch) {
                            self.owes_warning |= self.reach == Reach::Log;
                            self.reach = Reach::Memory;
                        }
                        Stage::Resume(Position {
                            epoch: self.epoch,
                            version: resume_from,
                        })
                    }
                    Some(Err(WatchEnd::Lagged { .. })) => Stage::Snapshot,
                    Some(Err(end)) => Stage::Ended(end),
                    None => Stage::Ended(WatchEnd::Closed),
                },
                Stage::Ended(end) => return Poll::Ready(Err(end.clone())),
            };
        }
    }
}

fn resume(store: &Arc<Core>, position: Position, watch: &AnyWatch, reach: Reach) -> Stage {
    if !store.has_state() {
        return Stage::Behind(Some(position), store.wait_for(Version::ZERO));
    }
    let now = store.view().position();
    if now.version < position.version {
        // An empty replica learns its epoch with the first transaction.
        if now.version == Version::ZERO {
            return Stage::Behind(Some(position), store.wait_for(now.version.next()));
        }
        if position.is_of(now.epoch) {
            return Stage::Behind(Some(position), store.wait_for(position.version));
        }
    }
    match store.replay(position, watch.clone(), reach) {
        Ok(changes) => Stage::Watching(AnyStream::of(changes)),
        Err(_) => Stage::Snapshot,
    }
}

fn warn_of_snapshots() {
    tracing::warn!(
        "a `follow` has fallen behind the history in memory, and gets a snapshot, because the store has a quota. It gets only snapshots \
         for as long as the writes during one of them exceed that history. Raise `StoreOptions::history_bytes_max` and \
         `history_changes_max`, or give the watch a buffer of its own with `Watch::with_capacity`; both take memory"
    );
}

impl<S: Schema> Stream for Follow<S> {
    type Item = Result<Followed<S>, WatchEnd>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if matches!(self.any.stage, Stage::Ended(_)) {
            return Poll::Ready(None);
        }
        let next = ready!(self.poll_recv(context));
        Poll::Ready(Some(next).filter(|next| !matches!(next, Err(WatchEnd::Closed))))
    }
}

impl<S: Schema> fmt::Debug for Follow<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Follow")
            .field("watch", &self.any.watch)
            .finish_non_exhaustive()
    }
}
