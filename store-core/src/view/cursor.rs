//! Reads the index entries of a query one by one, and continues after a place, also in another state of the table.
//!
//! Whether an entry yields its object depends only on that object. So a reader remembers nothing but the place of its last entry.

use std::iter;
use std::sync::Arc;

use crate::engine::{Run, Table, TableDef};
use crate::object::Object;
use crate::object::key::KeyBuf;
use crate::object::query::{KeyRange, Plan};
use crate::view::disjoint::ScansByKey;
use crate::view::scan_plan::{ScanPlan, plan_scans};
use crate::view::shortcut::SharedSort;
use crate::view::walk::{Piece, Walk};

/// A position in the result of a query: in one of its range scans, after the entry with a key or before all entries.
#[derive(Clone, Debug, Default)]
pub(crate) struct Place {
    /// Counted in the order in which the scans are read.
    pub(crate) scan: usize,
    pub(crate) key: Option<Vec<u8>>,
}

/// A query that is prepared for reading in steps. It returns the objects in the order of [`Table::find`].
pub(crate) struct Cursor<O> {
    /// The scans are in reverse order, as `by_key` needs them.
    plan: ScanPlan<O>,
    by_key: ScansByKey,
    reverse: bool,
}

/// An amount of work: the start of a scan, or one piece of it.
pub(crate) struct Step<'a, O> {
    scan: usize,
    /// `None` at the start of the scan.
    piece: Option<Piece<'a>>,
    /// The object, if the query returns it in this step.
    pub(crate) object: Option<&'a Arc<O>>,
}

impl<O> Step<'_, O> {
    /// Returns the number of entries, if the step reads another operand and so has no place. It reads them once the next step is taken.
    pub(crate) const fn detour(&self) -> Option<usize> {
        match self.piece {
            Some(Piece::Detour(entries)) => Some(entries),
            _ => None,
        }
    }
}

impl<O: Object> Cursor<O> {
    pub(crate) fn new(def: &TableDef<O>, plan: Plan<O>, reverse: bool) -> Self {
        let mut plan = plan_scans(def, plan);
        if let ScanPlan::Many { scans, .. } = &mut plan {
            scans.reverse();
        }
        Self {
            by_key: ScansByKey::new(plan.as_slice()),
            plan,
            reverse,
        }
    }

    /// Returns the steps after a place. The place may come from a client; no step leaves the ranges of the query.
    pub(crate) fn steps<'a>(
        &self,
        table: &'a Table<O>,
        after: &Place,
    ) -> impl Iterator<Item = Step<'a, O>> {
        let scans = self.plan.as_slice();
        let (mut scan, mut walk, mut shared) = (after.scan, None, SharedSort::new());
        iter::from_fn(move || {
            while scan < scans.len() {
                let at = self.position(scan);
                let Some(current) = &mut walk else {
                    let key = after.key.as_deref().filter(|_| scan == after.scan);
                    walk = Some(Walk::new(&self.plan, at, key, self.reverse));
                    if key.is_some() {
                        continue;
                    }
                    let (piece, object) = (None, None);
                    return Some(Step {
                        scan,
                        piece,
                        object,
                    });
                };
                if let Some(piece) = current.next(table, &self.plan, &mut shared, 1) {
                    // Of several scans that find an object, the first one in forward order returns it.
                    let object = current.object(table, &self.plan, piece).filter(|object| {
                        scans.len() == 1
                            || !self.by_key.is_found_after(at, scans, table.def(), object)
                    });
                    let piece = Some(piece);
                    return Some(Step {
                        scan,
                        piece,
                        object,
                    });
                }
                (scan, walk) = (scan + 1, None);
            }
            None
        })
    }

    /// Returns the place after a step in this table. The step must not be a [detour](Step::detour).
    pub(crate) fn place(&self, table: &Table<O>, step: &Step<'_, O>) -> Place {
        let scan = &self.plan.as_slice()[self.position(step.scan)];
        let key = step.piece.map(|piece| match piece {
            Piece::Run(run) | Piece::Miss(run) => table.entry_key(scan.index, &run, run.from),
            Piece::Slot(slot) => {
                let (key, _) = scan.entry_key(table.def(), table.row(slot));
                key.expect("a key because the scan has found the object")
                    .as_slice()
                    .to_vec()
            }
            Piece::Detour(_) => unreachable!("a detour has no place"),
        });
        Place {
            scan: step.scan,
            key,
        }
    }

    /// Returns the index that the scan of a place reads. `None` for the primary key, and after the last scan.
    pub(super) fn index(&self, place: &Place) -> Option<usize> {
        let scans = self.plan.as_slice();
        (place.scan < scans.len()).then(|| scans[self.position(place.scan)].index)?
    }

    /// Returns the same place, even if it comes from a release in which the index is unique and here it is not, or the other way round.
    ///
    /// The entries of an index end with the primary key only if it is not unique.
    pub(super) fn adapt(&self, table: &Table<O>, place: &Place) -> Place {
        let (Some(index), Some(key)) = (self.index(place), &place.key) else {
            return place.clone();
        };
        let is_unique = table.def().indexes()[index].unique;
        let range = &self.plan.as_slice()[self.position(place.scan)].range;
        // The entries before the place if the index is unique, otherwise those after it.
        let mut near = table
            .entries(Some(index), range.after(key, is_unique), is_unique)
            .map(|(run, at)| {
                let primary = KeyBuf::of(table.row(run.slots()[at]).key());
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

    /// Returns the position in `plan` of the scan that has this position in the order of reading.
    fn position(&self, scan: usize) -> usize {
        if self.reverse {
            scan
        } else {
            self.plan.as_slice().len() - 1 - scan
        }
    }
}

impl<O: Object> Table<O> {
    /// Returns the entries of an index that are in a range.
    pub(super) fn entries(
        &self,
        index: Option<usize>,
        range: KeyRange,
        reverse: bool,
    ) -> impl Iterator<Item = (Run<'_>, usize)> {
        let mut scan = self.scan(index, reverse);
        let runs = iter::from_fn(move || self.next_run(index, &mut scan, range.bounds()));
        runs.flat_map(move |run| run.positions(reverse).map(move |at| (run, at)))
    }
}
