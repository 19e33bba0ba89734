//! Makes the range scans of an *or* disjoint, so that no index entry is read twice.
//!
//! An *or* returns the objects of its first operand, then the new ones of the second, and so on. A later scan can skip what an
//! earlier one has read from the same index. So the cost of overlapping ranges is that of their union, not of their sum.

use std::collections::{BTreeMap, HashMap};

use crate::engine::TableDef;
use crate::object::Object;
use crate::object::key::KeyBuf;
use crate::object::query::KeyRange;
use crate::view::range_scan::RangeScan;
use crate::view::shortlist::Found;

/// The end of a range (exclusive); `None` means up to the last key.
type End<'k> = Option<&'k [u8]>;

/// Removes from each scan's range what earlier scans already read. Drops scans of which nothing is left.
///
/// Does not change scans with further conditions, because later scans must still read what those reject.
///
/// # Complexity
/// O(n log n) for n scans. Returns fewer than 2n.
pub(crate) fn disjoint<O>(scans: Vec<RangeScan<O>>) -> Vec<RangeScan<O>> {
    let (left, pieces) = pieces(&plain_ranges(&scans));
    let mut pieces = pieces.into_iter();
    let mut result = Vec::with_capacity(scans.len());
    let mut left = left.into_iter();
    for scan in scans {
        let Some(count) = left.next().flatten() else {
            result.push(scan);
            continue;
        };
        for range in pieces.by_ref().take(count) {
            result.push(RangeScan::new(scan.index, range));
        }
    }
    result
}

/// The index and the range of a scan; `None` if it has further conditions. What takes these is compiled once for all tables.
type PlainRange<'s> = Option<(Option<usize>, &'s KeyRange)>;

fn plain_ranges<O>(scans: &[RangeScan<O>]) -> Vec<PlainRange<'_>> {
    let mut ranges = Vec::with_capacity(scans.len());
    for scan in scans {
        ranges.push(
            scan.residual
                .is_empty()
                .then_some((scan.index, &scan.range)),
        );
    }
    ranges
}

/// Returns the number of pieces left of each scan (`None` if it is unchanged), and the pieces.
fn pieces(scans: &[PlainRange<'_>]) -> (Vec<Option<usize>>, Vec<KeyRange>) {
    let mut read: HashMap<Option<usize>, Ranges<'_>> = HashMap::new();
    let (mut left, mut pieces) = (Vec::with_capacity(scans.len()), Vec::new());
    for scan in scans {
        let Some((index, range)) = scan else {
            left.push(None);
            continue;
        };
        let (start, end) = range.bounds();
        let before = pieces.len();
        let mut is_whole = false;
        read.entry(*index).or_default().add(start, end, |from, to| {
            is_whole = (from, to) == (start, end);
            if !is_whole {
                pieces.push(KeyRange::of_forms(from, to));
            }
        });
        left.push((!is_whole).then_some(pieces.len() - before));
    }
    (left, pieces)
}

/// Key ranges that do not overlap, as a map from start to end.
#[derive(Default)]
struct Ranges<'k>(BTreeMap<&'k [u8], End<'k>>);

impl<'k> Ranges<'k> {
    /// Adds a range. Calls `visit` with each piece of it that was not covered before, in order.
    fn add(&mut self, start: &'k [u8], end: End<'k>, mut visit: impl FnMut(&'k [u8], End<'k>)) {
        if end.is_some_and(|end| end <= start) {
            return;
        }
        let is_before_end = |key: &[u8]| end.is_none_or(|end| key < end);
        // Merge the new range with all that it touches, into one from `first` to `reached`.
        let (mut first, mut reached) = (start, Some(start));
        if let Some((&other, &other_end)) = self.0.range(..=start).next_back()
            && other_end.is_none_or(|other_end| other_end > start)
        {
            (first, reached) = (other, other_end);
        }
        while let Some(from) = reached.filter(|from| is_before_end(from)) {
            match self.0.range(from..).next() {
                Some((&other, &other_end)) if is_before_end(other) => {
                    if from < other {
                        visit(from, Some(other));
                    }
                    self.0.remove(other);
                    reached = other_end;
                }
                _ => {
                    visit(from, end);
                    reached = end;
                }
            }
        }
        self.0.insert(first, reached);
    }
}

/// Finds the scans that return an object by its keys, without checking each scan.
pub(crate) struct ScansByKey {
    /// For each index, the scans without further conditions, ordered by the start of their ranges. They are disjoint.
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

    /// Whether a scan after `position` returns the object.
    #[inline(never)]
    pub(crate) fn is_found_after<O: Object>(
        &self,
        position: usize,
        scans: &[RangeScan<O>],
        def: &TableDef<O>,
        object: &O,
    ) -> bool {
        let mut found = false;
        self.for_each_entry(scans, def, object, &mut |at, _| found |= at > position);
        let mut others = self.others.iter().filter(|at| **at > position);
        found || others.any(|at| scans[*at].finds(def, object))
    }

    /// Passes each scan without further conditions that returns the object, with the key of the entry at which it does. Returns the number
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

    /// Passes each key of an object that a scan without further conditions has in its range, with the position of that scan. Returns the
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    /// Returns the keys in a range. They have one byte.
    fn numbers(start: &[u8], end: End<'_>) -> BTreeSet<u8> {
        let start = start.first().copied().unwrap_or(0);
        let end = end.map_or(32, |end| end.first().copied().unwrap_or(0));
        (start..end).collect()
    }

    proptest! {
        #[test]
        fn adding_a_range_visits_exactly_the_uncovered_keys(
            ranges in prop::collection::vec((0..32_u8, prop::option::of(0..32_u8)), 0..24)
        ) {
            let forms: Vec<_> = ranges.iter().map(|(start, end)| ([*start], end.map(|end| [end]))).collect();
            let (mut read, mut expected) = (Ranges::default(), BTreeSet::new());
            for (start, end) in &forms {
                let end = end.as_ref().map(<[u8; 1]>::as_slice);
                let mut given = Vec::new();
                read.add(start, end, |from, to| given.extend(numbers(from, to)));
                let new: Vec<u8> = numbers(start, end).difference(&expected).copied().collect();
                prop_assert_eq!(given, new);
                expected.extend(numbers(start, end));
            }
            let kept: Vec<u8> = read.0.iter().flat_map(|(start, end)| numbers(start, *end)).collect();
            prop_assert!(kept.into_iter().eq(expected));
        }
    }
}
