//! Finds the selectors of one topic that an event meets, without looking at the others.
//!
//! ```text
//! topic ── dimension 0 ─┬─ single keys: hash map ─┬─ branch ─┬─ the selectors that end here
//!       └─ dimension 2  └─ ranges: interval tree ─┘          └─ dimensions, for selectors with a further condition
//! ```
//!
//! Selectors that begin with the same conditions share their branches. Empty branches and dimensions are removed, so an event is only
//! asked for the keys of dimensions that a selector names.
//!
//! A branch names its selectors by the number of a list. So only two methods are generic, and the search is compiled once.

use std::any::Any;
use std::collections::HashMap;
use std::ptr;
use std::sync::Arc;

use crate::interval_tree::{Collection, IntervalTree};
use crate::selector::{KeyCondition, Keys};

/// The selectors of one topic. A value stands for a selector, and all calls must use the same type of values.
#[derive(Default)]
pub(crate) struct KeyIndex {
    dimensions: Vec<Dimension>,
    /// A `Vec` of lists, unless it is new. Each has the values of one branch, or is unused.
    lists: Option<Box<dyn Any + Send + Sync>>,
    unused: Vec<u32>,
}

const SAME_TYPE: &str = "all values of an index have the same type";

/// The conditions on one dimension.
struct Dimension {
    number: usize,
    keys: HashMap<Arc<[u8]>, Branch>,
    ranges: IntervalTree<Arc<[u8]>, Branch>,
}

/// The selectors that have one condition in common, and all conditions before it.
#[derive(Default)]
struct Branch {
    /// The list of those without a further condition.
    list: Option<u32>,
    further: Vec<Dimension>,
}

/// Visits the keys of an event in a dimension, like [`Topics::keys_in`](crate::Topics::keys_in).
type KeysIn<'a> = dyn Fn(usize, &mut dyn FnMut(&[u8])) + 'a;

impl KeyIndex {
    /// Updates the values of the selectors that have exactly these conditions. There must be at least one condition.
    pub(crate) fn update<V: Send + Sync + 'static>(
        &mut self,
        conditions: &[KeyCondition],
        update_values: &mut dyn FnMut(&mut Vec<V>),
    ) {
        let lists = self
            .lists
            .get_or_insert_with(|| Box::new(Vec::<Vec<V>>::new()));
        let lists: &mut Vec<Vec<V>> = lists.downcast_mut().expect(SAME_TYPE);
        let unused = &mut self.unused;
        update(&mut self.dimensions, conditions, &mut |list| {
            let number = list.take().or_else(|| unused.pop()).unwrap_or_else(|| {
                if lists.len() == lists.capacity() {
                    // Doubling would make an idle subscriber noticeably larger.
                    lists.reserve_exact(1 + lists.len() / 8);
                }
                lists.push(Vec::new());
                u32::try_from(lists.len() - 1).expect("fewer than 2^32 selectors fit into memory")
            });
            let values = &mut lists[number as usize];
            update_values(values);
            if values.is_empty() {
                *values = Vec::new();
                unused.push(number);
            } else {
                *list = Some(number);
            }
        });
    }

    /// Visits the values of the selectors that an event meets, each once.
    pub(crate) fn visit<V: 'static>(
        &self,
        keys_in: &KeysIn<'_>,
        mut visit_values: impl FnMut(&[V]),
    ) {
        let Some(lists) = &self.lists else { return };
        let lists: &Vec<Vec<V>> = lists.downcast_ref().expect(SAME_TYPE);
        visit(&self.dimensions, keys_in, &mut |list| {
            visit_values(&lists[list]);
        });
    }
}

fn update(
    dimensions: &mut Vec<Dimension>,
    conditions: &[KeyCondition],
    update_list: &mut dyn FnMut(&mut Option<u32>),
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
    let mut update_branch = |branch: &mut Branch| match rest {
        [] => update_list(&mut branch.list),
        _ => update(&mut branch.further, rest, update_list),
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

fn visit(dimensions: &[Dimension], keys_in: &KeysIn<'_>, visit_list: &mut dyn FnMut(usize)) {
    for dimension in dimensions {
        let mut branches = Vec::new();
        keys_in(dimension.number, &mut |key| {
            branches.extend(dimension.keys.get(key));
            let mut add = |branch| branches.push(branch);
            dimension.ranges.visit(key, &mut add);
        });
        // Several keys may be in one range. Following its branch for each would multiply the work with every condition.
        branches.sort_unstable_by_key(|branch| ptr::from_ref(*branch));
        branches.dedup_by_key(|branch| ptr::from_ref(*branch));
        for branch in branches {
            if let Some(list) = branch.list {
                visit_list(list as usize);
            }
            visit(&branch.further, keys_in, visit_list);
        }
    }
}

impl Collection for KeyIndex {
    fn is_empty(&self) -> bool {
        self.dimensions.is_empty()
    }
}

impl Collection for Branch {
    fn is_empty(&self) -> bool {
        self.list.is_none() && self.further.is_empty()
    }
}
