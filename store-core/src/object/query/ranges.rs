//! Sorted ranges of encoded keys, in a compact form.

use std::array;
use std::ops::Range;

use smallvec::SmallVec;

use crate::object::key::KeyBuf;
use crate::object::key::key_range::KeyRange;

/// A [`KeyRange`] that borrows its bounds.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Span<'k> {
    pub(crate) start: &'k [u8],
    pub(crate) end: Option<&'k [u8]>,
    pub(crate) exact: bool,
}

impl<'k> Span<'k> {
    pub(crate) fn of(range: &'k KeyRange) -> Self {
        let ((start, end), exact) = (range.bounds(), range.exact);
        Self { start, end, exact }
    }

    pub(crate) fn to_range(self) -> KeyRange {
        KeyRange {
            start: self.start.into(),
            end: self.end.map(KeyBuf::from),
            exact: self.exact,
        }
    }

    pub(crate) const fn bounds(self) -> (&'k [u8], Option<&'k [u8]>) {
        (self.start, self.end)
    }

    pub(crate) fn is_empty(self) -> bool {
        !self.ends_after(self.start)
    }

    pub(crate) fn ends_after(self, key: &[u8]) -> bool {
        self.end.is_none_or(|end| key < end)
    }

    pub(crate) fn contains(self, key: &[u8]) -> bool {
        key >= self.start && self.ends_after(key)
    }

    /// Returns the keys that both have. The range of one key stays exact, so that it can be intersected with others.
    fn common(self, other: Self) -> Option<Self> {
        match (self.exact, other.exact) {
            (true, _) => other.contains(self.start).then_some(self),
            (_, true) => self.contains(other.start).then_some(other),
            _ => Some(Self {
                start: self.start.max(other.start),
                end: self.end.into_iter().chain(other.end).min(),
                exact: false,
            }),
        }
    }
}

/// A list of ranges, none of which is empty. They may overlap.
pub(crate) struct Ranges {
    /// The start and the end of each range, concatenated. An open end has no bytes.
    bytes: Box<[u8]>,
    entries: SmallVec<Entry, 1>,
}

#[derive(Clone, Copy)]
struct Entry {
    /// The [`head`] of the start.
    head: u64,
    /// Where the start and the end stop in `bytes`.
    stops: [u32; 2],
    exact: bool,
}

impl Ranges {
    pub(crate) fn of(spans: &[Span<'_>]) -> Self {
        let len = |span: &Span<'_>| span.start.len() + span.end.map_or(0, <[u8]>::len);
        let mut bytes = Vec::with_capacity(spans.iter().map(len).sum());
        let mut entries = SmallVec::with_capacity(spans.len());
        for span in spans {
            let stops = [span.start, span.end.unwrap_or_default()].map(|bound| {
                bytes.extend_from_slice(bound);
                u32::try_from(bytes.len()).expect("the keys of a query take less than 4 GiB")
            });
            let (head, exact) = (head(span.start), span.exact);
            entries.push(Entry { head, stops, exact });
        }
        let bytes = bytes.into();
        Self { bytes, entries }
    }

    #[inline]
    pub(crate) fn get(&self, at: usize) -> Span<'_> {
        let from = at.checked_sub(1).map_or(0, |it| self.entries[it].stops[1]) as usize;
        let Entry { stops, exact, .. } = self.entries[at];
        let [middle, to] = stops.map(|stop| stop as usize);
        let (start, end) = (&self.bytes[from..middle], &self.bytes[middle..to]);
        let end = (!end.is_empty()).then_some(end);
        Span { start, end, exact }
    }
}

/// Ranges that are sorted, and do not overlap.
pub(crate) struct RangeSet(Ranges);

impl RangeSet {
    pub(crate) fn of(span: Span<'_>) -> Self {
        Self(Ranges::of(&[span][..usize::from(!span.is_empty())]))
    }

    pub(crate) fn union(mut spans: Vec<Span<'_>>) -> Self {
        spans.retain(|span| !span.is_empty());
        sort_by_start(&mut spans, |span| span.start);
        spans.dedup_by(|next, last| {
            let overlaps = last.ends_after(next.start);
            if overlaps {
                (last.end, last.exact) = (last.end.zip(next.end).map(|(a, b)| a.max(b)), false);
            }
            overlaps
        });
        Self(Ranges::of(&spans))
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        let mut common = Vec::new();
        for span in other.iter() {
            let own = self.overlapping(span).map(|at| self.0.get(at));
            common.extend(own.filter_map(|own| span.common(own)));
        }
        Self(Ranges::of(&common))
    }

    pub(crate) fn len(&self) -> usize {
        self.0.entries.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Span<'_>> {
        (0..self.len()).map(|at| self.0.get(at))
    }

    /// Takes O(log n).
    #[inline]
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        if self.len() == 1 {
            return self.0.get(0).contains(key);
        }
        let last = self.starting_through(key).checked_sub(1);
        last.is_some_and(|last| self.0.get(last).ends_after(key))
    }

    /// Removes the keys from both ends of a range that this set lacks. Returns whether it has all keys that are left.
    pub(crate) fn trim(&self, range: &mut KeyRange) -> bool {
        let found = self.overlapping(Span::of(range));
        if found.is_empty() {
            range.end = Some(range.start.clone());
        } else {
            let (first, last) = (self.0.get(found.start), self.0.get(found.end - 1));
            range.narrow(first.start, last.end);
        }
        found.len() <= 1
    }

    /// Returns the positions of the ranges that have keys in common with another one.
    fn overlapping(&self, span: Span<'_>) -> Range<usize> {
        if span.is_empty() {
            return 0..0;
        }
        // Of the ranges that start up to a key, only the last one can reach it.
        let without_last = |key, is_left_out: &dyn Fn(Span<'_>) -> bool| {
            let count = self.starting_through(key);
            count - usize::from(count > 0 && is_left_out(self.0.get(count - 1)))
        };
        let from = without_last(span.start, &|last| last.ends_after(span.start));
        let to = span
            .end
            .map(|end| without_last(end, &|last| last.start == end));
        from..to.unwrap_or(self.len())
    }

    /// Returns the number of ranges whose start is not above a key.
    #[inline]
    fn starting_through(&self, key: &[u8]) -> usize {
        let (entries, key_head) = (&self.0.entries[..], head(key));
        let mut to = entries.partition_point(|entry| entry.head <= key_head);
        if entries[..to].last().is_none_or(|last| last.head < key_head) {
            return to;
        }
        let mut from = entries[..to].partition_point(|entry| entry.head < key_head);
        while from < to {
            let middle = from.midpoint(to);
            if self.0.get(middle).start <= key {
                from = middle + 1;
            } else {
                to = middle;
            }
        }
        from
    }
}

/// Sorts by a key, and compares integers where it can.
pub(crate) fn sort_by_start<'k, T>(items: &mut [T], start: impl Fn(&T) -> &'k [u8]) {
    items.sort_by_cached_key(|item| (head(start(item)), start(item)));
}

/// Returns the first eight bytes of a key, padded with zeros. If two heads differ, they give the order of their keys.
fn head(key: &[u8]) -> u64 {
    let padded = || array::from_fn(|at| key.get(at).copied().unwrap_or(0));
    u64::from_be_bytes(key.first_chunk().copied().unwrap_or_else(padded))
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// Half of the keys have the same head.
    fn key(number: u8) -> Vec<u8> {
        if number < 16 {
            vec![1, number]
        } else {
            [&[2; 8][..], &[number]].concat()
        }
    }

    fn range() -> impl Strategy<Value = KeyRange> {
        (0..32_u8, 0..40_u8).prop_map(|(start, end)| match end {
            ..32 => KeyRange::of_forms(&key(start), Some(&key(end))),
            32 => KeyRange::of_forms(&key(start), None),
            _ => KeyRange::exact_bytes(key(start)[..].into()),
        })
    }

    proptest! {
        #[test]
        fn sets_have_the_keys_of_their_ranges(lists in [vec(range(), 0..6), vec(range(), 0..6)], whole in range()) {
            let [one, other] = [0, 1].map(|at| RangeSet::union(lists[at].iter().map(Span::of).collect()));
            let (both, mut trimmed) = (one.intersection(&other), whole.clone());
            let has_all = one.trim(&mut trimmed);
            for key in (0..32).map(key) {
                let [is_in_one, is_in_other] = [0, 1].map(|at| lists[at].iter().any(|it| it.contains(&key)));
                prop_assert_eq!(one.contains(&key), is_in_one);
                prop_assert_eq!(both.contains(&key), is_in_one && is_in_other);
                let is_left = trimmed.contains(&key);
                prop_assert_eq!(is_left && (has_all || is_in_one), is_in_one && whole.contains(&key));
                prop_assert!(!is_left || whole.contains(&key));
            }
        }
    }
}
