//! Reads the index entries of a query one by one, and continues after a place, also in another state of the table.
//!
//! Whether an entry yields its object depends only on that object. So a reader remembers nothing but the place of its last entry.

use std::iter;

use crate::engine::{Table, TableView};
use crate::object::Object;
use crate::object::query::Query;
use crate::view::range_scan::RangeScan;
use crate::view::repeats::Repeats;
use crate::view::scan_plan::ScanPlan;
use crate::view::walk::{Pass, Piece, Walk};

/// A position in the result of a query: in one of its range scans, after the entry with a key or before all entries.
#[derive(Clone, Debug, Default)]
pub(crate) struct Place {
    /// Counted in the order in which the scans are read.
    pub(crate) scan: usize,
    pub(crate) key: Option<Vec<u8>>,
}

/// A query that is prepared for reading in steps. It returns the objects in the order of [`Table::find`].
pub(crate) struct Cursor {
    plan: ScanPlan,
    reverse: bool,
}

/// An amount of work: the start of a scan, or one piece of it.
pub(crate) struct Step<'a> {
    scan: usize,
    /// `None` at the start of the scan.
    piece: Option<Piece<'a>>,
    /// The slot of the object, if the query returns one in this step.
    pub(crate) slot: Option<u32>,
    /// Whether the pass has reached its `entries_max`. The start of a scan counts as an entry.
    pub(crate) is_beyond_limit: bool,
}

impl Cursor {
    /// Prepares a query for the versions of a table for which its [`ScanPlan`] is valid. Its places are valid for all versions.
    pub(crate) fn new<O: Object>(table: &Table<O>, query: &Query<O>) -> Self {
        let (plan, reverse) = (ScanPlan::of(table, query), query.reverse);
        if plan.has_repeats {
            // Now, because a deletion holds the writer lock later.
            plan.lookup();
        }
        Self { plan, reverse }
    }

    /// Returns the state for one call of [`Cursor::steps`].
    pub(crate) fn pass(&self) -> Pass {
        Pass::new(self.reverse, Repeats::Computed)
    }

    /// Returns the steps after a place. The place may come from a client; no step leaves the ranges of the query.
    pub(crate) fn steps<'a>(
        &self,
        table: &TableView<'a>,
        pass: &mut Pass,
        after: &Place,
    ) -> impl Iterator<Item = Step<'a>> {
        let (plan, mut scan) = (&self.plan, after.scan);
        let first = plan.position(scan, self.reverse).zip(after.key.as_deref());
        let mut walk = first
            .map(|(at, key)| Walk::new(at, Some(plan.scans()[at].range.after(key, self.reverse))));
        iter::from_fn(move || {
            let (mut piece, mut slot) = (None, None);
            if let Some(walk) = &mut walk {
                piece = walk.next(table, plan, pass, 1);
                slot = piece.and_then(|piece| walk.accepted(table, plan, pass, piece));
            }
            if piece.is_none() {
                scan += usize::from(walk.take().is_some());
                walk = Some(Walk::new(plan.position(scan, self.reverse)?, None));
                pass.entries_max = pass.entries_max.saturating_sub(1);
            }
            let is_beyond_limit = pass.work.entries >= pass.entries_max;
            Some(Step {
                scan,
                piece,
                slot,
                is_beyond_limit,
            })
        })
    }

    /// Returns the place after a step in this table.
    pub(crate) fn place(&self, table: &TableView<'_>, step: &Step<'_>) -> Place {
        let scan = self.scan(step.scan).expect("a step belongs to a scan");
        let key = step.piece.map(|piece| match piece {
            Piece::Run(run) | Piece::Miss(run) => table.entry_key(scan.index, &run, run.from),
            Piece::Slot(slot) => {
                let key = scan.entry_key(&mut table.candidate(slot));
                key.expect("a key because the scan has found the object")
                    .as_slice()
                    .to_vec()
            }
        });
        Place {
            scan: step.scan,
            key,
        }
    }

    /// Returns the index that the scan of a place reads. `None` for the primary key, and after the last scan.
    pub(super) fn index(&self, place: &Place) -> Option<usize> {
        self.scan(place.scan)?.index
    }

    /// Returns the same place, even if it comes from a release in which the index is unique and here it is not, or the other way round.
    ///
    /// The entries of an index end with the primary key only if it is not unique.
    pub(super) fn adapt(&self, table: &TableView<'_>, place: &Place) -> Place {
        let (
            Some(&RangeScan {
                index: Some(index),
                ref range,
                ..
            }),
            Some(key),
        ) = (self.scan(place.scan), &place.key)
        else {
            return place.clone();
        };
        let is_unique = table.is_unique(Some(index));
        // The entries before the place if the index is unique, otherwise those after it.
        let mut near = table
            .entries(Some(index), range.after(key, is_unique), is_unique)
            .map(|(run, at)| {
                let primary = table.candidate(run.slots()[at]).primary_key().to_vec();
                (table.entry_key(Some(index), &run, at), primary)
            });
        let mut adapted = Some(key.clone());
        if !is_unique && !self.reverse {
            // If the place is a whole unique key, the previous page has ended with the object that had it.
            let same = near.take_while(|(entry, primary)| {
                entry.strip_prefix(&key[..]) == Some(primary.as_slice())
            });
            adapted = same.last().map(|(entry, _)| entry).or(adapted);
        } else if is_unique
            && let Some((entry, primary)) = near.next()
            && let Some(last) = key.strip_prefix(&entry[..])
        {
            if self.reverse && primary.as_slice() >= last {
                adapted = Some(entry);
            } else if !self.reverse && primary.as_slice() > last {
                adapted = near.next().map(|(entry, _)| entry);
            }
        }
        Place {
            scan: place.scan,
            key: adapted,
        }
    }

    /// Returns the scan that is read after `before` others.
    fn scan(&self, before: usize) -> Option<&RangeScan> {
        Some(&self.plan.scans()[self.plan.position(before, self.reverse)?])
    }
}
