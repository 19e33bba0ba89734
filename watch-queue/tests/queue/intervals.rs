//! The interval tree: it finds what a scan finds, in a logarithmic number of comparisons.

#[path = "../../src/interval_tree.rs"]
mod interval_tree;

use std::cell::Cell;
use std::cmp::Ordering;
use std::collections::BTreeSet;

use interval_tree::{Collection, End, Interval, IntervalTree};
use proptest::collection::vec;
use proptest::prelude::*;

thread_local! {
    static COMPARISONS: Cell<u32> = const { Cell::new(0) };
}

/// A key that counts its comparisons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Key(u32);

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        COMPARISONS.set(COMPARISONS.get() + 1);
        self.0.cmp(&other.0)
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A start, and an end unless it is open.
type Bounds = (u32, Option<u32>);

impl Collection for Option<Bounds> {
    fn is_empty(&self) -> bool {
        self.is_none()
    }
}

type Tree = IntervalTree<Key, Option<Bounds>>;

/// Adds the interval if it is missing, and removes it otherwise.
fn toggle(tree: &mut Tree, bounds @ (start, end): Bounds) {
    let interval = Interval {
        start: Key(start),
        end: end.map_or(End::Open, |end| End::Before(Key(end))),
    };
    tree.update(&interval, |value| *value = value.xor(Some(bounds)));
}

fn find(tree: &Tree, key: u32) -> Vec<Bounds> {
    let mut found = Vec::new();
    tree.visit(&Key(key), &mut |value| found.push(value.unwrap()));
    found.sort_unstable();
    found
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_tree_finds_what_a_scan_finds(steps in vec((0..12_u32, 0..5_u32, 0..16_u32), 0..150)) {
        let (mut tree, mut all) = (Tree::new(), BTreeSet::new());
        for (start, length, key) in steps {
            let bounds = (start, (length < 4 || start < 8).then_some(start + length));
            toggle(&mut tree, bounds);
            if !all.remove(&bounds) {
                all.insert(bounds);
            }
            let contains = |(start, end): &Bounds| *start <= key && end.is_none_or(|end| key < end);
            prop_assert_eq!(find(&tree, key), all.iter().copied().filter(contains).collect::<Vec<_>>());
            prop_assert_eq!(tree.is_empty(), all.is_empty());
        }
    }
}

#[test]
fn every_operation_is_logarithmic_however_intervals_overlap() {
    const COUNT: u32 = 1 << 11;
    // An AVL tree of this size has at most 16 levels.
    const COMPARISONS_MAX: u32 = 16 * 6;
    let shapes: [fn(u32) -> Bounds; 6] = [
        |n| (2 * n, Some(2 * n + 1)),
        |n| (2 * (COUNT - n), Some(2 * (COUNT - n) + 1)),
        |n| (n * 1_237 % COUNT, Some(n * 1_237 % COUNT + 1)),
        |n| (COUNT - n, Some(COUNT + n + 1)),
        |n| (0, Some(n + 1)),
        |n| (n, None),
    ];
    for (shape, bounds) in shapes.into_iter().enumerate() {
        let mut tree = Tree::new();
        for step in 0..2 * COUNT {
            COMPARISONS.set(0);
            toggle(&mut tree, bounds(step % COUNT));
            assert!(
                COMPARISONS.take() <= COMPARISONS_MAX,
                "shape {shape}, step {step}"
            );
            if step % 61 == 0 {
                let found = u32::try_from(find(&tree, step).len()).unwrap();
                assert!(
                    COMPARISONS.get() <= (found + 1) * COMPARISONS_MAX,
                    "shape {shape}, key {step}"
                );
            }
        }
        assert!(tree.is_empty());
    }
}
