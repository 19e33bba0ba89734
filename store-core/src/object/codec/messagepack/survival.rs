//! Finds the values that the compact encoding changes, although the readable one keeps them.
//!
//! A type may change in every encoding on purpose, for example by a skipped field or by a conversion that normalizes it. That is no loss.
//! Values need not implement `PartialEq`, so they are compared by a third encoding, which shows all that JSON shows.
//! A value that is too deep for `serde_json` is not compared.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::style::{Form, Style};
use super::{count_checked, decode, deep_bytes, flattened, write_named};
use crate::object::codec::fragile::Fragile;
use crate::object::error::RuleError;
use crate::object::nesting::{READABLE, with_stack_for};
use crate::object::purpose::{self, Purpose};
use crate::object::{distance, with_buffer};

const REMEDY: &str = "one of its values, such as an address, does not survive the compact encoding; add `#[object(readable)]` before \
    the struct";

/// Checks that the compact encoding has lost nothing, for [`Encoding::check_decoded`](crate::Encoding::check_decoded).
///
/// # Errors
/// If the object changes or cannot be decoded, and the [readable](super::readable) encoding would keep more of it.
pub fn check_decoded<T: Serialize + DeserializeOwned + Send>(
    object: &T,
    decoded: Option<&T>,
) -> Result<(), RuleError> {
    // Usually no value depends on the form, and then the two encodings are the same.
    let is_kept = |decoded| {
        count_checked(object).map_or(true, |(_, found)| found.accepts_copies)
            || difference(object, decoded) == Some(0)
    };
    if decoded.is_some_and(is_kept) || !needs_readable(object) {
        return Ok(());
    }
    Err(RuleError::new(REMEDY))
}

/// Encodes a value that is sent once instead of being stored in a table, such as a command. [`decode`] reads the result.
///
/// The encoding is the compact one, unless the value needs the [readable](super::readable) one. The entries of a `HashMap` or a `HashSet`
/// are sorted, except where serde hides the collection, as within some flattened fields.
///
/// # Errors
/// Like [`check`](super::check). Also if `Some(None)` or a similar value would be read as `None`.
pub fn encode_message<T: Serialize + DeserializeOwned + Send>(
    value: &T,
) -> Result<Vec<u8>, RuleError> {
    let (bytes, fragile) = encode_in(value, Style::sorted)?;
    // The receiver reports a value that cannot be decoded.
    if fragile.empty_somes > 0
        && let Ok(copy) = with_stack_for(&bytes, || decode::<T>(&bytes))
    {
        fragile
            .check_sent(fragile_parts(&copy))
            .map_err(RuleError::new)?;
    }
    Ok(bytes)
}

/// Returns what a value has that the encoding may lose.
fn fragile_parts(value: &impl Serialize) -> Fragile {
    count_checked(value).map_or_default(|(_, found)| found.fragile)
}

/// Like [`encode_message`], but also sorts flattened fields, and leaves the check of the fragile parts to the caller.
pub(in crate::object) fn encode_sorted<T: Serialize + DeserializeOwned + Send>(
    value: &T,
) -> Result<(Vec<u8>, Fragile), RuleError> {
    encode_in(value, Style::wholly_sorted)
}

/// Encodes a value with the entries of every map sorted. The result is only for comparing or digesting values, as the purpose says.
pub(in crate::object) fn encode_canonical(value: &impl Serialize) -> Result<Vec<u8>, RuleError> {
    let mut bytes = Vec::new();
    let style = match purpose::current() {
        Purpose::Digesting => Style::digested(),
        _ => Style::canonical(),
    };
    write(value, &style, &mut bytes)?;
    Ok(flattened::sorted(&bytes))
}

fn encode_in<T: Serialize + DeserializeOwned + Send>(
    value: &T,
    style_of: fn(Form) -> Style,
) -> Result<(Vec<u8>, Fragile), RuleError> {
    let (mut style, mut bytes) = (style_of(Form::Compact), Vec::new());
    if write(value, &style, &mut bytes).is_err() {
        // It is too deep to be sorted or compared, or cannot be encoded at all.
        return Ok((deep_bytes(value)?, fragile_parts(value)));
    }
    if style.depends_on_form() && needs_readable(value) {
        (style, bytes) = (style_of(Form::Readable), vec![READABLE]);
        write(value, &style, &mut bytes)?;
    }
    if style.has_marked() {
        bytes = flattened::sorted(&bytes);
    }
    Ok((bytes, style.fragile()))
}

/// Whether the readable encoding keeps more of a value than the compact one.
#[inline(never)]
fn needs_readable<T: Serialize + DeserializeOwned + Send>(value: &T) -> bool {
    let change = |bytes: &[u8]| {
        let decoded = with_stack_for(bytes, || decode::<T>(bytes)).ok()?;
        difference(value, &decoded)
    };
    let mut bytes = Vec::new();
    if write(value, &Style::new(Form::Compact), &mut bytes).is_err() {
        return false;
    }
    let compact = change(&bytes);
    if compact == Some(0) {
        return false;
    }
    bytes = vec![READABLE];
    write(value, &Style::new(Form::Readable), &mut bytes).is_ok()
        && change(&bytes).is_some_and(|readable| compact.is_none_or(|compact| readable < compact))
}

/// Returns the number of bytes in which two values differ. `None` if one cannot be encoded.
fn difference<T: Serialize>(one: &T, other: &T) -> Option<usize> {
    let style = Style::new(Form::Compared);
    with_buffer(|first| {
        with_buffer(|second| {
            write(one, &style, first).ok()?;
            write(other, &style, second).ok()?;
            Some(distance(first, second))
        })
    })
}

fn write(value: &impl Serialize, style: &Style, out: &mut Vec<u8>) -> Result<(), RuleError> {
    write_named(out, &style.of(value)).map_err(RuleError::new)
}
