//! All keys of one tree in sorted order: the input of a bulk build.

use crate::object::key::common_prefix_len;

use super::memory::{prefer_huge_pages, prefetch_whole};
use super::tree::to_count;

/// Room for each key, in bytes. Few keys need more, and room that is never written takes no memory.
const KEY_BYTES: usize = 64;

/// Sorted keys, each with its slot.
pub(in crate::engine) struct SortedKeys {
    /// All keys, concatenated in insertion order.
    bytes: Vec<u8>,
    /// In insertion order. One more entry at the end marks where the last key ends.
    keys: Vec<KeyEntry>,
    /// In sorted order: the first bytes after the common prefix, as an integer, and the index of the key in `keys`.
    order: Vec<(u64, u32)>,
}

#[derive(Clone, Copy)]
struct KeyEntry {
    start: usize,
    slot: u32,
    min_prefix_len: u32,
}

/// One of the sorted keys.
#[derive(Clone, Copy)]
pub(in crate::engine) struct SortedKey<'a> {
    pub(in crate::engine) bytes: &'a [u8],
    pub(in crate::engine) slot: u32,
    /// Minimum number of its bytes that a leaf must store.
    pub(in crate::engine) min_prefix_len: usize,
}

/// Two slots have the same key.
pub(in crate::engine) struct Duplicate {
    pub(in crate::engine) slot: u32,
    /// The slot whose key comes first in insertion order.
    pub(in crate::engine) holder: u32,
}

impl SortedKeys {
    /// Returns an empty list for about this many keys.
    pub(in crate::engine) fn with_capacity(keys: usize) -> Self {
        fn array<T>(len: usize) -> Vec<T> {
            let mut array = Vec::with_capacity(len);
            prefer_huge_pages(array.spare_capacity_mut());
            array
        }
        Self {
            bytes: array(keys * KEY_BYTES),
            keys: array(keys + 1),
            order: array(keys),
        }
    }

    /// Adds a key that consists of two parts. The keys must be sorted afterwards.
    pub(in crate::engine) fn push(&mut self, key: [&[u8]; 2], slot: u32, min_prefix_len: usize) {
        let start = self.bytes.len();
        for part in key {
            self.bytes.extend_from_slice(part);
        }
        let min_prefix_len = u32::try_from(min_prefix_len).expect("a key is smaller than 4 GiB");
        self.keys.push(KeyEntry {
            start,
            slot,
            min_prefix_len,
        });
    }

    /// Sorts the keys, and removes duplicates of the same slot.
    ///
    /// # Errors
    /// If two slots have the same key.
    pub(in crate::engine) fn sort(&mut self) -> Result<(), Duplicate> {
        self.sort_all();
        self.deduplicate()
    }

    fn sort_all(&mut self) {
        self.keys.push(KeyEntry {
            start: self.bytes.len(),
            slot: 0,
            min_prefix_len: 0,
        });
        let mut order = std::mem::take(&mut self.order);
        let keys = || (0..to_count(self.keys.len() - 1)).map(|at| (self.bytes_of(at), at));
        let Some((first, _)) = keys().next() else {
            return;
        };
        let shared = keys().fold(first.len(), |shared, (key, _)| {
            shared.min(common_prefix_len(&first[..shared], key))
        });
        order.extend(keys().map(|(key, at)| (head(&key[shared..]), at)));
        // Integers sort fast. Keys with equal integers are often already in order.
        order.sort_unstable();
        for run in order.chunk_by_mut(|left, right| left.0 == right.0) {
            run.sort_by(|left, right| self.bytes_of(left.1).cmp(self.bytes_of(right.1)));
        }
        self.order = order;
    }

    fn deduplicate(&mut self) -> Result<(), Duplicate> {
        let mut order = std::mem::take(&mut self.order);
        let mut duplicate = None;
        order.dedup_by(|later, earlier| {
            let same = later.0 == earlier.0 && self.bytes_of(later.1) == self.bytes_of(earlier.1);
            if same {
                let [slot, holder] = [later, earlier].map(|(_, at)| self.keys[*at as usize].slot);
                if slot != holder {
                    duplicate.get_or_insert(Duplicate { slot, holder });
                }
            }
            same
        });
        self.order = order;
        duplicate.map_or(Ok(()), Err)
    }

    fn bytes_of(&self, at: u32) -> &[u8] {
        let at = at as usize;
        &self.bytes[self.keys[at].start..self.keys[at + 1].start]
    }

    pub(in crate::engine) fn len(&self) -> usize {
        self.order.len()
    }

    /// Returns the slots in key order.
    pub(in crate::engine) fn slots(&self) -> impl Iterator<Item = u32> {
        self.order
            .iter()
            .map(|(_, at)| self.keys[*at as usize].slot)
    }

    /// Sets the slot of every key to its position in sorted order.
    pub(in crate::engine) fn number_by_order(&mut self) {
        for (slot, (_, at)) in (0..).zip(&self.order) {
            self.keys[*at as usize].slot = slot;
        }
    }

    /// Prefetches the keys that follow a position in sorted order, and lie anywhere in memory. Call it for each position.
    pub(in crate::engine) fn read_ahead(&self, at: usize) {
        if let Some((_, far)) = self.order.get(at + 16) {
            prefetch_whole(&self.keys[*far as usize..][..2]);
            prefetch_whole(self.get(at + 8).bytes);
        }
    }

    /// Returns the key at a position in sorted order.
    pub(in crate::engine) fn get(&self, at: usize) -> SortedKey<'_> {
        let (_, key) = self.order[at];
        let KeyEntry {
            slot,
            min_prefix_len,
            ..
        } = self.keys[key as usize];
        SortedKey {
            bytes: self.bytes_of(key),
            slot,
            min_prefix_len: min_prefix_len as usize,
        }
    }
}

/// Returns the first eight bytes as an integer that sorts like them. Pads a shorter string with zeros.
fn head(bytes: &[u8]) -> u64 {
    bytes.first_chunk().map_or_else(
        || {
            let mut head = [0; 8];
            head[..bytes.len()].copy_from_slice(bytes);
            u64::from_be_bytes(head)
        },
        |head| u64::from_be_bytes(*head),
    )
}
