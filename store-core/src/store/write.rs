//! Runs closures as transactions, and retries them.

use std::future::poll_fn;
use std::time::SystemTime;

use proposer::Caller;

use crate::commit::store_state::{Locked, PlaceInLine};
use crate::commit::timer::Operation;
use crate::commit::transaction::OpenTransaction;
use crate::commit::write::WriteTx;
use crate::object::error::TransactionError;
use crate::schema::Schema;
use crate::store::{Core, Store};
use crate::wait::pending::{Committed, Pending};

/// # Writing
impl<S: Schema> Store<S> {
    /// Runs a closure as a transaction, and returns when it is committed.
    ///
    /// The closure sees the writes of earlier transactions that are still in flight. If the log aborts one of them, the store retries the
    /// closure, for up to [`attempts_max`](crate::StoreOptions::attempts_max) attempts. So the closure is an `Fn`, and can neither change
    /// nor consume what it captures. Return what you need from it, or use [`Store::submit`], which runs its closure once.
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
    /// one round of messages on the leader, and fails with [`NotLeader`](crate::AbortReason::NotLeader) on other members. To write from
    /// any member, send a command of `store-service`. To change only one object, prefer [`Store::modify`].
    ///
    /// # Errors
    /// If the closure returns an error, or the transaction was not committed, or its outcome is unknown. Inside a transaction of the same
    /// store, it fails with [`Nested`](crate::AbortReason::Nested).
    ///
    /// # Panics
    /// If the closure does. The store is then unchanged.
    ///
    /// # Blocking
    /// Blocks until the log has committed the transaction. An idle `Journal`, or log in PostgreSQL, commits it on this thread.
    pub fn update<T, E>(
        &self,
        transaction: impl Fn(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        self.update_mut(transaction)
    }

    /// For our other crates: like [`Store::update`], for a closure that keeps a state from one attempt to the next.
    #[doc(hidden)]
    pub fn update_mut<T, E>(
        &self,
        mut transaction: impl FnMut(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        let _timer = self.core.shared.options.timer(Operation::Update);
        let mut attempt = || self.submit_as(Caller::Blocking, &mut transaction).wait();
        for _ in 1..self.core.shared.options.attempts_max {
            let end = attempt();
            if !is_transient(&end) {
                return end;
            }
        }
        attempt()
    }

    /// Async version of [`Store::update`]. Prefer it in async code.
    ///
    /// Works with any executor, because the committing thread wakes the task. The closure runs on the thread that polls the future.
    /// While another closure runs, and at [`in_flight_max`](crate::StoreOptions::in_flight_max), the task waits without blocking that thread.
    /// Tasks and threads that wait for another closure take turns in order of arrival. After each turn, a busy writer may
    /// overtake them for up to a millisecond. That time shrinks with each further waiter, and with the wait of the oldest.
    ///
    /// The task's own closure does occupy the thread. If it may be slow, call [`Store::update`] on a blocking thread instead.
    ///
    /// # Errors
    /// Like [`Store::update`].
    ///
    /// # Panics
    /// Like [`Store::update`].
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
    pub fn update_async<T, E>(
        &self,
        transaction: impl Fn(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> impl Future<Output = Result<Committed<T>, TransactionError<E>>> {
        self.update_mut_async(transaction)
    }

    /// Async version of [`Store::update_mut`].
    #[doc(hidden)]
    pub async fn update_mut_async<T, E>(
        &self,
        mut transaction: impl FnMut(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        let _timer = self.core.shared.options.timer(Operation::Update);
        for _ in 1..self.core.shared.options.attempts_max {
            let end = self.submit_async(&mut transaction).await;
            if !is_transient(&end) {
                return end;
            }
        }
        self.submit_async(&mut transaction).await
    }

    /// Runs a closure as a transaction, and returns a handle to wait for its commit. It does not retry.
    ///
    /// Prefer it to [`Store::update`] if one thread has many transactions, which can then share a flush.
    ///
    /// # Panics
    /// Like [`Store::update`].
    ///
    /// # Blocking
    /// Blocks while the closure of another transaction runs, and while the number of transactions in flight is at its limit,
    /// [`in_flight_max`](crate::StoreOptions::in_flight_max).
    pub fn submit<T, E>(
        &self,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Pending<T, E> {
        self.submit_as(Caller::Other, transaction)
    }

    fn submit_as<T, E>(
        &self,
        caller: Caller,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Pending<T, E> {
        match self.core.check_writer() {
            Ok(()) => self.core.begin().run(caller, transaction),
            Err(reason) => Pending::aborted(reason),
        }
    }

    /// Like [`Store::submit`], but waits for its turn as a task, and then for the outcome.
    async fn submit_async<T, E>(
        &self,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        self.core
            .check_writer()
            .map_err(TransactionError::Aborted)?;
        let mut place = PlaceInLine::new(&self.core.shared);
        let locked = poll_fn(|context| place.poll_lock_writer(context)).await;
        let pending = self.core.begin_with(locked).run(Caller::Other, transaction);
        drop(place);
        pending.await
    }

    /// Returns the time of the store's [clock](crate::StoreOptions::clock). Inside a transaction, use [`WriteTx::now`].
    #[must_use]
    pub fn now(&self) -> SystemTime {
        (self.core.shared.options.clock)()
    }
}

impl Core {
    /// Waits for room, takes the writer lock, and begins a transaction on the tip. The caller has called `check_writer`.
    pub(super) fn begin(&self) -> OpenTransaction<'_> {
        self.begin_with(self.shared.lock_writer())
    }

    fn begin_with<'a>(&'a self, locked: Locked<'a>) -> OpenTransaction<'a> {
        OpenTransaction::begin(&self.shared, &*self.proposer, &self.limits, locked)
    }
}

/// Whether a transaction is not in the log, and a retry can succeed.
const fn is_transient<T, E>(end: &Result<Committed<T>, TransactionError<E>>) -> bool {
    matches!(end, Err(TransactionError::Aborted(reason)) if reason.is_transient())
}
