//! The JSON of one object: serde's form for a derived table, and base64 of the encoding for any other.

use std::collections::BTreeSet;
use std::io;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::ser::{CompactFormatter, Formatter};
use serde_json::{Serializer, Value};
use store_core::Object;

use crate::Result;
use crate::format::GUARD;

pub(crate) trait Form<O> {
    /// Appends an object. Returns whether it has an integer that a float may not hold.
    fn write(object: &O, out: &mut Vec<u8>) -> Result<bool>;

    fn read(text: &str) -> Result<O>;
}

pub(crate) struct Derived;
pub(crate) struct Encoded;

impl<O: Serialize + DeserializeOwned> Form<O> for Derived {
    fn write(object: &O, out: &mut Vec<u8>) -> Result<bool> {
        let mut has_large = false;
        object.serialize(&mut Serializer::with_formatter(
            out,
            LargeIntegers(&mut has_large),
        ))?;
        Ok(has_large)
    }

    fn read(text: &str) -> Result<O> {
        Ok(serde_json::from_str(text)?)
    }
}

impl<O: Object> Form<O> for Encoded {
    fn write(object: &O, out: &mut Vec<u8>) -> Result<bool> {
        let mut bytes = Vec::new();
        object.encode(&mut bytes);
        Derived::write(&BASE64_STANDARD.encode(bytes), out)
    }

    fn read(text: &str) -> Result<O> {
        O::decode(&BASE64_STANDARD.decode(serde_json::from_str::<String>(text)?)?)
    }
}

/// Writes compact JSON, and notes large integers.
struct LargeIntegers<'a>(&'a mut bool);

macro_rules! integers {
    ($($method:ident $type:ty),+) => {$(
        fn $method<W: io::Write + ?Sized>(&mut self, out: &mut W, value: $type) -> io::Result<()> {
            *self.0 |= u128::from(value.abs_diff(0)) >= u128::from(GUARD);
            CompactFormatter.$method(out, value)
        }
    )+};
}

impl Formatter for LargeIntegers<'_> {
    integers!(write_u64 u64, write_i64 i64, write_u128 u128, write_i128 i128);
}

/// Fails if `given` has a field that its object lacks when it is written again. serde ignores unknown fields, and no hook sees those of a
/// flattened struct or a tagged enum.
pub(crate) fn check_fields(given: &[u8], kept: &[u8]) -> Result {
    let is_content = |byte: &&u8| !byte.is_ascii_whitespace();
    if given == kept
        || given
            .iter()
            .filter(is_content)
            .eq(kept.iter().filter(is_content))
    {
        return Ok(());
    }
    let [given, kept] = [given, kept].map(|text| {
        serde_json::from_slice(text).map(|value| {
            let mut paths = BTreeSet::new();
            add_paths(&value, "", &mut paths);
            paths
        })
    });
    match given?.difference(&kept?).next() {
        Some(path) => Err(format!(
            "the table does not store the field `{}`; correct its name, or remove it",
            &path[1..]
        )
        .into()),
        None => Ok(()),
    }
}

/// The items of a list share its path, because a set changes their order.
fn add_paths(value: &Value, path: &str, paths: &mut BTreeSet<String>) {
    for item in value.as_array().into_iter().flatten() {
        add_paths(item, path, paths);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        add_paths(field, &path, paths);
        paths.insert(path);
    }
}
