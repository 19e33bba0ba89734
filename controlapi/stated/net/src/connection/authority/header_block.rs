//! Rewrites header blocks (HPACK, RFC 7541) without `:authority`, and without references to the dynamic table.
//!
//! Strings are copied as they are, plain or Huffman-coded, so only their lengths matter here. `h2` decodes them.

use std::collections::VecDeque;

use super::BLOCK_BYTES_MAX;
use super::huffman;

/// `:authority` as text, and Huffman-coded, both with their length.
const NAMES: [&[u8]; 2] = [
    b"\x0a:authority",
    &[0x88, 0xb8, 0x3b, 0x53, 0x39, 0xec, 0x32, 0x7d, 0x7f],
];
/// Index of `:authority` in the static table.
const AUTHORITY: usize = 1;
/// Lengths of the names in the static table (appendix A).
const STATIC_NAMES: [u8; 61] = [
    10, 7, 7, 5, 5, 7, 7, 7, 7, 7, 7, 7, 7, 7, 14, 15, 15, 13, 6, 27, 3, 5, 13, 13, 19, 16, 16, 14,
    16, 13, 12, 6, 4, 4, 6, 7, 4, 4, 8, 17, 13, 8, 19, 13, 4, 8, 12, 18, 19, 5, 7, 7, 11, 6, 10,
    25, 17, 10, 4, 3, 16,
];
/// Maximum size of the dynamic table, unless the server announces another one (RFC 9113, section 6.5.2).
const TABLE_BYTES_MAX: usize = 4_096;
/// Size of an entry besides its name and value (section 4.1).
const ENTRY_BYTES: usize = 32;

/// The header blocks of one connection. Contains the client's dynamic table.
#[derive(Debug)]
pub(super) struct HeaderBlocks {
    /// The newest entry comes first.
    table: VecDeque<Field>,
    table_bytes: usize,
    table_bytes_max: usize,
}

/// A field of the dynamic table.
#[derive(Debug)]
struct Field {
    /// The field as a literal without indexing.
    literal: Vec<u8>,
    name: Name,
    /// As HPACK counts it.
    bytes: usize,
}

/// The name at the beginning of a literal.
#[derive(Clone, Copy, Debug)]
struct Name {
    /// Its end in the literal.
    end: usize,
    /// Its decoded length.
    bytes: usize,
    is_authority: bool,
}

impl HeaderBlocks {
    pub(super) const fn new() -> Self {
        Self {
            table: VecDeque::new(),
            table_bytes: 0,
            table_bytes_max: TABLE_BYTES_MAX,
        }
    }

    /// Returns a block with the same fields, except `:authority`. Returns `None` if the given block is malformed or too long.
    pub(super) fn rewrite(&mut self, mut block: &[u8]) -> Option<Vec<u8>> {
        let mut out = Vec::with_capacity(2 * block.len());
        while let Some(first) = block.first() {
            match first {
                0x80.. => {
                    let index = integer(&mut block, 7)?;
                    match index.checked_sub(STATIC_NAMES.len() + 1) {
                        None if index == AUTHORITY => {}
                        None => push_integer(&mut out, 0x80, 7, index),
                        Some(at) => {
                            let field = self.table.get(at)?;
                            if !field.name.is_authority {
                                out.extend_from_slice(&field.literal);
                            }
                        }
                    }
                }
                0x40.. => self.literal(&mut block, 6, &mut out)?,
                0x20.. => {
                    let bytes = integer(&mut block, 5)?;
                    if bytes > TABLE_BYTES_MAX {
                        return None;
                    }
                    self.table_bytes_max = bytes;
                    self.make_room(0);
                }
                _ => self.literal(&mut block, 4, &mut out)?,
            }
            if out.len() > BLOCK_BYTES_MAX {
                return None;
            }
        }
        Some(out)
    }

    /// Rewrites a literal field. Its first byte contains the name's index in this many bits; 6 bits mean that the field
    /// becomes an entry of the table.
    fn literal(&mut self, block: &mut &[u8], index_bits: u32, out: &mut Vec<u8>) -> Option<()> {
        let start = out.len();
        let index = integer(block, index_bits)?;
        let name = match index.checked_sub(STATIC_NAMES.len() + 1) {
            None if index == 0 => {
                let text = string(block)?;
                out.push(0);
                out.extend_from_slice(text);
                Name {
                    end: out.len() - start,
                    bytes: decoded_len(text),
                    is_authority: NAMES.contains(&text),
                }
            }
            None => {
                push_integer(out, 0, 4, index);
                Name {
                    end: out.len() - start,
                    bytes: STATIC_NAMES[index - 1].into(),
                    is_authority: index == AUTHORITY,
                }
            }
            Some(at) => {
                let Field { literal, name, .. } = self.table.get(at)?;
                out.extend_from_slice(&literal[..name.end]);
                *name
            }
        };
        let value = string(block)?;
        out.extend_from_slice(value);
        if index_bits == 6 {
            self.insert(Field {
                literal: out[start..].to_vec(),
                name,
                bytes: name.bytes + decoded_len(value) + ENTRY_BYTES,
            });
        }
        if name.is_authority {
            out.truncate(start);
        }
        Some(())
    }

    /// Adds an entry to the table. An entry that is larger than the table only empties it.
    fn insert(&mut self, field: Field) {
        self.make_room(field.bytes);
        if field.bytes <= self.table_bytes_max {
            self.table_bytes += field.bytes;
            self.table.push_front(field);
        }
    }

    /// Removes the oldest entries until this many bytes are free, or none is left.
    fn make_room(&mut self, bytes: usize) {
        while self.table_bytes + bytes > self.table_bytes_max {
            let Some(oldest) = self.table.pop_back() else {
                return;
            };
            self.table_bytes -= oldest.bytes;
        }
    }
}

/// Reads an integer that begins in the lowest bits of the first byte (section 5.1).
fn integer(input: &mut &[u8], bits: u32) -> Option<usize> {
    let max = (1 << bits) - 1;
    let (first, rest) = input.split_first()?;
    *input = rest;
    let mut value = usize::from(*first) & max;
    if value < max {
        return Some(value);
    }
    for shift in [0, 7, 14] {
        let (next, rest) = input.split_first()?;
        *input = rest;
        value += usize::from(next & 0x7f) << shift;
        if next & 0x80 == 0 {
            return Some(value);
        }
    }
    // More than any length or index that is valid here.
    None
}

/// Appends an integer, with `flags` in the upper bits of the first byte.
fn push_integer(out: &mut Vec<u8>, flags: u8, bits: u32, value: usize) {
    let max = (1 << bits) - 1;
    let byte = |value: usize| u8::try_from(value).expect("a byte because indexes are small");
    if value < max {
        out.push(flags | byte(value));
    } else {
        // Static indexes are below 128.
        out.extend([flags | byte(max), byte(value - max)]);
    }
}

/// Reads a string (section 5.2), and returns it with its length.
fn string<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let whole = *input;
    let bytes = integer(input, 7)?;
    *input = input.get(bytes..)?;
    Some(&whole[..whole.len() - input.len()])
}

/// Returns the decoded length of a string that begins with its encoded length.
fn decoded_len(text: &[u8]) -> usize {
    let mut characters = text;
    let bytes = integer(&mut characters, 7).unwrap_or(0);
    if text[0] & 0x80 == 0 {
        bytes
    } else {
        huffman::decoded_len(characters)
    }
}
