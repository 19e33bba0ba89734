//! All keys of one object.

use std::cell::Cell;

use crate::object::key::{KEY_BYTES_MAX, Key, KeyBuf};

/// Maximum size of the buffers that a thread keeps for the next objects. Without a limit, one object with thousands of
/// keys of 64 KiB would pin that memory as long as the thread lives.
pub(crate) const CACHED_BYTES_MAX: usize = 64 * 1024;

/// All keys of one object, in the form that the trees use: the primary key, and the keys of each index, sorted and
/// without duplicates.
pub(crate) struct KeySet {
    /// All keys, concatenated. The primary key comes first.
    bytes: KeyBuf,
    primary: usize,
    entries: Vec<Entry>,
    /// The index whose keys are being added.
    index: usize,
    /// Whether to append the primary key to each key.
    with_primary: bool,
}

#[derive(Clone, Copy)]
struct Entry {
    index: usize,
    start: usize,
    end: usize,
    /// Whether the other set of the last `mark_shared` has this key too.
    shared: bool,
}

impl KeySet {
    /// Replaces the content with a primary key, and returns its length.
    pub(crate) fn begin<K: Key + ?Sized>(&mut self, primary: &K) -> usize {
        self.clear();
        primary.encode(&mut self.bytes);
        self.primary = self.bytes.as_slice().len();
        self.primary
    }

    /// Adds the keys that `add` pushes, as those of an index. Appends the primary key to each if `with_primary` is set.
    ///
    /// # Errors
    /// Returns the length of the first key that is longer than [`KEY_BYTES_MAX`]. The set contains all keys nevertheless.
    pub(crate) fn add_index(
        &mut self,
        index: usize,
        with_primary: bool,
        add: impl FnOnce(&mut Self),
    ) -> Result<(), usize> {
        let first = self.entries.len();
        (self.index, self.with_primary) = (index, with_primary);
        add(self);
        self.end_index(first)
    }

    /// Sorts and checks the keys of the current index, which begin at `first`.
    #[inline]
    fn end_index(&mut self, first: usize) -> Result<(), usize> {
        let suffix = if self.with_primary { self.primary } else { 0 };
        let mut lens = self.entries[first..]
            .iter()
            .map(|entry| entry.end - entry.start - suffix);
        let too_long = lens.find(|len| *len > KEY_BYTES_MAX);
        if self.entries.len() > first + 1 {
            self.sort(first);
        }
        too_long.map_or(Ok(()), Err)
    }

    /// Replaces the content with the keys that `add` pushes, as those of a single index without primary keys.
    pub(crate) fn fill(&mut self, add: impl FnOnce(&mut Self)) {
        self.clear();
        (self.index, self.with_primary) = (0, false);
        add(self);
    }

    /// Calls `visit` with each key.
    #[inline]
    pub(crate) fn visit(&self, visit: &mut dyn FnMut(&[u8])) {
        self.iter().for_each(|(_, key)| visit(key));
    }

    /// Adds a key of the current index.
    pub(crate) fn push<K: Key + ?Sized>(&mut self, key: &K) {
        let start = self.bytes.as_slice().len();
        key.encode(&mut self.bytes);
        if self.with_primary {
            self.bytes.repeat(self.primary);
        }
        self.entries.push(Entry {
            index: self.index,
            start,
            end: self.bytes.as_slice().len(),
            shared: false,
        });
    }

    /// Sorts the entries from `first` on, and removes their duplicates.
    fn sort(&mut self, first: usize) {
        let bytes = self.bytes.as_slice();
        let key = |entry: &Entry| &bytes[entry.start..entry.end];
        self.entries[first..].sort_by(|a, b| key(a).cmp(key(b)));
        let mut last = first;
        for at in first + 1..self.entries.len() {
            if key(&self.entries[at]) != key(&self.entries[last]) {
                last += 1;
                self.entries[last] = self.entries[at];
            }
        }
        self.entries.truncate(last + 1);
    }

    /// Returns the number of keys of all indexes.
    pub(crate) const fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns the key that has this many others before it.
    #[inline]
    pub(crate) fn get(&self, at: usize) -> &[u8] {
        &self.bytes.as_slice()[self.entries[at].start..self.entries[at].end]
    }

    /// Returns the number of keys of an index.
    pub(crate) fn count(&self, index: usize) -> usize {
        let before = |index| self.entries.partition_point(|entry| entry.index < index);
        before(index + 1) - before(index)
    }

    /// Returns the position of an index for each of its keys but the first.
    pub(crate) fn repeats(&self) -> impl Iterator<Item = usize> {
        let pairs = self
            .entries
            .windows(2)
            .filter(|pair| pair[0].index == pair[1].index);
        pairs.map(|pair| pair[0].index)
    }

    /// Returns the primary key.
    pub(crate) fn primary(&self) -> &[u8] {
        &self.bytes.as_slice()[..self.primary]
    }

    /// Returns the keys of all indexes, each with the position of its index.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (usize, &[u8])> {
        self.entries
            .iter()
            .map(|entry| (entry.index, &self.bytes.as_slice()[entry.start..entry.end]))
    }

    /// Removes all keys.
    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        self.entries.clear();
        self.primary = 0;
    }

    /// Returns the size of its buffers, in bytes.
    pub(crate) const fn allocated(&self) -> usize {
        self.bytes.allocated() + self.entries.capacity() * size_of::<Entry>()
    }

    /// Whether both sets have the same keys, in the same order. Their number and concatenation tell, because no key is a prefix of
    /// another.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.entries.len() == other.entries.len() && self.bytes.as_slice() == other.bytes.as_slice()
    }

    /// Whether the set contains this key of an index.
    pub(crate) fn contains(&self, index: usize, key: &[u8]) -> bool {
        let bytes = self.bytes.as_slice();
        let of = |entry: &Entry| (entry.index, &bytes[entry.start..entry.end]);
        let found = self
            .entries
            .binary_search_by(|entry| of(entry).cmp(&(index, key)));
        found.is_ok()
    }

    /// Marks the keys that both sets contain.
    pub(crate) fn mark_shared(&mut self, other: &mut Self) {
        let (bytes, other_bytes) = (self.bytes.as_slice(), other.bytes.as_slice());
        let entries = self.entries.iter_mut().chain(&mut other.entries);
        entries.for_each(|entry| entry.shared = false);
        let mut others = other.entries.iter_mut().peekable();
        for own in &mut self.entries {
            let key = (own.index, &bytes[own.start..own.end]);
            while let Some(other) = others.peek_mut() {
                let other_key = (other.index, &other_bytes[other.start..other.end]);
                // Compare for equality first: the keys are usually equal, and this is faster than comparing their order.
                let same = other_key == key;
                (own.shared, other.shared) = (same, same);
                if !same && other_key > key {
                    break;
                }
                others.next();
                if same {
                    break;
                }
            }
        }
    }

    /// Returns the keys that the other set of the last `mark_shared` does not contain.
    pub(crate) fn iter_changed(&self) -> impl Iterator<Item = (usize, &[u8])> {
        let own = self.entries.iter().filter(|entry| !entry.shared);
        own.map(|entry| (entry.index, &self.bytes.as_slice()[entry.start..entry.end]))
    }
}

impl Default for KeySet {
    fn default() -> Self {
        Self {
            bytes: KeyBuf::for_many_keys(),
            primary: 0,
            entries: Vec::new(),
            index: 0,
            with_primary: false,
        }
    }
}

thread_local! {
    /// Buffers kept for reuse, unless they are large.
    static KEY_SETS: Cell<Option<Box<(KeySet, KeySet)>>> = const { Cell::new(None) };
}

/// Two reusable sets, which go back to the thread when this value is dropped. Their content is undefined until filled.
pub(crate) struct KeySets(Option<Box<(KeySet, KeySet)>>);

impl KeySets {
    pub(crate) fn lend() -> Self {
        // A thread that ends has no sets any more, but the destructors of its other variables may still write.
        Self(KEY_SETS.try_with(Cell::take).ok().flatten())
    }

    #[inline]
    pub(crate) fn both(&mut self) -> (&mut KeySet, &mut KeySet) {
        let (first, second) = &mut **self.0.get_or_insert_default();
        (first, second)
    }
}

impl Drop for KeySets {
    fn drop(&mut self) {
        let is_small = |sets: &mut Box<(KeySet, KeySet)>| {
            sets.0.allocated() + sets.1.allocated() <= CACHED_BYTES_MAX
        };
        if let Some(sets) = self.0.take_if(is_small) {
            let _ = KEY_SETS.try_with(|kept| kept.set(Some(sets)));
        }
    }
}

/// Calls `f` with two [reusable sets](KeySets).
pub(crate) fn with_key_sets<R>(f: impl FnOnce(&mut KeySet, &mut KeySet) -> R) -> R {
    let mut sets = KeySets::lend();
    let (first, second) = sets.both();
    f(first, second)
}
