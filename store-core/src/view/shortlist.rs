//! The objects of a small operand, sorted into the order of the scans that would find them.

use std::ops::Range;

use crate::engine::{BATCH, TableView};
use crate::object::key::key_range::KeyRange;
use crate::object::query::ranges::RangeSet;
use crate::view::scan_plan::ScanPlan;
use crate::view::work::QueryWork;

/// A sort pauses once it has computed more than this many keys for each object that the scans have rejected.
const KEYS_PER_REJECTION: usize = 2;

/// Index entries that together have all objects of an operand.
#[derive(Default)]
pub(super) struct Cover {
    pub(super) entries: usize,
    /// The slots of the entries that counting has found, so that a sort need not search for them again.
    slots: Vec<u32>,
    /// The ranges of the other entries, each with its index.
    ranges: Vec<(Option<usize>, KeyRange)>,
}

impl Cover {
    /// Counts a set of ranges. Of several, it takes the slots of each range that lies within one leaf.
    pub(super) fn of(table: &TableView<'_>, index: Option<usize>, set: &RangeSet) -> Self {
        let (mut cover, mut scan) = (Self::default(), table.scan(index, false));
        for range in set.iter() {
            if set.len() > 1 {
                scan.skip();
                let run = table.next_run(index, &mut scan, range.bounds());
                if scan.is_done() {
                    let slots = run.map_or(&[][..], |run| &run.slots()[run.from..run.to]);
                    cover.entries += slots.len();
                    cover.slots.extend_from_slice(slots);
                    continue;
                }
            }
            cover.entries += table.count_range(index, range.bounds());
            cover.ranges.push((index, range.to_range()));
        }
        cover
    }

    pub(super) fn add(&mut self, other: Self) {
        self.entries += other.entries;
        self.slots.extend(other.slots);
        self.ranges.extend(other.ranges);
    }

    /// Returns the range that has all entries, with its index.
    pub(super) fn single(&self) -> Option<&(Option<usize>, KeyRange)> {
        let is_single = self.slots.is_empty() && self.ranges.len() == 1;
        self.ranges.first().filter(|_| is_single)
    }

    fn all_slots(&self, table: &TableView<'_>) -> Vec<u32> {
        let mut slots = Vec::with_capacity(self.entries);
        slots.extend_from_slice(&self.slots);
        for (index, range) in &self.ranges {
            let mut scan = table.scan(*index, false);
            while let Some(run) = table.next_run(*index, &mut scan, range.bounds()) {
                slots.extend_from_slice(&run.slots()[run.from..run.to]);
            }
        }
        slots
    }
}

/// A sort and its result. Finding the place of an object computes all its keys in the scanned index, so objects with many keys make it pause.
#[derive(Default)]
pub(super) struct Shortlist {
    /// The objects of the cover, once the sort has begun.
    slots: Option<Vec<u32>>,
    located: usize,
    computed_keys: usize,
    keys: Vec<u8>,
    entries: Vec<Entry>,
}

struct Entry {
    scan: usize,
    key: Range<usize>,
    slot: u32,
}

impl Shortlist {
    pub(super) const fn has_begun(&self) -> bool {
        self.slots.is_some()
    }

    /// Sorts the objects of a cover for a scan, as far as the `rejected` objects pay for it. Returns whether the list is complete.
    pub(super) fn advance(
        &mut self,
        table: &TableView<'_>,
        (plan, scan): (&ScanPlan, usize),
        cover: &Cover,
        rejected: usize,
        work: &mut QueryWork,
    ) -> bool {
        let slots = self.slots.get_or_insert_with(|| {
            work.entries += cover.entries;
            work.has_sorted = true;
            distinct(cover.all_slots(table))
        });
        if self.located == slots.len() {
            return true;
        }
        for slots in slots[self.located..].chunks(BATCH) {
            table.prefetch(slots);
            for &slot in slots {
                if self.computed_keys > KEYS_PER_REJECTION * rejected {
                    return false;
                }
                let mut candidate = table.candidate(slot);
                self.computed_keys += plan.locate(scan, &mut candidate, &mut |scan, bytes| {
                    let key = self.keys.len()..self.keys.len() + bytes.len();
                    self.keys.extend_from_slice(bytes);
                    self.entries.push(Entry { scan, key, slot });
                });
                self.located += 1;
                work.objects += 1;
                work.checks += candidate.checks;
            }
        }
        self.sort();
        true
    }

    fn sort(&mut self) {
        let Self { keys, entries, .. } = self;
        entries.sort_unstable_by_key(|entry| (entry.scan, &keys[entry.key.clone()]));
    }

    /// Returns the slots of a scan's entries in a range, in the order of their keys.
    pub(super) fn slots(&self, scan: usize, range: &KeyRange) -> Vec<u32> {
        let first = self.entries.partition_point(|entry| entry.scan < scan);
        let own = self.entries[first..]
            .iter()
            .take_while(|entry| entry.scan == scan);
        let own = own.filter(|entry| range.contains(&self.keys[entry.key.clone()]));
        own.map(|entry| entry.slot).collect()
    }
}

fn distinct(mut slots: Vec<u32>) -> Vec<u32> {
    slots.sort_unstable();
    slots.dedup();
    slots
}
