//! The objects of a small operand, sorted into the order of the scans that would find them.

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

impl<O: Object> Table<O> {
    /// Sorts the objects in some ranges. `locate` says where the scans return an object.
    #[inline(never)]
    pub(super) fn shortlist(
        &self,
        ranges: &[(Option<usize>, &KeyRange)],
        locate: &dyn Fn(&O, &mut Found<'_>),
    ) -> Shortlist {
        let mut slots = Vec::new();
        for (index, range) in ranges {
            let mut scan = self.scan(*index, false);
            while let Some(run) = self.next_run(*index, &mut scan, range.bounds()) {
                slots.extend_from_slice(&run.slots()[run.from..run.to]);
            }
        }
        let (mut list, mut batch) = (Shortlist::default(), [None; BATCH]);
        for slots in distinct(slots).chunks(BATCH) {
            // This prefetches the objects.
            self.rows(slots, &mut batch);
            for slot in slots {
                locate(self.row(*slot), &mut |scan, key| {
                    list.push(scan, key, *slot);
                });
            }
        }
        list.sort();
        list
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
