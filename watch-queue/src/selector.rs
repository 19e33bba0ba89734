//! Selectors: the events of a topic whose keys meet some conditions.
//!
//! Keys are byte strings in lexicographic order. An event may have several sorts of keys, such as a path and a time. Each sort is a
//! *dimension*, with a number that the event's type chooses.

use std::sync::Arc;

use crate::interval_tree::{End, Interval};

/// Selects the events of a topic that meet all of its conditions. See [`Queue::subscribe_to`](crate::Queue::subscribe_to).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selector<T> {
    pub(crate) topic: T,
    pub(crate) conditions: Vec<KeyCondition>,
}

/// An event meets this condition if one of its [keys](crate::Topics::keys_in) in a dimension does. Clones share their bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyCondition {
    pub(crate) dimension: usize,
    pub(crate) keys: Keys,
}

/// The keys that meet a condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Keys {
    One(Arc<[u8]>),
    Range(Interval<Arc<[u8]>>),
}

impl<T> Selector<T> {
    /// Selects all events of a topic.
    #[must_use]
    pub const fn new(topic: T) -> Self {
        Self {
            topic,
            conditions: Vec::new(),
        }
    }

    /// Adds a condition.
    ///
    /// A publication looks a condition up only if the event meets the previous ones. So begin with single keys, and continue with the
    /// narrowest range.
    ///
    /// # Panics
    /// If the selector already has [`KeyCondition::PER_SELECTOR_MAX`] conditions.
    #[must_use]
    pub fn and(mut self, condition: KeyCondition) -> Self {
        assert!(
            self.conditions.len() < KeyCondition::PER_SELECTOR_MAX,
            "a selector has at most {} conditions; test the others with `Options::filter`",
            KeyCondition::PER_SELECTOR_MAX
        );
        self.conditions.reserve_exact(1);
        self.conditions.push(condition);
        self
    }
}

impl KeyCondition {
    /// Maximum number of conditions in a selector. The queue recurses once for each.
    pub const PER_SELECTOR_MAX: usize = 8;

    /// Accepts one key.
    #[must_use]
    pub fn equal(dimension: usize, key: &[u8]) -> Self {
        let keys = Keys::One(key.into());
        Self { dimension, keys }
    }

    /// Accepts the keys from `start` (inclusive) to `end` (exclusive). Without an end, it accepts all keys from `start` on.
    #[must_use]
    pub fn range(dimension: usize, start: &[u8], end: Option<&[u8]>) -> Self {
        let keys = Keys::Range(Interval {
            start: start.into(),
            end: end.map_or(End::Open, |end| End::Before(end.into())),
        });
        Self { dimension, keys }
    }

    /// Accepts the keys that begin with `prefix`.
    #[must_use]
    pub fn prefix(dimension: usize, prefix: &[u8]) -> Self {
        let last = prefix.iter().rposition(|byte| *byte < u8::MAX);
        let end = last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat());
        Self::range(dimension, prefix, end.as_deref())
    }

    /// Whether the condition accepts this key.
    #[must_use]
    pub fn accepts(&self, key: &[u8]) -> bool {
        match &self.keys {
            Keys::One(one) => key == &**one,
            Keys::Range(Interval { start, end }) => key >= &**start && end.is_after(key),
        }
    }

    /// Whether the condition is a range or a prefix, and not one key.
    #[must_use]
    pub const fn is_range(&self) -> bool {
        matches!(self.keys, Keys::Range(_))
    }
}
