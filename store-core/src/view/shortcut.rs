//! Lets a scan that rejects many objects continue from its smallest further operand. [`Query::and`](crate::Query::and) has the rule.
//!
//! A shortcut only leaves out entries whose objects that operand would reject. So the order and the places of a scan stay the same.

use crate::engine::{Intersection, Operand, Table};
use crate::object::Object;
use crate::object::query::{KeyRange, Plan};
use crate::view::disjoint::ScansByKey;
use crate::view::range_scan::RangeScan;
use crate::view::scan_plan::{ScanPlan, has_ranges};
use crate::view::shortlist::{Shortlist, Sort};

/// A scan rejects this many objects before it looks for a shortcut, and takes none for this many entries.
pub(super) const PATIENCE: usize = 16;
/// Counting the entries of a range takes as long as rejecting this many objects.
const REJECTIONS_PER_COUNT: usize = 4;
/// An intersection passes this many entries of the other range in the time in which a scan rejects one object.
pub(super) const ENTRIES_PER_REJECTION: usize = 8;

/// What a scan should do next.
pub(super) enum Advice<'p> {
    /// Go on, and ask again after this many rejections in total.
    Scan(usize),
    Intersect(Smallest<'p>),
    Sort(Smallest<'p>),
}

/// The further operand with the fewest index entries.
pub(super) struct Smallest<'p> {
    pub(super) cover: Cover<'p>,
    /// Its position among the further operands, if each object of the cover matches it.
    pub(super) proven: Option<usize>,
}

/// Ranges that together have all objects of an operand.
#[derive(Default)]
pub(super) struct Cover<'p> {
    pub(super) entries: usize,
    pub(super) ranges: Vec<(Option<usize>, &'p KeyRange)>,
}

/// Lets the ranges of an *or* count their rejections together, and share one sort. Otherwise each of many short ranges would be read whole.
///
/// It serves the scans that have no further operands of their own.
pub(super) struct SharedSort {
    /// The work that these scans have spent on objects that do not match. The unit is one entry of an intersection.
    pub(super) wasted: usize,
    /// The number of rejections at which to count the entries of the further operands.
    patience: usize,
    /// `None` until the sort has been announced.
    sort: Option<Box<Sort>>,
    /// The sorted objects, and the position of the operand that they all match.
    pub(super) sorted: Option<Box<(Shortlist, Option<usize>)>>,
}

impl SharedSort {
    pub(super) const fn new() -> Self {
        Self {
            wasted: 0,
            patience: PATIENCE,
            sort: None,
            sorted: None,
        }
    }

    /// Begins or continues the sort once that is due. The first such call only announces it, and returns its number of entries.
    pub(super) fn advance<O: Object>(
        &mut self,
        table: &Table<O>,
        plan: &ScanPlan<O>,
    ) -> Option<usize> {
        let rejected = self.wasted / ENTRIES_PER_REJECTION;
        let ScanPlan::Many { scans, residual } = plan else {
            return None;
        };
        if rejected < self.patience {
            return None;
        }
        if !are_affordable([residual, &[]], rejected) {
            self.patience = 2 * rejected;
            return None;
        }
        let Some(Smallest { cover, proven }) = table.smallest([residual, &[]]) else {
            self.patience = usize::MAX;
            return None;
        };
        // Finding the scans of an object takes longer than finding its place in one.
        self.patience = 2 * cover.entries;
        if rejected < self.patience {
            return None;
        }
        let Some(sort) = &mut self.sort else {
            self.sort = Some(Box::default());
            return Some(cover.entries);
        };
        let by_key = ScansByKey::new(scans);
        self.patience = 2 * rejected;
        let list = sort.advance(table, &cover.ranges, rejected, &|object, found| {
            by_key.locate(scans, table.def(), object, found)
        })?;
        (self.sorted, self.patience) = (Some(Box::new((list, proven))), usize::MAX);
        None
    }
}

impl<O: Object> Table<O> {
    /// Applies the rule to a scan that has `rejected` objects. `left` counts the entries that it has not read yet.
    #[inline(never)]
    pub(super) fn advise<'p>(
        &self,
        scan: &RangeScan<O>,
        operands: [&'p [Plan<O>]; 2],
        rejected: usize,
        left: &dyn Fn() -> usize,
    ) -> Advice<'p> {
        if !are_affordable(operands, rejected) {
            return Advice::Scan(2 * rejected);
        }
        let has_ranges = operands.into_iter().flatten().any(has_ranges);
        let left = if has_ranges { left() } else { 0 };
        let Some(smallest) = (left > PATIENCE).then(|| self.smallest(operands)).flatten() else {
            return Advice::Scan(usize::MAX);
        };
        let entries = smallest.cover.entries;
        let is_in_order = matches!(smallest.cover.ranges[..], [(index, range)] if self.is_by_primary_key(index, range));
        if is_in_order
            && self.is_by_primary_key(scan.index, &scan.range)
            && entries / ENTRIES_PER_REJECTION < left
        {
            Advice::Intersect(smallest)
        } else if entries >= left {
            Advice::Scan(usize::MAX)
        } else if entries > rejected {
            Advice::Scan(entries)
        } else {
            Advice::Sort(smallest)
        }
    }

    fn smallest<'p>(&self, operands: [&'p [Plan<O>]; 2]) -> Option<Smallest<'p>> {
        let operands = operands.into_iter().flatten().enumerate();
        let covers = operands.filter_map(|(at, operand)| {
            let proven = matches!(operand, Plan::Primary(_) | Plan::Range { .. }).then_some(at);
            let cover = self.cover(operand)?;
            Some(Smallest { cover, proven })
        });
        covers.min_by_key(|it| it.cover.entries)
    }

    /// Returns `None` if no ranges have all objects of the operand.
    fn cover<'p>(&self, operand: &'p Plan<O>) -> Option<Cover<'p>> {
        let (index, range) = match operand {
            Plan::All | Plan::Not(_) | Plan::Filter(_) => return None,
            Plan::Primary(range) => (None, range),
            Plan::Range { index, range } => (Some(self.def().find(index)?), range),
            Plan::And(all) => {
                return all
                    .iter()
                    .filter_map(|it| self.cover(it))
                    .min_by_key(|it| it.entries);
            }
            Plan::Or(any) => {
                let mut sum = Cover::default();
                for operand in any {
                    let cover = self.cover(operand)?;
                    sum.entries += cover.entries;
                    sum.ranges.extend(cover.ranges);
                }
                return Some(sum);
            }
        };
        Some(Cover {
            entries: self.count_range(index, range.bounds()),
            ranges: vec![(index, range)],
        })
    }

    /// Whether all keys in a range consist of one value and a primary key.
    fn is_by_primary_key(&self, index: Option<usize>, range: &KeyRange) -> bool {
        index.is_none_or(|index| range.exact && !self.def().indexes()[index].unique)
    }

    /// Begins to intersect the `rest` of a scan's range with a cover, as [`Advice::Intersect`] says.
    pub(super) fn begin_intersection(
        &self,
        scan: &RangeScan<O>,
        rest: &KeyRange,
        cover: &Cover<'_>,
        reverse: bool,
    ) -> Intersection<'_> {
        let (index, range) = cover.ranges[0];
        let operands = [
            operand(scan.index, &scan.range, rest),
            operand(index, range, range),
        ];
        self.intersection(operands, reverse)
    }
}

/// Whether the scan has rejected enough objects to make up for the time that counting the entries of all operands takes.
fn are_affordable<O>(operands: [&[Plan<O>]; 2], rejected: usize) -> bool {
    let mut budget = rejected / REJECTIONS_PER_COUNT;
    operands
        .into_iter()
        .flatten()
        .all(|operand| fits(operand, &mut budget))
}

/// Whether a plan consists of at most `budget` others. Subtracts them.
fn fits<O>(plan: &Plan<O>, budget: &mut usize) -> bool {
    let Some(left) = budget.checked_sub(1) else {
        return false;
    };
    *budget = left;
    match plan {
        Plan::And(plans) | Plan::Or(plans) => plans.iter().all(|plan| fits(plan, budget)),
        _ => true,
    }
}

/// Describes a part of a range that is in the order of the primary key.
fn operand<'k>(index: Option<usize>, whole: &'k KeyRange, range: &'k KeyRange) -> Operand<'k> {
    let value = index.map_or(&[][..], |_| whole.start.as_slice());
    Operand {
        index,
        value,
        range,
    }
}
