//! Scan plans: how a query reads the indexes of a table.
//!
//! Page tokens contain the number of a scan. So the number and the order of the scans depend only on the query, and never on the objects.

use std::sync::OnceLock;

use smallvec::SmallVec;

use crate::engine::Table;
use crate::object::Object;
use crate::object::query::{KeyRange, Plan};
use crate::view::disjoint::disjoint;
use crate::view::operand::Operand;
use crate::view::range_scan::{RangeScan, matches};
use crate::view::scans_by_key::ScansByKey;

/// The range scans of a query. It is valid for each version of its table in which the same indexes have [single keys](Table::has_single_keys).
pub(crate) struct ScanPlan<O> {
    scans: Scans<O>,
    /// The further operands of all scans.
    shared: Vec<Operand<O>>,
    /// Whether several scans may find the same object.
    pub(super) has_repeats: bool,
    by_key: OnceLock<Box<ScansByKey>>,
}

/// Most queries have one scan, and need no allocation.
type Scans<O> = SmallVec<[RangeScan<O>; 1]>;

impl<O: Object> ScanPlan<O> {
    #[inline(never)]
    pub(crate) fn new(table: &Table<O>, plan: Plan<O>) -> Self {
        let mut shared = Vec::new();
        let mut scans = split(table, plan, &mut shared);
        apply_bounds(table, &mut scans, &mut shared);
        let is_disjoint = |scan: &RangeScan<O>| {
            scan.own.is_empty() && scan.index == scans[0].index && table.has_single_keys(scan.index)
        };
        Self {
            has_repeats: scans.len() > 1 && !scans.iter().all(is_disjoint),
            scans,
            shared,
            by_key: OnceLock::new(),
        }
    }

    /// Returns the scans, in forward order.
    pub(super) fn scans(&self) -> &[RangeScan<O>] {
        &self.scans
    }

    /// Returns the position of the scan that is read after `before` others, or `None` after the last one.
    pub(super) fn position(&self, before: usize, reverse: bool) -> Option<usize> {
        let from_end = self.scans().len().checked_sub(before)?.checked_sub(1)?;
        Some(if reverse { from_end } else { before })
    }

    /// Returns the further operands of a scan, in the order in which they are checked.
    pub(super) fn operands(&self, scan: usize) -> impl Iterator<Item = &Operand<O>> {
        self.scans()[scan].own.iter().chain(&self.shared)
    }

    /// Whether an object matches the further operands of a scan. It is known to match the one at the position `proven`.
    #[inline]
    pub(super) fn matches(
        &self,
        table: &Table<O>,
        scan: usize,
        slot: u32,
        proven: Option<usize>,
    ) -> bool {
        for (at, operand) in self.operands(scan).enumerate() {
            if proven != Some(at) && !matches(table.def(), operand, table.row(slot)) {
                return false;
            }
        }
        true
    }

    /// Whether no other scan uses the same [shortcut](super::shortcut).
    pub(super) fn is_alone(&self, scan: usize) -> bool {
        self.scans().len() == 1 || !self.scans()[scan].own.is_empty()
    }

    /// Whether each entry of a scan is one object of the result, if it is known to match `proven` further operands.
    pub(super) fn accepts_all(&self, table: &Table<O>, scan: usize, proven: usize) -> bool {
        let scan = &self.scans()[scan];
        !self.has_repeats
            && scan.own.len() + self.shared.len() == proven
            && table.has_objects_once(scan.index, &scan.range)
    }

    pub(super) fn by_key(&self) -> &ScansByKey {
        self.by_key
            .get_or_init(|| Box::new(ScansByKey::new(self.scans())))
    }
}

/// Returns the scans of a plan, and adds the further operands that they all have to `shared`.
fn split<O: Object>(table: &Table<O>, plan: Plan<O>, shared: &mut Vec<Operand<O>>) -> Scans<O> {
    match plan {
        Plan::All => [RangeScan::new(None, KeyRange::all())].into(),
        Plan::Primary(range) => [RangeScan::new(None, range)].into(),
        Plan::Range { index, range } => {
            [RangeScan::new(Some(table.def().position(index)), range)].into()
        }
        Plan::Or(plans) => {
            let mut scans = Vec::with_capacity(plans.len());
            for plan in plans {
                let mut own = Vec::new();
                for mut scan in split(table, plan, &mut own) {
                    scan.own.extend_from_slice(&own);
                    scans.push(scan);
                }
            }
            disjoint(scans).into()
        }
        Plan::And(mut plans) => {
            let first = plans.iter().position(has_ranges).unwrap_or(0);
            let scans = split(table, plans.remove(first).unwrap_or(Plan::All), shared);
            table.add_operands(&plans, shared);
            scans
        }
        Plan::Not(_) | Plan::Filter(_) => split(table, Plan::And([Plan::All, plan].into()), shared),
    }
}

/// Narrows each scan to the [bounds](Table::bound) on its index. Drops the shared bounds that no scan needs to check any more.
fn apply_bounds<O: Object>(
    table: &Table<O>,
    scans: &mut [RangeScan<O>],
    shared: &mut Vec<Operand<O>>,
) {
    for scan in &mut *scans {
        for (index, bound) in scan.own.iter().filter_map(|it| table.bound(it)) {
            if index == scan.index {
                scan.range.narrow(bound);
            }
        }
    }
    shared.retain(|operand| {
        table.bound(operand).is_none_or(|(index, bound)| {
            for scan in scans.iter_mut().filter(|scan| scan.index == index) {
                scan.range.narrow(bound);
            }
            scans.iter().any(|scan| scan.index != index)
        })
    });
}

/// Whether ranges of indexes are enough to find all objects of a plan.
fn has_ranges<O>(plan: &Plan<O>) -> bool {
    match plan {
        Plan::All | Plan::Not(_) | Plan::Filter(_) => false,
        Plan::Primary(_) | Plan::Range { .. } => true,
        Plan::Or(plans) => plans.iter().all(has_ranges),
        Plan::And(plans) => plans.iter().any(has_ranges),
    }
}
