//! Iterates over the objects that match a query.
//!
//! An index entry refers to a slot, and the slot to the object. Both usually cause a cache miss. So rows are read in batches, and
//! the objects of a batch are prefetched together.

use std::fmt;
use std::sync::Arc;

use crate::engine::{BATCH, Run, Table};
use crate::object::Object;
use crate::object::query::Query;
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
    #[inline(never)]
    pub fn find(&self, query: Query<O>) -> Rows<'_, O> {
        Rows::new(self, Reader::new(self, query))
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
    #[inline(never)]
    pub fn count(&self, query: Query<O>) -> usize {
        let (plan, mut counted) = (ScanPlan::new(self, query.plan), 0);
        if !(0..plan.scans().len()).all(|scan| plan.accepts_all(self, scan, 0)) {
            return Rows::new(self, Reader::of(plan, query.reverse, query.limit)).count();
        }
        for scan in plan.scans() {
            counted += self.count_range(scan.index, scan.range.bounds());
        }
        counted.min(query.limit)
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
    reader: Reader<O>,
    walk: Option<Walk<'a>>,
}

type Batch<'a, O> = [Option<&'a Arc<O>>; BATCH];

/// Fills batches from one scan after the other. It borrows nothing, so its owner holds the table and the current walk.
pub(super) struct Reader<O> {
    pub(super) plan: ScanPlan<O>,
    pub(super) pass: Pass,
    /// The number of scans that have ended.
    ended: usize,
    remaining: usize,
    /// The size of the next batch. Starts small, because many callers only need the first object.
    batch_size: usize,
}

impl<'a, O: Object> Rows<'a, O> {
    #[inline]
    const fn new(table: &'a Table<O>, reader: Reader<O>) -> Self {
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

impl<O: Object> Reader<O> {
    #[inline]
    pub(super) fn new(table: &Table<O>, query: Query<O>) -> Self {
        Self::of(ScanPlan::new(table, query.plan), query.reverse, query.limit)
    }

    #[inline]
    fn of(plan: ScanPlan<O>, reverse: bool, limit: usize) -> Self {
        let repeats = if reverse {
            Repeats::Computed
        } else {
            Repeats::Remembered(None)
        };
        Self {
            plan,
            pass: Pass::new(reverse, repeats),
            ended: 0,
            remaining: limit,
            batch_size: 16,
        }
    }

    /// Reads the next piece into a batch. Returns the number of accepted objects, or `None` at the end.
    #[inline]
    pub(super) fn fetch<'a>(
        &mut self,
        table: &'a Table<O>,
        current: &mut Option<Walk<'a>>,
        batch: &mut Batch<'a, O>,
    ) -> Option<usize> {
        let scan = self
            .plan
            .position(self.ended, self.pass.reverse)
            .filter(|_| self.remaining > 0)?;
        let walk = current.get_or_insert_with(|| Walk::new(scan, None));
        let want = self.batch_size.min(self.remaining);
        let fetched = match walk.next(table, &self.plan, &mut self.pass, want) {
            Some(Piece::Run(run)) => self.fetch_from(table, walk, run, batch),
            Some(Piece::Miss(_)) => 0,
            Some(piece) => {
                batch[0] = walk.object(table, &self.plan, &mut self.pass, piece);
                usize::from(batch[0].is_some())
            }
            None => {
                *current = None;
                self.ended += 1;
                0
            }
        };
        if fetched > 0 {
            (self.remaining, self.batch_size) = (self.remaining - fetched, BATCH);
        }
        Some(fetched)
    }

    /// Reads the objects of a run, and returns how many of them it has kept.
    fn fetch_from<'a>(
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
        if walk.accepts_all(table, plan) {
            return len;
        }
        let mut kept = 0;
        for (at, position) in run.positions(pass.reverse).enumerate() {
            if walk.accepts(table, plan, pass, slots[position], Some((&run, position))) {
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
