//! Iterates over the objects that match a query.
//!
//! An index entry refers to a slot, and the slot to the object. Both usually cause a cache miss. So rows are read in batches, and
//! the objects of a batch are prefetched together.

use std::fmt;
use std::sync::Arc;

use crate::engine::{BATCH, Run, Table, TableView};
use crate::object::Object;
use crate::object::query::limited::Limited;
use crate::view::repeats::Repeats;
use crate::view::scan_plan::ScanPlan;
use crate::view::walk::{Pass, Piece, Walk};
use crate::view::work::QueryWork;

impl<O: Object> Table<O> {
    /// Returns the objects that match a query.
    ///
    /// # Panics
    /// If the query uses an index that the table does not have.
    #[must_use]
    #[inline]
    pub fn find(&self, query: impl Into<Limited<O>>) -> Rows<'_, O> {
        self.find_rows(&query.into())
    }

    #[inline(never)]
    fn find_rows(&self, wanted: &Limited<O>) -> Rows<'_, O> {
        Rows::new(self, Reader::new(ScanPlan::of(self, &wanted.query), wanted))
    }

    /// Returns the number of objects that match a query.
    ///
    /// # Panics
    /// If the query uses an index that the table does not have.
    ///
    /// # Complexity
    /// O(log n) for all objects, for a range of primary keys, and for one key of an index. In an index in which no object has several keys, the
    /// same holds for a range, a prefix, two bounds, and each key of a list. Other queries cost what [`Table::find`] costs.
    #[must_use]
    #[inline]
    pub fn count(&self, query: impl Into<Limited<O>>) -> usize {
        self.count_rows(&query.into())
    }

    #[inline(never)]
    fn count_rows(&self, wanted: &Limited<O>) -> usize {
        let plan = ScanPlan::of(self, &wanted.query);
        match plan.count(&self.view()) {
            Some(count) => count.min(wanted.limit),
            None => Rows::new(self, Reader::new(plan, wanted)).count(),
        }
    }
}

/// Iterator over the objects that match a query, in its order. Returned by [`Read::find`](crate::Read::find).
///
/// It is not `Send`, so a spawned task cannot hold it across an `await`. Use [`Snapshot::find_owned`](crate::Snapshot::find_owned) there.
///
/// # Complexity
/// O(log n) to start, then O(1) per index entry read.
pub struct Rows<'a, O: Object> {
    /// The current batch. Those from `returned` to `fetched` have not been returned yet.
    batch: Batch<'a, O>,
    returned: usize,
    fetched: usize,
    table: &'a Table<O>,
    reader: Reader,
    walk: Option<Walk<'a>>,
}

type Batch<'a, O> = [Option<&'a Arc<O>>; BATCH];

/// Fills batches from one scan after the other. It borrows nothing, so its owner holds the table and the current walk.
pub(super) struct Reader {
    pub(super) plan: ScanPlan,
    pub(super) pass: Pass,
    /// The number of scans that have ended.
    ended: usize,
    remaining: usize,
    /// The size of the next batch. Starts small, because many callers only need the first object.
    batch_size: usize,
}

impl<'a, O: Object> Rows<'a, O> {
    #[inline]
    const fn new(table: &'a Table<O>, reader: Reader) -> Self {
        Self {
            batch: [None; BATCH],
            returned: 0,
            fetched: 0,
            table,
            reader,
            walk: None,
        }
    }

    /// Returns the work of the query so far.
    #[must_use]
    pub const fn work(&self) -> QueryWork {
        self.reader.pass.work
    }

    #[inline(never)]
    fn fetch(&mut self) -> Option<&'a Arc<O>> {
        loop {
            if let fetched @ 1.. = self
                .reader
                .fetch(self.table, &mut self.walk, &mut self.batch)?
            {
                (self.returned, self.fetched) = (1, fetched);
                return self.batch[0];
            }
        }
    }
}

impl<'a, O: Object> Iterator for Rows<'a, O> {
    type Item = &'a Arc<O>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.returned < self.fetched {
            let object = self.batch[self.returned];
            self.returned += 1;
            object
        } else {
            self.fetch()
        }
    }
}

/// What a reader has found in one step.
enum Fetched<'a> {
    /// Entries whose objects have yet to be checked.
    Run(Run<'a>),
    /// An accepted object.
    Slot(u32),
    Nothing,
}

impl Reader {
    #[inline]
    pub(super) fn new<O>(plan: ScanPlan, Limited { query, limit }: &Limited<O>) -> Self {
        let repeats = if query.reverse {
            Repeats::Computed
        } else {
            Repeats::Remembered(None)
        };
        Self {
            plan,
            pass: Pass::new(query.reverse, repeats),
            ended: 0,
            remaining: *limit,
            batch_size: 16,
        }
    }

    /// Reads the next piece into a batch. Returns the number of accepted objects, or `None` at the end.
    #[inline]
    pub(super) fn fetch<'a, O: Object>(
        &mut self,
        table: &'a Table<O>,
        current: &mut Option<Walk<'a>>,
        batch: &mut Batch<'a, O>,
    ) -> Option<usize> {
        let fetched = match self.step(&table.view(), current)? {
            Fetched::Run(run) => self.fetch_from(table, current.as_mut()?, run, batch),
            Fetched::Slot(slot) => {
                batch[0] = Some(table.row(slot));
                1
            }
            Fetched::Nothing => 0,
        };
        if fetched > 0 {
            (self.remaining, self.batch_size) = (self.remaining - fetched, BATCH);
        }
        Some(fetched)
    }

    fn step<'a>(
        &mut self,
        table: &TableView<'a>,
        current: &mut Option<Walk<'a>>,
    ) -> Option<Fetched<'a>> {
        let Self { plan, pass, .. } = self;
        let want = Some(self.batch_size.min(self.remaining)).filter(|want| *want > 0)?;
        loop {
            let walk = match current {
                Some(walk) => walk,
                None => current.insert(Walk::new(plan.position(self.ended, pass.reverse)?, None)),
            };
            match walk.next(table, plan, pass, want) {
                Some(Piece::Run(run)) => return Some(Fetched::Run(run)),
                Some(piece) => {
                    let slot = walk.accepted(table, plan, pass, piece);
                    return Some(slot.map_or(Fetched::Nothing, Fetched::Slot));
                }
                None => (*current, self.ended) = (None, self.ended + 1),
            }
        }
    }

    /// Reads the objects of a run, and returns how many of them it has kept.
    fn fetch_from<'a, O: Object>(
        &mut self,
        table: &'a Table<O>,
        walk: &mut Walk<'a>,
        run: Run<'a>,
        batch: &mut Batch<'a, O>,
    ) -> usize {
        let (Self { plan, pass, .. }, slots, len) = (self, run.slots(), run.to - run.from);
        table.rows(&slots[run.from..run.to], batch);
        if pass.reverse {
            batch[..len].reverse();
        }
        let (table, mut kept) = (table.view(), 0);
        if walk.accepts_all(&table, plan) {
            return len;
        }
        for (at, position) in run.positions(pass.reverse).enumerate() {
            let object: &O = batch[at].expect("an object for each entry");
            let (object, entry) = ((slots[position], object as _), Some((&run, position)));
            if walk.accepts(&table, plan, pass, object, entry) {
                batch[kept] = batch[at];
                kept += 1;
            }
        }
        kept
    }
}

impl<O: Object> fmt::Debug for Rows<'_, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rows")
            .field("table", &O::TABLE)
            .field("scans", &self.reader.plan.scans().len())
            .finish_non_exhaustive()
    }
}
