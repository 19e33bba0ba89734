//! Longest-prefix match: finds the longest key that is a prefix of a text, as in a routing table.

use store_btree::common_prefix_len;

use crate::engine::{Table, TableView};
use crate::object::Object;
use crate::object::index::Index;
use crate::object::key::key_range::KeyRange;
use crate::object::key::{KeyBuf, PrefixKey};
use crate::object::query::Query;
use crate::view::rows::Rows;

impl<O: Object> Table<O> {
    /// Returns the objects whose key in `index` is the longest one that is a prefix of `text`.
    ///
    /// # Panics
    /// If the table does not have the index.
    ///
    /// # Complexity
    /// O(d log n), where d is at most the number of keys that share a prefix with `text`.
    pub fn find_longest_prefix<K: PrefixKey<Prefix = K> + ?Sized>(
        &self,
        index: &Index<O, K>,
        text: &K,
    ) -> Rows<'_, O> {
        let mut open = KeyBuf::new();
        K::encode_prefix(text, &mut open);
        let range = self.view().longest_prefix(index.name(), open.as_slice());
        let query = range.map_or_else(Query::none, |range| Query::range(index.name(), range));
        self.find(query)
    }
}

impl TableView<'_> {
    /// Returns the range of the longest key that is a prefix of `open`, an encoded key without its terminator.
    fn longest_prefix(&self, index: &'static str, open: &[u8]) -> Option<KeyRange> {
        let (index, mut len) = (self.catalog.position(index), open.len());
        loop {
            let mut key = KeyBuf::from(&open[..len]);
            key.push_raw(&[0, 0]);
            let range = KeyRange::exact_bytes(key);
            let mut scan = self.scan(Some(index), true);
            let (start, end) = range.bounds();
            let run = self.next_run(Some(index), &mut scan, (&[], end))?;
            let last = self.entry_key(Some(index), &run, run.to - 1);
            if last.starts_with(start) {
                return Some(range);
            }
            if last == open[..len] {
                // A key without a terminator.
                return Some(KeyRange::exact_bytes(KeyBuf::from(&open[..len])));
            }
            // No key lies between `last` and the text, so a match is at most as long as their common prefix.
            let shared = common_prefix_len(&last, &open[..len]);
            let escape = shared > 0 && open[shared - 1..].starts_with(&[0, 0xff]);
            len = (shared - usize::from(escape)).min(len.checked_sub(1)?);
        }
    }
}
