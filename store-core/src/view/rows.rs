//! Iterates over the objects that match a query.
//!
//! An index entry refers to a slot, and the slot to the object. Both usually cause a cache miss. So rows are read in batches, and
//! the objects of a batch are prefetched together.

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use crate::engine::{BATCH, Run, Scan, Table};
use crate::object::Object;
use crate::object::query::{Plan, Query};
use crate::view::disjoint::ScansByKey;
use crate::view::range_scan::FirstKeys;
use crate::view::scan_plan::{ScanPlan, plan_scans};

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
    /// O(log n) for all objects, for one key of an index, and for a range of primary keys. Other queries read the objects.
    #[must_use]
    #[inline(never)]
    pub fn count(&self, query: Query<O>) -> usize {
        let limit = query.limit;
        let counted = match &query.plan {
            Plan::All => Some(self.len()),
            Plan::Primary(range) => Some(self.count_range(None, range.bounds())),
            // A range of several keys cannot be counted this way, because an object may have several keys in it.
            Plan::Range { index, range } if range.exact => {
                Some(self.count_range(Some(self.def().position(index)), range.bounds()))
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
    /// The current range scan, and its state.
    at: usize,
    state: State<'a>,
    first_keys: FirstKeys,
    /// The slots returned so far. Used only with several scans, which may find the same object.
    seen: HashSet<u32>,
    /// Used only with several scans in reverse order.
    by_key: Option<ScansByKey>,
    reverse: bool,
    remaining: usize,
    /// The size of the next batch. Starts small, because many callers only need the first object.
    batch_size: usize,
}

#[expect(
    clippy::large_enum_variant,
    reason = "each query has only one, and stores it inline"
)]
enum State<'a> {
    /// The scan has not started.
    NotStarted,
    Scan(Scan<'a>, Option<Run<'a>>),
    /// The scan has ended.
    Done,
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
                plan,
                at: 0,
                state: State::NotStarted,
                first_keys: FirstKeys::default(),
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
        while want > 0 && self.at < self.plan.as_slice().len() {
            let fetched = match self.next_run() {
                Found::Run(run) => self.fetch_from(run, want, batch),
                Found::Slot(slot) => {
                    batch[0] = Some(self.table.row(slot));
                    usize::from(self.accepts(slot, None))
                }
                Found::End => {
                    (self.at, self.state) = (self.at + 1, State::NotStarted);
                    self.first_keys = FirstKeys::default();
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

    /// Reads up to `want` objects of a run, and removes their entries from it.
    fn fetch_from(
        &mut self,
        mut run: Run<'a>,
        want: usize,
        batch: &mut [Option<&'a Arc<O>>; BATCH],
    ) -> usize {
        let len = (run.to - run.from).min(want);
        let first = if self.reverse { run.to - len } else { run.from };
        self.table.rows(&run.slots()[first..first + len], batch);
        if self.reverse {
            run.to = first;
            batch[..len].reverse();
        } else {
            run.from = first + len;
        }
        let mut kept = len;
        if !self.returns_every_entry() {
            kept = 0;
            for at in 0..len {
                let position = first + if self.reverse { len - 1 - at } else { at };
                if self.accepts(run.slots()[position], Some((&run, position))) {
                    batch[kept] = batch[at];
                    kept += 1;
                }
            }
        }
        if let State::Scan(_, current) = &mut self.state {
            *current = Some(run);
        }
        kept
    }

    /// Whether the scan returns the objects of all entries in its range.
    fn returns_every_entry(&self) -> bool {
        let ScanPlan::One(scan) = &self.plan else {
            return false;
        };
        scan.residual.is_empty() && (scan.index.is_none() || scan.range.exact)
    }

    /// Returns the rest of the current leaf, or the part of the next one that is in the range.
    fn next_run(&mut self) -> Found<'a> {
        let range_scan = &self.plan.as_slice()[self.at];
        let (start, end) = range_scan.range.bounds();
        match &mut self.state {
            State::Done => Found::End,
            State::NotStarted if range_scan.range.exact => {
                // A unique key has at most one object, so a lookup is enough.
                let slot = match range_scan.index {
                    None => self.table.slot(start),
                    Some(index) if self.table.def().indexes()[index].unique => {
                        self.table.holder(index, start)
                    }
                    Some(_) => {
                        self.state =
                            State::Scan(self.table.scan(range_scan.index, self.reverse), None);
                        return self.next_run();
                    }
                };
                self.state = State::Done;
                slot.map_or(Found::End, Found::Slot)
            }
            State::NotStarted => {
                self.state = State::Scan(self.table.scan(range_scan.index, self.reverse), None);
                self.next_run()
            }
            State::Scan(_, Some(run)) if run.from < run.to => Found::Run(*run),
            State::Scan(scan, _) => self
                .table
                .next_run(range_scan.index, scan, (start, end))
                .map_or(Found::End, Found::Run),
        }
    }

    /// Whether to return the object of an index entry in the range.
    fn accepts(&mut self, slot: u32, position: Option<(&Run<'a>, usize)>) -> bool {
        let entry = position.map(|(run, at)| (run, at, &mut self.first_keys));
        let found = self.plan.accepts(self.at, self.table, slot, entry);
        found && (self.plan.as_slice().len() == 1 || self.is_new(slot))
    }

    /// Whether no other scan returns the object instead of the current one.
    fn is_new(&mut self, slot: u32) -> bool {
        match &self.by_key {
            // The reverse order must mirror the forward one, where the first scan that finds an object returns it. That is now
            // the last one.
            Some(by_key) => {
                let (scans, object) = (self.plan.as_slice(), self.table.row(slot));
                !by_key.is_found_after(self.at, scans, self.table.def(), object)
            }
            None => self.seen.insert(slot),
        }
    }
}

/// The next objects of a scan.
enum Found<'a> {
    Run(Run<'a>),
    Slot(u32),
    End,
}

impl<O: Object> fmt::Debug for Rows<'_, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rows")
            .field("table", &O::TABLE)
            .field("scans", &self.reader.plan.as_slice().len())
            .finish_non_exhaustive()
    }
}
