//! Finds the scans of an *or* that have an object.

use std::collections::{BTreeMap, HashMap};

use crate::engine::TableDef;
use crate::object::Object;
use crate::object::key::KeyBuf;
use crate::view::disjoint::{PlainRange, plain_ranges};
use crate::view::range_scan::RangeScan;
use crate::view::shortlist::Found;

/// Finds the scans that return an object by its keys, without checking each scan.
pub(crate) struct ScansByKey {
    /// For each index, the scans without own operands, ordered by the start of their ranges. They are disjoint.
    by_index: Vec<(Option<usize>, Vec<usize>)>,
    /// All other scans.
    others: Vec<usize>,
}

impl ScansByKey {
    pub(crate) fn new<O>(scans: &[RangeScan<O>]) -> Self {
        Self::of_ranges(&plain_ranges(scans))
    }

    fn of_ranges(scans: &[PlainRange<'_>]) -> Self {
        let mut by_index: HashMap<Option<usize>, Vec<usize>> = HashMap::new();
        let mut others = Vec::new();
        for (position, scan) in scans.iter().enumerate() {
            match scan {
                Some((_, range)) if range.is_empty() => {}
                Some((index, _)) => by_index.entry(*index).or_default().push(position),
                None => others.push(position),
            }
        }
        for positions in by_index.values_mut() {
            positions.sort_by_key(|at| scans[*at].map(|(_, range)| range.bounds().0));
        }
        Self {
            by_index: by_index.into_iter().collect(),
            others,
        }
    }

    /// Whether a scan before `position` returns the object.
    #[inline(never)]
    pub(super) fn is_found_before<O: Object>(
        &self,
        position: usize,
        scans: &[RangeScan<O>],
        def: &TableDef<O>,
        object: &O,
    ) -> bool {
        let mut found = false;
        self.for_each_entry(scans, def, object, &mut |at, _| found |= at < position);
        let mut others = self.others.iter().filter(|at| **at < position);
        found || others.any(|at| scans[*at].finds(def, object))
    }

    /// Passes each scan without own operands that returns the object, with the key of the entry at which it does. Returns the number
    /// of keys that it has computed.
    pub(super) fn locate<O: Object>(
        &self,
        scans: &[RangeScan<O>],
        def: &TableDef<O>,
        object: &O,
        found: &mut Found<'_>,
    ) -> usize {
        let mut firsts = BTreeMap::<usize, Vec<u8>>::new();
        let computed = self.for_each_entry(scans, def, object, &mut |at, key| {
            if firsts.get(&at).is_none_or(|first| key < first.as_slice()) {
                firsts.insert(at, key.to_vec());
            }
        });
        for (at, key) in firsts {
            let mut key = KeyBuf::from(&key[..]);
            scans[at].end_entry_key(def, object, &mut key);
            found(at, key.as_slice());
        }
        computed
    }

    /// Passes each key of an object that a scan without own operands has in its range, with the position of that scan. Returns the
    /// number of keys that it has computed.
    fn for_each_entry<O: Object>(
        &self,
        scans: &[RangeScan<O>],
        def: &TableDef<O>,
        object: &O,
        visit: &mut dyn FnMut(usize, &[u8]),
    ) -> usize {
        let mut computed = 0;
        for (index, positions) in &self.by_index {
            let mut look_up = |key: &[u8]| {
                computed += 1;
                let next = positions.partition_point(|at| scans[*at].range.bounds().0 <= key);
                if let Some(at) = next.checked_sub(1).map(|at| positions[at])
                    && scans[at].range.contains(key)
                {
                    visit(at, key);
                }
            };
            match index {
                None => look_up(KeyBuf::of(object.key()).as_slice()),
                Some(index) => def.indexes()[*index].keys(object, &mut look_up),
            }
        }
        computed
    }
}
