//! Counts ranges, and finds entries by their position. Inner pages store the number of entries below each child, so both are O(log n).

use super::memory::{Page, Tree};
use super::tree::{FullKeys, child, is_leaf, node};

impl Tree {
    /// Returns the number of keys in `start..end`.
    pub fn count_range(&self, start: &[u8], end: Option<&[u8]>, full: &dyn FullKeys) -> usize {
        let Some(root) = self.root() else { return 0 };
        let mut page: &Page = root;
        let Some(end) = end.filter(|_| !start.is_empty()) else {
            let end = end.map_or(self.len, |end| self.rank(page, end, full));
            return end - self.rank(page, start, full);
        };
        // The entries beside the common path of both bounds need no counting.
        let (mut of_end, mut between) = (page, 0);
        while !is_leaf(page) && std::ptr::eq(page, of_end) {
            let (first, last) = (child(page, start), child(page, end));
            let Some(counts) = node(page).values().get(first..last) else {
                return 0;
            };
            between = counts.iter().map(|count| *count as usize).sum();
            (page, of_end) = (&page.boxes()[first], &page.boxes()[last]);
        }
        (between + self.rank(of_end, end, full)).saturating_sub(self.rank(page, start, full))
    }

    /// Returns the slot of the entry that has `rank` others before it, and appends the stored part of its key.
    ///
    /// # Panics
    /// If the tree has no such entry.
    pub fn select(&self, mut rank: usize, stored: &mut Vec<u8>) -> u32 {
        let mut page: &Page = self.root().expect("a tree with entries has a root");
        while !is_leaf(page) {
            let (counts, mut at) = (node(page).values(), 0);
            while let Some(rest) = rank.checked_sub(counts[at] as usize) {
                (rank, at) = (rest, at + 1);
            }
            page = &page.boxes()[at];
        }
        node(page).push_key(rank, stored);
        node(page).values()[rank]
    }

    /// Returns the number of keys in a page and below it that are smaller than `key`.
    fn rank(&self, mut page: &Page, key: &[u8], full: &dyn FullKeys) -> usize {
        if key.is_empty() {
            return 0;
        }
        let mut rank = 0;
        while !is_leaf(page) {
            let at = child(page, key);
            rank += node(page).values()[..at]
                .iter()
                .map(|count| *count as usize)
                .sum::<usize>();
            page = &page.boxes()[at];
        }
        rank + self.lower_bound(page, key, full)
    }
}
