//! Snapshots: immutable views of every table at one version.

use std::fmt;

use proposer::{Epoch, LogPosition, Version};

use crate::engine::Share;
use crate::schema::Schema;
use crate::schema::tables::{StateView, Tables};
use crate::view::pagination::PageError;
use crate::view::read::Read;
use crate::view::read::sealed::Sealed;
use crate::wait::position::Position;
use crate::wait::published::Handle;

/// The state at one version.
pub(crate) struct Root<S: Schema> {
    pub(crate) position: LogPosition,
    pub(crate) tables: Tables<S>,
}

/// An immutable view of all tables at one version.
///
/// Creating and cloning a snapshot is O(1). It can be kept for any time and sent to any thread, but it keeps everything
/// that it sees in memory. The trait [`Read`] has its queries.
///
/// ```
/// # use store_core::{Meta, Object, Read, Store, schema};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
/// # schema! { struct Tables { Job } }
/// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
/// let before = store.view();
/// store.update(|tx| tx.create(Job { id: 7, ..Job::default() }))?;
/// assert!(before.get::<Job>(&7).is_none());
/// assert!(store.view().get::<Job>(&7).is_some());
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
pub struct Snapshot<S: Schema> {
    root: Handle<Root<S>>,
    has_state: bool,
}

impl<S: Schema> Snapshot<S> {
    pub(crate) fn new(root: impl Into<Handle<Root<S>>>) -> Self {
        Self {
            root: root.into(),
            has_state: true,
        }
    }

    pub(crate) const fn with_state(mut self, has_state: bool) -> Self {
        self.has_state = has_state;
        self
    }

    /// Whether this is a state of the store, although perhaps an old one.
    ///
    /// A store has a state once it has led, or has received a transaction or a checkpoint. A member of a cluster also needs everything
    /// that was committed before it was added. Once a store has a state, it keeps one.
    ///
    /// Until then, its tables are empty or incomplete, so queries panic. [`Store::try_view`](crate::Store::try_view) returns an error instead.
    #[must_use]
    pub const fn has_state(&self) -> bool {
        self.has_state
    }

    /// Returns the tables, even without a state.
    pub(crate) fn tables_so_far(&self) -> &Tables<S> {
        &self.root.tables
    }

    pub(crate) fn log_position(&self) -> LogPosition {
        self.root.position
    }

    /// Returns the version of this state.
    #[must_use]
    pub fn version(&self) -> Version {
        self.root.position.version
    }

    /// Returns the epoch of the history that the version belongs to.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.root.position.epoch
    }

    /// Returns the position from which a watch must resume to continue after this state.
    #[must_use]
    pub fn position(&self) -> Position {
        Position {
            epoch: self.epoch(),
            version: self.version(),
        }
    }

    /// Calls `visit` with every object: table by table in schema order, by primary key within a table.
    ///
    /// # Panics
    /// Without [a state](Snapshot::has_state).
    pub fn for_each(&self, mut visit: impl FnMut(S::Any)) {
        for kind in S::kinds() {
            (kind.scan)(self.tables().0, Share::ALL, &mut visit);
        }
    }

    /// Returns the name and the number of objects of each table, in schema order. Without [a state](Snapshot::has_state), it returns no table.
    pub fn table_sizes(&self) -> impl Iterator<Item = (&'static str, usize)> {
        S::kinds()
            .iter()
            .filter(|_| self.has_state)
            .map(|kind| (kind.table(), (kind.len)(&self.root.tables)))
    }

    /// Returns the total number of objects.
    pub(crate) fn objects(&self) -> u64 {
        self.root.tables.objects() as u64
    }

    /// Checks the invariants of all tables by reading everything.
    ///
    /// # Panics
    /// If an invariant does not hold. The message names it.
    pub fn check_invariants(&self) {
        for kind in S::kinds() {
            (kind.check)(&self.root.tables);
        }
        assert_eq!(
            self.root.tables.objects(),
            S::kinds()
                .iter()
                .map(|kind| (kind.len)(&self.root.tables))
                .sum(),
            "the number of objects is the sum of all tables"
        );
    }
}

impl<S: Schema> Read for Snapshot<S> {
    type Schema = S;

    #[inline]
    fn tables(&self) -> StateView<'_, S> {
        if !self.has_state {
            refuse_query();
        }
        StateView(&self.root.tables)
    }
}

#[cold]
fn refuse_query() -> ! {
    panic!(
        "a query cannot be answered, because this member has no state yet; call `try_view` instead of `view`, or first wait with \
         `wait_for(Version::ZERO)`"
    )
}

impl<S: Schema> Sealed for Snapshot<S> {
    fn require_state(&self) -> Result<(), PageError> {
        self.has_state.then_some(()).ok_or(PageError::NoState)
    }
}

impl<S: Schema> Clone for Snapshot<S> {
    fn clone(&self) -> Self {
        Self::new(self.root.clone()).with_state(self.has_state)
    }
}

impl<S: Schema> fmt::Debug for Snapshot<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = f.debug_struct("Snapshot");
        out.field("version", &self.version().get());
        if !self.has_state {
            out.field("has_state", &false);
        }
        for kind in S::kinds() {
            out.field(kind.table(), &(kind.len)(&self.root.tables));
        }
        out.finish()
    }
}
