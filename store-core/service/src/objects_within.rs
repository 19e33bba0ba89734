//! Finds the objects within a value while serde decodes it, so that they can be converted first.
//!
//! serde reads untagged and internally tagged enums and flattened fields from a buffer of its own. Objects within those are not found.
//! Neither are objects with `#[serde(from)]` or `try_from`, which serde decodes as another type.

use std::any::TypeId;

use rmp_serde::decode::Error;
use rmpv::Value;
use serde::Deserializer;
use serde::de::value::{MapAccessDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Error as _, IntoDeserializer, Visitor};
use store_core::__private::messagepack::decoding;
use store_core::plumbing::KindDef;
use store_core::{DecodeError, Schema};

use crate::failure::{caught, text};
use crate::message::{split_mark, write};

/// Gets the table and the bytes of each object that is decoded. Returns the bytes to decode instead.
type Convert<'a> = &'a dyn Fn(&KindDef, Vec<u8>) -> Result<Vec<u8>, DecodeError>;

/// Returns the converted bytes of a value, if the wanted type is that of a table.
type ConvertObject<'a> = &'a dyn Fn(TypeId, &Value) -> Option<Result<Vec<u8>, DecodeError>>;

/// Decodes a value, and passes each object in it through `convert`.
pub(crate) fn converting<S: Schema, T: DeserializeOwned>(
    bytes: &[u8],
    convert: Convert<'_>,
) -> Result<T, String> {
    let (mark, mut bytes) = split_mark(bytes);
    caught(|| {
        let depth = 4 * rmpv::decode::MAX_DEPTH;
        let value = rmpv::decode::read_value_with_max_depth(&mut bytes, depth);
        let value = &value.map_err(|error| text(&error))?;
        let object = &|wanted, value: &Value| {
            let mut kinds = S::def().kinds().iter();
            let kind = kinds.find(|kind| kind.derived_type() == Some(wanted))?;
            Some(convert(kind, [mark, &write(value)].concat()))
        };
        let whole = Part {
            value,
            mark,
            object,
        };
        decoding(|| T::deserialize(whole)).map_err(|error| text(&error))
    })
}

/// A part of an encoded value. It opens lists, maps and variants itself to find the objects, and leaves all else to `rmp_serde`.
struct Part<'a> {
    value: &'a Value,
    /// The mark of the readable encoding, or nothing.
    mark: &'a [u8],
    object: ConvertObject<'a>,
}

impl<'a> Part<'a> {
    const fn child(&self, value: &'a Value) -> Self {
        Self { value, ..*self }
    }

    fn entries<'de>(
        &self,
        entries: &'a [(Value, Value)],
    ) -> MapDeserializer<'de, impl Iterator<Item = (Self, Self)>, Error> {
        MapDeserializer::new(
            entries
                .iter()
                .map(|(key, value)| (self.child(key), self.child(value))),
        )
    }
}

impl IntoDeserializer<'_, Error> for Part<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Implements the methods for values that contain no objects.
macro_rules! leaves {
    ($($method:ident($($argument:ident: $type:ty),*))+) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value, Error> {
            rmp_serde::Deserializer::new(&write(self.value)[..]).$method($($argument,)* visitor)
        }
    )+};
}

impl<'de> Deserializer<'de> for Part<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        // `TypeId::of` takes only types that are `'static`, which serde does not promise.
        let object = (self.object)(typeid::of::<V::Value>(), self.value);
        let bytes = match (object, self.value) {
            (Some(converted), _) => converted.map_err(Error::custom)?,
            (None, Value::Array(items)) => {
                let items = items.iter().map(|item| self.child(item));
                return SeqDeserializer::new(items).deserialize_any(visitor);
            }
            (None, Value::Map(entries)) => return self.entries(entries).deserialize_any(visitor),
            (None, leaf) => write(leaf),
        };
        match split_mark(&bytes) {
            ([], compact) => rmp_serde::Deserializer::new(compact).deserialize_any(visitor),
            (_, readable) => rmp_serde::Deserializer::new(readable)
                .with_human_readable()
                .deserialize_any(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.value {
            Value::Nil => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.value {
            Value::Ext(..) => rmp_serde::Deserializer::new(&write(self.value)[..])
                .deserialize_newtype_struct(name, visitor),
            _ => visitor.visit_newtype_struct(self),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.value {
            Value::Map(variant) => {
                visitor.visit_enum(MapAccessDeserializer::new(self.entries(variant)))
            }
            unit => rmp_serde::Deserializer::new(&write(unit)[..])
                .deserialize_enum(name, variants, visitor),
        }
    }

    leaves! { deserialize_i128() deserialize_u128() deserialize_unit_struct(name: &'static str) }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit seq tuple tuple_struct map struct identifier
        ignored_any
    }

    fn is_human_readable(&self) -> bool {
        !self.mark.is_empty()
    }
}
