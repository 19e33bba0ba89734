//! Implements [the encoding of derived objects](crate::messagepack).

pub(crate) mod extension;
mod flattened;
pub(super) mod hash_order;
pub mod readable;
mod style;
mod survival;
pub(super) mod tree_builder;
mod unknown;

use std::io;

use proposer::DecodeError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::style::{Form, Style};
pub use self::survival::{check_decoded, encode_message};
pub(in crate::object) use self::survival::{encode_canonical, encode_sorted};
pub use self::unknown::unknown_field;
pub use crate::object::codec::content_hash::content_hash;
use crate::object::codec::findings::Findings;
pub use crate::object::codec::messagepack::tree_builder::tree;
pub use crate::object::codec::plain::{NotPlain, Plain, Probe};
use crate::object::error::RuleError;
pub use crate::object::nesting::with_stack_for;
use crate::object::nesting::{DEPTH_ALLOWED, DEPTH_MAX, Nesting, READABLE};
use crate::object::purpose::storing;
pub use crate::object::purpose::{comparing, decoding};

const CHECKED: &str = "the store has checked that the object can be encoded";

/// Checks that an object can be encoded, for [`Encoding::check_encoding`](crate::Encoding::check_encoding).
///
/// # Errors
/// If serde cannot serialize a field. An example is a path that is not UTF-8. Also if it has more than 1 023 levels of structs, lists,
/// maps and enums.
pub fn check(object: &impl Serialize) -> Result<(), RuleError> {
    count_checked(object).map(drop)
}

/// For the derive: does the work of [`check`] and [`encoded_len`] in one pass.
///
/// # Errors
/// Like [`check`].
pub fn count_checked(object: &impl Serialize) -> Result<(usize, Findings), RuleError> {
    let style = Style::shallow(Form::Compact);
    Ok(match count(&style.of(object)) {
        Ok(len) => (len, findings(&style, false)),
        Err(_) => (deep_bytes(object)?.len(), findings(&style, true)),
    })
}

/// For the derive: does the work of [`check`] and [`encode`] in one pass.
///
/// # Errors
/// Like [`check`].
pub fn encode_checked(object: &impl Serialize, out: &mut Vec<u8>) -> Result<Findings, RuleError> {
    let style = Style::shallow(Form::Compact);
    let is_deep = write_checked(&style.of(object), object, out)?;
    Ok(findings(&style, is_deep))
}

#[inline]
fn findings(style: &Style, is_deep: bool) -> Findings {
    Findings {
        // A deep object is not compared with its copy.
        accepts_copies: is_deep || !style.depends_on_form(),
        fragile: style.fragile(),
    }
}

/// Writes a value with the names of its fields. Every encoder of the store goes through here.
#[inline]
fn write_named(
    out: &mut impl io::Write,
    value: &impl Serialize,
) -> Result<(), rmp_serde::encode::Error> {
    storing(|| rmp_serde::encode::write_named(out, value))
}

/// Returns the size of an encoded value.
fn count(value: &impl Serialize) -> Result<usize, rmp_serde::encode::Error> {
    let mut counter = Counter(0);
    write_named(&mut counter, value).map(|()| counter.0)
}

/// Appends a value in a shallow [`Style`]. If that refuses it, appends the same value as `deep`, and returns true.
fn write_checked(
    shallow: &impl Serialize,
    deep: &impl Serialize,
    out: &mut Vec<u8>,
) -> Result<bool, RuleError> {
    let start = out.len();
    if write_named(out, shallow).is_ok() {
        return Ok(false);
    }
    out.truncate(start);
    out.append(&mut deep_bytes(deep)?);
    Ok(true)
}

/// Returns an encoded value. It reads the bytes to find their depth, which is several times slower than a style.
#[cold]
fn deep_bytes(value: &impl Serialize) -> Result<Vec<u8>, RuleError> {
    let mut out = DepthLimit::default();
    let written = write_named(&mut out, value);
    if out.is_exceeded {
        let what = format!("it is nested more than {DEPTH_MAX} levels deep");
        return Err(RuleError::new(what));
    }
    written.map(|()| out.bytes).map_err(RuleError::new)
}

/// Appends an encoded object, for [`Encoding::encode`](crate::Encoding::encode).
///
/// # Panics
/// If the object cannot be encoded. [`check`] finds out.
pub fn encode(object: &impl Serialize, out: &mut Vec<u8>) {
    write_named(out, object).expect(CHECKED);
}

/// Returns the size of an encoded object without storing it, for [`Encoding::encoded_len`](crate::Encoding::encoded_len).
///
/// # Panics
/// Like [`encode`].
pub fn encoded_len(object: &impl Serialize) -> usize {
    count(object).expect(CHECKED)
}

/// Decodes a value in the compact or the [`readable`] encoding.
///
/// It does not check the [`Stowed`](crate::Stowed) values in it. For the input of a client, use `rmp_serde`, with which they are checked.
///
/// # Errors
/// If the bytes are not an encoded object, or a field is missing that has no default.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    decoding(|| decode_as_is(bytes))
}

/// Like [`decode`], but leaves the [purpose](crate::object::purpose) as it is.
pub(in crate::object) fn decode_as_is<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    let readable = bytes.strip_prefix(&[READABLE]);
    let mut decoder = rmp_serde::Deserializer::from_read_ref(readable.unwrap_or(bytes));
    decoder.set_max_depth(DEPTH_ALLOWED.get() + 1);
    Ok(match readable {
        Some(_) => T::deserialize(&mut decoder.with_human_readable())?,
        None => T::deserialize(&mut decoder)?,
    })
}

/// For the derive: like [`decode`], for [`Encoding::decode`](crate::Encoding::decode). `check` is the table's `check_decoded`.
///
/// # Errors
/// Also if the object is in the readable encoding, and the table's own encoding would lose a part of it.
pub fn decode_object<O: DeserializeOwned>(
    bytes: &[u8],
    check: fn(&O, Option<&O>) -> Result<(), RuleError>,
) -> Result<O, DecodeError> {
    let object = decode(bytes)?;
    if bytes.starts_with(&[READABLE]) {
        check(&object, None)?;
    }
    Ok(object)
}

/// Counts bytes and discards them.
struct Counter(usize);

impl io::Write for Counter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0 += bytes.len();
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Fails as soon as the value that is written is too deep, so that the encoder stops before it overflows the stack.
#[derive(Default)]
struct DepthLimit {
    bytes: Vec<u8>,
    nesting: Nesting,
    is_exceeded: bool,
}

impl io::Write for DepthLimit {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.bytes.extend_from_slice(bytes);
        // Each level takes at least one byte.
        if self.bytes.len() > DEPTH_MAX && self.nesting.depth(&self.bytes) > DEPTH_MAX {
            self.is_exceeded = true;
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
