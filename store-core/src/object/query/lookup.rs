//! Finds the operands of a long *or* that an object may match, without checking the others.
//!
//! An operand such as `a.and(b)` matches only objects that have a key in the ranges of `a`, and in those of `b`. One of the two becomes its
//! *guard*. The guards in one index form an interval tree, which is an array whose middle entry is the root.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use smallvec::SmallVec;

use crate::object::query::candidate::Candidate;
use crate::object::query::ranges::{Ranges, Span, sort_by_start};

/// Ranges of one index, in which each object that matches an operand has a key.
pub(crate) struct Guard<'k> {
    pub(crate) index: Option<usize>,
    pub(crate) spans: SmallVec<Span<'k>, 1>,
}

/// The possible guards of one operand.
pub(crate) type Guards<'k> = SmallVec<Guard<'k>, 1>;

/// Numbered operands, by their guards.
pub(crate) struct Lookup {
    trees: Vec<Tree>,
    unguarded: Vec<usize>,
}

struct Tree {
    index: Option<usize>,
    /// Sorted by their starts.
    ranges: Ranges,
    /// For each range, the number of its operand.
    operands: Vec<usize>,
    /// For each range, the position of the one in its subtree that ends last.
    last_to_end: Vec<usize>,
}

impl Lookup {
    /// Of several guards, an operand gets the one that it shares with the fewest others, and a single key rather than a range.
    pub(crate) fn new(operands: &[Guards<'_>]) -> Self {
        let mut sharers = HashMap::<_, usize>::new();
        for guard in operands.iter().filter(|all| all.len() > 1).flatten() {
            for span in &guard.spans {
                *sharers.entry((guard.index, *span)).or_default() += 1;
            }
        }
        let cost = |guard: &&Guard<'_>| {
            let of = |span: &Span<'_>| (sharers.get(&(guard.index, *span)).copied(), !span.exact);
            guard.spans.iter().map(of).max()
        };
        let (mut by_index, mut unguarded) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for (number, guards) in operands.iter().enumerate() {
            let Some(guard) = guards.iter().min_by_key(cost) else {
                unguarded.push(number);
                continue;
            };
            let spans = guard.spans.iter().filter(|span| !span.is_empty());
            let entries = by_index.entry(guard.index).or_default();
            entries.extend(spans.map(|span| (*span, number)));
        }
        let trees = by_index
            .into_iter()
            .map(|(index, all)| Tree::new(index, all));
        let trees = trees.collect();
        Self { trees, unguarded }
    }

    /// Returns the numbers of the operands that an object may match, in ascending order.
    pub(crate) fn operands_for(&self, candidate: &mut Candidate<'_>) -> SmallVec<usize, 4> {
        let mut found = SmallVec::from(self.unguarded.as_slice());
        self.visit(candidate, &mut |operand, _| found.push(operand));
        found.sort_unstable();
        found.dedup();
        found
    }

    /// Passes each key of an object that is in a guard, with the number of that operand. Returns the number of keys that it has looked up.
    pub(crate) fn visit(
        &self,
        candidate: &mut Candidate<'_>,
        visit: &mut dyn FnMut(usize, &[u8]),
    ) -> usize {
        let mut keys = 0;
        for tree in &self.trees {
            for key in candidate.keys(tree.index) {
                keys += 1;
                tree.visit(0..tree.operands.len(), key, visit);
            }
        }
        candidate.checks += self.trees.len();
        keys
    }
}

impl Tree {
    fn new(index: Option<usize>, mut entries: Vec<(Span<'_>, usize)>) -> Self {
        sort_by_start(&mut entries, |(span, _)| span.start);
        let (spans, operands): (Vec<_>, _) = entries.into_iter().unzip();
        let mut last_to_end = vec![0; spans.len()];
        note_ends(&spans, 0..spans.len(), &mut last_to_end);
        Self {
            index,
            ranges: Ranges::of(&spans),
            operands,
            last_to_end,
        }
    }

    fn visit(&self, mut subtree: Range<usize>, key: &[u8], visit: &mut dyn FnMut(usize, &[u8])) {
        while !subtree.is_empty() {
            let root = subtree.start.midpoint(subtree.end);
            let span = self.ranges.get(root);
            if key < span.start {
                subtree.end = root;
                continue;
            }
            let left = subtree.start..root;
            let last_of_left = self.last_to_end[left.start.midpoint(left.end)];
            if !left.is_empty() && self.ranges.get(last_of_left).ends_after(key) {
                self.visit(left, key, visit);
            }
            if span.ends_after(key) {
                visit(self.operands[root], key);
            }
            subtree.start = root + 1;
        }
    }
}

/// Fills [`Tree::last_to_end`] for a subtree, and returns the entry of its root.
fn note_ends(spans: &[Span<'_>], subtree: Range<usize>, out: &mut [usize]) -> Option<usize> {
    let root = (!subtree.is_empty()).then(|| subtree.start.midpoint(subtree.end))?;
    let below = [subtree.start..root, root + 1..subtree.end].map(|it| note_ends(spans, it, out));
    let all = below.into_iter().flatten().chain([root]);
    out[root] = all.max_by_key(|at| (spans[*at].end.is_none(), spans[*at].end))?;
    Some(out[root])
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_tree_finds_exactly_the_ranges_that_have_a_key(bounds in vec((0..32_u8, 0..36_u8), 0..40), key in 0..32_u8) {
            let (bounds, key): (Vec<_>, _) = (bounds.iter().map(|&(start, end)| ([start], [end])).collect(), [key]);
            let spans = bounds.iter().map(|(start, end)| Span { start, end: (end[0] < 32).then_some(end), exact: false });
            let entries: Vec<_> = spans.zip(0..).filter(|(span, _)| !span.is_empty()).collect();
            let mut found = Vec::new();
            Tree::new(None, entries.clone()).visit(0..entries.len(), &key, &mut |operand, _| found.push(operand));
            found.sort_unstable();
            let expected = entries.iter().filter(|(span, _)| span.contains(&key)).map(|(_, operand)| *operand);
            prop_assert_eq!(found, expected.collect::<Vec<usize>>());
        }
    }
}
