//! A set that counts how often it has each key.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// Things that are taken, each with the number of its holders.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Counts<K>(BTreeMap<K, usize>);

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Counts<K> {
    /// Adds a holder. Returns whether it is the first.
    pub(crate) fn add(&mut self, key: K) -> bool {
        let count = self.0.entry(key).or_default();
        *count += 1;
        *count == 1
    }

    /// Removes a holder. Returns whether it was the last.
    pub(crate) fn remove(&mut self, key: K) -> bool {
        let Entry::Occupied(mut count) = self.0.entry(key) else {
            return false;
        };
        *count.get_mut() -= 1;
        *count.get() == 0 && count.remove() == 0
    }

    pub(crate) fn contains(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    pub(crate) fn keys(&self) -> impl DoubleEndedIterator<Item = &K> {
        self.0.keys()
    }

    /// Returns the first key that is not less than `start`.
    pub(crate) fn first_from(&self, start: &K) -> Option<&K> {
        self.0.range(start..).next().map(|(key, _)| key)
    }
}
