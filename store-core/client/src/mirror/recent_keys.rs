//! The keys that have changed last. The lists are persistent, so each result has its own keys, and reading them costs only their number.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use rpds::ListSync;

/// The limit for each of the two lists.
const LIST_BYTES_MAX: usize = 256 << 10;
/// The memory of an entry beside its key, roughly.
const ENTRY_BYTES: usize = 96;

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

    /// Returns the keys that have changed since a mark, or `None` if any key may have.
    pub(super) fn since(&self, mark: Mark) -> Option<BTreeSet<&String>> {
        let changes = (mark.result == self.end.result).then(|| self.end.changes - mark.changes)?;
        let count = usize::try_from(changes).ok()?;
        let keys = self.newer.iter().chain(&self.older);
        (count <= self.newer.len() + self.older.len()).then(|| keys.take(count).collect())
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
            let later = Vec::from_iter((first..700).map(key));
            let expected = (first >= 256).then(|| later.iter().collect());
            assert!(recent.since(mark) == expected, "{first}");
            assert_eq!(RecentKeys::default().since(mark), None);
        }
    }
}
