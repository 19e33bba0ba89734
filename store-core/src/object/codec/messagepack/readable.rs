//! Implements [the readable encoding](crate::messagepack::readable).

use serde::Serialize;

use super::style::{Form, Style};
use crate::object::codec::findings::Findings;
use crate::object::error::RuleError;
use crate::object::nesting::READABLE;

/// The byte before a value in the readable encoding. `MessagePack` never uses it, so a decoder that does not know it fails.
pub const MARK: u8 = READABLE;

/// Like [`check`](super::check), for the readable encoding.
///
/// # Errors
/// Like [`check`](super::check).
pub fn check(object: &impl Serialize) -> Result<(), RuleError> {
    count_checked(object).map(drop)
}

/// Like [`count_checked`](super::count_checked), for the readable encoding.
///
/// # Errors
/// Like [`check`](super::check).
pub fn count_checked(object: &impl Serialize) -> Result<(usize, Findings), RuleError> {
    let shallow = Style::shallow(Form::Readable);
    let len = super::count(&shallow.of(object)).or_else(|_| {
        super::deep_bytes(&Style::new(Form::Readable).of(object)).map(|bytes| bytes.len())
    })?;
    Ok((1 + len, findings(&shallow)))
}

/// Like [`encode_checked`](super::encode_checked), for the readable encoding.
///
/// # Errors
/// Like [`check`].
pub fn encode_checked(object: &impl Serialize, out: &mut Vec<u8>) -> Result<Findings, RuleError> {
    let (shallow, deep) = (Style::shallow(Form::Readable), Style::new(Form::Readable));
    out.push(MARK);
    super::write_checked(&shallow.of(object), &deep.of(object), out)?;
    Ok(findings(&shallow))
}

fn findings(style: &Style) -> Findings {
    Findings {
        accepts_copies: false,
        fragile: style.fragile(),
    }
}

/// Like [`encode`](super::encode), for the readable encoding.
///
/// # Panics
/// If the object cannot be encoded. [`check`] finds out.
pub fn encode(object: &impl Serialize, out: &mut Vec<u8>) {
    out.push(MARK);
    super::encode(&Style::new(Form::Readable).of(object), out);
}

/// Like [`encoded_len`](super::encoded_len), for the readable encoding.
///
/// # Panics
/// Like [`encode`].
pub fn encoded_len(object: &impl Serialize) -> usize {
    1 + super::encoded_len(&Style::new(Form::Readable).of(object))
}
