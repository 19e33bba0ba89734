//! The objects of a small operand, sorted into the order of the scans that would find them.

use std::mem;
use std::ops::Range;

use crate::engine::{BATCH, Table};
use crate::object::Object;
use crate::object::query::KeyRange;

/// Index entries, each with its scan and its slot.
#[derive(Default)]
pub(super) struct Shortlist {
    keys: Vec<u8>,
    entries: Vec<Entry>,
}

struct Entry {
    scan: usize,
    key: Range<usize>,
    slot: u32,
}

/// Takes a scan that finds an object, and the key of the entry at which it returns the object.
pub(super) type Found<'f> = dyn FnMut(usize, &[u8]) + 'f;

/// Says where the scans return an object. Returns the number of the object's keys that it has computed for that.
pub(super) type Locate<'l, O> = dyn Fn(&O, &mut Found<'_>) -> usize + 'l;

/// A sort pauses once it has computed more than this many keys for each object that the scans have rejected.
const KEYS_PER_REJECTION: usize = 2;

/// A sort that is due. Finding the place of an object computes all its keys in the scanned index, so objects with many keys make it pause.
#[derive(Default)]
pub(super) struct Sort {
    /// The objects in the ranges, once the sort has begun.
    slots: Option<Vec<u32>>,
    located: usize,
    keys: usize,
    list: Shortlist,
}

impl Sort {
    /// Sorts the objects in some ranges, as far as the `rejected` objects pay for it. Returns the result once it is complete.
    #[inline(never)]
    pub(super) fn advance<O: Object>(
        &mut self,
        table: &Table<O>,
        ranges: &[(Option<usize>, &KeyRange)],
        rejected: usize,
        locate: &Locate<'_, O>,
    ) -> Option<Shortlist> {
        let slots = self.slots.get_or_insert_with(|| table.slots_in(ranges));
        let mut batch = [None; BATCH];
        for slots in slots[self.located..].chunks(BATCH) {
            // This prefetches the objects.
            table.rows(slots, &mut batch);
            for slot in slots {
                if self.keys > KEYS_PER_REJECTION * rejected {
                    return None;
                }
                self.keys += locate(table.row(*slot), &mut |scan, key| {
                    self.list.push(scan, key, *slot);
                });
                self.located += 1;
            }
        }
        self.list.sort();
        Some(mem::take(&mut self.list))
    }
}

impl<O: Object> Table<O> {
    /// Returns the slots of the objects in some ranges, each once.
    fn slots_in(&self, ranges: &[(Option<usize>, &KeyRange)]) -> Vec<u32> {
        let mut slots = Vec::new();
        for (index, range) in ranges {
            let mut scan = self.scan(*index, false);
            while let Some(run) = self.next_run(*index, &mut scan, range.bounds()) {
                slots.extend_from_slice(&run.slots()[run.from..run.to]);
            }
        }
        distinct(slots)
    }
}

fn distinct(mut slots: Vec<u32>) -> Vec<u32> {
    slots.sort_unstable();
    slots.dedup();
    slots
}

impl Shortlist {
    fn push(&mut self, scan: usize, key: &[u8], slot: u32) {
        let start = self.keys.len();
        self.keys.extend_from_slice(key);
        let key = start..self.keys.len();
        self.entries.push(Entry { scan, key, slot });
    }

    fn sort(&mut self) {
        let Self { keys, entries } = self;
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
