//! Opens a store on its log, and closes it.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use proposer::{AbortReason, Loopback, Proposer, Replica as _, StartError};

use crate::commit::options::StoreOptions;
use crate::commit::store_state::StoreState;
use crate::schema::Schema;
use crate::schema::def::SchemaDef;
use crate::store::{Core, Store};

/// # Opening and closing
impl<S: Schema> Store<S> {
    /// Opens a store, and restores everything that the proposer's log contains.
    ///
    /// Use it in a test, or on a log that you have opened. In a service, `StoreSettings` of `store-cli` opens both the log and the store.
    ///
    /// # Errors
    /// Like [`Store::with_options`].
    pub fn new(proposer: impl Proposer) -> Result<Self, StartError> {
        Self::with_options(proposer, StoreOptions::default())
    }

    /// Opens an empty store that keeps nothing on disk. Its log is a [`Loopback`].
    ///
    /// # Errors
    /// If two tables, or two indexes of a table, have the same name.
    pub fn in_memory() -> Result<Self, StartError> {
        Self::new(Loopback::new())
    }

    /// Like [`Store::new`], with options. Prefer it to change a limit, or to give a test its own clock.
    ///
    /// # Errors
    /// If the proposer cannot start; if two tables, or two indexes of a table, have the same name; if a
    /// changed table would lose or misread a stored value; or if two objects have the same key in a new
    /// unique index. The last two concern only the newest state, so a member of a cluster first catches up, and then [fails](Store::failure).
    pub fn with_options(
        proposer: impl Proposer,
        options: StoreOptions,
    ) -> Result<Self, StartError> {
        Core::open(S::def(), Box::new(proposer), options).map(Self::of)
    }

    /// Stops the log and ends all watches. The committed state stays readable through snapshots.
    ///
    /// The directory of a `Journal` or of a `Raft` member can then be opened again, even if other handles of this store still exist.
    ///
    /// # Blocking
    /// Each call blocks until the transactions in flight have ended. Only a call from within a callback of the log returns earlier.
    pub fn close(&self) {
        self.core.close();
    }
}

impl Core {
    fn open(
        schema: &'static SchemaDef,
        proposer: Box<dyn Proposer>,
        options: StoreOptions,
    ) -> Result<Arc<Self>, StartError> {
        schema.check().map_err(StartError::Schema)?;
        let shared = Arc::new(StoreState::new(schema, options));
        proposer.start(Arc::<StoreState>::clone(&shared))?;
        // From here on, an error drops the store, which stops the log.
        let core = Arc::new(Self {
            shared,
            limits: proposer.limits(),
            proposer: proposer.into(),
            has_state: AtomicBool::new(false),
            own_expiry: Mutex::default(),
            reports: super::reports::Reports::default(),
            dispatcher: Mutex::default(),
        });
        let is_read_replica = &core.shared.program.is_read_replica;
        is_read_replica.store(core.limits.is_read_replica, Ordering::Relaxed);
        core.shared.end_opening()?;
        core.list_when_leading();
        Ok(core)
    }

    fn close(&self) {
        if self.check_process().is_err() {
            return;
        }
        self.shared.refuse_in_predicate("closed");
        // Even if the log panics, waiters must get an error.
        let stopped = catch_unwind(AssertUnwindSafe(|| self.proposer.stop()));
        self.shared.end(AbortReason::Stopped);
        stopped.unwrap_or_else(|panic| resume_unwind(panic));
    }
}

impl Drop for Core {
    fn drop(&mut self) {
        self.close();
    }
}
