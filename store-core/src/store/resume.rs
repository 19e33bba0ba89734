//! Starts watches: from now, from a snapshot, or from a past position.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use proposer::{Epoch, HistoryError, Version};

use crate::schema::Schema;
use crate::store::replay::{Reach, Replay};
use crate::store::{Core, Store};
use crate::view::snapshot::{AnySnapshot, Snapshot};
use crate::wait::position::{Epochs, Position};
use crate::watch::Watch;
use crate::watch::any_subscription::{AnySubscription, Live, Origin, Part, Source, WatchEnd};
use crate::watch::any_watch::AnyWatch;
use crate::watch::subscription::Subscription;

/// # Watches that report their gaps
impl<S: Schema> Store<S> {
    /// Watches all commits from now on. Prefer it to `Store::follow` if you need no snapshot, and want an error when you fall behind.
    pub fn watch(&self, watch: Watch<S>) -> Subscription<S> {
        Subscription::of(self.core.watch(watch.any))
    }

    /// Returns the committed state, and a watch of all commits after it. Prefer it to `Store::follow` if a gap must be an error.
    ///
    /// Does not stop writers: it starts the watch, takes the snapshot, then skips the events that the snapshot already contains.
    ///
    /// Like [`Store::view`], it cannot wait for [a state](Snapshot::has_state). `Store::follow` waits for a state.
    #[must_use = "dropping the subscription ends the watch"]
    pub fn view_and_watch(&self, watch: Watch<S>) -> (Snapshot<S>, Subscription<S>) {
        let (view, changes) = self.core.view_and_watch(watch.any);
        (Snapshot::of(view), Subscription::of(changes))
    }

    /// Watches all commits after a position, past and future ones. Prefer it to `Follow::after` if a snapshot cannot replace missed
    /// changes, as in an audit log.
    ///
    /// A version without an epoch is assumed to belong to the current history. If it may be from before a restore, use
    /// [`Store::position_of`].
    ///
    /// Recent events come from memory. Older ones come from the log, which is read in parts: the first part here, the others as the
    /// watcher consumes them. The log does not store the old object of an update. For a watch of a table or of primary keys, it is `None`, unless
    /// you add [`Watch::with_old_objects`]. Other watches take it from earlier log entries, if the object was last written within the log.
    ///
    /// The store never guesses whether such an update matches. It can tell for a watch of a whole table, for a query on the primary key,
    /// and if the new object matches. Otherwise, the history before that update counts as gone for this watch.
    ///
    /// If a later part of the history turns out to be gone, the watch ends with [`WatchEnd::Lagged`]. The next call then returns
    /// [`HistoryError::Compacted`].
    ///
    /// # Errors
    /// [`HistoryError::Compacted`] if the history after the position is gone, or the position belongs to another history: read the
    /// state, and watch from its version. [`HistoryError::OutOfOrder`] if the version is not committed yet, and
    /// [`HistoryError::NoState`] if this member [has no state](Snapshot::has_state).
    ///
    /// # Panics
    /// If the watch's predicate panics on the first part, which it checks on this thread.
    ///
    /// # Blocking
    /// May read from disk. Receiving may also do so, until the watcher has received all past events.
    pub fn watch_from(
        &self,
        position: impl Into<Position>,
        watch: Watch<S>,
    ) -> Result<Subscription<S>, HistoryError> {
        let changes = self.core.replay(position.into(), watch.any, Reach::Log);
        changes.map(Subscription::of)
    }

    /// Returns the position of a version, for clients that resume a watch and do not know the epoch.
    ///
    /// # Errors
    /// [`HistoryError::Compacted`] if the version is from before a restore. The client may have watched the store whose backup was
    /// restored, where the same version belongs to another state. [`HistoryError::NoState`] if this member has no state.
    ///
    /// # Blocking
    /// May read from disk.
    pub fn position_of(&self, version: Version) -> Result<Position, HistoryError> {
        self.core.position_of(version)
    }
}

impl Core {
    fn watch(&self, watch: AnyWatch) -> AnySubscription {
        let source = match self.check_process() {
            Ok(()) => Source::Live(self.subscribe(watch)),
            Err(reason) => Source::Ended(WatchEnd::Failed(reason)),
        };
        AnySubscription::new(VecDeque::new(), source)
    }

    pub(super) fn view_and_watch(&self, watch: AnyWatch) -> (AnySnapshot, AnySubscription) {
        if self.check_process().is_err() {
            return (self.view(), self.watch(watch));
        }
        let mut live = self.subscribe(watch);
        let view = self.view();
        live.skip_through(view.position().version);
        (
            view,
            AnySubscription::new(VecDeque::new(), Source::Live(live)),
        )
    }

    pub(super) fn replay(
        self: &Arc<Self>,
        from: Position,
        watch: AnyWatch,
        reach: Reach,
    ) -> Result<AnySubscription, HistoryError> {
        self.require_history()?;
        let mut replay = Replay::new(watch, from, reach);
        let Part { batches, live } = replay.next(self)?;
        let source = live.map_or_else(|| self.read_next(replay), Source::Live);
        Ok(AnySubscription::new(batches, source))
    }

    /// Fails without a state. `Compacted` would tell the caller to read the empty tables.
    fn require_history(&self) -> Result<(), HistoryError> {
        let own = self.check_process();
        own.map_err(|reason| HistoryError::Failed(reason.to_string()))?;
        self.has_state().then_some(()).ok_or(HistoryError::NoState)
    }

    /// Returns a source that continues a replay. It does not keep the store open.
    fn read_next(self: &Arc<Self>, mut replay: Replay) -> Source {
        let store = Arc::downgrade(self);
        Source::Past(Box::new(move || {
            let store = store.upgrade().ok_or(WatchEnd::Closed)?;
            // A panic of the predicate ends only this watch, as in a commit.
            let next = catch_unwind(AssertUnwindSafe(|| replay.next(&store)));
            let part = next.map_err(|_| WatchEnd::Panicked {
                version: replay.last_checked(),
            })?;
            // An attempt to resume from there returns the actual error.
            part.map_err(|_| WatchEnd::Lagged {
                resume_from: replay.delivered(),
            })
        }))
    }

    fn position_of(&self, version: Version) -> Result<Position, HistoryError> {
        self.require_history()?;
        let epochs = &self.shared.epochs;
        let mut position = epochs.position(version);
        if position.epoch == Epoch::ZERO {
            // The version was committed before the store was opened. Take the epoch of the next transaction from the log.
            let next = self.proposer.history(version, version.next(), usize::MAX);
            let next = next.ok().and_then(|next| next.into_iter().next());
            position.epoch = next.map_or(Epoch::ZERO, |next| next.epoch);
        }
        if !position.is_of(self.view().position().epoch) {
            let past = self.shared.pipeline().history.after(position, 0);
            past.map_err(|error| after_the_restore(error, position, epochs))?;
        }
        Ok(position)
    }

    pub(super) fn subscribe(&self, watch: AnyWatch) -> Live {
        let origin = Origin {
            epochs: Arc::clone(&self.shared.epochs),
            versions: Arc::clone(&self.shared.versions),
            takes_merged: watch.takes_merged,
        };
        let subscriber = watch.subscribe(&self.shared.watchers);
        Live { subscriber, origin }
    }
}

/// Adjusts the oldest available version in an error, so that it is not from before the restore.
///
/// A position may be from just before the restore, but a version without an epoch may not.
fn after_the_restore(error: HistoryError, position: Position, epochs: &Epochs) -> HistoryError {
    match error {
        HistoryError::Compacted {
            asked,
            asked_epoch,
            oldest,
            current,
            epoch,
        } if !position.is_of(epoch) => HistoryError::Compacted {
            asked,
            asked_epoch,
            oldest: epochs
                .newest_first()
                .map_or(oldest, |first| first.max(oldest)),
            current,
            epoch,
        },
        error => error,
    }
}
