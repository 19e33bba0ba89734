//! Makes the range scans of an *or* disjoint, so that no index entry is read twice.
//!
//! An *or* returns the objects of its first operand, then the new ones of the second, and so on. A later scan can skip what an
//! earlier one has read from the same index. So the cost of overlapping ranges is that of their union, not of their sum.

use std::collections::{BTreeMap, HashMap, HashSet};

use crate::object::query::KeyRange;
use crate::view::range_scan::RangeScan;

/// The end of a range (exclusive); `None` means up to the last key.
type End<'k> = Option<&'k [u8]>;

/// Removes from each scan's range what earlier scans already read. Drops scans of which nothing is left.
///
/// Does not change scans with operands of their own, because later scans must still read what those reject.
///
/// # Complexity
/// O(n log n) for n scans. Returns fewer than 2n.
pub(crate) fn disjoint<O>(scans: Vec<RangeScan<O>>) -> Vec<RangeScan<O>> {
    let ranges = plain_ranges(&scans);
    if are_distinct_keys(&ranges) {
        return scans;
    }
    let (left, pieces) = pieces(&ranges);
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

/// The index and the range of a scan; `None` if it has operands of its own. What takes these is compiled once for all tables.
pub(super) type PlainRange<'s> = Option<(Option<usize>, &'s KeyRange)>;

pub(super) fn plain_ranges<O>(scans: &[RangeScan<O>]) -> Vec<PlainRange<'_>> {
    let mut ranges = Vec::with_capacity(scans.len());
    for scan in scans {
        ranges.push(scan.own.is_empty().then_some((scan.index, &scan.range)));
    }
    ranges
}

/// Whether the ranges are a list of different keys, which is the usual *or*.
fn are_distinct_keys(scans: &[PlainRange<'_>]) -> bool {
    let mut keys = HashSet::with_capacity(scans.len());
    scans
        .iter()
        .flatten()
        .all(|(_, range)| range.exact && keys.insert(range.start.as_slice()))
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
