//! The keys that have changed last. The lists are persistent, so each result has its own keys, and reading them costs only their number.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use rpds::ListSync;

/// The limit for each of the two lists.
const LIST_BYTES_MAX: usize = 256 << 10;
/// The memory of an entry beside its key, roughly.
const ENTRY_BYTES: usize = 96;

/// The keys whose objects may differ from those of an earlier view. See [`Mirror::take_changes`](crate::Mirror::take_changes).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangedKeys {
    /// Any object may have been added, changed or removed.
    All,
    /// Only these. The view lacks a key if its object was removed.
    Only(BTreeSet<String>),
}

/// A place among the changes that follow one whole result.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    result: u64,
    changes: u64,
}

#[derive(Clone)]
pub(super) struct RecentKeys {
    pub(super) end: Mark,
    /// Each begins with its newest key. A full one replaces the older one.
    newer: ListSync<String>,
    older: ListSync<String>,
    newer_bytes: usize,
}

/// It begins a whole result.
impl Default for RecentKeys {
    fn default() -> Self {
        static RESULTS: AtomicU64 = AtomicU64::new(0);
        Self {
            end: Mark {
                result: RESULTS.fetch_add(1, Relaxed),
                changes: 0,
            },
            newer: ListSync::default(),
            older: ListSync::default(),
            newer_bytes: 0,
        }
    }
}

impl RecentKeys {
    pub(super) fn push(&mut self, key: String) {
        let bytes = key.len() + ENTRY_BYTES;
        if self.newer_bytes + bytes > LIST_BYTES_MAX {
            self.older = std::mem::take(&mut self.newer);
            self.newer_bytes = 0;
        }
        self.newer.push_front_mut(key);
        self.newer_bytes += bytes;
        self.end.changes += 1;
    }

    pub(super) fn since(&self, mark: Option<Mark>) -> ChangedKeys {
        let mark = mark.filter(|it| it.result == self.end.result);
        let count = mark.and_then(|it| usize::try_from(self.end.changes - it.changes).ok());
        match count.filter(|count| *count <= self.newer.len() + self.older.len()) {
            Some(count) => {
                let keys = self.newer.iter().chain(&self.older);
                ChangedKeys::Only(keys.take(count).cloned().collect())
            }
            None => ChangedKeys::All,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_names_exactly_the_later_keys_or_says_all_and_keeps_at_most_two_lists() {
        let key = |number: usize| format!("{number:0928}");
        let mut recent = RecentKeys::default();
        let mut marks = Vec::new();
        for number in 0..700 {
            marks.push(recent.end);
            recent.push(key(number));
        }
        // A list takes 256 of these keys, so the oldest 256 are gone.
        for (first, mark) in marks.into_iter().enumerate() {
            let later = ChangedKeys::Only((first..700).map(key).collect());
            let expected = if first < 256 { ChangedKeys::All } else { later };
            assert!(recent.since(Some(mark)) == expected, "{first}");
            assert_eq!(RecentKeys::default().since(Some(mark)), ChangedKeys::All);
        }
    }
}
