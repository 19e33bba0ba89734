//! Makes the range scans of an *or* disjoint, so that no index entry is read twice.
//!
//! An *or* returns the objects of its first operand, then the new ones of the second, and so on. A later scan can skip what an
//! earlier one has read from the same index. So the cost of overlapping ranges is that of their union, not of their sum.

use std::collections::{BTreeMap, HashMap, HashSet};

use crate::object::key::key_range::KeyRange;
use crate::view::range_scan::RangeScan;

/// The end of a range (exclusive); `None` means up to the last key.
type End<'k> = Option<&'k [u8]>;

/// Removes from each scan's range what earlier scans already read. Drops scans of which nothing is left.
///
/// Does not change scans with operands of their own, because later scans must still read what those reject.
///
/// # Complexity
/// O(n log n) for n scans. Returns fewer than 2n.
pub(super) fn disjoint(scans: Vec<RangeScan>) -> Vec<RangeScan> {
    if are_distinct_keys(&scans) {
        return scans;
    }
    let pieces = pieces(&scans);
    let mut result = Vec::with_capacity(scans.len());
    for (scan, pieces) in scans.into_iter().zip(pieces) {
        let Some(pieces) = pieces else {
            result.push(scan);
            continue;
        };
        result.extend(pieces.into_iter().map(|it| RangeScan::new(scan.index, it)));
    }
    result
}

/// Whether the scans are a list of different keys, which is the usual *or*.
fn are_distinct_keys(scans: &[RangeScan]) -> bool {
    let mut keys = HashSet::with_capacity(scans.len());
    let mut plain = scans.iter().filter(|scan| scan.own.is_empty());
    plain.all(|scan| scan.range.exact && keys.insert(scan.range.start.as_slice()))
}

/// Returns what is left of each scan, or `None` if it is unchanged.
fn pieces(scans: &[RangeScan]) -> Vec<Option<Vec<KeyRange>>> {
    let mut read: HashMap<Option<usize>, Ranges<'_>> = HashMap::new();
    let mut left = Vec::with_capacity(scans.len());
    for scan in scans {
        let ((start, end), mut pieces) = (scan.range.bounds(), Vec::new());
        let mut is_whole = !scan.own.is_empty();
        if !is_whole {
            read.entry(scan.index)
                .or_default()
                .add(start, end, |from, to| {
                    is_whole = (from, to) == (start, end);
                    if !is_whole {
                        pieces.push(KeyRange::of_forms(from, to));
                    }
                });
        }
        left.push((!is_whole).then_some(pieces));
    }
    left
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
