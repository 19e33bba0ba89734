//! The JSON of one object: serde's form for a derived table, and base64 of the encoding for any other.

use std::borrow::Cow;
use std::io;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Serializer;
use serde_json::ser::{CompactFormatter, Formatter};
use store_core::Object;
use store_core::internal::offline;

use crate::Result;
use crate::format::GUARD;
use crate::terminal::printable_json;

pub(crate) trait Form<O> {
    /// Appends an object.
    fn write(object: &O, out: &mut Vec<u8>, numbers: &mut Numbers) -> Result;

    fn read(text: &[u8]) -> Result<O>;
}

pub(crate) struct Derived;
pub(crate) struct Encoded;

/// Writes compact JSON, and notes the numbers that tools such as jq 1.6 change.
#[derive(Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "two requests, and two findings"
)]
pub(crate) struct Numbers {
    /// Whether to write a whole float as an integer, as these tools do.
    pub(crate) retypes: bool,
    /// Whether to look for `like_rounded`.
    pub(crate) finds_rounded: bool,
    /// Whether there is an integer that a float may not hold.
    pub(crate) has_large_integer: bool,
    pub(crate) has_whole_float: bool,
    /// The first integer that these tools would print for a large float.
    pub(crate) like_rounded: Option<String>,
}

impl<O: Serialize + DeserializeOwned> Form<O> for Derived {
    fn write(object: &O, out: &mut Vec<u8>, numbers: &mut Numbers) -> Result {
        let start = out.len();
        object.serialize(&mut Serializer::with_formatter(&mut *out, numbers))?;
        if let Cow::Owned(escaped) = printable_json(str::from_utf8(&out[start..])?) {
            out.splice(start.., escaped.into_bytes());
        }
        Ok(())
    }

    fn read(text: &[u8]) -> Result<O> {
        Ok(serde_json::from_str(str::from_utf8(text)?)?)
    }
}

impl<O: Object> Form<O> for Encoded {
    fn write(object: &O, out: &mut Vec<u8>, _: &mut Numbers) -> Result {
        let mut bytes = Vec::new();
        object.encode(&mut bytes);
        write_base64(&bytes, out)
    }

    fn read(text: &[u8]) -> Result<O> {
        offline::decode(&read_base64(text)?)
    }
}

/// Appends bytes as a JSON string.
pub(crate) fn write_base64(bytes: &[u8], out: &mut Vec<u8>) -> Result {
    Ok(serde_json::to_writer(out, &BASE64_STANDARD.encode(bytes))?)
}

pub(crate) fn read_base64(text: &[u8]) -> Result<Vec<u8>> {
    Ok(BASE64_STANDARD.decode(serde_json::from_slice::<String>(text)?)?)
}

macro_rules! integers {
    ($($method:ident $type:ty),+) => {$(
        fn $method<W: io::Write + ?Sized>(&mut self, out: &mut W, value: $type) -> io::Result<()> {
            let size = u128::from(value.abs_diff(0));
            self.has_large_integer |= size >= u128::from(GUARD);
            if self.finds_rounded && size >= u128::from(GUARD - 1) && self.like_rounded.is_none() {
                let text = value.to_string();
                let is_float = text.parse().is_ok_and(|float: f64| float.to_string() == text);
                self.like_rounded = is_float.then_some(text);
            }
            CompactFormatter.$method(out, value)
        }
    )+};
}

macro_rules! floats {
    ($($method:ident $type:ty),+) => {$(
        fn $method<W: io::Write + ?Sized>(&mut self, out: &mut W, value: $type) -> io::Result<()> {
            let is_whole = value.fract() == 0.0;
            self.has_whole_float |= is_whole;
            if is_whole && self.retypes {
                return write!(out, "{value}");
            }
            CompactFormatter.$method(out, value)
        }
    )+};
}

impl Formatter for &mut Numbers {
    integers!(write_u64 u64, write_i64 i64, write_u128 u128, write_i128 i128);
    floats!(write_f32 f32, write_f64 f64);
}
