//! Ranges of encoded keys.

use std::fmt;
use std::ops::{Bound, RangeBounds};

use crate::object::key::{Key, KeyBuf, PrefixKey};

/// A range of encoded keys, from `start` (inclusive) to `end` (exclusive). `None` means up to the last key.
#[derive(Clone)]
pub(crate) struct KeyRange {
    pub(crate) start: KeyBuf,
    pub(crate) end: Option<KeyBuf>,
    /// Whether all keys in the range are equal. An object then has at most one entry in it.
    pub(crate) exact: bool,
}

impl KeyRange {
    /// Returns the range of one key. It contains everything that begins with the encoded key, because a non-unique index appends
    /// the primary key.
    pub(crate) fn exact<K: Key + ?Sized>(key: &K) -> Self {
        Self::exact_bytes(KeyBuf::of(key))
    }

    /// Returns the range of one encoded key.
    pub(crate) fn exact_bytes(form: KeyBuf) -> Self {
        Self {
            exact: true,
            ..Self::beginning_with(form)
        }
    }

    /// Returns the range of the keys with this prefix.
    pub(crate) fn prefix<K: PrefixKey + ?Sized>(prefix: &K::Prefix) -> Self {
        let mut buf = KeyBuf::new();
        K::encode_prefix(prefix, &mut buf);
        Self::beginning_with(buf)
    }

    /// Returns the range between two keys; `None` if it cannot contain any key.
    pub(crate) fn between<'k, K: Key + ?Sized + 'k>(
        range: impl RangeBounds<&'k K>,
    ) -> Option<Self> {
        Self::between_after(&KeyBuf::new(), range)
    }

    /// Like [`KeyRange::between`], for the part of a compound key that follows `prefix`.
    pub(crate) fn between_after<'k, K: Key + ?Sized + 'k>(
        prefix: &KeyBuf,
        range: impl RangeBounds<&'k K>,
    ) -> Option<Self> {
        let form = |key: &&K| {
            let mut form = prefix.clone();
            key.encode(&mut form);
            form
        };
        let start = match range.start_bound() {
            Bound::Unbounded => prefix.clone(),
            Bound::Included(key) => form(key),
            Bound::Excluded(key) => form(key).after()?,
        };
        let end = match range.end_bound() {
            Bound::Unbounded => prefix.after(),
            Bound::Included(key) => form(key).after(),
            Bound::Excluded(key) => Some(form(key)),
        };
        Some(Self {
            start,
            end,
            exact: false,
        })
    }

    /// Returns the range of all keys.
    pub(crate) const fn all() -> Self {
        Self {
            start: KeyBuf::new(),
            end: None,
            exact: false,
        }
    }

    /// Returns the range between two encoded keys, excluding `end`.
    pub(crate) fn of_forms(start: &[u8], end: Option<&[u8]>) -> Self {
        Self {
            start: start.into(),
            end: end.map(KeyBuf::from),
            exact: false,
        }
    }

    /// Returns the range of the keys that begin with these bytes.
    pub(crate) fn beginning_with(start: KeyBuf) -> Self {
        Self {
            end: start.after(),
            start,
            exact: false,
        }
    }

    /// Returns the part of the range that follows a key in the direction of reading.
    pub(crate) fn after(&self, key: &[u8], reverse: bool) -> Self {
        let (start, end) = self.bounds();
        if reverse {
            Self::of_forms(start, end.into_iter().chain([key]).min())
        } else {
            Self::of_forms(start.max(&[key, &[0]].concat()), end)
        }
    }

    /// Removes the keys that are not between two bounds. The range of one key keeps its start, and stays exact even if it becomes empty.
    pub(crate) fn narrow(&mut self, from: &[u8], to: Option<&[u8]>) {
        let (start, end) = self.bounds();
        if !self.exact {
            *self = Self::of_forms(start.max(from), end.into_iter().chain(to).min());
        } else if start < from || to.is_some_and(|to| to <= start) {
            self.end = Some(self.start.clone());
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        let (start, end) = self.bounds();
        end.is_some_and(|end| end <= start)
    }

    /// Returns the start (inclusive) and the end (exclusive) of the range.
    pub(crate) fn bounds(&self) -> (&[u8], Option<&[u8]>) {
        (
            self.start.as_slice(),
            self.end.as_ref().map(KeyBuf::as_slice),
        )
    }

    #[inline]
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        let (start, end) = self.bounds();
        key >= start && end.is_none_or(|end| key < end)
    }
}

impl fmt::Debug for KeyRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}..", self.start)?;
        match &self.end {
            Some(end) => write!(f, "{end:?}"),
            None => Ok(()),
        }
    }
}
