//! Snapshots: immutable views of every table at one version.

use std::fmt;

use proposer::{Epoch, LogPosition, Version};

use crate::engine::Share;
use crate::object::query::Query;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::schema::tables::{StateView, Tables};
use crate::view::cursor::Place;
use crate::view::page_start::PageStart;
use crate::view::pagination::{Page, PageError, PageToken};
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
    /// A store has a state once it has led, or has received a transaction or a saved state. A member of a cluster also needs everything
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

    /// Returns one page of a query's result: the first page, or the one that starts at a token. A page has at most `size`
    /// objects; a `size` of 0 counts as 1.
    ///
    /// # Errors
    /// If the token is from another version. All pages of a result must be read at the same version.
    ///
    /// # Complexity
    /// O(log n) to find the start of the page.
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Read::page_after` or `Read::page_by_index`, whose tokens survive writes"
    )]
    #[expect(
        clippy::needless_pass_by_value,
        reason = "a query is made for one call"
    )]
    pub fn page<O: Kind<S>>(
        &self,
        query: Query<O>,
        size: usize,
        after: Option<&PageToken>,
    ) -> Result<Page<O>, PageError> {
        self.require_state()?;
        let (before, start) = match after {
            Some(token) if (token.epoch, token.version) != (self.epoch(), self.version()) => {
                return Err(PageError::OtherVersion {
                    token: token.version,
                    snapshot: self.version(),
                });
            }
            Some(token) => {
                let (scan, key) = (token.scan, Some(token.key.clone()));
                let (place, order) = (Place { scan, key }, token.order);
                (token.objects_before, PageStart { place, order })
            }
            None => (0, PageStart::default()),
        };
        // An empty page would have no last object to continue from.
        let size = size.max(1);
        let table = self.root.tables.get::<O>();
        let (objects, next, _) = table.page_at(&query, size, &start)?;
        let next = next.map(|PageStart { place, order }| PageToken {
            epoch: self.epoch(),
            version: self.version(),
            objects_before: before + size,
            scan: place.scan,
            key: place.key.unwrap_or_default(),
            order,
        });
        Ok(Page { objects, next })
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
