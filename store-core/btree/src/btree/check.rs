//! Checks the invariants of a tree by reading all of it.

use super::entries::Entries;
use super::memory::{Page, Tree};
use super::node::Node;
use super::tree::{FullKeys, is_leaf, node};

/// Checks a tree.
///
/// # Panics
/// If an invariant does not hold. The message names it.
pub fn check_tree(tree: &Tree, full: &dyn FullKeys) {
    let Some(root) = tree.root() else {
        assert_eq!(
            (tree.len, tree.bytes),
            (0, 0),
            "a tree without pages has no entries"
        );
        return;
    };
    let mut last = None;
    let (_, entries) = check_page(tree, root, full, None, None, &mut last);
    assert_eq!(
        entries, tree.len,
        "the tree length is the number of entries"
    );
    assert!(tree.len > 0, "a tree without entries has no pages");
}

/// Checks a page and everything below it. Returns the number of levels and of entries.
fn check_page(
    tree: &Tree,
    page: &Page,
    full: &dyn FullKeys,
    low: Option<&[u8]>,
    high: Option<&[u8]>,
    last: &mut Option<Vec<u8>>,
) -> (usize, usize) {
    let keys = Entries::of(node(page));
    assert!(keys.len() > 0, "no page is empty");
    check_heap(node(page));
    let within =
        |key: &[u8]| low.is_none_or(|low| low <= key) && high.is_none_or(|high| key < high);
    if is_leaf(page) {
        for at in 0..keys.len() {
            let (stored, key) = (keys.key(at), tree.full_key(page, at, full));
            assert!(
                key.starts_with(stored),
                "a leaf stores a prefix of each key"
            );
            assert!(
                within(&key),
                "the keys of a leaf lie between its separators"
            );
            assert!(
                last.as_ref().is_none_or(|last| *last < key),
                "keys are strictly ascending"
            );
            if at > 0 {
                let before = keys.key(at - 1);
                assert!(
                    before < stored,
                    "the stored prefixes are strictly ascending"
                );
                let whole = last.as_deref() == Some(before);
                assert!(
                    whole || !stored.starts_with(before),
                    "a stored prefix is no prefix of the next one, unless it is the whole key"
                );
            }
            *last = Some(key);
        }
        return (1, keys.len());
    }
    assert_eq!(
        page.boxes().len(),
        keys.len(),
        "every child page has a separator"
    );
    let mut levels = None;
    let mut entries = 0;
    for at in 0..keys.len() {
        let own_low = if at == 0 { low } else { Some(keys.key(at)) };
        let own_high = if at + 1 == keys.len() {
            high
        } else {
            Some(keys.key(at + 1))
        };
        assert!(
            own_low.is_none_or(within),
            "separators lie between those of the parent"
        );
        let (below, count) = check_page(tree, &page.boxes()[at], full, own_low, own_high, last);
        assert_eq!(
            keys.value(at) as usize,
            count,
            "the stored count is the number of entries below"
        );
        assert!(
            levels.is_none_or(|levels| levels == below),
            "all leaves are at the same depth"
        );
        levels = Some(below);
        entries += count;
    }
    (levels.expect("an inner page has children") + 1, entries)
}

/// Checks that the heap of a page holds exactly the tails of its keys.
fn check_heap(node: Node<'_>) {
    let mut marks = node.marks().to_vec();
    marks.retain(|mark| node.tail_size_of(*mark) > 0);
    marks.sort_unstable();
    let end = marks.into_iter().fold(node.heap().start, |end, mark| {
        assert_eq!(end, mark as usize, "tails have no gap or overlap");
        end + node.tail_size_of(mark)
    });
    assert_eq!(end, node.heap().end, "the heap holds only tails");
}
