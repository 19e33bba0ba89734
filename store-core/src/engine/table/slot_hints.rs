//! Slot hints: a hash table that guesses where the object with a primary key is, so that a get need not search the primary tree.
//!
//! On the way through the tree and the slots to an object, each page holds the address of the next one. In a large table, a get would
//! therefore wait for about six cache misses in a row. A hint has the slot of an object, its address and the address of its key, so
//! the processor can load all three at once.
//!
//! A hint is only a guess. All versions of a table share the hints, which describe the last write to any of them, and a full
//! bucket drops one until its object is written again. So the caller checks that the slot has the key in its own version, and otherwise
//! searches the tree. The addresses are only prefetched, never read. Therefore the atomics need no order, and keys with equal hashes cost
//! only that search.

use std::ptr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::engine::memory::{prefer_huge_pages, prefetch_address};
use crate::object::Object;

/// Number of hash bits that select a bucket in any table. A table that would not need more buckets fits into the processor's
/// cache, and has no hints. Unit tests use smaller tables.
const BUCKET_BITS_MIN: u32 = if cfg!(test) { 3 } else { 10 };
/// Number of further hash bits, which a hint stores: enough to find its bucket in the largest table.
const TAG_BITS: u32 = 21;
/// Addresses are stored in units of this many bytes, so that they have room beside a tag.
const UNIT: usize = 16;

/// The hints of a table. Clones share them until one is resized.
#[derive(Clone, Default)]
pub(super) struct SlotHints(Option<Arc<Vec<Bucket>>>);

/// One cache line. On average it is at most half full, and then one hint in 27 does not fit.
#[derive(Default)]
#[repr(align(64))]
struct Bucket([Entry; 4]);

/// A hint, or zeros. A reader may get words of different hints, which is just another wrong guess.
#[derive(Default)]
struct Entry {
    /// The address of the object, then the tag.
    object: AtomicU64,
    /// The distance from the object to its key, then the slot.
    slot: AtomicU64,
}

/// The hash of an encoded primary key.
#[derive(Clone, Copy)]
struct Hash(u64);

impl SlotHints {
    /// Whether the table is too small to have hints.
    pub(super) const fn is_unused(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the size of the hash table in bytes.
    pub(super) fn bytes(&self) -> usize {
        size_of_val(self.buckets())
    }

    /// Returns the probable slot of the object with an encoded primary key, and prefetches the object and its key.
    #[inline]
    pub(super) fn guess<O>(&self, key: &[u8]) -> Option<u32> {
        let entry = self.find(key)?;
        let object = entry.object.load(Relaxed) >> TAG_BITS;
        let (distance, slot) = halves(entry.slot.load(Relaxed));
        let own_key = object.wrapping_add_signed(distance.cast_signed().into());
        prefetch_address(object.wrapping_mul(UNIT as u64), UNIT + size_of::<O>());
        prefetch_address(own_key.wrapping_mul(UNIT as u64), UNIT + key.len());
        Some(slot)
    }

    /// Records the slot and the addresses of an object. `key` is its encoded primary key.
    pub(super) fn record<O: Object>(&self, key: &[u8], slot: u32, object: &O) {
        let Some(buckets) = &self.0 else { return };
        let own_key = (ptr::from_ref(object.key()).addr() / UNIT) as u64;
        let object = (ptr::from_ref(object).addr() / UNIT) as u64;
        let distance = i32::try_from(own_key.wrapping_sub(object).cast_signed()).unwrap_or(0);
        let slot = u64::from(distance.cast_unsigned()) << u32::BITS | u64::from(slot);
        Hash::of(key).store(buckets, object, slot);
    }

    /// Removes the hint for an encoded primary key.
    pub(super) fn forget(&self, key: &[u8]) {
        if let Some(entry) = self.find(key) {
            entry.object.store(0, Relaxed);
        }
    }

    /// Resizes the hash table if it is too small or much too large for this number of objects. Resizing copies all hints.
    #[inline]
    pub(super) fn fit(&mut self, objects: usize) {
        let (needed, buckets) = (objects.div_ceil(2), self.buckets().len());
        if needed > buckets.max(1 << BUCKET_BITS_MIN) || needed < buckets / 8 {
            self.resize(needed.next_power_of_two());
        }
    }

    #[cold]
    fn resize(&mut self, len: usize) {
        if len <= 1 << BUCKET_BITS_MIN {
            self.0 = None;
            return;
        }
        let mut buckets = Vec::with_capacity(len);
        prefer_huge_pages(buckets.spare_capacity_mut());
        buckets.resize_with(len, Bucket::default);
        for (at, Bucket(entries)) in (0_u64..).zip(self.buckets()) {
            for entry in entries {
                let word = entry.object.load(Relaxed);
                if word != 0 {
                    let hash = Hash(word << BUCKET_BITS_MIN | low_bits(at, BUCKET_BITS_MIN));
                    hash.store(&buckets, word >> TAG_BITS, entry.slot.load(Relaxed));
                }
            }
        }
        self.0 = Some(Arc::new(buckets));
    }

    fn buckets(&self) -> &[Bucket] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }

    #[inline]
    fn find(&self, key: &[u8]) -> Option<&Entry> {
        let buckets = self.0.as_ref()?;
        let hash = Hash::of(key);
        hash.find_in(hash.bucket(buckets))
    }
}

impl Hash {
    /// Mixes eight bytes at a time, by combining both halves of a wide product.
    #[inline]
    fn of(key: &[u8]) -> Self {
        let mix = |hash: u64, word: u64| {
            let product = u128::from(hash ^ word) * 0x9e37_79b9_7f4a_7c15;
            let (high, low) = (product >> u64::BITS, product & u128::from(u64::MAX));
            u64::try_from(high ^ low).unwrap_or(0)
        };
        let (words, rest) = key.as_chunks();
        let short = || {
            rest.iter()
                .fold(1, |word, byte| word << 8 | u64::from(*byte))
        };
        let last = key
            .last_chunk()
            .copied()
            .map_or_else(short, u64::from_le_bytes);
        let words = words.iter().map(|word| u64::from_le_bytes(*word));
        Self(mix(mix(words.fold(1, mix), last), 0))
    }

    const fn tag(self) -> u64 {
        low_bits(self.0 >> BUCKET_BITS_MIN, TAG_BITS)
    }

    #[inline]
    fn bucket(self, buckets: &[Bucket]) -> &Bucket {
        &buckets[halves(self.0).1 as usize & (buckets.len() - 1)]
    }

    #[inline]
    fn find_in(self, Bucket(entries): &Bucket) -> Option<&Entry> {
        entries.iter().find(|entry| {
            let word = entry.object.load(Relaxed);
            word != 0 && low_bits(word, TAG_BITS) == self.tag()
        })
    }

    /// Stores a hint in place of the one with this hash, or else in a free entry, or else in place of another.
    fn store(self, buckets: &[Bucket], object: u64, slot: u64) {
        let bucket @ Bucket(entries) = self.bucket(buckets);
        let entry = self
            .find_in(bucket)
            .or_else(|| entries.iter().find(|entry| entry.object.load(Relaxed) == 0))
            .unwrap_or(&entries[halves(slot).1 as usize % entries.len()]);
        entry.object.store(object << TAG_BITS | self.tag(), Relaxed);
        entry.slot.store(slot, Relaxed);
    }
}

const fn low_bits(word: u64, bits: u32) -> u64 {
    word & ((1 << bits) - 1)
}

/// Returns the high and the low half of a word.
#[expect(clippy::cast_possible_truncation, reason = "the cast selects the half")]
const fn halves(word: u64) -> (u32, u32) {
    ((word >> u32::BITS) as u32, word as u32)
}
