//! Recognizes equal objects whose encodings differ, because they contain a `HashMap` or `HashSet`. Objects need not implement `PartialEq`.

use std::fmt::Debug;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// Whether two encodings have the same bytes, in any order.
pub(crate) fn is_permutation(one: &[u8], other: &[u8]) -> bool {
    let counts = |bytes: &[u8]| {
        let mut counts = [0_usize; 256];
        for byte in bytes {
            counts[usize::from(*byte)] += 1;
        }
        counts
    };
    one.len() == other.len() && counts(one) == counts(other)
}

/// Whether `Debug` shows two values alike, except for the order within braces, where it shows the entries of maps and sets.
///
/// This tells a map in another order from a reversed list or two swapped fields, which are permutations, too.
pub(crate) fn look_alike(one: &dyn Debug, other: &dyn Debug) -> bool {
    outline(one) == outline(other)
}

/// Returns a hash of the lines that `{:#?}` prints.
fn outline(value: &dyn Debug) -> u64 {
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let text = format!("{value:#?}");
    // The innermost open bracket: its line, and the hash of the items in it so far.
    let (mut opening, mut items) = ("", 0_u64);
    let mut outer = Vec::new();
    for line in text.lines().map(str::trim) {
        let mut item = hasher.hash_one(line);
        if line.starts_with(['}', ']', ')'])
            && let Some(around) = outer.pop()
        {
            item = hasher.hash_one((opening, items, line));
            (opening, items) = around;
        }
        if line.ends_with(['{', '[', '(']) {
            outer.push((opening, items));
            (opening, items) = (line, item);
        } else if opening.ends_with('{') {
            items = items.wrapping_add(item);
        } else {
            items = hasher.hash_one((items, item));
        }
    }
    hasher.hash_one((outer, items))
}
