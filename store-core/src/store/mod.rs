//! The store: transactions over typed tables, committed through a log.
//!
//! Each file has some methods of [`Store`], which only add the types, and the methods of [`Core`] that do their work.

// The documentation of `Store` shows the methods in this order.
pub(crate) mod open;

pub(crate) mod read;

mod write;

mod modify;

#[cfg(feature = "stream")]
pub(crate) mod follow;

pub(crate) mod resume;

pub(crate) mod backup;

mod save;

mod restore;

mod new_epoch;

mod quota;

mod unread;

pub(crate) mod batch;
pub(crate) mod batch_each;

pub(crate) mod delete_where;

mod delete_cascade;

mod standing;

mod diagnosis;
pub(crate) mod health;
pub(crate) mod problem;
pub(crate) mod reports;

mod maintenance;

pub(crate) mod rewrite;

mod listing;

mod old_objects;
pub(crate) mod replay;
pub(crate) mod restore_error;

use std::any::Any;
use std::fmt;
use std::marker::PhantomData;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use proposer::process::Process;
use proposer::{AbortReason, Limits, Proposer};

use crate::commit::store_state::StoreState;
use crate::schema::Schema;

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
/// | to | call | or, for special cases |
/// |---|---|---|
/// | open a store on a log | [`new`](Self::new) | [`with_options`](Self::with_options); [`in_memory`](Self::in_memory) without a log |
/// | read | [`view`](Self::view) | [`view_latest`](Self::view_latest) for a linearizable read in a cluster |
/// | write | [`update`](Self::update), [`update_async`](Self::update_async) | [`submit`](Self::submit) to wait for the commit later |
/// | change one object | [`modify`](Self::modify), [`modify_async`](Self::modify_async) | [`try_modify`](Self::try_modify) if the change can fail |
/// | watch | [`follow`](#method.follow) | [`watch`](Self::watch), [`view_and_watch`](Self::view_and_watch) or [`watch_from`](Self::watch_from) to handle gaps yourself |
/// | take a backup | [`backup`](Self::backup) | [`save`](Self::save) to feed a read replica |
/// | restore into a running store | [`restore`](Self::restore) | [`restore_encrypted`](Self::restore_encrypted) for another key, [`restore_objects`](Self::restore_objects) for foreign data |
/// | limit the size of the state | [`set_quota`](Self::set_quota) | |
/// | change more than one transaction holds | [`batch`](Self::batch) | [`delete_where`](Self::delete_where) and [`delete_cascade`](Self::delete_cascade) for deletions |
/// | know whether this replica leads | [`leading_term`](Self::leading_term) | [`cluster`](Self::cluster) for the other members |
/// | monitor it | [`stats`](Self::stats), [`failure`](Self::failure) | |
///
/// A clone is another handle of the same store. Dropping the last handle stops the log, as does [`Store::close`].
///
/// # Forks
/// A store on a `Journal`, on PostgreSQL or on a `Raft` member belongs to the process that has opened that log. So a daemon forks first, and then opens both.
///
/// A journal opens its log when the store starts it, and a member when its storage is opened. In a child that was forked after that, opening
/// the store fails, and so does each write, linearizable read, backup, wait and new watch. Closing or dropping the store touches no file,
/// and [`view`](Self::view) returns the state at the fork. The child must not change indexes or limits, or wait on a watch or another
/// handle from before the fork, because those calls may block for ever.
pub struct Store<S: Schema> {
    pub(crate) core: Arc<Core>,
    schema: PhantomData<fn() -> S>,
}

/// A store of any schema.
pub(crate) struct Core {
    pub(crate) shared: Arc<StoreState>,
    pub(crate) proposer: Arc<dyn Proposer>,
    /// The log has fixed them at its start.
    limits: Limits,
    /// Set once the log has said so, so that readers need not ask it again.
    has_state: AtomicBool,
    /// The tables whose expiry the program runs by itself.
    own_expiry: Mutex<Vec<&'static str>>,
    reports: reports::Reports,
    /// See [`Store::dispatcher`].
    dispatcher: Mutex<Option<Weak<dyn Any + Send + Sync>>>,
}

impl Core {
    fn check_process(&self) -> Result<(), AbortReason> {
        self.limits.process.map_or(Ok(()), Process::check)
    }

    /// Checks that this thread may begin a transaction.
    #[inline]
    fn check_writer(&self) -> Result<(), AbortReason> {
        self.check_process()?;
        if self.shared.writer_lock.is_held_here() {
            // On other logs, a predicate runs without that lock.
            self.shared.refuse_in_predicate("changed");
            return Err(AbortReason::Nested);
        }
        Ok(())
    }
}

impl<S: Schema> Store<S> {
    pub(crate) const fn of(core: Arc<Core>) -> Self {
        Self {
            core,
            schema: PhantomData,
        }
    }

    /// Returns a weak handle, which does not keep the store open.
    pub fn downgrade(&self) -> impl Fn() -> Option<Self> + Send + Sync + use<S> {
        let core = Arc::downgrade(&self.core);
        move || core.upgrade().map(Self::of)
    }

    /// For `store-service`: fails in a forked child. Call it before you take any lock of the store.
    #[doc(hidden)]
    pub fn check_process(&self) -> Result<(), AbortReason> {
        self.core.check_process()
    }

    /// For `store-service`: returns the tables whose expiry the program runs by itself.
    #[doc(hidden)]
    pub fn own_expiry(&self) -> MutexGuard<'_, Vec<&'static str>> {
        let tables = self.core.own_expiry.lock();
        tables.unwrap_or_else(PoisonError::into_inner)
    }

    /// For `store-service`: returns the place of the one handler that all `Commands` of this store share.
    #[doc(hidden)]
    pub fn dispatcher(&self) -> MutexGuard<'_, Option<Weak<dyn Any + Send + Sync>>> {
        let dispatcher = self.core.dispatcher.lock();
        dispatcher.unwrap_or_else(PoisonError::into_inner)
    }
}

impl<S: Schema> Clone for Store<S> {
    fn clone(&self) -> Self {
        Self::of(Arc::clone(&self.core))
    }
}

impl<S: Schema> fmt::Debug for Store<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store")
            .field("state", &self.view())
            .field("stats", &self.stats())
            .finish()
    }
}
