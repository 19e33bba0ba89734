//! Lets scans that reject many objects continue from their smallest further operand.
//!
//! Each step waits until the scans have wasted as much work as it costs. `Walk::take_shortcut` takes the steps:
//!
//! | after this many rejections | step |
//! |---|---|
//! | [`PATIENCE`], and one for each range of the operands | count their entries. The smallest operand has m |
//! | [`PATIENCE`] in one walk | intersect that walk with the smallest operand, if both are in the order of the primary key |
//! | m | sort the smallest operand for all scans that share it. A lone scan does not if it intersects, or has fewer entries left |
//! | twice as many as before | continue a sort that has paused |
//!
//! A shortcut only leaves out entries whose objects that operand would reject. So the order and the places of a scan stay the same.

use crate::engine::{Intersection, OrderedRange, Table};
use crate::object::Object;
use crate::object::query::{KeyRange, Plan};
use crate::view::operand::Operand;
use crate::view::range_scan::RangeScan;
use crate::view::scan_plan::ScanPlan;
use crate::view::shortlist::{Cover, Found, Shortlist};
use crate::view::work::QueryWork;

/// A scan rejects this many objects before it looks for a shortcut, and takes none for this many entries.
pub(super) const PATIENCE: usize = 16;
/// An intersection passes this many entries in the time in which a scan rejects one object.
const ENTRIES_PER_REJECTION: usize = 8;

/// The shortcut of the scans that have the same further operands. Alone, each of many short ranges would be read whole.
pub(super) struct Shortcut {
    pub(super) rejected: usize,
    /// The entries that intersections have passed without a result.
    pub(super) missed: usize,
    /// The [waste](Self::waste) at which the next step is due.
    due: usize,
    /// `None` until the entries are counted, and if no operand has ranges.
    pub(super) smallest: Option<Box<Smallest>>,
}

/// The further operand with the fewest index entries.
pub(super) struct Smallest {
    cover: Cover,
    /// Its position among the further operands, if each object of the cover matches it.
    pub(super) proven: Option<usize>,
    pub(super) list: Shortlist,
}

impl Shortcut {
    pub(super) const NEW: Self = Self {
        rejected: 0,
        missed: 0,
        due: PATIENCE,
        smallest: None,
    };

    /// Returns the wasted work, in rejected objects.
    const fn waste(&self) -> usize {
        self.rejected + self.missed / ENTRIES_PER_REJECTION
    }

    pub(super) const fn is_due(&self) -> bool {
        self.waste() >= self.due
    }

    pub(super) const fn never_sort(&mut self) {
        self.due = usize::MAX;
    }

    /// The first step: finds the smallest operand. Counting a range takes about as long as rejecting an object.
    pub(super) fn count<O: Object>(&mut self, table: &Table<O>, plan: &ScanPlan<O>, scan: usize) {
        self.due = plan.operands(scan).map(ranges_in).sum();
        if !self.is_due() {
            return;
        }
        let covers = plan.operands(scan).enumerate().filter_map(|(at, operand)| {
            Some((
                table.cover(operand)?,
                operand.ranges(table.def()).and(Some(at)),
            ))
        });
        let Some((cover, proven)) = covers.min_by_key(|(cover, _)| cover.entries) else {
            return self.never_sort();
        };
        self.due = cover.entries;
        let list = Shortlist::default();
        self.smallest = Some(Box::new(Smallest {
            cover,
            proven,
            list,
        }));
    }

    /// The second step: sorts the smallest operand, unless it has more than `entries_max` entries. Returns it once it is sorted.
    pub(super) fn sort<O: Object>(
        &mut self,
        table: &Table<O>,
        plan: &ScanPlan<O>,
        scan: usize,
        entries_max: usize,
        work: &mut QueryWork,
    ) -> Option<&Smallest> {
        let (waste, smallest) = (self.waste(), self.smallest.as_deref_mut()?);
        if !smallest.list.has_begun() && smallest.cover.entries > entries_max {
            self.due = usize::MAX;
            return None;
        }
        let locate = |object: &O, found: &mut Found<'_>| {
            if !plan.is_alone(scan) {
                return plan
                    .by_key()
                    .locate(plan.scans(), table.def(), object, found);
            }
            let (key, computed) = plan.scans()[scan].entry_key(table.def(), object);
            if let Some(key) = key {
                found(scan, key.as_slice());
            }
            computed
        };
        // A complete sort stays due, so that each further scan follows it at once.
        if !smallest
            .list
            .advance(table, &smallest.cover, waste, &locate, work)
        {
            self.due = 2 * waste;
            return None;
        }
        Some(smallest)
    }
}

impl Smallest {
    /// Begins to intersect this operand with the `rest` of a scan, which has `left` entries, if that is possible and saves work.
    pub(super) fn intersection<'a, O: Object>(
        &self,
        table: &'a Table<O>,
        scan: &RangeScan<O>,
        left: &dyn Fn() -> usize,
        rest: &dyn Fn() -> KeyRange,
        reverse: bool,
    ) -> Option<Box<Intersection<'a>>> {
        let (index, range) = self.cover.single()?;
        let mut own = table.by_primary_key(scan.index, &scan.range)?;
        let other = table.by_primary_key(*index, range)?;
        let rest =
            (left() > PATIENCE.max(self.cover.entries / ENTRIES_PER_REJECTION)).then(rest)?;
        own.range = &rest;
        Some(Box::new(table.intersection([own, other], reverse)))
    }
}

impl<O: Object> Table<O> {
    /// Returns `None` if no ranges have all objects of the operand.
    fn cover(&self, operand: &Operand<O>) -> Option<Cover> {
        match operand {
            Plan::And(all) => {
                let covers = all.iter().filter_map(|it| self.cover(it));
                covers.min_by_key(|it| it.entries)
            }
            Plan::Or(any) => {
                let mut sum = Cover::default();
                for operand in any {
                    sum.add(self.cover(operand)?);
                }
                Some(sum)
            }
            _ => {
                let (index, set) = operand.ranges(self.def())?;
                Some(Cover::of(self, index, set))
            }
        }
    }

    /// Describes a range for an intersection, if all its keys consist of one value and a primary key.
    fn by_primary_key<'k>(
        &self,
        index: Option<usize>,
        range: &'k KeyRange,
    ) -> Option<OrderedRange<'k>> {
        let value = match index {
            None => &[],
            Some(at) if range.exact && !self.def().indexes()[at].unique => range.start.as_slice(),
            Some(_) => return None,
        };
        Some(OrderedRange {
            index,
            value,
            range,
        })
    }
}

/// Returns the number of ranges that [`Table::cover`] counts.
fn ranges_in<O>(operand: &Operand<O>) -> usize {
    match operand {
        Plan::Primary(set) | Plan::Range { range: set, .. } => set.iter().len(),
        Plan::And(operands) | Plan::Or(operands) => operands.iter().map(ranges_in).sum(),
        Plan::All | Plan::Not(_) | Plan::Filter(_) => 0,
    }
}
