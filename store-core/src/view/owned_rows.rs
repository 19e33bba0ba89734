//! Rows that own their snapshot. They pause their walk after each portion, so that they borrow no pages in between.

use std::collections::VecDeque;
use std::fmt;
use std::iter::FusedIterator;
use std::sync::Arc;

use crate::engine::{BATCH, read_ahead};
use crate::object::query::limited::Limited;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::view::read::Read as _;
use crate::view::rows::Reader;
use crate::view::scan_plan::ScanPlan;
use crate::view::snapshot::Snapshot;
use crate::view::walk::{Mark, Walk};
use crate::view::work::QueryWork;

/// Continuing a walk costs one search. This many entries make up for it, and their objects still fit into the processor's cache.
const PORTION_MAX: usize = 512;

/// Iterator over the objects that match a query. It is `Send` and `'static`. Returned by [`Snapshot::find_owned`].
pub struct OwnedRows<O, S: Schema> {
    view: Snapshot<S>,
    reader: Box<Reader>,
    mark: Option<Mark>,
    portion: VecDeque<Arc<O>>,
}

impl<S: Schema> Snapshot<S> {
    /// Like [`Read::find`](crate::Read::find), but the iterator owns a clone of this snapshot. So a task can hold it across an `await`, and
    /// a handler can return it as the body of its response.
    ///
    /// ```
    /// # use store_core::{Meta, Object, Query, Store, schema};
    /// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta }
    /// # schema! { struct Tables { Job } }
    /// fn lines(store: &Store<Tables>) -> impl Iterator<Item = String> + Send + use<> {
    ///     store.view().find_owned(Query::<Job>::all()).map(|job| format!("{}\n", job.id))
    /// }
    /// ```
    ///
    /// **The snapshot keeps all objects that are replaced meanwhile, and no quota limits that.** So give a response a deadline, after
    /// which you drop the iterator.
    ///
    /// # Panics
    /// If the query uses an index that the table does not have.
    #[must_use]
    pub fn find_owned<O: Kind<S>>(&self, query: impl Into<Limited<O>>) -> OwnedRows<O, S> {
        let wanted = query.into();
        let plan = ScanPlan::of(self.tables().table::<O>(), &wanted.query);
        OwnedRows {
            view: self.clone(),
            reader: Box::new(Reader::new(plan, &wanted)),
            mark: None,
            portion: VecDeque::new(),
        }
    }
}

impl<O: Kind<S>, S: Schema> OwnedRows<O, S> {
    /// Returns the work of the query so far.
    #[must_use]
    pub fn work(&self) -> QueryWork {
        self.reader.pass.work
    }

    #[inline(never)]
    fn fetch(&mut self) {
        let (table, reader) = (self.view.tables().table::<O>(), &mut self.reader);
        let (mut walk, mut batch) = (self.mark.take().map(Walk::resume), [None; BATCH]);
        // A portion reads as many entries as all before it, so a caller that stops early wastes at most as much as it has used.
        let end = reader.pass.work.entries + reader.pass.work.entries.min(PORTION_MAX);
        while (self.portion.is_empty() || reader.pass.work.entries < end)
            && let Some(fetched) = reader.fetch(table, &mut walk, &mut batch)
        {
            // The processor overlaps no cache misses across the atomic instruction of a clone or a drop.
            let objects = batch[..fetched].iter().flatten().copied();
            objects.clone().for_each(|it| read_ahead::of_shared(&**it));
            self.portion.extend(objects.cloned());
        }
        self.mark = walk.map(|walk| walk.pause(&table.view(), &reader.plan, &reader.pass));
    }
}

impl<O: Kind<S>, S: Schema> Iterator for OwnedRows<O, S> {
    type Item = Arc<O>;

    #[inline]
    fn next(&mut self) -> Option<Arc<O>> {
        if self.portion.is_empty() {
            self.fetch();
        }
        self.portion.pop_front()
    }
}

impl<O: Kind<S>, S: Schema> FusedIterator for OwnedRows<O, S> {}

impl<O: Kind<S>, S: Schema> fmt::Debug for OwnedRows<O, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OwnedRows")
            .field("table", &O::TABLE)
            .field("version", &self.view.version().get())
            .finish_non_exhaustive()
    }
}
