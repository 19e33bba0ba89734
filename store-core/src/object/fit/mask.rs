//! Reproduces a record that only lacks some entries of its object's encoding, as all records do after a field was added.

use smallvec::SmallVec;

use super::bytes::{Head, hash_bytes, split_mark, take_value};

/// The entries that an encoding has and its record lacks. Objects of the same shape have equal masks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Mask {
    /// The number of each entry's map among the maps of the record, and its position in the encoded map. In ascending order.
    absent: SmallVec<(usize, usize), 2>,
    /// A hash of those entries. So a mask notices a wrong encoding, and a default that is not constant gives each object another mask.
    checksum: u64,
}

impl Mask {
    /// Returns a mask if `record` is exactly `encoded` without some entries of maps.
    pub(crate) fn between(record: &[u8], encoded: &[u8]) -> Option<Self> {
        let ((stored_mark, record), (own_mark, encoded)) =
            (split_mark(record), split_mark(encoded));
        let mut comparer = Comparer {
            record,
            encoded,
            equal: 0,
            maps: 0,
            mask: Self::default(),
        };
        comparer.compare()?;
        comparer.mask.absent.sort_unstable();
        (stored_mark == own_mark && comparer.record.is_empty()).then_some(comparer.mask)
    }

    /// Appends the record of an encoding. Returns false if the encoding is not the one that the mask was made for.
    #[must_use]
    pub(crate) fn reproduce(&self, encoded: &[u8], out: &mut Vec<u8>) -> bool {
        let (mark, mut encoded) = split_mark(encoded);
        out.extend_from_slice(mark);
        let mut pruner = Pruner {
            absent: &self.absent,
            maps: 0,
            checksum: 0,
            out,
        };
        pruner.copy(&mut encoded).is_some() && pruner.checksum == self.checksum
    }
}

fn hash_entry(hash: u64, key: &[u8], value: &[u8]) -> u64 {
    hash_bytes(hash_bytes(hash, key), value)
}

/// Walks through an encoding and its record. Each start does that for each object that has a mask.
struct Comparer<'a> {
    record: &'a [u8],
    encoded: &'a [u8],
    /// At least this many of the next bytes of both are equal.
    equal: usize,
    maps: usize,
    mask: Mask,
}

impl Comparer<'_> {
    /// Passes one value of both.
    fn compare(&mut self) -> Option<()> {
        let mut values = 1_usize;
        while values > 0 {
            let (head, taken) = Head::take(&mut { self.encoded })?;
            values -= 1;
            if let Head::Map(len) = head {
                self.compare_map(taken.len(), len)?;
            } else {
                self.pass(taken.len()).then_some(())?;
                values = values.saturating_add(head.values());
            }
        }
        Some(())
    }

    fn compare_map(&mut self, head_len: usize, len: usize) -> Option<()> {
        let (mut left, map) = (len, self.maps);
        self.maps += 1;
        if !self.pass(head_len) {
            let (Head::Map(stored), _) = Head::take(&mut self.record)? else {
                return None;
            };
            (left, self.encoded, self.equal) = (stored, &self.encoded[head_len..], 0);
        }
        for at in 0..len {
            let mut rest = self.encoded;
            let key = take_value(&mut rest)?;
            if left > 0 && self.pass(key.len()) {
                left -= 1;
                self.compare()?;
            } else {
                self.mask.absent.push((map, at));
                self.mask.checksum = hash_entry(self.mask.checksum, key, take_value(&mut rest)?);
                (self.encoded, self.equal) = (rest, 0);
            }
        }
        (left == 0).then_some(())
    }

    /// Passes this many bytes of both, if they are equal.
    #[inline]
    fn pass(&mut self, len: usize) -> bool {
        if self.equal < len {
            self.equal = equal_len(self.record, self.encoded);
        }
        let Some(equal) = self.equal.checked_sub(len) else {
            return false;
        };
        (self.record, self.encoded, self.equal) =
            (&self.record[len..], &self.encoded[len..], equal);
        true
    }
}

/// Returns the length of the common prefix.
#[inline(never)]
fn equal_len(one: &[u8], other: &[u8]) -> usize {
    let words = one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0);
    let start = 8 * words.take_while(|(one, other)| one == other).count();
    let bytes = one[start..].iter().zip(&other[start..]);
    start + bytes.take_while(|(one, other)| one == other).count()
}

struct Pruner<'a> {
    /// The absent entries of the maps that have not begun.
    absent: &'a [(usize, usize)],
    maps: usize,
    checksum: u64,
    out: &'a mut Vec<u8>,
}

impl Pruner<'_> {
    fn copy(&mut self, encoded: &mut &[u8]) -> Option<()> {
        let (head, taken) = Head::take(encoded)?;
        let Head::Map(len) = head else {
            self.out.extend_from_slice(taken);
            return (0..head.values()).try_for_each(|_| self.copy(encoded));
        };
        let count = self.absent.partition_point(|(map, _)| *map == self.maps);
        let mut absent = self.absent.split_off(..count)?.iter().peekable();
        self.maps += 1;
        Head::Map(len.checked_sub(count)?).write(self.out);
        for at in 0..len {
            let key = take_value(encoded)?;
            if absent.next_if(|(_, position)| *position == at).is_some() {
                self.checksum = hash_entry(self.checksum, key, take_value(encoded)?);
            } else {
                self.out.extend_from_slice(key);
                self.copy(encoded)?;
            }
        }
        Some(())
    }
}

#[cfg(all(test, feature = "derive", not(loom)))]
mod tests {
    use super::*;

    fn record(json: &str) -> Vec<u8> {
        rmp_serde::to_vec(&serde_json::from_str::<rmpv::Value>(json).unwrap()).unwrap()
    }

    #[test]
    fn a_mask_removes_added_entries_at_any_depth_and_notices_other_ones() {
        let stored = record(r#"{"id": 1, "steps": [{"a": 1}, {"a": 2, "b": 3}]}"#);
        let own = |new| {
            record(&format!(
                r#"{{"id": 1, "x": {{"y": {new}}}, "steps": [{{"a": 1, "b": 0}}, {{"a": 2, "b": 3}}], "z": 0}}"#
            ))
        };
        let (mask, mut out) = (Mask::between(&stored, &own(0)).unwrap(), Vec::new());
        assert!(mask.reproduce(&own(0), &mut out));
        assert_eq!(out, stored);
        assert!(!mask.reproduce(&own(1), &mut out));
        assert_eq!(Mask::between(&own(0), &stored), None);
    }
}
