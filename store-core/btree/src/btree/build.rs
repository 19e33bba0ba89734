//! Builds a tree bottom up from sorted keys. It needs no searches and writes every page once.

use super::entries::Entries;
use super::memory::{OpenBox, OpenPages, Pages, Tree};
use super::node::{ENTRY, HEAD, HEADER, tail_size};
use super::sorted_keys::SortedKeys;
use super::tree::{
    FANOUT, INNER_WORDS, LEAF_WORDS, SPLIT_MIN, count, make_inner, make_leaf, to_count,
};

/// A finished page, with the separator between it and the page before.
struct BuiltPage<B> {
    separator: Vec<u8>,
    page: B,
}

impl Tree {
    /// Builds a tree from sorted keys.
    ///
    /// # Complexity
    /// O(n).
    pub(crate) fn build(keys: &SortedKeys, pages: &mut Pages<'_>) -> Self {
        let mut tree = Self::new();
        tree.edit(pages, |root, pages| {
            let mut level = leaves(keys, pages);
            while level.len() > 1 {
                level = level_above(level, pages);
            }
            *root = level.pop().map(|child| child.page);
        });
        tree.len = keys.len();
        tree.repeats = keys.len() - keys.objects;
        tree
    }
}

fn leaves<'v>(keys: &SortedKeys, pages: &mut OpenPages<'v>) -> Vec<BuiltPage<OpenBox<'v>>> {
    let mut leaves = Vec::new();
    let (mut from, mut stored_lens, mut entries) = (0, Vec::new(), Entries::default());
    while from < keys.len() {
        let prefix = next_leaf(keys, from, &mut stored_lens);
        entries.clear();
        for (at, stored_len) in stored_lens.iter().enumerate() {
            let key = keys.get(from + at);
            // Bytes that fit into the head cost nothing, and let a search decide without reading more.
            let stored = (*stored_len).max(prefix + HEAD).min(key.bytes.len());
            entries.push(&key.bytes[..stored], key.slot);
        }
        let first = keys.get(from).bytes;
        leaves.push(BuiltPage {
            separator: first[..(keys.shared_before(from) + 1).min(first.len())].to_vec(),
            page: make_leaf(pages, &entries, 0, entries.len()),
        });
        from += stored_lens.len();
    }
    leaves
}

/// Selects the keys of the next leaf, starting at `from`, so that an eighth of the leaf stays free. Returns the length of
/// their common prefix, and sets `stored_lens` to the number of bytes that each key needs to differ from its neighbours.
fn next_leaf(keys: &SortedKeys, from: usize, stored_lens: &mut Vec<usize>) -> usize {
    stored_lens.clear();
    let (mut prefix, mut tails) = (keys.get(from).bytes.len(), 0);
    let mut before = keys.shared_before(from);
    for at in from..keys.len() {
        keys.read_ahead(at);
        let key = keys.get(at);
        let after = keys.shared_before(at + 1);
        stored_lens.push(
            (before.max(after) + 1)
                .max(key.min_prefix_len)
                .min(key.bytes.len()),
        );
        let shorter = if at > from {
            prefix.min(before)
        } else {
            prefix
        };
        let more: usize = if shorter == prefix {
            tails + tail_bytes(stored_lens[at - from], shorter)
        } else {
            stored_lens
                .iter()
                .map(|stored_len| tail_bytes(*stored_len, shorter))
                .sum()
        };
        let words = HEADER + shorter.div_ceil(4) + ENTRY * stored_lens.len() + more.div_ceil(4);
        if stored_lens.len() > SPLIT_MIN && !has_eighth_free(words, LEAF_WORDS) {
            stored_lens.pop();
            break;
        }
        (prefix, tails, before) = (shorter, more, after);
    }
    prefix
}

/// Returns the size of a key's tail in bytes.
fn tail_bytes(stored: usize, prefix: usize) -> usize {
    match stored.saturating_sub(prefix + HEAD) {
        0 => 0,
        len => tail_size(len),
    }
}

/// Whether a page with this many words in use has an eighth free.
const fn has_eighth_free(words: usize, of: usize) -> bool {
    words * 8 <= of * 7
}

fn level_above<'v>(
    level: Vec<BuiltPage<OpenBox<'v>>>,
    pages: &mut OpenPages<'v>,
) -> Vec<BuiltPage<OpenBox<'v>>> {
    let mut above = Vec::new();
    let mut level = level.into_iter().peekable();
    while let Some(BuiltPage { separator, page }) = level.next() {
        let mut entries = Entries::default();
        entries.push(&[], to_count(count(&page)));
        let mut boxes = vec![page];
        let mut words = HEADER + ENTRY;
        while let Some(child) = level.next_if(|child| {
            words += ENTRY + (child.separator.len() + 5).div_ceil(4);
            boxes.len() < SPLIT_MIN
                || (has_eighth_free(boxes.len(), FANOUT) && has_eighth_free(words, INNER_WORDS))
        }) {
            entries.push(&child.separator, to_count(count(&child.page)));
            boxes.push(child.page);
        }
        let mut page = make_inner(pages, &entries, 0, entries.len());
        let inner = page.get_mut(pages);
        for (at, below) in boxes.into_iter().enumerate() {
            inner.insert_box(at, below);
        }
        above.push(BuiltPage { separator, page });
    }
    above
}
