//! Scan plans: how a query reads the indexes of a table.
//!
//! A plan consists of range scans. Each reads one range of one index, and checks the remaining conditions on each object.

use crate::engine::TableDef;
use crate::object::Object;
use crate::object::query::{KeyRange, Plan};
use crate::view::disjoint::disjoint;
use crate::view::range_scan::RangeScan;

/// The range scans of a query. Most queries have one.
pub(crate) enum ScanPlan<O> {
    One(RangeScan<O>),
    Many {
        scans: Vec<RangeScan<O>>,
        /// Conditions to check on the objects of every scan.
        residual: Vec<Plan<O>>,
    },
}

impl<O> ScanPlan<O> {
    /// Returns the scans, in order.
    pub(crate) fn as_slice(&self) -> &[RangeScan<O>] {
        match self {
            Self::One(scan) => std::slice::from_ref(scan),
            Self::Many { scans, .. } => scans,
        }
    }

    /// Returns the further operands of a scan in the order in which they are checked: its own, then those of all scans.
    pub(crate) fn operands(&self, scan: usize) -> [&[Plan<O>]; 2] {
        match self {
            Self::One(scan) => [&scan.residual, &[]],
            Self::Many { scans, residual } => [&scans[scan].residual, residual],
        }
    }

    fn into_vec(self) -> Vec<RangeScan<O>> {
        match self {
            Self::One(scan) => vec![scan],
            Self::Many {
                mut scans,
                residual,
            } => {
                for plan in &residual {
                    for scan in &mut scans {
                        scan.residual.push(plan.clone());
                    }
                }
                scans
            }
        }
    }
}

/// Converts the plan of a query into range scans.
#[inline(never)]
pub(crate) fn plan_scans<O: Object>(def: &TableDef<O>, plan: Plan<O>) -> ScanPlan<O> {
    match plan {
        Plan::All => ScanPlan::One(RangeScan::new(None, KeyRange::all())),
        Plan::Primary(range) => ScanPlan::One(RangeScan::new(None, range)),
        Plan::Range { index, range } => {
            ScanPlan::One(RangeScan::new(Some(def.position(index)), range))
        }
        Plan::Or(plans) => {
            let mut scans = Vec::with_capacity(plans.len());
            for plan in plans {
                scans.append(&mut plan_scans(def, plan).into_vec());
            }
            ScanPlan::Many {
                scans: disjoint(scans),
                residual: Vec::new(),
            }
        }
        Plan::And(mut plans) => {
            let first = plans.iter().position(has_ranges).unwrap_or(0);
            let mut scans = plan_scans(def, plans.remove(first).unwrap_or(Plan::All));
            match &mut scans {
                ScanPlan::One(scan) => scan.residual.extend(plans),
                ScanPlan::Many { residual, .. } => residual.extend(plans),
            }
            scans
        }
        plan @ (Plan::Not(_) | Plan::Filter(_)) => ScanPlan::One(RangeScan {
            index: None,
            range: KeyRange::all(),
            residual: vec![plan],
        }),
    }
}

/// Whether ranges of indexes are enough to find all objects of a plan.
pub(super) fn has_ranges<O>(plan: &Plan<O>) -> bool {
    match plan {
        Plan::All | Plan::Not(_) | Plan::Filter(_) => false,
        Plan::Primary(_) | Plan::Range { .. } => true,
        Plan::Or(plans) => plans.iter().all(has_ranges),
        Plan::And(plans) => plans.iter().any(has_ranges),
    }
}
