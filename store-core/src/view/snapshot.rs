//! Snapshots: immutable views of every table at one version.

use std::fmt;
use std::marker::PhantomData;

use proposer::{Epoch, LogPosition, Version};

use crate::schema::Schema;
use crate::schema::tables::{StateView, Tables};
use crate::view::no_state;
use crate::view::pagination::PageError;
use crate::view::read::Read;
use crate::view::read::sealed::Sealed;
use crate::wait::position::Position;
use crate::wait::published::Handle;

/// The state at one version.
pub(crate) struct Root {
    pub(crate) position: LogPosition,
    pub(crate) tables: Tables,
}

/// A [`Snapshot`] of any schema.
#[derive(Clone)]
pub(crate) struct AnySnapshot {
    pub(crate) root: Handle<Root>,
    pub(crate) has_state: bool,
}

impl AnySnapshot {
    pub(crate) fn new(root: impl Into<Handle<Root>>) -> Self {
        Self {
            root: root.into(),
            has_state: true,
        }
    }

    /// Returns the tables for a query, which panics without a state.
    #[inline]
    pub(crate) fn tables(&self) -> &Tables {
        if !self.has_state {
            refuse_query();
        }
        &self.root.tables
    }

    pub(crate) fn position(&self) -> Position {
        self.root.position.into()
    }

    pub(crate) fn table_sizes(&self) -> impl Iterator<Item = (&'static str, usize)> {
        let tables = self.root.tables.iter().filter(|_| self.has_state);
        tables.map(|table| (table.name(), table.len()))
    }
}

impl fmt::Debug for AnySnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = f.debug_struct("Snapshot");
        out.field("version", &self.root.position.version.get());
        if !self.has_state {
            out.field("has_state", &false);
        }
        for table in self.root.tables.iter() {
            out.field(table.name(), &table.len());
        }
        out.finish()
    }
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
    pub(crate) any: AnySnapshot,
    schema: PhantomData<fn() -> S>,
}

impl<S: Schema> Snapshot<S> {
    pub(crate) const fn of(any: AnySnapshot) -> Self {
        Self {
            any,
            schema: PhantomData,
        }
    }

    /// Whether this is a state of the store, although perhaps an old one.
    ///
    /// A store has a state once it has led, or has received a transaction or a checkpoint. A member of a cluster also needs everything
    /// that was committed before it was added. Once a store has a state, it keeps one.
    ///
    /// Until then, its tables are empty or incomplete, so queries panic. [`Store::try_view`](crate::Store::try_view) returns an error instead.
    #[must_use]
    pub const fn has_state(&self) -> bool {
        self.any.has_state
    }

    /// Returns the version of this state.
    #[must_use]
    pub fn version(&self) -> Version {
        self.any.root.position.version
    }

    /// Returns the epoch of the history that the version belongs to.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.any.root.position.epoch
    }

    /// Returns the position from which a watch must resume to continue after this state.
    #[must_use]
    pub fn position(&self) -> Position {
        self.any.position()
    }

    /// Calls `visit` with every object: table by table in schema order, by primary key within a table.
    ///
    /// # Panics
    /// Without [a state](Snapshot::has_state).
    pub fn for_each(&self, mut visit: impl FnMut(S::Any)) {
        self.any.tables().for_each(&mut |_, object| {
            visit(
                object
                    .to_any::<S>()
                    .expect("a snapshot has the tables of its schema"),
            );
        });
    }

    /// Returns the name and the number of objects of each table, in schema order. Without [a state](Snapshot::has_state), it returns no table.
    pub fn table_sizes(&self) -> impl Iterator<Item = (&'static str, usize)> {
        self.any.table_sizes()
    }

    /// Checks the invariants of all tables by reading everything.
    ///
    /// # Panics
    /// If an invariant does not hold. The message names it.
    pub fn check_invariants(&self) {
        self.any.root.tables.check_invariants();
    }
}

impl<S: Schema> Read for Snapshot<S> {
    type Schema = S;

    #[inline]
    fn tables(&self) -> StateView<'_, S> {
        StateView::of(self.any.tables())
    }
}

#[cold]
fn refuse_query() -> ! {
    no_state::leave_if_caught();
    panic!(
        "a query cannot be answered, because this member has no state yet; call `try_view` instead of `view`, or first wait with \
         `wait_for(Version::ZERO)`"
    )
}

impl<S: Schema> Sealed for Snapshot<S> {
    fn require_state(&self) -> Result<(), PageError> {
        self.has_state().then_some(()).ok_or(PageError::NoState)
    }
}

impl<S: Schema> Clone for Snapshot<S> {
    fn clone(&self) -> Self {
        Self::of(self.any.clone())
    }
}

impl<S: Schema> fmt::Debug for Snapshot<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.any.fmt(f)
    }
}
