//! Splits and joins `MessagePack` values without decoding them. A function returns `None` if its input is cut off.

use crate::object::nesting::{READABLE, head, with_stack_for};

/// The type of the extension that holds a stowed value.
pub(crate) const STOWED: i8 = 83;

pub(super) const NIL: &[u8] = &[0xc0];

/// Within more stowed values than this, the order of entries counts.
const STOWED_LEVELS_MAX: u8 = 8;

/// What the first bytes of a value say about it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Head {
    /// A map with this many entries.
    Map(usize),
    /// A list with this many items.
    List(usize),
    Scalar,
}

impl Head {
    /// Removes the head of a map or a list, or a whole scalar. Also returns the removed bytes.
    #[expect(
        clippy::inline_always,
        reason = "a call costs more than the usual case"
    )]
    #[inline(always)]
    pub(crate) fn take<'a>(bytes: &mut &'a [u8]) -> Option<(Self, &'a [u8])> {
        let size = match *bytes.first()? {
            text @ 0xa0..=0xbf => 1 + usize::from(text & 0x1f),
            ..=0x7f | 0xc0..=0xc3 => 1,
            number @ 0xca..=0xd3 => 1 + (1 << (number & 3)),
            _ => return Self::take_any(bytes),
        };
        Some((Self::Scalar, bytes.split_off(..size)?))
    }

    fn take_any<'a>(bytes: &mut &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (size, values) = head(bytes)?;
        let taken = bytes.split_off(..size)?;
        let head = match taken[0] {
            0x80..=0x8f | 0xde | 0xdf => Self::Map(values? / 2),
            0x90..=0x9f | 0xdc | 0xdd => Self::List(values?),
            _ => Self::Scalar,
        };
        Some((head, taken))
    }

    /// Returns the number of values that follow, keys included.
    pub(super) const fn values(self) -> usize {
        match self {
            Self::Map(len) => 2 * len,
            Self::List(len) => len,
            Self::Scalar => 0,
        }
    }

    /// Appends the head of a map or a list in its shortest form, as the encoder does.
    pub(in crate::object) fn write(self, out: &mut Vec<u8>) {
        let (len, short, long) = match self {
            Self::Map(len) => (len, 0x80, 0xde),
            Self::List(len) => (len, 0x90, 0xdc),
            Self::Scalar => return,
        };
        match length_bytes(len) {
            [0, 0, 0, len @ 0..16] => out.push(short + len),
            [0, 0, high, low] => out.extend([long, high, low]),
            all => out.extend([long + 1].into_iter().chain(all)),
        }
    }
}

fn length_bytes(len: usize) -> [u8; 4] {
    let len = u32::try_from(len).expect("an object is smaller than 4 GiB");
    len.to_be_bytes()
}

/// Splits a record into the mark of the readable encoding, if it has one, and its value.
pub(crate) fn split_mark(record: &[u8]) -> (&[u8], &[u8]) {
    record.split_at(usize::from(record.starts_with(&[READABLE])))
}

/// Removes a whole value.
#[inline]
pub(crate) fn take_value<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (all, mut left) = (*bytes, 1_usize);
    while left > 0 {
        left = (left - 1).saturating_add(Head::take(bytes)?.0.values());
    }
    Some(&all[..all.len() - bytes.len()])
}

/// Returns the keys and values of a map. `None` for another value.
pub(crate) fn entries(mut map: &[u8]) -> Option<Vec<(&[u8], &[u8])>> {
    let (Head::Map(len), _) = Head::take(&mut map)? else {
        return None;
    };
    let entry = |_| Some((take_value(&mut map)?, take_value(&mut map)?));
    (0..len).map(entry).collect()
}

/// Returns the items of a list. `None` for another value.
pub(crate) fn items(mut list: &[u8]) -> Option<Vec<&[u8]>> {
    let (Head::List(len), _) = Head::take(&mut list)? else {
        return None;
    };
    (0..len).map(|_| take_value(&mut list)).collect()
}

/// Returns the content of a string. `None` for another value.
pub(crate) fn text(value: &[u8]) -> Option<&str> {
    match value {
        [0xa0..=0xbf, text @ ..]
        | [0xd9, _, text @ ..]
        | [0xda, _, _, text @ ..]
        | [0xdb, _, _, _, _, text @ ..] => str::from_utf8(text).ok(),
        _ => None,
    }
}

/// Returns the record within a stowed value. `None` for another value.
pub(in crate::object) fn stowed(value: &[u8]) -> Option<&[u8]> {
    match value {
        [0xd4..=0xd8, of, record @ ..]
        | [0xc7, _, of, record @ ..]
        | [0xc8, _, _, of, record @ ..]
        | [0xc9, _, _, _, _, of, record @ ..] => (of.cast_signed() == STOWED).then_some(record),
        _ => None,
    }
}

/// Appends an extension in its shortest form, as the encoder does.
pub(in crate::object) fn write_extension(of: u8, data: &[u8], out: &mut Vec<u8>) {
    match length_bytes(data.len()) {
        [0, 0, 0, len @ (1 | 2 | 4 | 8 | 16)] => out.push(0xd4 + len.ilog2().to_le_bytes()[0]),
        [0, 0, 0, len] => out.extend([0xc7, len]),
        [0, 0, high, low] => out.extend([0xc8, high, low]),
        all => out.extend([0xc9].into_iter().chain(all)),
    }
    out.push(of);
    out.extend_from_slice(data);
}

/// Whether a value is nil, false, zero, or an empty string, list or map.
pub(crate) fn is_empty(value: &[u8]) -> bool {
    match value {
        [0x00 | 0x80 | 0x90 | 0xa0 | 0xc0 | 0xc2] | [0xc4, 0] => true,
        [0xca | 0xcb, float @ ..] => float.iter().all(|byte| *byte == 0),
        _ => false,
    }
}

/// Whether two records differ at most in the order of entries and items, as those of an object with a hash collection do.
pub(crate) fn is_reordered(one: &[u8], other: &[u8]) -> bool {
    let hash = |record| unordered_hash(&mut split_mark(record).1, 0);
    one == other
        || (one.len() == other.len() && hash(one).is_some_and(|it| Some(it) == hash(other)))
}

/// `levels` is the number of stowed values around the bytes.
fn unordered_hash(bytes: &mut &[u8], levels: u8) -> Option<u64> {
    let (head, taken) = Head::take(bytes)?;
    let mut parts = 0_u64;
    match head {
        Head::Scalar => {
            if let Some(record) = stowed(taken).filter(|_| levels < STOWED_LEVELS_MAX) {
                return with_stack_for(record, || {
                    unordered_hash(&mut split_mark(record).1, levels + 1)
                });
            }
        }
        Head::List(len) => {
            for _ in 0..len {
                parts = parts.wrapping_add(unordered_hash(bytes, levels)?);
            }
        }
        Head::Map(len) => {
            for _ in 0..len {
                parts = parts.wrapping_add(mix(
                    unordered_hash(bytes, levels)?,
                    unordered_hash(bytes, levels)?,
                ));
            }
        }
    }
    Some(hash_bytes(parts, taken))
}

/// Continues a hash with bytes. The list of builds stores such hashes, so the results must never change.
pub(crate) fn hash_bytes(hash: u64, bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let rest = rest
        .iter()
        .fold(1, |word, byte| word << 8 | u64::from(*byte));
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    mix(words.fold(hash, mix), rest)
}

/// Hashes two numbers in order. Every bit of the result depends on all of theirs, so that sums of results do not cancel out.
pub(super) fn mix(first: u64, second: u64) -> u64 {
    /// The fraction of the golden ratio.
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    let round = |value: u64| (value ^ value >> 32).wrapping_mul(FACTOR);
    round(round(
        round(first.wrapping_add(FACTOR)).wrapping_add(second),
    ))
}

#[cfg(all(test, feature = "derive", not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn heads_and_extensions_are_those_of_the_encoder() {
        for len in [0, 1, 2, 3, 4, 8, 15, 16, 17, 255, 256, 65_535, 65_536_u32] {
            let (mut ours, mut theirs) = (Vec::new(), Vec::new());
            Head::Map(len as usize).write(&mut ours);
            rmp::encode::write_map_len(&mut theirs, len).unwrap();
            Head::List(len as usize).write(&mut ours);
            rmp::encode::write_array_len(&mut theirs, len).unwrap();
            let (start, data) = (ours.len(), vec![7; len as usize]);
            write_extension(STOWED.cast_unsigned(), &data, &mut ours);
            rmp::encode::write_ext_meta(&mut theirs, len, STOWED).unwrap();
            theirs.extend(&data);
            assert!(ours == theirs, "{len}");
            assert!(stowed(&ours[start..]) == Some(&data), "{len}");
        }
    }

    #[test]
    fn entries_may_change_their_order_but_not_their_values() {
        let record = |json| rmp_serde::to_vec(&serde_json::from_str::<rmpv::Value>(json).unwrap());
        let first = record(r#"{"a": [1, 2], "b": "xy"}"#).unwrap();
        for (json, expected) in [
            (r#"{"b": "xy", "a": [2, 1]}"#, true),
            (r#"{"b": [1, 2], "a": "xy"}"#, false),
            (r#"{"a": [1, 2], "b": "yx"}"#, false),
        ] {
            assert_eq!(
                is_reordered(&first, &record(json).unwrap()),
                expected,
                "{json}"
            );
        }
    }
}
