//! The distinct keys of an index, each with its count. A count is the distance between two positions in the tree.

use std::fmt;
use std::iter::FusedIterator;
use std::ops::{Range, RangeBounds};

use crate::engine::Table;
use crate::object::Object;
use crate::object::index::Index;
use crate::object::key::key_range::KeyRange;
use crate::object::key::{Key, KeyBuf};
use crate::view::work::QueryWork;

/// Iterator over the distinct keys `G` of an index with the keys `K`, each with its count. Returned by [`Read::groups`](crate::Read::groups)
/// and [`Read::groups_by_first`](crate::Read::groups_by_first).
pub struct Groups<'a, O: Object, K: ?Sized, G> {
    table: &'a Table<O>,
    index: Index<O, K>,
    position: usize,
    group_of: fn(&K) -> G,
    /// Encodes a group as the index does.
    encode: fn(&G) -> KeyBuf,
    /// The keys that are left, and the positions of their entries.
    keys: KeyRange,
    ranks: Range<usize>,
    /// A buffer for the key in a leaf.
    stored: Vec<u8>,
    work: QueryWork,
}

impl<'a, O: Object, K: Key + ?Sized, G: Key + Send + Sync> Groups<'a, O, K, G> {
    /// The encoding of a key's group must be a prefix of the key's encoding.
    pub(super) fn new<'k, B: Key + ?Sized + 'k>(
        table: &'a Table<O>,
        index: &Index<O, K>,
        range: impl RangeBounds<&'k B>,
        group_of: fn(&K) -> G,
    ) -> Self
    where
        G: std::borrow::Borrow<B>,
    {
        let position = table.view().catalog.position(index.name());
        let keys = KeyRange::between(range).unwrap_or_else(|| KeyRange::of_forms(&[], Some(&[])));
        let rank = |key| table.view().count_range(Some(position), (&[], key));
        let (start, end) = keys.bounds();
        Self {
            table,
            index: *index,
            position,
            group_of,
            encode: |group| KeyBuf::of::<B>(group.borrow()),
            ranks: rank(Some(start))..rank(end),
            keys,
            stored: Vec::new(),
            work: QueryWork::default(),
        }
    }

    /// Returns the work so far.
    #[must_use]
    pub const fn work(&self) -> QueryWork {
        self.work
    }

    /// Returns the group of the first or the last entry that is left. `prefers` says which of two keys is nearer to that end.
    fn group_at(&mut self, rank: usize, prefers: fn(&[u8], &[u8]) -> bool) -> (G, KeyBuf) {
        self.work.entries += 1;
        self.stored.clear();
        let slot = self
            .table
            .view()
            .entry_at(self.position, rank, &mut self.stored);
        if let Some(group) = G::take_encoded_key(&mut &self.stored[..])
            && let encoded = (self.encode)(&group)
            && self.stored.starts_with(encoded.as_slice())
        {
            return (group, encoded);
        }
        self.work.objects += 1;
        let (keys, group_of, encode) = (&self.keys, self.group_of, self.encode);
        let (mut nearest, is_rounded) = (None::<(G, KeyBuf)>, self.index.is_rounded);
        self.index
            .visit_keys(self.table.row(slot), &mut |key, bytes| {
                let is_nearer = |(_, other): &(G, KeyBuf)| prefers(bytes, other.as_slice());
                if (is_rounded || keys.contains(bytes)) && nearest.as_ref().is_none_or(is_nearer) {
                    let group = group_of(key);
                    let encoded = encode(&group);
                    nearest = Some((group, encoded));
                }
            });
        nearest.expect("the keys of a stored object do not change")
    }

    /// Returns the number of entries before a key, or of all entries.
    fn rank(&self, key: Option<&KeyBuf>) -> usize {
        self.table
            .view()
            .count_range(Some(self.position), (&[], key.map(KeyBuf::as_slice)))
    }
}

impl<O: Object, K: Key + ?Sized, G: Key + Send + Sync> Iterator for Groups<'_, O, K, G> {
    type Item = (G, usize);

    fn next(&mut self) -> Option<(G, usize)> {
        let first = self.ranks.next()?;
        let (group, encoded) = self.group_at(first, <[u8]>::lt);
        let after = encoded.after();
        self.ranks.start = self.rank(after.as_ref()).min(self.ranks.end);
        self.keys.start = after.unwrap_or(encoded);
        Some((group, self.ranks.start - first))
    }
}

impl<O: Object, K: Key + ?Sized, G: Key + Send + Sync> DoubleEndedIterator for Groups<'_, O, K, G> {
    fn next_back(&mut self) -> Option<(G, usize)> {
        let last = self.ranks.next_back()?;
        let (group, encoded) = self.group_at(last, <[u8]>::gt);
        self.ranks.end = self.rank(Some(&encoded)).clamp(self.ranks.start, last);
        // Smaller stored keys may be rounded to the same group.
        while self.index.is_rounded
            && let Some(before) = self.ranks.clone().next_back()
            && self.group_at(before, <[u8]>::gt).1.as_slice() == encoded.as_slice()
        {
            self.ranks.end = before;
        }
        self.keys.end = Some(encoded);
        Some((group, last + 1 - self.ranks.end))
    }
}

impl<O: Object, K: Key + ?Sized, G: Key + Send + Sync> FusedIterator for Groups<'_, O, K, G> {}

impl<O: Object, K: ?Sized, G> fmt::Debug for Groups<'_, O, K, G> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Groups")
            .field("table", &O::TABLE)
            .field("index", &self.index.name())
            .finish_non_exhaustive()
    }
}
