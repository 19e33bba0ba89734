//! A list of fixed length that is cheap to clone and change, so that a write does not pay for the tables that it leaves alone.
//!
//! The first items are stored inline, so a small schema needs no allocation. Clones share the other items, in groups. A change copies the
//! group of its item, and one pointer for each group.

use std::sync::Arc;

use smallvec::SmallVec;

/// Number of items that each clone has for itself.
const INLINE: usize = 4;
/// Number of items in a group. A change copies the fewest pointers if there are about as many groups.
const GROUP: usize = 16;

#[derive(Clone)]
pub(super) struct SharedList<T> {
    inline: SmallVec<T, INLINE>,
    groups: Option<Arc<[Arc<[T]>]>>,
}

const EXISTS: &str = "the list has an item at this position";

impl<T: Clone> SharedList<T> {
    #[inline]
    pub(super) fn get(&self, at: usize) -> &T {
        match at.checked_sub(INLINE) {
            None => &self.inline[at],
            Some(at) => &self.groups.as_ref().expect(EXISTS)[at / GROUP][at % GROUP],
        }
    }

    /// Returns an item for writing. Other clones are not affected.
    #[inline]
    pub(super) fn get_mut(&mut self, at: usize) -> &mut T {
        let Some(at) = at.checked_sub(INLINE) else {
            return &mut self.inline[at];
        };
        let groups = Arc::make_mut(self.groups.as_mut().expect(EXISTS));
        &mut Arc::make_mut(&mut groups[at / GROUP])[at % GROUP]
    }
}

impl<T: Clone> From<&[T]> for SharedList<T> {
    fn from(items: &[T]) -> Self {
        let (inline, rest) = items.split_at(items.len().min(INLINE));
        Self {
            inline: inline.iter().cloned().collect(),
            groups: (!rest.is_empty()).then(|| rest.chunks(GROUP).map(Arc::from).collect()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_a_clone_copies_few_items_and_leaves_the_original_alone() {
        for len in [1, INLINE, INLINE + 1, 40, 400] {
            let items: Vec<_> = (0..len).map(Arc::new).collect();
            let list = SharedList::from(&items[..]);
            for at in 0..len {
                let mut clone = list.clone();
                *clone.get_mut(at) = Arc::new(len);
                let copied = items.iter().filter(|item| Arc::strong_count(item) > 2);
                assert!(copied.count() < INLINE + GROUP, "{at} of {len}");
                for other in 0..len {
                    let expected = if other == at { len } else { other };
                    assert_eq!((**list.get(other), **clone.get(other)), (other, expected));
                }
            }
        }
    }
}
