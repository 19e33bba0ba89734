//! Sorts the entries of encoded structs that have flattened fields.
//!
//! serde presents such a struct as a map of unknown length, and hides the collections in it. So a [`Style`](super::style::Style) cannot sort
//! it. The style begins it with a marking entry instead, which is removed here.

use super::extension::Extension;
use crate::object::fit::bytes::STOWED;
use crate::object::nesting::{READABLE, head};

/// The key of the marking entry. A stowed value is never empty.
pub(super) const MARK: Extension<'static> = Extension(&[]);
/// That key and nil.
const MARKING_ENTRY: [u8; 4] = [0xc7, 0, STOWED.cast_unsigned(), 0xc0];

const WHOLE: &str = "the encoder has written a whole value";

/// Returns an encoded value in which each marked map is sorted.
pub(super) fn sorted(bytes: &[u8]) -> Vec<u8> {
    let mut rest = bytes.strip_prefix(&[READABLE]).unwrap_or(bytes);
    let mut out = bytes[..bytes.len() - rest.len()].to_vec();
    move_value(&mut rest, &mut out);
    out
}

/// The recursion is shallow, because only a value that a shallow style accepts is sorted.
fn move_value(from: &mut &[u8], out: &mut Vec<u8>) {
    let (size, values) = head(from).expect(WHOLE);
    let (own, values) = (from.split_off(..size).expect(WHOLE), values.unwrap_or(0));
    let is_map = matches!(own[0], 0x80..=0x8f | 0xde | 0xdf) && values > 0;
    let Some(rest) = from.strip_prefix(&MARKING_ENTRY).filter(|_| is_map) else {
        out.extend(own);
        return (0..values).for_each(|_| move_value(from, out));
    };
    *from = rest;
    let mut entries = vec![Vec::new(); values / 2 - 1];
    for entry in &mut entries {
        move_value(from, entry);
        move_value(from, entry);
    }
    entries.sort_unstable();
    let len = u32::try_from(entries.len()).expect(WHOLE);
    rmp::encode::write_map_len(out, len).expect("a vector takes all bytes");
    out.extend(entries.concat());
}
