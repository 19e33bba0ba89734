//! The store: transactions over typed tables, committed through a log.

pub(crate) mod backup;
pub(crate) mod batch;
mod delete_cascade;
pub(crate) mod delete_where;
#[cfg(feature = "stream")]
pub(crate) mod follow;
pub(crate) mod latest;
mod quota;
pub(crate) mod replay;
pub(crate) mod restore;
pub(crate) mod resume;
mod standing;

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, SystemTime};

use proposer::{AbortReason, AnyProposer, Cluster, Proposer, Replica as _, StartError, Version};

use crate::commit::options::StoreOptions;
use crate::commit::store_state::{StoreState, Turn};
use crate::commit::timer::Operation;
use crate::commit::transaction::OpenTransaction;
use crate::commit::write::WriteTx;
use crate::object::error::{CreateError, TransactionError};
use crate::object::index::Index;
use crate::object::key::Key;
use crate::schema::changes::Changes;
use crate::schema::kind::Kind;
use crate::schema::{self, Schema};
use crate::view::snapshot::Snapshot;
use crate::wait::pending::{Committed, Pending};
use crate::wait::wait_for::{Versions, WaitFor};

/// An in-memory database with the tables of a schema. Its log, the *proposer*, stores or replicates each transaction before it commits.
///
/// ```
/// # use store_core::{Meta, Object, Read, Store, schema};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
/// # schema! { struct Tables { Job } }
/// let store = Store::<Tables>::new(proposer::Loopback::new())?; // Or a `Journal`, or `Raft`.
/// store.update(|tx| tx.create(Job { id: 7, worker: "ant".into(), meta: Meta::default() }))?;
/// assert_eq!(store.view().get::<Job>(&7).unwrap().worker, "ant");
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// A clone is another handle of the same store. Dropping the last handle stops the log, as does [`Store::close`].
///
/// [`Store::new`] opens a `Store<S>` on any log. Leave out the parameter `P`, which only the deprecated [`Store::open`] needs.
pub struct Store<S: Schema, P: Proposer<Changes<S>> = AnyProposer<Changes<S>>> {
    inner: Arc<Inner<S>>,
    log: PhantomData<fn() -> P>,
}

struct Inner<S: Schema> {
    shared: Arc<StoreState<S>>,
    proposer: AnyProposer<Changes<S>>,
    /// Set once the log has said so, so that readers need not ask it again.
    has_state: AtomicBool,
}

impl<S: Schema> Store<S> {
    /// Opens a store, and restores everything that the proposer's log contains.
    ///
    /// # Errors
    /// Like [`Store::with_options`].
    pub fn new(proposer: impl Proposer<Changes<S>>) -> Result<Self, StartError> {
        Self::with_options(proposer, StoreOptions::default())
    }

    /// Like [`Store::new`], with options.
    ///
    /// # Errors
    /// If the proposer cannot start; if two tables, or two indexes of a table, have the same name; or if two objects have the same
    /// key in a unique index, which an earlier release did not have. Past objects may conflict. A member of a cluster first catches up
    /// with the others, and then [fails](Store::failure) if the conflict remains.
    pub fn with_options(
        proposer: impl Proposer<Changes<S>>,
        options: StoreOptions,
    ) -> Result<Self, StartError> {
        Inner::open(AnyProposer::new(proposer), options).map(Self::of)
    }
}

impl<S: Schema, P: Proposer<Changes<S>>> Store<S, P> {
    /// Like [`Store::new`], but the type of the store names the log.
    ///
    /// # Errors
    /// Like [`Store::with_options`].
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Store::new`, and write the type as `Store<S>`"
    )]
    pub fn open(proposer: P) -> Result<Self, StartError> {
        Store::new(proposer).map(Store::retyped)
    }

    /// Like [`Store::with_options`], but the type of the store names the log.
    ///
    /// # Errors
    /// Like [`Store::with_options`].
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Store::with_options`, and write the type as `Store<S>`"
    )]
    pub fn open_with(proposer: P, options: StoreOptions) -> Result<Self, StartError> {
        Store::with_options(proposer, options).map(Store::retyped)
    }

    /// Returns the same store, with a type that does not name the log.
    #[must_use]
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "open the store with `Store::new`, which returns a `Store<S>`"
    )]
    pub fn erase(self) -> Store<S> {
        self.retyped()
    }

    fn retyped<Q: Proposer<Changes<S>>>(self) -> Store<S, Q> {
        Store::of(self.inner)
    }

    const fn of(inner: Arc<Inner<S>>) -> Self {
        Self {
            inner,
            log: PhantomData,
        }
    }

    /// Returns the committed state. In a cluster, it may be a moment behind other members; [`Store::view_latest`] is not.
    ///
    /// A replica that has not received a state yet returns empty or incomplete tables. Check [`Snapshot::has_state`] before you serve them.
    ///
    /// # Complexity
    /// O(1). Never waits for writers or other readers. A thread that has dropped its snapshots costs the writers nothing.
    #[must_use]
    pub fn view(&self) -> Snapshot<S> {
        // Ask first: the state may arrive between the two steps.
        let has_state = self.has_state();
        self.inner.shared.snapshot().with_state(has_state)
    }

    /// Runs a closure as a transaction, and returns when it is committed.
    ///
    /// The closure sees the writes of earlier transactions that are still in flight. If the log aborts one of them, the store retries the
    /// closure, for up to [`attempts_max`](StoreOptions::attempts_max) attempts. So the closure must have no side effects.
    ///
    /// ```
    /// # use store_core::{Meta, Object, Store, schema};
    /// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
    /// # schema! { struct Tables { Job } }
    /// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
    /// let created = store.update(|tx| tx.create(Job { id: 7, ..Job::default() }))?;
    /// assert_eq!(created.value.meta.version, created.version);
    /// assert!(store.update(|tx| tx.create(Job { id: 7, ..Job::default() })).is_err()); // The key is taken.
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// Every outcome is linearizable, also if the closure changes nothing or returns an error. In a cluster, such a transaction waits for
    /// one round of messages on the leader, and fails with [`AbortReason::NotLeader`] on other members.
    ///
    /// # Errors
    /// If the closure returns an error, or the transaction was not committed, or its outcome is unknown.
    ///
    /// # Panics
    /// If called inside a transaction of the same store. If the closure panics, the store is unchanged.
    ///
    /// # Blocking
    /// Blocks until the log has committed the transaction. An idle `Journal` commits it on this thread.
    pub fn update<T, E>(
        &self,
        mut transaction: impl FnMut(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        let _timer = self.inner.shared.options.timer(Operation::Update);
        let mut attempt = || {
            let mut pending = None;
            let submit = &mut || pending = Some(self.submit(&mut transaction));
            self.proposer().commit_on_this_thread(submit);
            pending
                .expect("a transaction because the log must call `submit`")
                .wait()
        };
        for _ in 1..self.inner.shared.options.attempts_max {
            let end = attempt();
            if !is_transient(&end) {
                return end;
            }
        }
        attempt()
    }

    /// Async version of [`Store::update`].
    ///
    /// Works with any executor, because the committing thread wakes the task. The closure runs on the thread that polls the future.
    /// While another closure runs, and at [`in_flight_max`](StoreOptions::in_flight_max), the task waits without blocking that thread.
    /// Tasks and threads that wait for another closure take turns in order of arrival. After each turn, a busy writer may
    /// overtake them for up to a millisecond. That time shrinks with each further waiter, and with the wait of the oldest.
    ///
    /// The task's own closure does occupy the thread. If it may be slow, call [`Store::update`] on a blocking thread instead.
    ///
    /// # Errors
    /// If the closure returns an error, or the transaction was not committed, or its outcome is unknown.
    ///
    /// # Panics
    /// If polled inside a transaction of the same store. If the closure panics, the store is unchanged.
    ///
    /// # Cancel safety
    /// Dropping the future before the closure has run cancels the transaction. Dropping it later only loses the result.
    ///
    /// As with any async lock, keep polling a future that waits, or drop it. Otherwise, the tasks behind it may wait until another writer
    /// arrives.
    ///
    /// # Other operations in async code
    /// You can also await the handle of [`Store::submit`], [`Store::wait_for`] and, with the feature `stream`, a subscription.
    /// [`Store::batch`], [`Store::save`] and [`Store::restore`] have no async version, because they mostly compute. Run them on a
    /// blocking thread, for example with tokio's `spawn_blocking`.
    ///
    /// ```
    /// # use store_core::{RestoreStateError, Schema, Store, Version};
    /// # async fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> std::io::Result<T> {
    /// #     Ok(work())
    /// # }
    /// async fn restore<S: Schema>(store: &Store<S>, saved: Vec<u8>) -> std::io::Result<Result<Version, RestoreStateError>> {
    ///     let store = store.clone();
    ///     spawn_blocking(move || store.restore(saved.as_slice())).await
    /// }
    /// ```
    pub async fn update_async<T, E>(
        &self,
        mut transaction: impl FnMut(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        let _timer = self.inner.shared.options.timer(Operation::Update);
        for _ in 1..self.inner.shared.options.attempts_max {
            let end = self.submit_async(&mut transaction).await;
            if !is_transient(&end) {
                return end;
            }
        }
        self.submit_async(&mut transaction).await
    }

    /// Runs a closure as a transaction, and returns a handle to wait for its commit.
    ///
    /// # Panics
    /// If called inside a transaction of the same store. If the closure panics, the store is unchanged.
    ///
    /// # Blocking
    /// Blocks while the closure of another transaction runs, and while the number of transactions in flight is at its limit,
    /// [`in_flight_max`](StoreOptions::in_flight_max).
    pub fn submit<T, E>(
        &self,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Pending<T, E> {
        self.begin().run(transaction)
    }

    /// Like [`Store::submit`], but waits for its turn as a task, and then for the outcome.
    async fn submit_async<T, E>(
        &self,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        let mut turn = Turn::new(self.shared());
        let locked = poll_fn(|context| turn.poll_lock_writer(context)).await;
        let pending =
            OpenTransaction::begin(self.shared(), self.proposer(), locked).run(transaction);
        drop(turn);
        pending.await
    }

    /// Waits for room, takes the writer lock, and begins a transaction on the tip.
    pub(crate) fn begin(&self) -> OpenTransaction<'_, S> {
        OpenTransaction::begin(self.shared(), self.proposer(), self.shared().lock_writer())
    }

    /// Returns the time of the store's [clock](StoreOptions::clock). Inside a transaction, use [`WriteTx::now`].
    #[must_use]
    pub fn now(&self) -> SystemTime {
        (self.inner.shared.options.clock)()
    }

    /// Returns a handle to wait until this store has committed a version.
    ///
    /// It also waits until this member [has a state](Snapshot::has_state). To wait only for that, pass [`Version::ZERO`].
    pub fn wait_for(&self, version: Version) -> WaitFor {
        let shared = &self.inner.shared;
        let reached = Versions::wait_for(&shared.versions, version, || shared.committed_version());
        if self.has_state() {
            reached
        } else {
            reached.after(self.state_arrival())
        }
    }

    /// Adds an index to a table in use, and fills it.
    ///
    /// The index exists only in this store, not in the log, in saved states or on other replicas. Snapshots taken before do not have
    /// it, and watches cannot use it.
    ///
    /// # Errors
    /// If the index is unique and two objects have the same key, or if a key is too long.
    ///
    /// # Panics
    /// If the table already has an index of that name, or if called inside a transaction of the same store.
    ///
    /// # Blocking
    /// Blocks until the transactions in flight have ended. Then fills the index in O(n log n), while nothing can commit.
    pub fn add_index<O: Kind<S>, K: Key + ?Sized + 'static>(
        &self,
        index: Index<O, K>,
    ) -> Result<(), CreateError> {
        self.inner
            .shared
            .alter_tables(|tables| tables.get_mut::<O>().add_index(index))
    }

    /// Removes an index from a table in use. Returns false if the table has no index of that name, or if a
    /// [reference](crate::References) needs it.
    ///
    /// Snapshots taken before keep the index. Later queries that use it panic. Only this store drops the index: if the kind declares
    /// it, the index and its uniqueness are back after restoring a saved state or reopening the log.
    ///
    /// # Panics
    /// If called inside a transaction of the same store.
    ///
    /// # Blocking
    /// Like [`Store::add_index`].
    #[must_use = "returns false if the index was not dropped"]
    pub fn drop_index<O: Kind<S>>(&self, name: &str) -> bool {
        let integrity = self.inner.shared.integrity.as_ref();
        if integrity.is_some_and(|integrity| integrity.links.use_index(O::ORDINAL, name)) {
            return false;
        }
        let dropped: Result<(), ()> = self.inner.shared.alter_tables(|tables| {
            let dropped = tables.get_mut::<O>().drop_index(name);
            if dropped { Ok(()) } else { Err(()) }
        });
        dropped.is_ok()
    }

    /// Frees all memory that no snapshot uses any more. Transactions do this gradually, so call it only for a store that is about
    /// to be idle.
    pub fn collect(&self) {
        self.inner.shared.collect();
    }

    /// Returns why the log has failed, if it has. Nothing commits until the store is reopened.
    ///
    /// The committed state stays readable.
    #[must_use]
    pub fn failure(&self) -> Option<AbortReason> {
        self.inner.shared.versions.failure()
    }

    /// Returns how long the closure of the current transaction has been running; zero if there is none.
    #[must_use]
    pub fn writer_held_for(&self) -> Duration {
        self.inner.shared.writer_lock.held_for()
    }

    /// Whether the closure of a transaction has been running for longer than [`wedge_timeout`](StoreOptions::wedge_timeout).
    #[must_use]
    pub fn is_wedged(&self) -> bool {
        self.inner.shared.writer_lock.is_wedged()
    }

    /// Returns the members that replicate the log. `None` if the log does not name them. For this replica's role, ask
    /// [`Store::leading_term`].
    #[must_use]
    pub fn cluster(&self) -> Option<&dyn Cluster> {
        self.inner.proposer.cluster()
    }

    /// Returns statistics of the store.
    #[must_use]
    pub fn stats(&self) -> Stats {
        let shared = &self.inner.shared;
        let watches = shared.watchers.subscribers();
        let waiting_for_lock = shared.writer_lock.waiting();
        let overdue_flush = self.inner.proposer.overdue_flush();
        let pipeline = shared.pipeline();
        Stats {
            version: shared.committed_version(),
            transactions: pipeline.transactions(),
            in_flight: pipeline.depth(),
            in_flight_bytes: pipeline.bytes(),
            waiting_writers: pipeline.room.waiting(),
            waiting_for_lock,
            history_changes: pipeline.history.changes(),
            history_bytes: pipeline.history.bytes(),
            watches,
            watch_misses: shared.watchers.misses(),
            overdue_flush,
            state_bytes: shared.size.bytes_in_quota(),
            quota: pipeline.quota.map(|quota| quota.bytes),
        }
    }

    /// Checks the store's invariants. Reads the whole state.
    ///
    /// # Panics
    /// If an invariant is violated. The message names it.
    pub fn check_invariants(&self) {
        self.inner.shared.check_invariants();
        self.view().check_invariants();
    }

    /// Stops the log and ends all watches. The committed state stays readable through snapshots.
    ///
    /// The directory of a `Journal` or of a `Raft` member can then be opened again, even if other handles of this store still exist.
    ///
    /// # Blocking
    /// Each call blocks until the transactions in flight have ended. Only a call from within a callback of the log returns earlier.
    pub fn close(&self) {
        self.inner.close();
    }

    /// Returns a weak handle, which does not keep the store open.
    #[doc(hidden)]
    pub fn downgrade(&self) -> impl Fn() -> Option<Self> + Send + Sync + use<S, P> {
        let inner = Arc::downgrade(&self.inner);
        move || inner.upgrade().map(Self::of)
    }

    pub(crate) fn shared(&self) -> &Arc<StoreState<S>> {
        &self.inner.shared
    }

    pub(crate) fn proposer(&self) -> &AnyProposer<Changes<S>> {
        &self.inner.proposer
    }
}

/// Whether a transaction is not in the log, and a retry can succeed.
const fn is_transient<T, E>(end: &Result<Committed<T>, TransactionError<E>>) -> bool {
    matches!(end, Err(TransactionError::Aborted(reason)) if reason.is_transient())
}

impl<S: Schema> Inner<S> {
    fn open(
        proposer: AnyProposer<Changes<S>>,
        options: StoreOptions,
    ) -> Result<Arc<Self>, StartError> {
        schema::check::<S>().map_err(StartError::Schema)?;
        let shared = Arc::new(StoreState::new(options));
        proposer.start(Arc::clone(&shared) as Arc<dyn proposer::Replica<Changes<S>>>)?;
        let inner = Arc::new(Self {
            shared,
            proposer,
            has_state: AtomicBool::new(false),
        });
        inner.shared.end_opening().map_err(StartError::Schema)?;
        Ok(inner)
    }

    fn close(&self) {
        self.shared.refuse_in_predicate("closed");
        // Even if the log panics, waiters must get an error.
        let stopped = catch_unwind(AssertUnwindSafe(|| self.proposer.stop()));
        self.shared.end(AbortReason::Stopped);
        stopped.unwrap_or_else(|panic| resume_unwind(panic));
    }
}

impl<S: Schema> Drop for Inner<S> {
    fn drop(&mut self) {
        self.close();
    }
}

impl<S: Schema, P: Proposer<Changes<S>>> Clone for Store<S, P> {
    fn clone(&self) -> Self {
        Self::of(Arc::clone(&self.inner))
    }
}

impl<S: Schema, P: Proposer<Changes<S>>> fmt::Debug for Store<S, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store")
            .field("state", &self.view())
            .field("stats", &self.stats())
            .finish()
    }
}

/// Statistics of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stats {
    /// The committed version.
    pub version: Version,
    /// Number of transactions committed here since the store was opened.
    pub transactions: u64,
    /// Number of transactions in flight.
    pub in_flight: usize,
    /// Their approximate size in bytes.
    pub in_flight_bytes: usize,
    /// Number of writers that wait until fewer transactions are in flight.
    pub waiting_writers: usize,
    /// Number of writers that wait until the closure of another transaction has ended.
    pub waiting_for_lock: usize,
    /// Number of committed changes kept in memory for watches that resume.
    pub history_changes: usize,
    /// Their encoded size in bytes.
    pub history_bytes: usize,
    /// Number of watches that receive new commits.
    pub watches: usize,
    /// How often a commit has visited a watch and delivered nothing. If this grows much faster than `transactions`, many watches filter
    /// a whole table: let them watch a key, a prefix or a range.
    pub watch_misses: u64,
    /// How long the log has been waiting for its disk, if the flush is [overdue](Proposer::overdue_flush). Fail a readiness check then.
    pub overdue_flush: Option<Duration>,
    /// Encoded size of the committed state in bytes, without the receipts of commands. `None` if neither a quota nor the log needs it;
    /// `Journal` and `Raft` do.
    pub state_bytes: Option<u64>,
    /// The [quota](Store::set_quota) for that size.
    pub quota: Option<u64>,
}
