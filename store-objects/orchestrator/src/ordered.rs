//! A priority queue in which the priority of a key can change.

use std::collections::{BTreeMap, BTreeSet};

/// Keys in the order of their priorities, the lowest first. Each key occurs once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ordered<K, P> {
    priorities: BTreeMap<K, P>,
    order: BTreeSet<(P, K)>,
}

impl<K, P> Default for Ordered<K, P> {
    fn default() -> Self {
        Self {
            priorities: BTreeMap::new(),
            order: BTreeSet::new(),
        }
    }
}

impl<K: Ord + Clone, P: Ord + Copy> Ordered<K, P> {
    pub(crate) fn len(&self) -> usize {
        self.order.len()
    }

    pub(crate) fn priority(&self, key: &K) -> Option<P> {
        self.priorities.get(key).copied()
    }

    /// Sets the priority of a key. `None` removes the key.
    pub(crate) fn set(&mut self, key: &K, priority: Option<P>) {
        if let Some((key, before)) = self.priorities.remove_entry(key) {
            self.order.remove(&(before, key));
        }
        if let Some(priority) = priority {
            self.priorities.insert(key.clone(), priority);
            self.order.insert((priority, key.clone()));
        }
    }

    pub(crate) fn first(&self) -> Option<&(P, K)> {
        self.order.first()
    }

    pub(crate) fn last(&self) -> Option<&(P, K)> {
        self.order.last()
    }

    /// Removes the first key if its priority is at most `limit`.
    pub(crate) fn pop_up_to(&mut self, limit: P) -> Option<K> {
        self.first().filter(|(priority, _)| *priority <= limit)?;
        let (_, key) = self.order.pop_first()?;
        self.priorities.remove(&key);
        Some(key)
    }
}
