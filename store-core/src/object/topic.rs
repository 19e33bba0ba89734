//! Topics connect an event to the watches that may want it, without asking every watch.
//!
//! A topic is the hash of a table, or of one key in one index. A hash collision only makes a watch check an event in
//! vain, because the watch's own predicate decides what is delivered.
//!
//! A watch of a key also names the topic of its index, which no event has. A commit computes the keys of only those indexes.

use std::hash::{DefaultHasher, Hash, Hasher};

/// A table, or one key in one of its indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Topic(pub(crate) u64);

impl Topic {
    pub(crate) fn table(ordinal: usize) -> Self {
        Self::hash(&(0_u8, ordinal))
    }

    pub(crate) fn primary(ordinal: usize, key: &[u8]) -> Self {
        Self::hash(&(1_u8, ordinal, key))
    }

    pub(crate) fn key(ordinal: usize, index: usize, key: &[u8]) -> Self {
        Self::hash(&(2_u8, ordinal, index, key))
    }

    /// Stands for all keys of an index, or with `None` for all primary keys.
    pub(crate) fn index(ordinal: usize, index: Option<usize>) -> Self {
        // A lookup hashes the topic anyway.
        Self((ordinal as u64) << 32 | index.map_or(0, |index| index as u64 + 1))
    }

    fn hash(value: &impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        Self(hasher.finish())
    }
}

/// The indexes of a table whose keys have watches.
#[derive(Clone, Copy)]
pub(crate) struct WatchedIndexes(u64);

impl WatchedIndexes {
    pub(crate) const ALL: Self = Self(u64::MAX);

    /// Asks for the primary keys, and for each of this many indexes.
    pub(crate) fn of(ordinal: usize, indexes: usize, is_wanted: &dyn Fn(Topic) -> bool) -> Self {
        let all = (0..indexes).map(Some).chain([None]);
        let wanted = all.filter(|index| is_wanted(Topic::index(ordinal, *index)));
        Self(wanted.fold(0, |bits, index| bits | Self::bit(index)))
    }

    pub(crate) fn contains(self, index: Option<usize>) -> bool {
        self.0 & Self::bit(index) != 0
    }

    /// Indexes share a bit if there are more than 63.
    fn bit(index: Option<usize>) -> u64 {
        index.map_or(1, |index| 2 << (index % 63))
    }
}
