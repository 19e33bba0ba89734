//! A concurrent map from a key to a collection of values: `dashmap`, or a map behind one loom mutex in `tests/loom.rs`.
//!
//! Loom cannot see the locks inside `dashmap`. One mutex around the whole map allows fewer interleavings than a lock per
//! shard, but in both, everything that the registry does to one key is atomic.

use std::hash::Hash;

use crate::interval_tree::Collection;

impl<V> Collection for Vec<V> {
    fn is_empty(&self) -> bool {
        Self::is_empty(self)
    }
}

#[cfg(not(all(loom, test)))]
mod map {
    use super::{Collection, Hash};
    use dashmap::DashMap;

    /// The values of each key. A key without values is removed.
    pub(crate) struct Multimap<K: Eq + Hash, V>(DashMap<K, V>);

    impl<K: Eq + Hash, V: Collection> Multimap<K, V> {
        pub(crate) fn new() -> Self {
            Self(DashMap::new())
        }

        /// Updates the values of a key. Creates the key if it is missing, and removes it if no values remain.
        pub(crate) fn update(&self, key: &K, update: &mut dyn FnMut(&mut V))
        where
            K: Clone,
        {
            let mut values = self.0.entry(key.clone()).or_default();
            update(&mut values);
            let is_empty = values.is_empty();
            drop(values);
            if is_empty {
                self.0.remove_if(key, |_, values| values.is_empty());
            }
        }

        /// Reads the values of a key, if it exists.
        pub(crate) fn read(&self, key: &K, read: &mut dyn FnMut(&V)) {
            if let Some(values) = self.0.get(key) {
                read(&values);
            }
        }

        pub(crate) fn contains(&self, key: &K) -> bool {
            self.0.contains_key(key)
        }

        /// Reads the values of each key.
        pub(crate) fn for_each(&self, read: &mut dyn FnMut(&V)) {
            for values in &self.0 {
                read(&values);
            }
        }
    }
}

#[cfg(all(loom, test))]
mod map {
    use super::{Collection, Hash};
    use crate::sync::{Mutex, lock};
    use std::collections::HashMap;

    pub(crate) struct Multimap<K: Eq + Hash, V>(Mutex<HashMap<K, V>>);

    impl<K: Eq + Hash, V: Collection> Multimap<K, V> {
        pub(crate) fn new() -> Self {
            Self(Mutex::new(HashMap::new()))
        }

        pub(crate) fn update(&self, key: &K, update: &mut dyn FnMut(&mut V))
        where
            K: Clone,
        {
            let mut map = lock(&self.0);
            update(map.entry(key.clone()).or_default());
            if map[key].is_empty() {
                map.remove(key);
            }
        }

        pub(crate) fn read(&self, key: &K, read: &mut dyn FnMut(&V)) {
            if let Some(values) = lock(&self.0).get(key) {
                read(values);
            }
        }

        pub(crate) fn contains(&self, key: &K) -> bool {
            lock(&self.0).contains_key(key)
        }

        pub(crate) fn for_each(&self, read: &mut dyn FnMut(&V)) {
            for values in lock(&self.0).values() {
                read(values);
            }
        }
    }
}

pub(crate) use map::Multimap;
