//! Scan plans: how a query reads the indexes of a table.
//!
//! Page tokens contain the number of a scan. So the number and the order of the scans depend only on the query, and never on the objects.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use smallvec::SmallVec;

use crate::engine::{Table, TableView};
use crate::object::Object;
use crate::object::key::KeyBuf;
use crate::object::key::key_range::KeyRange;
use crate::object::query::Query;
use crate::object::query::candidate::Candidate;
use crate::object::query::condition::{Condition, Filter, Preparation};
use crate::object::query::lookup::Lookup;
use crate::object::query::plan::Plan;
use crate::view::disjoint::disjoint;
use crate::view::range_scan::RangeScan;

/// The range scans of a query. It is valid for each version of its table in which the same indexes have
/// [single keys](TableView::has_single_keys).
pub(super) struct ScanPlan {
    scans: Scans,
    /// The further operands of all scans.
    shared: Vec<Condition>,
    /// Whether several scans may find the same object.
    pub(super) has_repeats: bool,
    lookup: OnceLock<Box<Lookup>>,
}

/// Most queries have one scan, and need no allocation.
type Scans = SmallVec<RangeScan, 1>;

/// Takes a scan that finds an object, and the key of the entry at which it returns the object.
pub(super) type Found<'f> = dyn FnMut(usize, &[u8]) + 'f;

impl ScanPlan {
    #[inline]
    pub(super) fn of<O: Object>(table: &Table<O>, query: &Query<O>) -> Self {
        Self::new(&table.view(), &query.plan, query.filters())
    }

    fn new(table: &TableView<'_>, plan: &Plan, filters: Vec<Filter>) -> Self {
        // Most queries are one range, which needs no preparation.
        let Some((index, range)) = plan.range(table.catalog) else {
            return Self::prepare(table, plan, filters);
        };
        Self {
            scans: [RangeScan::new(index, range.clone())].into(),
            shared: Vec::new(),
            has_repeats: false,
            lookup: OnceLock::new(),
        }
    }

    #[inline(never)]
    fn prepare(table: &TableView<'_>, plan: &Plan, filters: Vec<Filter>) -> Self {
        let (mut shared, has_single_keys) = (Vec::new(), |index| table.has_single_keys(index));
        let mut preparation = Preparation::new(table.catalog, &has_single_keys, filters);
        let mut scans = split(&mut preparation, plan, &mut shared);
        apply_bounds(table, &mut scans, &mut shared);
        let is_disjoint = |scan: &RangeScan| {
            scan.own.is_empty() && scan.index == scans[0].index && has_single_keys(scan.index)
        };
        Self {
            has_repeats: scans.len() > 1 && !scans.iter().all(is_disjoint),
            scans,
            shared,
            lookup: OnceLock::new(),
        }
    }

    /// Returns the scans, in forward order.
    pub(super) fn scans(&self) -> &[RangeScan] {
        &self.scans
    }

    /// Returns the position of the scan that is read after `before` others, or `None` after the last one.
    pub(super) fn position(&self, before: usize, reverse: bool) -> Option<usize> {
        let from_end = self.scans().len().checked_sub(before)?.checked_sub(1)?;
        Some(if reverse { from_end } else { before })
    }

    /// Returns the further operands of a scan, in the order in which they are checked.
    pub(super) fn operands(&self, scan: usize) -> impl Iterator<Item = &Condition> {
        let own = self.scans()[scan].own.iter().map(Arc::as_ref);
        own.chain(&self.shared)
    }

    /// Whether an object matches the further operands of a scan. It is known to match the one at the position `proven`.
    #[inline]
    pub(super) fn matches(
        &self,
        scan: usize,
        candidate: &mut Candidate<'_>,
        proven: Option<usize>,
    ) -> bool {
        let mut operands = self.operands(scan).enumerate();
        operands.all(|(at, operand)| proven == Some(at) || operand.matches(candidate))
    }

    /// Whether no other scan uses the same [shortcut](super::shortcut).
    pub(super) fn is_alone(&self, scan: usize) -> bool {
        self.scans().len() == 1 || !self.scans()[scan].own.is_empty()
    }

    /// Whether each entry of a scan is one object of the result, if it is known to match `proven` further operands.
    #[inline]
    pub(super) fn accepts_all(&self, table: &TableView<'_>, scan: usize, proven: usize) -> bool {
        let scan = &self.scans()[scan];
        !self.has_repeats
            && scan.own.len() + self.shared.len() == proven
            && table.has_objects_once(scan.index, &scan.range)
    }

    /// Returns the size of the result, if the trees know it.
    pub(super) fn count(&self, table: &TableView<'_>) -> Option<usize> {
        let count = |scan: &RangeScan| table.count_range(scan.index, scan.range.bounds());
        let is_known = (0..self.scans.len()).all(|scan| self.accepts_all(table, scan, 0));
        is_known.then(|| self.scans.iter().map(count).sum())
    }

    /// Returns the scans by their keys. The first call sorts them.
    pub(super) fn lookup(&self) -> &Lookup {
        self.lookup.get_or_init(|| {
            let guards: Vec<_> = self.scans.iter().map(RangeScan::guards).collect();
            Box::new(Lookup::new(&guards))
        })
    }

    /// Whether a scan before this one returns an object.
    pub(super) fn is_found_before(&self, scan: usize, candidate: &mut Candidate<'_>) -> bool {
        let possible = self.lookup().operands_for(candidate);
        let mut earlier = possible.iter().take_while(|at| **at < scan);
        earlier.any(|at| self.scans[*at].finds(candidate))
    }

    /// Says where a scan, and those that share its shortcut, return an object. Returns the number of keys that it has needed for that.
    pub(super) fn locate(
        &self,
        scan: usize,
        candidate: &mut Candidate<'_>,
        found: &mut Found<'_>,
    ) -> usize {
        if self.is_alone(scan) {
            if let Some(key) = self.scans[scan].entry_key(candidate) {
                found(scan, key.as_slice());
            }
            return candidate.keys(self.scans[scan].index).len();
        }
        let mut firsts = BTreeMap::<usize, KeyBuf>::new();
        let keys = self.lookup().visit(candidate, &mut |at, key| {
            if !self.is_alone(at) && firsts.get(&at).is_none_or(|first| key < first.as_slice()) {
                firsts.insert(at, key.into());
            }
        });
        for (at, mut key) in firsts {
            self.scans[at].end_entry_key(candidate, &mut key);
            found(at, key.as_slice());
        }
        keys
    }
}

/// Returns the scans of a plan, and adds the further operands that they all have to `shared`.
fn split(preparation: &mut Preparation<'_>, plan: &Plan, shared: &mut Vec<Condition>) -> Scans {
    match plan {
        Plan::Primary(range) | Plan::Range { range, .. } => {
            let index = plan.range(preparation.catalog).and_then(|(index, _)| index);
            [RangeScan::new(index, range.clone())].into()
        }
        Plan::All | Plan::Not(_) | Plan::Filter => {
            preparation.add_operand(plan, shared);
            [RangeScan::new(None, KeyRange::all())].into()
        }
        Plan::Or(plans) => {
            let mut scans = Vec::with_capacity(plans.len());
            for plan in plans {
                let (mut own, first) = (Vec::new(), scans.len());
                scans.extend(split(preparation, plan, &mut own));
                // The scans of an *and* keep their numbers only if `disjoint` leaves them alone.
                if own.is_empty() && matches!(plan, Plan::And(_)) {
                    own.push(Condition::all());
                }
                for operand in own.into_iter().map(Arc::new) {
                    for scan in &mut scans[first..] {
                        scan.own.push(Arc::clone(&operand));
                    }
                }
            }
            disjoint(scans).into()
        }
        Plan::And(plans) => {
            let (first, mut scans) = (plans.iter().position(has_ranges).unwrap_or(0), Scans::new());
            for (at, plan) in plans.iter().enumerate() {
                if at == first {
                    scans = split(preparation, plan, shared);
                } else {
                    preparation.add_operand(plan, shared);
                }
            }
            scans
        }
    }
}

/// Narrows each scan to the bounds on its index: ranges in an index in which no object has several keys. Drops the shared bounds that no
/// scan needs to check any more.
fn apply_bounds(table: &TableView<'_>, scans: &mut [RangeScan], shared: &mut Vec<Condition>) {
    // Returns whether each object of the scan meets the operand now.
    let narrow = |index, range: &mut KeyRange, operand: &Condition| {
        let bound = operand.keys().filter(|(of, _)| *of == index);
        bound.is_some_and(|(_, set)| table.has_single_keys(index) && set.trim(range))
    };
    for scan in &mut *scans {
        for operand in &scan.own {
            narrow(scan.index, &mut scan.range, operand);
        }
    }
    shared.retain(|operand| {
        let mut is_needed = false;
        for scan in &mut *scans {
            is_needed |= !narrow(scan.index, &mut scan.range, operand);
        }
        is_needed
    });
}

/// Whether ranges of indexes are enough to find all objects of a plan.
fn has_ranges(plan: &Plan) -> bool {
    match plan {
        Plan::All | Plan::Not(_) | Plan::Filter => false,
        Plan::Primary(_) | Plan::Range { .. } => true,
        Plan::Or(plans) => plans.iter().all(has_ranges),
        Plan::And(plans) => plans.iter().any(has_ranges),
    }
}
