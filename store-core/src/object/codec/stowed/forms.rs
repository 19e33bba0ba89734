//! The forms of a stowed value: its bytes for the store, and the `T` for people, for digests and for comparisons.

use std::any::TypeId;

use proposer::DecodeError;
use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

use super::input::{self, Input};
use super::{Content, Stowed, read};
use crate::object::caught::caught;
use crate::object::codec::messagepack::extension::Extension;
use crate::object::codec::messagepack::tree_builder::{OPEN, tree};
use crate::object::codec::messagepack::{
    self, decode_as_is, encode_canonical, readable, with_stack_for,
};
use crate::object::fit::tree::Tree;
use crate::object::nesting::READABLE;
use crate::object::purpose::{self, Context, Purpose};

const ADVICE: &str = "the field is stowed; if it was plain before, raise the table's format, and convert the old objects";

impl<T: Serialize + DeserializeOwned + Send> Serialize for Stowed<T> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let bytes = match &self.content {
            Content::Encoded(bytes) => bytes,
            // The store refuses it for the same reason as in a plain field.
            Content::Default(make) => return make().serialize(out),
        };
        purpose::report_type(typeid::of::<T>());
        match purpose::current() {
            Purpose::Foreign | Purpose::Decoding if out.is_human_readable() => {
                return self.get().map_err(ser::Error::custom)?.serialize(out);
            }
            Purpose::Foreign | Purpose::Decoding | Purpose::Storing => {}
            Purpose::Hashing => {
                if let Ok((context, value)) = open::<T>(bytes) {
                    return context.run(|| value.serialize(out));
                }
            }
            purpose @ (Purpose::Comparing | Purpose::Digesting) => {
                return Extension(&canonical::<T>(bytes, purpose)).serialize(out);
            }
            Purpose::Renewing => match self.renewed() {
                Ok(renewed) => {
                    purpose::report(Ok(renewed.bytes() != &**bytes));
                    return Extension(renewed.bytes()).serialize(out);
                }
                Err(error) => purpose::report(Err(error)),
            },
            Purpose::Searching => purpose::report_found(),
            Purpose::Viewing => OPEN.set(Some(tree_of::<T>)),
        }
        Extension(bytes).serialize(out)
    }
}

impl<T: Serialize + DeserializeOwned + Send> Stowed<T> {
    /// Returns the value as this release would stow it. Only one pass renews the values within it, so the work is linear in their number.
    fn renewed(&self) -> Result<Self, DecodeError> {
        let (context, value) = (Context::within(self.bytes())?, self.get()?);
        let (renewed, mut whole) = (Self::from_stored(&value)?, Vec::new());
        let encode = || match renewed.bytes() {
            [READABLE, ..] => readable::encode(&value, &mut whole),
            _ => messagepack::encode(&value, &mut whole),
        };
        if context.run(|| purpose::renewing(encode))? {
            return Ok(Self::from_stored(&read(&whole)?)?);
        }
        Ok(renewed)
    }
}

/// Decodes a value, and returns it with the context in which to serialize it.
fn open<T: DeserializeOwned + Send>(bytes: &[u8]) -> Result<(Context, T), DecodeError> {
    Ok((Context::within(bytes)?, read(bytes)?))
}

fn tree_of<T: Serialize + DeserializeOwned + Send>(bytes: &[u8]) -> Result<Tree, DecodeError> {
    caught(|| tree(&read::<T>(bytes)?, bytes.starts_with(&[READABLE])))
}

/// Returns bytes that depend only on the decoded value. Bytes that cannot be decoded are equal only to themselves.
pub(super) fn canonical<T: Serialize + DeserializeOwned + Send>(
    bytes: &[u8],
    purpose: Purpose,
) -> Vec<u8> {
    let encoded = caught(|| {
        let (context, value) = open::<T>(bytes)?;
        Ok(context.run(|| purpose::with(purpose, || encode_canonical(&value)))?)
    });
    encoded.unwrap_or_else(|_| [&[READABLE], bytes].concat())
}

/// Recognizes the format by the type of its errors. serde's buffer for flattened fields and tagged enums keeps that type, whereas it calls
/// itself readable whatever it was filled from.
fn is_messagepack(error: TypeId) -> bool {
    error == TypeId::of::<rmp_serde::decode::Error>() || error == TypeId::of::<rmpv::ext::Error>()
}

impl<'de, T: Serialize + DeserializeOwned + Send> Deserialize<'de> for Stowed<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let is_readable = from.is_human_readable();
        let input = match (is_messagepack(typeid::of::<D::Error>()), is_readable) {
            (true, _) => input::either(from)?,
            (false, false) => input::stored(from)?,
            (false, true) => return Self::new(&T::deserialize(from)?).map_err(de::Error::custom),
        };
        Self::accept(input, is_readable).map_err(de::Error::custom)
    }
}

impl<T: Serialize + DeserializeOwned + Send> Stowed<T> {
    fn accept(input: Input, is_readable: bool) -> Result<Self, DecodeError> {
        let is_foreign = purpose::current() == Purpose::Foreign;
        let bytes = match input {
            // A value of another release must not stop this member.
            Input::Stowed(bytes) if !is_foreign => return Ok(Self::of(Content::Encoded(bytes))),
            Input::Stowed(bytes) | Input::Plain(bytes) => bytes,
        };
        let context = Context::within(&bytes)?;
        let value = with_stack_for(&bytes, || context.run(|| decode_as_is::<T>(&bytes)))?;
        if !is_foreign && !is_readable {
            return Err(ADVICE.into());
        }
        let stow = if is_foreign {
            Self::new
        } else {
            Self::from_stored
        };
        Ok(stow(&value)?)
    }
}
