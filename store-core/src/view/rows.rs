//! Iterates over the objects that match a query.
//!
//! An index entry refers to a slot, and the slot to the object. Both usually cause a cache miss. So rows are read in batches, and
//! the objects of a batch are prefetched together.

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use crate::engine::{BATCH, Run, Table};
use crate::object::Object;
use crate::object::query::{Plan, Query};
use crate::view::disjoint::ScansByKey;
use crate::view::scan_plan::{ScanPlan, plan_scans};
use crate::view::shortcut::SharedSort;
use crate::view::walk::{Piece, Walk};

impl<O: Object> Table<O> {
    /// Returns the objects that match a query.
    ///
    /// # Panics
    /// If the query uses an index that the table does not have.
    #[must_use]
    pub fn find(&self, query: Query<O>) -> Rows<'_, O> {
        Rows::new(self, query)
    }

    /// Returns the number of objects that match a query.
    ///
    /// # Panics
    /// If the query uses an index that the table does not have.
    ///
    /// # Complexity
    /// O(log n) for all objects, for a range of primary keys, and for one key of an index. The same holds for a range or a prefix of
    /// an index in which no object has several keys. Other queries cost what [`Table::find`] costs.
    #[must_use]
    #[inline(never)]
    pub fn count(&self, query: Query<O>) -> usize {
        let limit = query.limit;
        let counted = match &query.plan {
            Plan::All => Some(self.len()),
            Plan::Primary(range) => Some(self.count_range(None, range.bounds())),
            Plan::Range { index, range } => {
                let index = Some(self.def().position(index));
                self.has_objects_once(index, range)
                    .then(|| self.count_range(index, range.bounds()))
            }
            _ => None,
        };
        counted.map_or_else(|| self.find(query).count(), |counted| counted.min(limit))
    }
}

/// Iterator over the objects that match a query, in its order. Returned by [`Read::find`](crate::Read::find).
///
/// It is not `Send`, so a spawned task cannot hold it across an `await`. Collect the objects first. The task can hold the snapshot itself.
///
/// # Complexity
/// O(log n) to start, then O(1) per index entry read.
pub struct Rows<'a, O: Object> {
    /// The current batch. Those from `returned` to `fetched` have not been returned yet.
    batch: [Option<&'a Arc<O>>; BATCH],
    returned: usize,
    fetched: usize,
    reader: Reader<'a, O>,
}

/// Fills the batches.
struct Reader<'a, O: Object> {
    table: &'a Table<O>,
    plan: ScanPlan<O>,
    /// The current range scan.
    walk: Walk<'a>,
    shared: SharedSort,
    /// The slots returned so far. Used only with several scans, which may find the same object.
    seen: HashSet<u32>,
    /// Used only with several scans in reverse order.
    by_key: Option<ScansByKey>,
    reverse: bool,
    remaining: usize,
    /// The size of the next batch. Starts small, because many callers only need the first object.
    batch_size: usize,
}

impl<'a, O: Object> Rows<'a, O> {
    #[inline(never)]
    fn new(table: &'a Table<O>, query: Query<O>) -> Self {
        let mut plan = plan_scans(table.def(), query.plan);
        let mut by_key = None;
        if let ScanPlan::Many { scans, .. } = &mut plan
            && query.reverse
        {
            scans.reverse();
            by_key = Some(ScansByKey::new(scans));
        }
        Self {
            batch: [None; BATCH],
            returned: 0,
            fetched: 0,
            reader: Reader {
                table,
                walk: Walk::new(&plan, 0, None, query.reverse),
                shared: SharedSort::new(),
                plan,
                seen: HashSet::new(),
                by_key,
                reverse: query.reverse,
                remaining: query.limit,
                batch_size: 16,
            },
        }
    }

    #[inline(never)]
    fn fetch(&mut self) -> Option<&'a Arc<O>> {
        self.fetched = self.reader.fetch(&mut self.batch);
        self.returned = self.fetched.min(1);
        if self.fetched == 0 {
            None
        } else {
            self.batch[0]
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

impl<'a, O: Object> Reader<'a, O> {
    /// Reads the next batch, all from one leaf. Returns its size; 0 at the end.
    fn fetch(&mut self, batch: &mut [Option<&'a Arc<O>>; BATCH]) -> usize {
        let want = self.batch_size.min(self.remaining);
        self.batch_size = BATCH;
        while want > 0 && self.walk.scan() < self.plan.as_slice().len() {
            let fetched = match self
                .walk
                .next(self.table, &self.plan, &mut self.shared, want)
            {
                Some(Piece::Run(run)) => self.fetch_from(run, batch),
                Some(Piece::Slot(slot)) => {
                    batch[0] = Some(self.table.row(slot));
                    usize::from(self.accepts(slot, None))
                }
                Some(Piece::Miss(_) | Piece::Detour(_)) => continue,
                None => {
                    self.walk = Walk::new(&self.plan, self.walk.scan() + 1, None, self.reverse);
                    continue;
                }
            };
            if fetched > 0 {
                self.remaining -= fetched;
                return fetched;
            }
        }
        0
    }

    /// Reads the objects of a run, and returns how many of them it has kept.
    fn fetch_from(&mut self, run: Run<'a>, batch: &mut [Option<&'a Arc<O>>; BATCH]) -> usize {
        let (slots, len) = (run.slots(), run.to - run.from);
        self.table.rows(&slots[run.from..run.to], batch);
        if self.reverse {
            batch[..len].reverse();
        }
        if self.plan.as_slice().len() == 1 && self.walk.accepts_all(self.table, &self.plan) {
            return len;
        }
        let mut kept = 0;
        for (at, position) in run.positions(self.reverse).enumerate() {
            if self.accepts(slots[position], Some((&run, position))) {
                batch[kept] = batch[at];
                kept += 1;
            }
        }
        kept
    }

    /// Whether to return the object of an index entry in the range.
    fn accepts(&mut self, slot: u32, entry: Option<(&Run<'a>, usize)>) -> bool {
        self.walk.accepts(self.table, &self.plan, slot, entry)
            && (self.plan.as_slice().len() == 1 || self.is_new(slot))
    }

    /// Whether no other scan returns the object instead of the current one.
    fn is_new(&mut self, slot: u32) -> bool {
        match &self.by_key {
            // The reverse order must mirror the forward one, where the first scan that finds an object returns it. That is now
            // the last one.
            Some(by_key) => {
                let (scans, object) = (self.plan.as_slice(), self.table.row(slot));
                !by_key.is_found_after(self.walk.scan(), scans, self.table.def(), object)
            }
            None => self.seen.insert(slot),
        }
    }
}

impl<O: Object> fmt::Debug for Rows<'_, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rows")
            .field("table", &O::TABLE)
            .field("scans", &self.reader.plan.as_slice().len())
            .finish_non_exhaustive()
    }
}
