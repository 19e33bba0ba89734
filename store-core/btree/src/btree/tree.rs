//! A copy-on-write B+tree that maps byte keys to slots.
//!
//! A leaf does not store complete keys. It stores the prefix of each key that is needed to tell it from its neighbours,
//! and to reject most missing keys. The objects contain the rest. So an entry takes about 12 bytes, however long its key
//! is. If the stored prefix does not decide whether a key matches, the tree reads the object in the slot ([`FullKeys`]).
//!
//! Inner pages store complete separators, and the number of entries below each child, so counting a range is O(log n).
//!
//! Invariants:
//! 1. The stored prefixes in a leaf are strictly ascending. One is a prefix of another only if it is a complete key.
//! 2. A separator is greater than every key to its left, and not greater than any key to its right.
//! 3. All leaves are at the same depth; only the root may be empty; every count equals the number of entries below.

use crate::key::common_prefix_len;

use super::entries::Entries;
use super::memory::{OpenBox, OpenPage, OpenPages, Page, Pages, Tree};
use super::node::{ENTRY, HEADER, Node, NodeMut};
use super::page_reads::count_page_read;

/// Size of the largest leaf without long keys, in words: 2 KiB including the page header. Smaller leaves copy faster, but
/// a search visits more of them. Prototypes that stored complete keys were fastest between 1 and 4 KiB; this layout has
/// not been measured again.
pub(super) const LEAF_WORDS: usize = (2048 - 16) / 4;
/// Size of the smallest page, in words: keeps a tree with few entries small.
const WORDS_MIN: usize = (192 - 16) / 4;
/// Larger pages grow in steps of this many words: 256 bytes, enough for seven keys or more.
const STEP: usize = 64;
/// A page with fewer keys grows instead of splitting, because keys of up to 64 KiB would not fit otherwise.
pub(super) const SPLIT_MIN: usize = 8;
/// Maximum number of children of an inner page, and of its words without long keys. Together 3 KiB: with ten thousand or
/// a million entries, the tree has one level less than with pages of 2 KiB.
pub(super) const FANOUT: usize = 128;
pub(super) const INNER_WORDS: usize = (3072 - 16 - 8 * FANOUT) / 4;

/// A page is checked for merging once per this many removals below it. Most checks fail: two leaves whose keys have long
/// common prefixes, but different ones, need much more room together.
const MERGE_CHECK_INTERVAL: u32 = 4;

/// Gives access to the complete keys of the objects in a tree.
pub trait FullKeys {
    /// Calls `visit` with each key that the object in `slot` has in this tree.
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8]));
}

/// The new right half of a page that was split, and its separator.
pub(super) struct Split<B> {
    pub(super) separator: Vec<u8>,
    pub(super) right: B,
}

/// An entry to insert.
#[derive(Clone, Copy, Debug)]
pub struct Addition<'a> {
    /// The complete key.
    pub key: &'a [u8],
    /// The slot of its object.
    pub slot: u32,
    /// Minimum number of key bytes to store, so that keys with a long common prefix can be compared without loading the
    /// object.
    pub min_prefix_len: usize,
}

/// The insert needs the complete neighbour key, because the stored part of it is a prefix of the new key.
pub(super) struct NeedsNeighbourKey;

#[inline]
pub(crate) fn is_leaf(page: &Page) -> bool {
    page.boxes_max() == 0
}

/// Returns read access to the keys of a page.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(crate) fn node(page: &Page) -> Node<'_> {
    count_page_read();
    if is_leaf(page) {
        Node::leaf(page.words())
    } else {
        Node::inner(page.words())
    }
}

/// Returns the index of the child that a key belongs to.
#[inline]
pub(super) fn child(page: &Page, key: &[u8]) -> usize {
    count_page_read();
    Node::inner(page.words()).upper_bound(key).saturating_sub(1)
}

/// Returns the number of entries in a page and below it.
pub(super) fn count(page: &Page) -> usize {
    let node = node(page);
    if is_leaf(page) {
        node.len()
    } else {
        node.values().iter().map(|count| *count as usize).sum()
    }
}

impl Tree {
    /// Returns the slot of a key. The tree must store at least `min_prefix_len` bytes of each key, or all of it if it is shorter.
    #[inline]
    pub fn get(&self, key: &[u8], min_prefix_len: usize, full: &impl FullKeys) -> Option<u32> {
        let leaf = node(self.leaf_of(key)?);
        let found = leaf.search(key);
        if !found.is_prefix {
            return None;
        }
        let slot = leaf.values()[found.at - 1];
        // For a longer key with this prefix, the tree would store more bytes. Otherwise ask the object.
        let sure = found.is_equal && key.len() < min_prefix_len;
        (sure || has(full, slot, key)).then_some(slot)
    }

    /// Returns the number of keys in a leaf that are smaller than `key`.
    pub(crate) fn lower_bound(&self, leaf: &Page, key: &[u8], full: &dyn FullKeys) -> usize {
        let found = node(leaf).search(key);
        if found.is_equal
            || found.is_prefix && self.full_key(leaf, found.at - 1, full).as_slice() >= key
        {
            found.at - 1
        } else {
            found.at
        }
    }

    /// Returns a complete key of a leaf.
    pub(crate) fn full_key(&self, leaf: &Page, at: usize, full: &dyn FullKeys) -> Vec<u8> {
        let mut known = Vec::new();
        node(leaf).push_key(at, &mut known);
        let mut candidates: Vec<Vec<u8>> = Vec::new();
        full.for_each_key(node(leaf).values()[at], &mut |key| {
            if key.starts_with(&known) {
                candidates.push(key.to_vec());
            }
        });
        // The object may have several keys with this prefix. The right one is the one that a search finds here.
        let leads_here = |key: &Vec<u8>| {
            let other = self.leaf_of(key).expect("a tree with entries has leaves");
            let found = node(other).search(key);
            std::ptr::eq(other, leaf) && found.is_prefix && found.at == at + 1
        };
        let one = if candidates.len() == 1 {
            Some(0)
        } else {
            candidates.iter().position(leads_here)
        };
        candidates.swap_remove(one.expect("the keys of a stored object do not change"))
    }

    // A debug build inlines nothing, but would compile this again for each program.
    #[cfg_attr(not(debug_assertions), inline)]
    fn leaf_of(&self, key: &[u8]) -> Option<&Page> {
        let mut page: &Page = self.root()?;
        while !is_leaf(page) {
            let below = &page.boxes()[child(page, key)];
            below.prefetch();
            page = below;
        }
        Some(page)
    }

    /// Inserts a key that is not in the tree.
    pub(crate) fn insert(&mut self, pages: &mut Pages<'_>, new: Addition<'_>, full: &dyn FullKeys) {
        let first = self.edit(pages, |root, pages| insert_at_root(root, pages, new, None));
        if let Err(NeedsNeighbourKey) = first {
            let leaf = self.leaf_of(new.key).expect("the neighbour key is there");
            let neighbour_key = self.full_key(leaf, node(leaf).search(new.key).at - 1, full);
            let inserted = self.edit(pages, |root, pages| {
                insert_at_root(root, pages, new, Some(&neighbour_key))
            });
            assert!(
                inserted.is_ok(),
                "an insert succeeds once the neighbour key is known"
            );
        }
        self.len += 1;
    }

    /// Removes a key, which must be in the tree with this slot.
    pub(crate) fn remove(&mut self, pages: &mut Pages<'_>, key: &[u8], slot: u32) {
        self.edit(pages, |root, pages| {
            let root = root.as_mut().expect("the removed key is in the tree");
            remove(root, pages, key, slot);
            while root.boxes().len() == 1 {
                let only = root.get_mut(pages).remove_box(0);
                replace(root, only, pages);
            }
        });
        self.len -= 1;
        if self.len == 0 {
            self.clear(pages);
        }
    }

    /// Removes all entries.
    pub(crate) fn clear(&mut self, pages: &mut Pages<'_>) {
        self.edit(pages, |root, pages| {
            if let Some(root) = root.take() {
                retire_all(root, pages);
            }
        });
        self.len = 0;
    }
}

/// Retires a page and all pages below it.
fn retire_all<'v>(mut page: OpenBox<'v>, pages: &mut OpenPages<'v>) {
    while let Some(last) = page.boxes().len().checked_sub(1) {
        let below = page.get_mut(pages).remove_box(last);
        retire_all(below, pages);
    }
    pages.retire(page);
}

fn insert_at_root<'v>(
    root: &mut Option<OpenBox<'v>>,
    pages: &mut OpenPages<'v>,
    new: Addition<'_>,
    neighbour_key: Option<&[u8]>,
) -> Result<(), NeedsNeighbourKey> {
    let root = root.get_or_insert_with(|| first_leaf(pages));
    let Some(Split { separator, right }) = insert(root, pages, new, neighbour_key)? else {
        return Ok(());
    };
    let mut entries = Entries::default();
    entries.push(&[], to_count(count(root)));
    entries.push(&separator, to_count(count(&right)));
    let mut inner = make_inner(pages, &entries, 0, 2);
    let page = inner.get_mut(pages);
    page.insert_box(0, std::mem::replace(root, right));
    let right = std::mem::replace(root, inner);
    root.get_mut(pages).insert_box(1, right);
    Ok(())
}

/// Whether the object in a slot has this key.
#[cold]
fn has(full: &impl FullKeys, slot: u32, key: &[u8]) -> bool {
    let mut found = false;
    full.for_each_key(slot, &mut |other| found |= other == key);
    found
}

fn insert<'v>(
    page: &mut OpenBox<'v>,
    pages: &mut OpenPages<'v>,
    new: Addition<'_>,
    neighbour_key: Option<&[u8]>,
) -> Result<Option<Split<OpenBox<'v>>>, NeedsNeighbourKey> {
    if is_leaf(page) {
        return insert_into_leaf(page, pages, new, neighbour_key);
    }
    let at = child(page, new.key);
    let inner = page.get_mut(pages);
    let Some(split) = insert(inner.box_mut(at), pages, new, neighbour_key)? else {
        let below = node(inner).values()[at] + 1;
        NodeMut::of(inner.words_mut()).set_value(at, below);
        return Ok(None);
    };
    let left = count(&inner.boxes()[at]);
    NodeMut::of(inner.words_mut()).set_value(at, to_count(left));
    Ok(insert_below(page, pages, at + 1, split))
}

/// Inserts a page that was split off the child before `at`.
fn insert_below<'v>(
    page: &mut OpenBox<'v>,
    pages: &mut OpenPages<'v>,
    at: usize,
    split: Split<OpenBox<'v>>,
) -> Option<Split<OpenBox<'v>>> {
    let Split { separator, right } = split;
    let value = to_count(count(&right));
    let inner = page.get_mut(pages);
    if inner.boxes().len() < inner.boxes_max()
        && NodeMut::of(inner.words_mut()).insert(at, &separator, value)
    {
        inner.insert_box(at, right);
        return None;
    }
    let mut entries = Entries::of(node(page));
    entries.insert(at, &separator, value);
    let len = entries.len();
    let need = entries.words(0, len, 1);
    if len <= FANOUT && (need * 8 <= INNER_WORDS * 7 || len < SPLIT_MIN) {
        let mut new = make_inner(pages, &entries, 0, len);
        let target = new.get_mut(pages);
        page.get_mut(pages).move_boxes(0, target);
        target.insert_box(at, right);
        replace(page, new, pages);
        return None;
    }
    let middle = if at == len - 1 { at - 1 } else { len / 2 };
    let mut right_page = make_inner(pages, &entries, middle, len);
    let mut left_page = make_inner(pages, &entries, 0, middle);
    let (left_half, right_half) = (left_page.get_mut(pages), right_page.get_mut(pages));
    let old = page.get_mut(pages);
    if at >= middle {
        old.move_boxes(middle, right_half);
        old.move_boxes(0, left_half);
        right_half.insert_box(at - middle, right);
    } else {
        old.move_boxes(middle - 1, right_half);
        old.move_boxes(0, left_half);
        left_half.insert_box(at, right);
    }
    replace(page, left_page, pages);
    Some(Split {
        separator: entries.key(middle).to_vec(),
        right: right_page,
    })
}

/// Allocates an inner page with the separators `from..to`. The caller adds the children.
pub(super) fn make_inner<'v>(
    pages: &mut OpenPages<'v>,
    entries: &Entries,
    from: usize,
    to: usize,
) -> OpenBox<'v> {
    let boxes = ((to - from) * 8 / 7 + 2).min(FANOUT);
    let mut page = pages.make(boxes, padded_size(entries.words(from, to, 1)));
    entries.write(from, to, 1, page.get_mut(pages).words_mut());
    page
}

fn remove<'v>(page: &mut OpenBox<'v>, pages: &mut OpenPages<'v>, key: &[u8], slot: u32) {
    let target = page.get_mut(pages);
    if is_leaf(target) {
        let leaf = node(target);
        let found = leaf.search(key);
        assert!(
            found.is_prefix && leaf.values()[found.at - 1] == slot,
            "the removed key is in the tree, with the slot of its object"
        );
        NodeMut::of(target.words_mut()).remove(found.at - 1);
        return;
    }
    let at = child(target, key);
    remove(target.box_mut(at), pages, key, slot);
    let below = node(target).values()[at] - 1;
    if below == 0 {
        pages.retire(target.remove_box(at));
        NodeMut::of(target.words_mut()).remove(at);
        return;
    }
    NodeMut::of(target.words_mut()).set_value(at, below);
    if below.is_multiple_of(MERGE_CHECK_INTERVAL) && is_sparse(&target.boxes()[at], 3) {
        // Try both neighbours, because keys are removed in any order. The second try rarely succeeds, so only for very
        // sparse pages.
        let merged = at > 0 && merge(target, pages, at - 1);
        if !merged
            && at + 1 < target.boxes().len()
            && (at == 0 || is_sparse(&target.boxes()[at], 6))
        {
            merge(target, pages, at);
        }
    }
}

/// Whether a page is filled to less than 1/`part`.
fn is_sparse(page: &Page, part: usize) -> bool {
    if is_leaf(page) {
        let leaf = node(page);
        leaf.words_of(0, leaf.len()) * part < LEAF_WORDS
    } else {
        page.boxes().len() * part < FANOUT
    }
}

/// Merges a page with its right neighbour if the result has a quarter free. Returns whether it did.
fn merge<'v>(parent: &mut OpenPage<'v>, pages: &mut OpenPages<'v>, left: usize) -> bool {
    let [a, b] = [&parent.boxes()[left], &parent.boxes()[left + 1]];
    let leaf = is_leaf(a);
    let fit = if leaf {
        can_merge_leaves(node(a), node(b))
    } else {
        (a.boxes().len() + b.boxes().len()) * 4 <= FANOUT * 3
    };
    if !fit {
        return false;
    }
    let mut entries = Entries::of(node(a));
    let border = entries.len();
    entries.append(node(b));
    let len = entries.len();
    if !leaf {
        let mut separator = Vec::new();
        node(parent).push_key(left + 1, &mut separator);
        entries.set_key(border, &separator);
        if entries.words(0, len, 1) * 4 > INNER_WORDS * 3 {
            return false;
        }
    }
    let merged = if leaf {
        make_leaf(pages, &entries, 0, len)
    } else {
        let mut merged = make_inner(pages, &entries, 0, len);
        let target = merged.get_mut(pages);
        for half in [left, left + 1] {
            parent.box_mut(half).get_mut(pages).move_boxes(0, target);
        }
        merged
    };
    let total = to_count(count(&merged));
    replace(parent.box_mut(left), merged, pages);
    pages.retire(parent.remove_box(left + 1));
    let mut keys = NodeMut::of(parent.words_mut());
    keys.remove(left + 1);
    keys.set_value(left, total);
    true
}

/// Converts a number of entries to the form that inner pages store.
pub(super) fn to_count(count: usize) -> u32 {
    u32::try_from(count).expect("a tree has at most 2^32 - 1 entries")
}

/// Allocates the first leaf of a tree.
fn first_leaf<'v>(pages: &mut OpenPages<'v>) -> OpenBox<'v> {
    make_leaf(pages, &Entries::default(), 0, 0)
}

/// Inserts a key into a leaf, and splits the leaf if it is full.
fn insert_into_leaf<'v>(
    page: &mut OpenBox<'v>,
    pages: &mut OpenPages<'v>,
    new: Addition<'_>,
    neighbour_key: Option<&[u8]>,
) -> Result<Option<Split<OpenBox<'v>>>, NeedsNeighbourKey> {
    let Addition {
        key,
        slot,
        min_prefix_len,
    } = new;
    let leaf = node(page);
    let found = leaf.search(key);
    if found.is_prefix {
        // The stored prefix of another key is a prefix of this one: both need more bytes to differ.
        let neighbour_key = neighbour_key.ok_or(NeedsNeighbourKey)?;
        let other = found.at - 1;
        // Never store less than now.
        let stored_len = (common_prefix_len(neighbour_key, key) + 1)
            .max(leaf.key_len(other))
            .max(leaf.distinguishing_len(found.at, key))
            .max(min_prefix_len.min(key.len()));
        let neighbour_stored = &neighbour_key[..stored_len.min(neighbour_key.len())];
        let stored = &key[..stored_len.min(key.len())];
        let at = if key < neighbour_key { other } else { found.at };
        let target = page.get_mut(pages);
        if NodeMut::of(target.words_mut())
            .extend_and_insert((other, neighbour_stored), (at, stored, slot))
        {
            return Ok(None);
        }
        let mut entries = Entries::of(node(page));
        entries.set_key(other, neighbour_stored);
        entries.insert(at, stored, slot);
        return Ok(rewrite_leaf(page, pages, &entries, at));
    }
    let stored = &key[..leaf
        .distinguishing_len(found.at, key)
        .max(min_prefix_len.min(key.len()))];
    if !is_oversized(leaf)
        && NodeMut::of(page.get_mut(pages).words_mut()).insert(found.at, stored, slot)
    {
        return Ok(None);
    }
    let leaf = node(page);
    let len = leaf.len();
    let need = leaf.words_of(0, len) + ENTRY + (stored.len() + 5).div_ceil(4);
    let fits_in = stored.starts_with(leaf.prefix()) && found.at < len && len >= SPLIT_MIN;
    if fits_in && need * 8 > LEAF_WORDS * 7 {
        if let Some(split) = split_leaf(page, pages, new) {
            return Ok(Some(split));
        }
    } else if fits_in {
        // There is room, but not in the right array, or the page is smaller than a full leaf.
        let mut wider = pages.make(0, padded_size(need));
        let words = wider.get_mut(pages).words_mut();
        leaf.copy_under(0, len, 0, words);
        if NodeMut::of(words).insert(found.at, stored, slot) {
            replace(page, wider, pages);
            return Ok(None);
        }
        pages.retire(wider);
    }
    let mut entries = Entries::of(node(page));
    entries.insert(found.at, stored, slot);
    Ok(rewrite_leaf(page, pages, &entries, found.at))
}

/// Splits a full leaf without decoding it, and inserts a key into one of the halves. Returns `None` and changes nothing
/// if the half has no room, which can happen with a very long key.
fn split_leaf<'v>(
    page: &mut OpenBox<'v>,
    pages: &mut OpenPages<'v>,
    new: Addition<'_>,
) -> Option<Split<OpenBox<'v>>> {
    let leaf = node(page);
    let middle = best_split(leaf.len(), |at| leaf.common_prefix_len(at - 1, at));
    let mut separator = Vec::new();
    leaf.push_key(middle, &mut separator);
    separator.truncate(leaf.common_prefix_len(middle - 1, middle) + 1);
    let [mut left, mut right] =
        [(0, middle), (middle, leaf.len())].map(|(from, to)| make_half(pages, leaf, from, to));
    let half = if new.key < separator.as_slice() {
        &mut left
    } else {
        &mut right
    };
    if !insert_if_room(half.get_mut(pages), new) {
        pages.retire(left);
        pages.retire(right);
        return None;
    }
    replace(page, left, pages);
    Some(Split { separator, right })
}

fn insert_if_room(leaf: &mut OpenPage<'_>, new: Addition<'_>) -> bool {
    let found = node(leaf).search(new.key);
    let bytes = new
        .min_prefix_len
        .max(node(leaf).distinguishing_len(found.at, new.key));
    let stored = &new.key[..bytes.min(new.key.len())];
    NodeMut::of(leaf.words_mut()).insert(found.at, stored, new.slot)
}

fn make_half<'v>(pages: &mut OpenPages<'v>, leaf: Node<'_>, from: usize, to: usize) -> OpenBox<'v> {
    let mut half = pages.make(0, padded_size(leaf.words_of(from, to)));
    if leaf.copy(from, to, half.get_mut(pages).words_mut()) {
        return half;
    }
    pages.retire(half);
    let mut entries = Entries::default();
    entries.append_some(leaf, from, to);
    make_leaf(pages, &entries, 0, to - from)
}

/// Whether a leaf is larger than `LEAF_WORDS`, although its keys no longer need that.
fn is_oversized(leaf: Node<'_>) -> bool {
    let len = leaf.len();
    leaf.size() > LEAF_WORDS
        && (len >= SPLIT_MIN || leaf.size() > padded_size(leaf.words_of(0, len)))
}

/// Returns the size of a page that needs `need` words. Leaves some spare room, so that the page is neither full at once
/// nor half empty after a split. Sizes come in steps, so that freed pages can be reused.
fn padded_size(need: usize) -> usize {
    /// Words of the page header.
    const HEAD: usize = 4;
    let words = HEAD + need * 17 / 16;
    let step = if words < STEP { STEP / 4 } else { STEP };
    words.next_multiple_of(step).max(HEAD + WORDS_MIN) - HEAD
}

/// Whether two adjacent leaves fit into one that has a quarter free.
fn can_merge_leaves(left: Node<'_>, right: Node<'_>) -> bool {
    // With a shorter prefix, the remaining part of each key is longer.
    let prefix = common_prefix_len(left.prefix(), right.prefix());
    let arrays = HEADER + prefix.div_ceil(4) + ENTRY * (left.len() + right.len());
    let room = (LEAF_WORDS * 3 / 4).checked_sub(arrays);
    let fit = room
        .and_then(|room| left.tails_fit(prefix, 4 * room))
        .and_then(|left| right.tails_fit(prefix, left));
    if fit.is_none() {
        return false;
    }
    let [last, next] = [(left, left.len() - 1), (right, 0)].map(|(node, at)| {
        let mut key = Vec::new();
        node.push_key(at, &mut key);
        key
    });
    // If one stored prefix is a prefix of the other, merging would need more of the keys: not worth it.
    !next.starts_with(&last) && !last.starts_with(&next)
}

/// Rewrites a leaf, and splits it if one page is not enough. `last` is the index of the inserted key.
fn rewrite_leaf<'v>(
    page: &mut OpenBox<'v>,
    pages: &mut OpenPages<'v>,
    entries: &Entries,
    last: usize,
) -> Option<Split<OpenBox<'v>>> {
    let len = entries.len();
    let need = entries.words(0, len, 0);
    if need * 8 <= LEAF_WORDS * 7 || len < SPLIT_MIN {
        replace(page, make_leaf(pages, entries, 0, len), pages);
        return None;
    }
    if last == len - 1 {
        // Keys inserted in ascending order leave full pages behind.
        let separator = separator(entries.key(last - 1), entries.key(last)).to_vec();
        return Some(Split {
            separator,
            right: make_leaf_of(pages, entries, last, len, LEAF_WORDS),
        });
    }
    let middle = best_split(len, |at| {
        separator(entries.key(at - 1), entries.key(at)).len()
    });
    let separator = separator(entries.key(middle - 1), entries.key(middle)).to_vec();
    replace(page, make_leaf(pages, entries, 0, middle), pages);
    let right = make_leaf(pages, entries, middle, len);
    Some(Split { separator, right })
}

/// Allocates a leaf with the keys `from..to`.
pub(super) fn make_leaf<'v>(
    pages: &mut OpenPages<'v>,
    entries: &Entries,
    from: usize,
    to: usize,
) -> OpenBox<'v> {
    let words = padded_size(entries.words(from, to, 0));
    make_leaf_of(pages, entries, from, to, words)
}

/// Allocates a leaf with the keys `from..to` and at least `words` words.
fn make_leaf_of<'v>(
    pages: &mut OpenPages<'v>,
    entries: &Entries,
    from: usize,
    to: usize,
    words: usize,
) -> OpenBox<'v> {
    let mut page = pages.make(0, words.max(entries.words(from, to, 0)));
    entries.write(from, to, 0, page.get_mut(pages).words_mut());
    page
}

/// Replaces a page.
fn replace<'v>(page: &mut OpenBox<'v>, by: OpenBox<'v>, pages: &mut OpenPages<'v>) {
    pages.retire(std::mem::replace(page, by));
}

/// Returns where to split: near the middle, at the shortest separator, which keeps keys with a common prefix together.
fn best_split(len: usize, separator_len: impl Fn(usize) -> usize) -> usize {
    let (middle, span) = (len / 2, len / 8);
    (middle - span..=middle + span)
        .min_by_key(|at| (separator_len(*at), at.abs_diff(middle)))
        .unwrap_or(middle)
}

/// Returns the shortest prefix of `right` that is greater than `left`.
fn separator<'a>(left: &[u8], right: &'a [u8]) -> &'a [u8] {
    &right[..=common_prefix_len(left, right)]
}
