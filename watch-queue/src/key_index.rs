//! Finds the selectors of one topic that an event meets, without looking at the others.
//!
//! ```text
//! topic ── dimension 0 ─┬─ single keys: hash map ─┬─ branch ─┬─ the selectors that end here
//!       └─ dimension 2  └─ ranges: interval tree ─┘          └─ dimensions, for selectors with a further condition
//! ```
//!
//! Selectors that begin with the same conditions share their branches. Empty branches and dimensions are removed, so an event is only
//! asked for the keys of dimensions that a selector names.

use std::collections::HashMap;
use std::ptr;
use std::sync::Arc;

use crate::Topics;
use crate::interval_tree::{Collection, IntervalTree};
use crate::selector::{KeyCondition, Keys};

/// The conditions on one dimension. A value of type `V` stands for a selector.
pub(crate) struct Dimension<V> {
    number: usize,
    keys: HashMap<Arc<[u8]>, Branch<V>>,
    ranges: IntervalTree<Arc<[u8]>, Branch<V>>,
}

/// The selectors that have one condition in common, and all conditions before it.
struct Branch<V> {
    /// Those without a further condition.
    values: Vec<V>,
    further: Vec<Dimension<V>>,
}

/// Updates the values of the selectors that have exactly these conditions. There must be at least one condition.
pub(crate) fn update<V>(
    dimensions: &mut Vec<Dimension<V>>,
    conditions: &[KeyCondition],
    update_values: &mut dyn FnMut(&mut Vec<V>),
) {
    let (first, rest) = conditions
        .split_first()
        .expect("a condition, because a selector without any is a plain topic");
    let known = dimensions
        .iter()
        .position(|dimension| dimension.number == first.dimension);
    let at = known.unwrap_or_else(|| {
        dimensions.reserve_exact(1);
        dimensions.push(Dimension {
            number: first.dimension,
            keys: HashMap::new(),
            ranges: IntervalTree::new(),
        });
        dimensions.len() - 1
    });
    let mut update_branch = |branch: &mut Branch<V>| match rest {
        [] => update_values(&mut branch.values),
        _ => update(&mut branch.further, rest, update_values),
    };
    let Dimension { keys, ranges, .. } = &mut dimensions[at];
    match &first.keys {
        Keys::Range(interval) => ranges.update(interval, update_branch),
        Keys::One(key) => {
            let branch = keys.entry(Arc::clone(key)).or_default();
            update_branch(branch);
            if branch.is_empty() {
                keys.remove(key);
            }
        }
    }
    if keys.is_empty() && ranges.is_empty() {
        dimensions.swap_remove(at);
    }
}

/// Visits the values of the selectors that an event meets, each once.
pub(crate) fn visit<V>(
    dimensions: &[Dimension<V>],
    event: &impl Topics,
    visit_values: &mut dyn FnMut(&[V]),
) {
    for dimension in dimensions {
        let mut branches = Vec::new();
        event.keys_in(dimension.number, &mut |key| {
            branches.extend(dimension.keys.get(key));
            let mut add = |branch| branches.push(branch);
            dimension.ranges.visit(key, &mut add);
        });
        // Several keys may be in one range. Following its branch for each would multiply the work with every condition.
        branches.sort_unstable_by_key(|branch| ptr::from_ref(*branch));
        branches.dedup_by_key(|branch| ptr::from_ref(*branch));
        for branch in branches {
            visit_values(&branch.values);
            visit(&branch.further, event, visit_values);
        }
    }
}

impl<V> Default for Branch<V> {
    fn default() -> Self {
        Self {
            values: Vec::new(),
            further: Vec::new(),
        }
    }
}

impl<V> Collection for Branch<V> {
    fn is_empty(&self) -> bool {
        self.values.is_empty() && self.further.is_empty()
    }
}
