//! Lets a scan that rejects many objects continue from its smallest further operand. [`Query::and`](crate::Query::and) has the rule.
//!
//! A shortcut only leaves out entries whose objects that operand would reject. So the order and the places of a scan stay the same.

use crate::engine::{BATCH, Intersection, Operand, Table};
use crate::object::Object;
use crate::object::query::{KeyRange, Plan};
use crate::view::range_scan::RangeScan;
use crate::view::scan_plan::has_ranges;

/// A scan rejects this many objects before it looks for a shortcut, and takes none for this many entries.
pub(super) const PATIENCE: usize = 16;
/// Counting the entries of a range takes as long as rejecting this many objects.
const REJECTIONS_PER_COUNT: usize = 4;
/// An intersection passes this many entries of the other range in the time in which a scan rejects one object.
const ENTRIES_PER_REJECTION: usize = 8;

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
    ranges: Vec<(Option<usize>, &'p KeyRange)>,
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
        let (operands, mut budget) = (
            operands.into_iter().flatten(),
            rejected / REJECTIONS_PER_COUNT,
        );
        if !operands.clone().all(|operand| fits(operand, &mut budget)) {
            return Advice::Scan(2 * rejected);
        }
        let left = if operands.clone().any(has_ranges) {
            left()
        } else {
            0
        };
        let covers = operands.enumerate().filter_map(|(at, operand)| {
            let proven = matches!(operand, Plan::Primary(_) | Plan::Range { .. }).then_some(at);
            let cover = self.cover(operand)?;
            Some(Smallest { cover, proven })
        });
        let Some(smallest) = (left > PATIENCE)
            .then(|| covers.min_by_key(|it| it.cover.entries))
            .flatten()
        else {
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

    /// Returns the slots of those objects of a cover that a scan has in the `rest` of its range, in the order of the scan.
    #[inline(never)]
    pub(super) fn sorted(
        &self,
        scan: &RangeScan<O>,
        rest: &KeyRange,
        cover: &Cover<'_>,
    ) -> Vec<u32> {
        let mut slots = Vec::with_capacity(cover.entries);
        for (index, range) in &cover.ranges {
            let mut scan = self.scan(*index, false);
            while let Some(run) = self.next_run(*index, &mut scan, range.bounds()) {
                slots.extend_from_slice(&run.slots()[run.from..run.to]);
            }
        }
        let (mut keys, mut batch) = (Keys::default(), [None; BATCH]);
        for slots in distinct(slots).chunks(BATCH) {
            self.rows(slots, &mut batch);
            for slot in slots {
                if let Some(key) = scan.entry_key(self.def(), self.row(*slot))
                    && rest.contains(key.as_slice())
                {
                    keys.push(key.as_slice(), *slot);
                }
            }
        }
        keys.into_sorted_slots()
    }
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

fn distinct(mut slots: Vec<u32>) -> Vec<u32> {
    slots.sort_unstable();
    slots.dedup();
    slots
}

/// Keys with their slots.
#[derive(Default)]
struct Keys {
    bytes: Vec<u8>,
    entries: Vec<(std::ops::Range<usize>, u32)>,
}

impl Keys {
    fn push(&mut self, key: &[u8], slot: u32) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.entries.push((start..self.bytes.len(), slot));
    }

    fn into_sorted_slots(self) -> Vec<u32> {
        let Self { bytes, mut entries } = self;
        entries.sort_unstable_by_key(|(key, _)| &bytes[key.clone()]);
        entries.iter().map(|(_, slot)| *slot).collect()
    }
}
