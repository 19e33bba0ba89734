//! Reads and changes the words of a page as a sorted list of keys, each with a value.
//!
//! ```text
//! len, room | prefix bytes | heap start | prefix | heads .. | marks .. | values .. |  free  | tails
//! ```
//!
//! The *prefix* is common to all keys and stored once. The next four bytes of each key are its *head*, stored as an
//! integer that sorts like the bytes. The heads are adjacent, and a search reads little else. The remaining bytes of a
//! long key are its *tail*, in the heap at the end of the page. The *mark* of a key is the offset of its tail; values up
//! to 4 mean that the key has no tail, and give the number of bytes in its head.
//!
//! Invariants: keys are strictly ascending; prefix, head and tail together are the whole stored key; the heap contains
//! only tails.

use std::cmp::Ordering;
use std::ops::Range;

use crate::key::common_prefix_len;

use super::memory::{bytes, bytes_mut};

/// Words before the prefix.
pub(super) const HEADER: usize = 3;
/// Number of bytes that a page stores of each key without extra space, after the prefix that its keys share.
pub const HEAD: usize = 4;
/// Words per key, without prefix and tail: head, mark, value.
pub(super) const ENTRY: usize = 3;
/// Tails of this length or more store their length in four extra bytes.
pub(super) const LONG: usize = u8::MAX as usize;

/// Read access to the keys of a page.
#[derive(Clone, Copy)]
pub(crate) struct Node<'a> {
    words: &'a [u32],
    heads: &'a [u32],
    /// Index of the first stored key. An inner page has no first separator, because everything below the second one
    /// belongs to its first child.
    pub(super) first: usize,
    /// Number of keys that the arrays have room for.
    pub(super) room: usize,
    pub(super) prefix_len: usize,
}

/// Where a key belongs in a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SearchResult {
    /// Number of keys in the page that are not greater, including an omitted first one.
    pub(super) at: usize,
    /// Whether the last of these is a prefix of the key, or equal to it.
    pub(super) is_prefix: bool,
    /// Whether it is equal to the key.
    pub(super) is_equal: bool,
}

impl<'a> Node<'a> {
    #[inline]
    pub(super) fn leaf(words: &'a [u32]) -> Self {
        Self::with_first(words, 0)
    }

    #[inline]
    pub(super) fn inner(words: &'a [u32]) -> Self {
        Self::with_first(words, 1)
    }

    #[inline]
    fn with_first(words: &'a [u32], first: usize) -> Self {
        let [counts, prefix_len, _, arrays @ ..] = words else {
            unreachable!("a page has a header")
        };
        let prefix_len = *prefix_len as usize;
        Self {
            words,
            heads: &arrays[prefix_len.div_ceil(4)..][..(counts & 0xffff) as usize],
            first,
            room: (counts >> 16) as usize,
            prefix_len,
        }
    }

    #[inline]
    pub(crate) const fn len(self) -> usize {
        self.heads.len()
    }

    /// Returns the size of the page in words.
    pub(super) const fn size(self) -> usize {
        self.words.len()
    }

    #[cfg_attr(not(debug_assertions), inline)]
    pub(super) fn prefix(self) -> &'a [u8] {
        &bytes(&self.words[HEADER..])[..self.prefix_len]
    }

    /// Returns the offset of the heads, in words.
    #[cfg_attr(not(debug_assertions), inline)]
    pub(super) const fn heads_at(self) -> usize {
        HEADER + self.prefix_len.div_ceil(4)
    }

    #[inline]
    pub(super) fn marks(self) -> &'a [u32] {
        &self.words[self.heads_at() + self.room..][..self.len()]
    }

    /// Returns the values, in key order.
    #[inline]
    pub(crate) fn values(self) -> &'a [u32] {
        &self.words[self.heads_at() + 2 * self.room..][..self.len()]
    }

    /// Returns the bytes of a key after prefix and head.
    #[cfg_attr(not(debug_assertions), inline)]
    fn tail(self, at: usize) -> &'a [u8] {
        tail_at(bytes(self.words), self.marks()[at])
    }

    /// Returns the number of bytes of a key after the prefix.
    fn rest_len(self, at: usize) -> usize {
        let mark = self.marks()[at] as usize;
        if mark <= HEAD {
            mark
        } else {
            HEAD + self.tail(at).len()
        }
    }

    /// Returns the length of the common prefix of two keys.
    pub(super) fn common_prefix_len(self, left: usize, right: usize) -> usize {
        let (heads, marks) = (self.heads, self.marks());
        let head = ((heads[left] ^ heads[right]).leading_zeros() / 8)
            .min(marks[left])
            .min(marks[right]) as usize;
        let tail = if head < HEAD {
            0
        } else {
            common_prefix_len(self.tail(left), self.tail(right))
        };
        self.prefix_len + head + tail
    }

    /// Returns the number of words that the keys `from..to` need with the same prefix.
    pub(super) fn words_of(self, from: usize, to: usize) -> usize {
        self.heads_at() + ENTRY * (to - from) + self.tail_bytes(from, to).div_ceil(4)
    }

    /// Subtracts from `bytes` the space that the tails would take with a shorter prefix. Returns `None` as soon as they
    /// do not fit.
    pub(super) fn tails_fit(self, prefix_len: usize, bytes: usize) -> Option<usize> {
        let tails = (0..self.len()).map(|at| self.key_len(at) - prefix_len);
        let mut tails = tails.filter(|rest| *rest > HEAD);
        tails.try_fold(bytes, |left, rest| left.checked_sub(tail_size(rest - HEAD)))
    }

    /// Returns the byte range of the heap in the page.
    pub(super) fn heap(self) -> Range<usize> {
        self.words[2] as usize..size_of_val(self.words)
    }

    fn tail_bytes(self, from: usize, to: usize) -> usize {
        if to - from == self.len() {
            return self.heap().len();
        }
        let marks = if self.has_no_tails() {
            &[]
        } else {
            &self.marks()[from..to]
        };
        marks.iter().map(|mark| self.tail_size_of(*mark)).sum()
    }

    /// Returns the size of the tail at a mark, in bytes.
    pub(super) fn tail_size_of(self, mark: u32) -> usize {
        if mark as usize <= HEAD {
            0
        } else {
            tail_size(tail_at(bytes(self.words), mark).len())
        }
    }

    /// Whether no key has a tail.
    fn has_no_tails(self) -> bool {
        self.heap().is_empty()
    }

    /// Copies the keys `from..to` to a page that is large enough. Returns false, and leaves that page in an invalid
    /// state, if their common prefix extends beyond the heads.
    pub(super) fn copy(self, from: usize, to: usize, words: &mut [u32]) -> bool {
        // Bytes that all heads have in common move to the prefix.
        let shared = if to - from < 2 {
            0
        } else {
            self.common_prefix_len(from, to - 1) - self.prefix_len
        };
        if shared > 0 && !(self.has_no_tails() && shared < HEAD) {
            return false;
        }
        self.copy_under(from, to, shared, words);
        true
    }

    /// Copies the keys `from..to`, with a prefix that is `shared` bytes longer. If `shared` is not 0, no key may have a
    /// tail.
    pub(super) fn copy_under(self, from: usize, to: usize, shared: usize, words: &mut [u32]) {
        let len = to - from;
        let prefix_len = self.prefix_len + shared;
        let arrays = HEADER + prefix_len.div_ceil(4);
        let tails = self.tail_bytes(from, to).div_ceil(4);
        let room = room(words.len() - arrays, len, tails);
        write_header(words, len, room, prefix_len);
        let (prefix, rest) = bytes_mut(&mut words[HEADER..]).split_at_mut(self.prefix_len);
        prefix.copy_from_slice(self.prefix());
        if shared > 0 {
            rest[..shared].copy_from_slice(&self.heads[from].to_be_bytes()[..shared]);
        }
        let target = &mut words[arrays..];
        for (to, head) in target.iter_mut().zip(&self.heads[from..to]) {
            *to = head << (8 * shared);
        }
        for (to, mark) in target[room..].iter_mut().zip(&self.marks()[from..to]) {
            *to = mark.wrapping_sub(to_word(shared));
        }
        target[2 * room..][..len].copy_from_slice(&self.values()[from..to]);
        if tails > 0 {
            self.copy_tails(from, to, arrays + room, words);
        }
    }

    /// Copies the tails of the keys `from..to`, and writes their marks at offset `marks`.
    fn copy_tails(self, from: usize, to: usize, marks: usize, words: &mut [u32]) {
        let mut start = words[2] as usize;
        for (at, mark) in self.marks()[from..to].iter().enumerate() {
            let mark = *mark as usize;
            if mark > HEAD {
                let page = bytes(self.words);
                let size = tail_size(tail_at(page, to_word(mark)).len());
                start -= size;
                bytes_mut(words)[start..][..size].copy_from_slice(&page[mark..][..size]);
                words[marks + at] = to_word(start);
            }
        }
        words[2] = to_word(start);
    }

    /// Returns the length of a key.
    pub(super) fn key_len(self, at: usize) -> usize {
        self.prefix_len + self.rest_len(at)
    }

    /// Appends a key to `out`.
    #[cfg_attr(not(debug_assertions), inline)]
    pub(crate) fn push_key(self, at: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(self.prefix());
        let head = self.heads[at].to_be_bytes();
        out.extend_from_slice(&head[..(self.marks()[at] as usize).min(HEAD)]);
        out.extend_from_slice(self.tail(at));
    }

    /// Finds where a key belongs.
    #[cfg_attr(not(debug_assertions), inline)]
    pub(super) fn search(self, key: &[u8]) -> SearchResult {
        let none = |at| SearchResult {
            at,
            is_prefix: false,
            is_equal: false,
        };
        let rest = match self.after_prefix(key) {
            Ok(rest) => rest,
            Err(at) => return none(at),
        };
        let head = head_of(rest);
        let from = self.lower_bound_by_head(head);
        let heads = self.heads;
        let mut at = from;
        if heads.get(from) == Some(&head) {
            // Fast path: usually at most one key has this head, and it is the one we look for.
            if heads.get(from + 1) != Some(&head)
                && let Some(found) = self.match_prefix(from, head, rest)
            {
                return found;
            }
            at += self.search_run(from, head, rest);
        }
        let before = at.checked_sub(1).filter(|before| *before >= self.first);
        before
            .and_then(|before| self.match_prefix(before, head, rest))
            .unwrap_or(none(at))
    }

    /// Returns the number of keys in the page that are not greater than `key`, including an omitted first one.
    #[inline]
    pub(super) fn upper_bound(self, key: &[u8]) -> usize {
        let rest = match self.after_prefix(key) {
            Ok(rest) => rest,
            Err(at) => return at,
        };
        let head = head_of(rest);
        let from = self.lower_bound_by_head(head);
        match self.heads.get(from) {
            Some(other) if *other == head => from + self.search_run(from, head, rest),
            _ => from,
        }
    }

    /// Returns the part of a key after the prefix. If the key does not start with the prefix, returns where it belongs.
    #[inline]
    fn after_prefix(self, key: &[u8]) -> Result<&[u8], usize> {
        let len = self.prefix_len;
        if len == 0 {
            return Ok(key);
        }
        let first: (Option<&[u8; 8]>, _) = (
            key.first_chunk(),
            bytes(&self.words[HEADER..]).first_chunk(),
        );
        let order = match first {
            // Compare short prefixes as one integer.
            (Some(key), Some(prefix)) if len <= 8 => {
                let [key, prefix] =
                    [key, prefix].map(|bytes| u64::from_be_bytes(*bytes) >> (64 - 8 * len));
                key.cmp(&prefix)
            }
            _ => key[..len.min(key.len())].cmp(self.prefix()),
        };
        match order {
            Ordering::Equal => Ok(&key[len..]),
            Ordering::Less => Err(self.first.min(self.len())),
            Ordering::Greater => Err(self.len()),
        }
    }

    /// Returns the number of keys in the page with a smaller head, including an omitted first one.
    #[inline]
    fn lower_bound_by_head(self, head: u32) -> usize {
        let first = self.first.min(self.len());
        first + self.heads[first..].partition_point(|other| *other < head)
    }

    /// Returns how many keys from `from` on have this head and are not greater.
    #[inline(never)]
    fn search_run(self, from: usize, head: u32, rest: &[u8]) -> usize {
        let run = self.heads[from..].partition_point(|other| *other == head);
        let (mut low, mut high) = (0, run);
        while low < high {
            let middle = low.midpoint(high);
            if self.compare(from + middle, rest) == Ordering::Greater {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        low
    }

    /// Compares a stored key with another key that has the same head.
    fn compare(self, at: usize, rest: &[u8]) -> Ordering {
        let mark = self.marks()[at];
        if mark as usize <= HEAD {
            // The heads are equal up to zero padding, so the shorter key is smaller.
            return (mark as usize).cmp(&rest.len());
        }
        rest.get(HEAD..).map_or(Ordering::Greater, |rest| {
            tail_at(bytes(self.words), mark).cmp(rest)
        })
    }

    /// Returns the position after a stored key, if that key is a prefix of the searched one.
    #[inline]
    fn match_prefix(self, at: usize, head: u32, rest: &[u8]) -> Option<SearchResult> {
        let mark = self.marks()[at];
        let differ = self.heads[at] ^ head;
        let len = if mark as usize <= HEAD {
            (differ.leading_zeros() >= mark * 8).then_some(mark as usize)
        } else {
            let tail = tail_at(bytes(self.words), mark);
            let begins = differ == 0 && rest.len() > HEAD && rest[HEAD..].starts_with(tail);
            begins.then_some(HEAD + tail.len())
        };
        len.filter(|len| *len <= rest.len())
            .map(|len| SearchResult {
                at: at + 1,
                is_prefix: true,
                is_equal: len == rest.len(),
            })
    }

    /// Returns how many bytes of a key to store at this position: enough to differ from both neighbours, and to fill its
    /// head.
    pub(super) fn distinguishing_len(self, at: usize, key: &[u8]) -> usize {
        let shared = common_prefix_len(self.prefix(), key);
        if shared < self.prefix_len {
            return (shared + HEAD).min(key.len());
        }
        let rest = &key[shared..];
        let head = head_of(rest);
        let mut stored_len = HEAD;
        for neighbour in [at.wrapping_sub(1), at] {
            if neighbour >= self.first
                && neighbour < self.len()
                && self.heads[neighbour] == head
                && rest.len() > HEAD
            {
                stored_len = stored_len
                    .max(HEAD + common_prefix_len(self.tail(neighbour), &rest[HEAD..]) + 1);
            }
        }
        (shared + stored_len).min(key.len())
    }
}

/// Converts an offset or a length in a page to a word.
pub(super) fn to_word(number: usize) -> u32 {
    u32::try_from(number).expect("pages and keys are smaller than 4 GiB")
}

/// Returns the first four bytes as an integer that sorts like them. Pads a shorter string with zeros.
#[inline]
pub(super) fn head_of(rest: &[u8]) -> u32 {
    rest.first_chunk().map_or_else(
        || {
            let mut head = [0; HEAD];
            head[..rest.len()].copy_from_slice(rest);
            u32::from_be_bytes(head)
        },
        |head| u32::from_be_bytes(*head),
    )
}

/// Returns the tail at a mark; empty if the key has none.
#[inline]
fn tail_at(page: &[u8], mark: u32) -> &[u8] {
    let mark = mark as usize;
    if mark <= HEAD {
        return &[];
    }
    let short = page[mark];
    if short < u8::MAX {
        return &page[mark + 1..][..usize::from(short)];
    }
    let len = page[mark + 1..]
        .first_chunk()
        .map_or(0, |len| u32::from_le_bytes(*len));
    &page[mark + 5..][..len as usize]
}

/// Returns the space that a tail of this length takes, including its length field.
pub(super) const fn tail_size(len: usize) -> usize {
    if len < LONG { 1 + len } else { 5 + len }
}

/// Maximum number of keys in a page: the header counts them with 16 bits.
const ROOM_MAX: usize = 0xffff;

/// Write access to the keys of a page.
pub(super) struct NodeMut<'a> {
    words: &'a mut [u32],
}

impl<'a> NodeMut<'a> {
    pub(super) const fn of(words: &'a mut [u32]) -> Self {
        Self { words }
    }

    fn node(&self) -> Node<'_> {
        Node::leaf(self.words)
    }

    /// Sets the value of a key.
    pub(super) fn set_value(&mut self, at: usize, value: u32) {
        let node = self.node();
        assert!(at < node.len(), "the key exists");
        let values = node.heads_at() + 2 * node.room;
        self.words[values + at] = value;
    }

    /// Inserts a key. Returns false and changes nothing if there is no room, or if the key does not start with the prefix.
    #[must_use]
    pub(super) fn insert(&mut self, at: usize, key: &[u8], value: u32) -> bool {
        let node = self.node();
        let (len, room) = (node.len(), node.room);
        let Some(rest) = key.strip_prefix(node.prefix()) else {
            return false;
        };
        let heads = node.heads_at();
        let arrays_end = 4 * (heads + ENTRY * room);
        if len == room {
            return false;
        }
        let Some(mark) = self.push_tail(rest, arrays_end) else {
            return false;
        };
        for (array, word) in [head_of(rest), mark, value].into_iter().enumerate() {
            let array = &mut self.words[heads + array * room..][..=len];
            if at < len {
                array.copy_within(at..len, at + 1);
            }
            array[at] = word;
        }
        self.words[0] += 1;
        true
    }

    /// Stores more bytes of an existing key, which keeps its position, and inserts a new key. Returns false and changes
    /// nothing if there is no room.
    #[must_use]
    pub(super) fn extend_and_insert(
        &mut self,
        longer: (usize, &[u8]),
        new: (usize, &[u8], u32),
    ) -> bool {
        let node = self.node();
        let prefix = node.prefix_len;
        let tail_sizes: usize = [longer.1, new.1]
            .iter()
            .map(|key| key.len() - prefix)
            .filter(|rest| *rest > HEAD)
            .map(|rest| tail_size(rest - HEAD))
            .sum();
        let arrays_end = 4 * (node.heads_at() + ENTRY * node.room);
        let free = self.words[2] as usize + node.tail_size_of(node.marks()[longer.0]);
        if node.len() == node.room || free < arrays_end + tail_sizes {
            return false;
        }
        let value = node.values()[longer.0];
        self.remove(longer.0);
        let extended = self.insert(longer.0, longer.1, value) && self.insert(new.0, new.1, new.2);
        assert!(extended, "the room was checked above");
        true
    }

    /// Stores the tail of a key and returns its mark. Returns `None` if the heap would grow below `floor`.
    fn push_tail(&mut self, rest: &[u8], floor: usize) -> Option<u32> {
        let Some((_, tail)) = rest
            .split_at_checked(HEAD)
            .filter(|(_, tail)| !tail.is_empty())
        else {
            return Some(to_word(rest.len()));
        };
        let start = (self.words[2] as usize)
            .checked_sub(tail_size(tail.len()))
            .filter(|start| *start >= floor)?;
        let heap = &mut bytes_mut(self.words)[start..];
        let body = if tail.len() < LONG {
            heap[0] = u8::try_from(tail.len()).expect("shorter than LONG");
            1
        } else {
            heap[0] = u8::MAX;
            heap[1..5].copy_from_slice(&to_word(tail.len()).to_le_bytes());
            5
        };
        heap[body..][..tail.len()].copy_from_slice(tail);
        let start = to_word(start);
        self.words[2] = start;
        Some(start)
    }

    /// Removes a key.
    pub(super) fn remove(&mut self, at: usize) {
        let node = self.node();
        let (len, room, heads) = (node.len(), node.room, node.heads_at());
        self.remove_tail(node.marks()[at]);
        for array in 0..ENTRY {
            self.words[heads + array * room..][..len].copy_within(at + 1.., at);
        }
        self.words[0] -= 1;
    }

    /// Removes the tail at a mark from the heap, and moves the tails before it up.
    fn remove_tail(&mut self, mark: u32) {
        let node = self.node();
        let size = to_word(node.tail_size_of(mark));
        if size == 0 {
            return;
        }
        let (len, marks) = (node.len(), node.heads_at() + node.room);
        let start = self.words[2];
        let before = start as usize..mark as usize;
        bytes_mut(self.words).copy_within(before, (start + size) as usize);
        for other in &mut self.words[marks..][..len] {
            let is_before = start <= *other && *other < mark;
            *other += if is_before { size } else { 0 };
        }
        self.words[2] = start + size;
    }
}

/// Returns the number of keys to reserve room for in a page of `words` words that has `len` keys and `tails` words of
/// tails. Divides the free space between arrays and heap in the proportion of their current use.
pub(super) fn room(words: usize, len: usize, tails: usize) -> usize {
    let spare = words - tails - ENTRY * len;
    let room = len + spare * len.max(1) / (ENTRY * len + tails).max(ENTRY);
    room.min(ROOM_MAX)
}

pub(super) fn write_header(words: &mut [u32], len: usize, room: usize, prefix_len: usize) {
    words[0] = to_word(len | room << 16);
    words[1] = to_word(prefix_len);
    words[2] = to_word(words.len() * 4);
}
