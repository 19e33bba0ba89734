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
//!
//! No write copies all hints. To resize the hash table, each insert or removal adds a few buckets to a second one, which replaces the first
//! when it is complete.

use std::ptr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use store_btree::{prefer_huge_pages, prefetch_address, prefetch_whole};

use crate::object::Object;
use crate::wait::sync::{Mutex, lock};

/// Number of hash bits that select a bucket in any table. A table that would not need more buckets fits into the processor's
/// cache, and has no hints. Unit tests use smaller tables.
const BUCKET_BITS_MIN: u32 = if cfg!(test) { 3 } else { 10 };
/// Number of further hash bits, which a hint stores: enough to find its bucket in the largest table.
const TAG_BITS: u32 = 21;
/// Addresses are stored in units of this many bytes, so that they have room beside a tag.
const UNIT: usize = 16;
/// Number of buckets that one step of a resize writes. A table has grown by a sixteenth when its hints have doubled.
const RESIZE_STEP: usize = 16;

/// The hints of a table. Clones share them until one is resized.
#[derive(Clone, Default)]
pub(super) struct SlotHints {
    buckets: Option<Arc<Vec<Bucket>>>,
    resize: Option<Arc<Resize>>,
}

/// The hash table that will replace the current one. Only writers use it.
struct Resize {
    /// The final number of buckets.
    len: usize,
    /// The first buckets.
    built: Mutex<Vec<Bucket>>,
}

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
        self.buckets.is_none()
    }

    /// Returns the size of the hash table in bytes.
    pub(super) fn bytes(&self) -> usize {
        let built = self
            .resize
            .as_ref()
            .map_or(0, |resize| lock(&resize.built).len());
        (self.buckets().len() + built) * size_of::<Bucket>()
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

    /// Prefetches the bucket of an encoded primary key.
    #[inline]
    pub(super) fn prefetch(&self, key: &[u8]) {
        if let Some(buckets) = &self.buckets {
            prefetch_whole(&buckets[Hash::of(key).place(buckets.len())]);
        }
    }

    /// Records the slot and the addresses of an object. `key` is its encoded primary key.
    pub(super) fn record<O: Object>(&self, key: &[u8], slot: u32, object: &O) {
        let own_key = (ptr::from_ref(object.key()).addr() / UNIT) as u64;
        let object = (ptr::from_ref(object).addr() / UNIT) as u64;
        let distance = i32::try_from(own_key.wrapping_sub(object).cast_signed()).unwrap_or(0);
        let slot = u64::from(distance.cast_unsigned()) << u32::BITS | u64::from(slot);
        let hash = Hash::of(key);
        self.for_each_bucket(hash, |bucket| hash.store(bucket, object, slot));
    }

    /// Removes the hint for an encoded primary key.
    pub(super) fn forget(&self, key: &[u8]) {
        let hash = Hash::of(key);
        self.for_each_bucket(hash, |bucket| {
            if let Some(entry) = hash.find_in(bucket) {
                entry.object.store(0, Relaxed);
            }
        });
    }

    /// Visits the buckets that a write must change.
    #[inline]
    fn for_each_bucket(&self, hash: Hash, visit: impl Fn(&Bucket)) {
        let Some(buckets) = &self.buckets else { return };
        visit(&buckets[hash.place(buckets.len())]);
        if let Some(resize) = &self.resize
            && let Some(bucket) = lock(&resize.built).get(hash.place(resize.len))
        {
            visit(bucket);
        }
    }

    /// Takes a step towards a hash table that is neither too small nor much too large for this number of objects. A table without hints
    /// gets all buckets at once, and they are empty.
    #[inline]
    pub(super) fn fit(&mut self, objects: usize) {
        let (needed, buckets) = (objects.div_ceil(2), self.buckets().len());
        if self.resize.is_some()
            || needed > buckets.max(1 << BUCKET_BITS_MIN)
            || needed < buckets / 8
        {
            self.step_towards(needed.next_power_of_two());
        }
    }

    #[cold]
    fn step_towards(&mut self, len: usize) {
        if len <= 1 << BUCKET_BITS_MIN {
            *self = Self::default();
            return;
        }
        let built = Mutex::default();
        let resize = self
            .resize
            .get_or_insert_with(|| Arc::new(Resize { len, built }));
        if let Some(buckets) = resize.step(self.buckets.as_deref().map_or(&[], Vec::as_slice)) {
            (self.buckets, self.resize) = (Some(Arc::new(buckets)), None);
        }
    }

    fn buckets(&self) -> &[Bucket] {
        self.buckets.as_deref().map_or(&[], Vec::as_slice)
    }

    #[inline]
    fn find(&self, key: &[u8]) -> Option<&Entry> {
        let buckets = self.buckets.as_ref()?;
        let hash = Hash::of(key);
        hash.find_in(&buckets[hash.place(buckets.len())])
    }
}

impl Resize {
    /// Builds the next buckets from the old hash table, and returns all after the last one. Other versions then begin again.
    fn step(&self, old: &[Bucket]) -> Option<Vec<Bucket>> {
        let mut built = lock(&self.built);
        if built.is_empty() {
            built.reserve_exact(self.len);
            prefer_huge_pages(built.spare_capacity_mut());
        }
        let from = built.len();
        let to = if old.is_empty() {
            self.len
        } else {
            self.len.min(from + RESIZE_STEP)
        };
        built.resize_with(to, Bucket::default);
        for place in (from..to).take_while(|_| !old.is_empty()) {
            for at in (place % old.len()..old.len()).step_by(self.len) {
                for entry in &old[at].0 {
                    let word = entry.object.load(Relaxed);
                    let hash = Hash(word << BUCKET_BITS_MIN | low_bits(at as u64, BUCKET_BITS_MIN));
                    if word != 0 && hash.place(self.len) == place {
                        hash.store(&built[place], word >> TAG_BITS, entry.slot.load(Relaxed));
                    }
                }
            }
        }
        (to == self.len).then(|| std::mem::take(&mut *built))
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

    /// Returns the position of its bucket among `buckets`, which is a power of two.
    #[inline]
    const fn place(self, buckets: usize) -> usize {
        halves(self.0).1 as usize & (buckets - 1)
    }

    #[inline]
    fn find_in(self, Bucket(entries): &Bucket) -> Option<&Entry> {
        entries.iter().find(|entry| {
            let word = entry.object.load(Relaxed);
            word != 0 && low_bits(word, TAG_BITS) == self.tag()
        })
    }

    /// Stores a hint in place of the one with this hash, or else in a free entry, or else in place of another.
    fn store(self, bucket @ Bucket(entries): &Bucket, object: u64, slot: u64) {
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
