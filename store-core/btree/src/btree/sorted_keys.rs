//! All keys of one tree in sorted order: the input of a bulk build.

use std::fmt;

use crate::key::{KEY_BYTES_MAX, common_prefix_len};

use super::memory::{prefer_huge_pages, prefetch_whole};
use super::tree::to_count;

/// Room for each key, in bytes. Few keys need more, and room that is never written takes no memory.
const KEY_BYTES: usize = 64;
/// A large array gets at least this much room. glibc gives such a block back to the system at once, but may keep a smaller one in the heap
/// of a thread that has ended.
const MAPPED_BYTES: usize = 32 << 20;

/// A sort takes at most this many heads from each key, which bounds its recursion.
const HEAD_LEVELS: usize = 8;
/// In a shorter run, comparing the keys is faster than taking their next heads.
const RUN_MIN: usize = 16;

/// Sorted keys, each with its slot.
pub struct SortedKeys {
    /// All keys, concatenated in insertion order.
    bytes: Vec<u8>,
    /// In insertion order. One more entry at the end marks where the last key ends.
    keys: Vec<KeyEntry>,
    order: Vec<Rank>,
    /// The number of different slots.
    pub(super) objects: usize,
}

/// Where a key starts in `bytes`, and its [`SortedKey::min_prefix_len`]. They share a word, because the keys of all trees are the peak of
/// a start's memory.
#[derive(Clone, Copy)]
struct KeyEntry(u64);

/// Enough for the longest key of an index with the longest primary key.
const PREFIX_LEN_BITS: u32 = (4 * KEY_BYTES_MAX).ilog2();

impl KeyEntry {
    const fn new(start: usize, min_prefix_len: usize) -> Self {
        assert!(min_prefix_len >> PREFIX_LEN_BITS == 0, "keys have a limit");
        Self((start as u64) << PREFIX_LEN_BITS | min_prefix_len as u64)
    }

    const fn start(self) -> usize {
        (self.0 >> PREFIX_LEN_BITS) as usize
    }

    const fn min_prefix_len(self) -> usize {
        (self.0 % (1 << PREFIX_LEN_BITS)) as usize
    }
}

/// A key in the sorted order.
#[derive(Clone, Copy)]
struct Rank {
    /// During the sort, eight bytes of the key as an integer. Afterwards, [`SortedKeys::shared_before`].
    head: u64,
    /// The index of the key in `keys`.
    at: u32,
    slot: u32,
}

/// One of the sorted keys.
#[derive(Clone, Copy, Debug)]
pub struct SortedKey<'a> {
    /// The key, with both of its parts.
    pub bytes: &'a [u8],
    /// The slot of its object.
    pub(crate) slot: u32,
    /// Minimum number of its bytes that a leaf must store.
    pub(crate) min_prefix_len: usize,
}

/// Two slots have the same key.
#[derive(Clone, Copy, Debug)]
pub struct Duplicate {
    /// The slot whose key comes later in insertion order.
    pub slot: u32,
    /// The slot whose key comes first in insertion order.
    pub holder: u32,
}

impl SortedKeys {
    /// Returns an empty list for about this many keys.
    #[must_use]
    pub fn with_capacity(keys: usize) -> Self {
        Self {
            bytes: temporary_array(keys * KEY_BYTES),
            keys: temporary_array(keys + 1),
            order: temporary_array(keys),
            objects: 0,
        }
    }

    /// Adds a key that consists of two parts. The keys of a slot must follow each other, and all must be sorted afterwards.
    pub fn push(&mut self, key: [&[u8]; 2], slot: u32, min_prefix_len: usize) {
        let start = self.bytes.len();
        for part in key {
            self.bytes.extend_from_slice(part);
        }
        let at = to_count(self.keys.len());
        self.objects += usize::from(self.order.last().is_none_or(|last| last.slot != slot));
        self.keys.push(KeyEntry::new(start, min_prefix_len));
        self.order.push(Rank { head: 0, at, slot });
    }

    /// Sorts the keys, and removes duplicates of the same slot.
    ///
    /// # Errors
    /// If two slots have the same key.
    pub fn sort(&mut self) -> Result<(), Duplicate> {
        self.sort_all();
        self.deduplicate()?;
        for at in 1..self.len() {
            self.read_ahead(at);
            let [before, key] = [at - 1, at].map(|at| self.bytes_of(self.order[at].at));
            self.order[at].head = common_prefix_len(before, key) as u64;
        }
        Ok(())
    }

    fn sort_all(&mut self) {
        self.keys.push(KeyEntry::new(self.bytes.len(), 0));
        let mut order = std::mem::take(&mut self.order);
        self.sort_from(0, HEAD_LEVELS, &mut order);
        self.order = order;
    }

    /// Sorts keys whose bytes before `offset` are equal, and that are in insertion order. Leaves equal heads in equal keys.
    ///
    /// Integers sort fast. So it sorts by the next eight bytes in which the keys differ, and goes on within each run of equal ones.
    fn sort_from(&self, offset: usize, levels: usize, order: &mut [Rank]) {
        // A shorter key has had zeros in its head.
        let rest = |rank: &Rank| self.bytes_of(rank.at).get(offset..).unwrap_or_default();
        let first = order.first().map_or_default(rest);
        let shared = order.iter().fold(first.len(), |shared, rank| {
            common_prefix_len(&first[..shared], rest(rank))
        });
        for rank in &mut *order {
            rank.head = head(&rest(rank)[shared..]);
        }
        order.sort_unstable_by_key(|rank| u128::from(rank.head) << u64::BITS | u128::from(rank.at));
        let key = |rank: &Rank| self.bytes_of(rank.at);
        for run in order.chunk_by_mut(|left, right| left.head == right.head) {
            if levels == 1 || run.len() < RUN_MIN {
                run.sort_by_key(key);
            } else if !run.is_sorted_by_key(key) {
                self.sort_from(offset + shared + size_of::<u64>(), levels - 1, run);
            }
        }
    }

    fn deduplicate(&mut self) -> Result<(), Duplicate> {
        let mut order = std::mem::take(&mut self.order);
        let mut duplicate = None;
        order.dedup_by(|later, earlier| {
            let same =
                later.head == earlier.head && self.bytes_of(later.at) == self.bytes_of(earlier.at);
            let (slot, holder) = (later.slot, earlier.slot);
            if same && slot != holder {
                duplicate.get_or_insert(Duplicate { slot, holder });
            }
            same
        });
        self.order = order;
        duplicate.map_or(Ok(()), Err)
    }

    #[inline]
    fn bytes_of(&self, at: u32) -> &[u8] {
        let at = at as usize;
        &self.bytes[self.keys[at].start()..self.keys[at + 1].start()]
    }

    #[cfg_attr(not(debug_assertions), inline)]
    pub(crate) fn len(&self) -> usize {
        self.order.len()
    }

    /// Returns the slots in key order.
    pub fn slots(&self) -> impl Iterator<Item = u32> {
        self.order.iter().map(|rank| rank.slot)
    }

    /// Sets the slot of every key to its position in sorted order.
    pub fn number_by_order(&mut self) {
        for (slot, rank) in (0..).zip(&mut self.order) {
            rank.slot = slot;
        }
    }

    /// Prefetches the keys that follow a position in sorted order, and lie anywhere in memory. Call it for each position.
    pub fn read_ahead(&self, at: usize) {
        if let Some(far) = self.order.get(at + 16) {
            prefetch_whole(&self.keys[far.at as usize..][..2]);
            prefetch_whole(self.get(at + 8).bytes);
        }
    }

    /// Returns the length of the common prefix of a key and the key before it.
    ///
    /// # Panics
    /// If `at` exceeds the number of keys.
    #[inline]
    #[must_use]
    pub fn shared_before(&self, at: usize) -> usize {
        if at == 0 || at == self.len() {
            return 0;
        }
        usize::try_from(self.order[at].head).expect("a length because the keys are sorted")
    }

    /// Returns the key at a position in sorted order.
    #[inline]
    #[must_use]
    pub fn get(&self, at: usize) -> SortedKey<'_> {
        let Rank { at, slot, .. } = self.order[at];
        SortedKey {
            bytes: self.bytes_of(at),
            slot,
            min_prefix_len: self.keys[at as usize].min_prefix_len(),
        }
    }
}

impl fmt::Debug for SortedKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SortedKeys")
            .field("len", &self.len())
            .finish_non_exhaustive()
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

/// Returns an empty vector for the time of a bulk build.
#[must_use]
pub fn temporary_array<T>(len: usize) -> Vec<T> {
    let mapped = MAPPED_BYTES / size_of::<T>();
    let mut array = Vec::with_capacity(if len > mapped / 8 {
        len.max(mapped)
    } else {
        len
    });
    prefer_huge_pages(&mut array.spare_capacity_mut()[..len]);
    array
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::SortedKeys;

    /// Keys that agree in long parts, differ between them, and may end in zeros, which a head cannot tell from no bytes.
    fn key() -> impl Strategy<Value = Vec<u8>> {
        let part = prop::sample::select(vec![&[0][..], b"namespace/", b"namespace-of-others/"]);
        prop::collection::vec(part, 0..12).prop_map(|parts| parts.concat())
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn keys_with_common_beginnings_are_sorted(mut keys in prop::collection::vec(key(), 0..2_000)) {
            let mut expected = BTreeSet::new();
            keys.retain(|key| expected.insert(key.clone()));
            let mut sorted = SortedKeys::with_capacity(keys.len());
            (0..).zip(&keys).for_each(|(slot, key)| sorted.push([key, &[]], slot, 0));
            prop_assert!(sorted.sort().is_ok());
            prop_assert!(sorted.slots().map(|slot| &keys[slot as usize]).eq(&expected));
        }
    }
}
