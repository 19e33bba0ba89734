//! Takes the bytes of a stowed value from a deserializer. It does not know the value's type, so a program compiles it once for all types.

use std::fmt;
use std::sync::Arc;

use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use rmpv::Value;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::object::fit::bytes::STOWED;
use crate::object::nesting::READABLE;

const EXPECTED: &str = "a stowed value";

/// An encoded value, and the form in which it has arrived.
pub(super) enum Input {
    /// As an [`Extension`](crate::object::codec::messagepack::extension::Extension).
    Stowed(Arc<[u8]>),
    /// Like a plain field.
    Plain(Arc<[u8]>),
}

/// Reads the stored form, from any binary format.
pub(super) fn stored<'de, D: Deserializer<'de>>(from: D) -> Result<Input, D::Error> {
    from.deserialize_newtype_struct(MSGPACK_EXT_STRUCT_NAME, StoredForm)
}

/// Reads either form from `MessagePack`.
pub(super) fn either<'de, D: Deserializer<'de>>(from: D) -> Result<Input, D::Error> {
    let is_readable = from.is_human_readable();
    from.deserialize_any(EitherForm { is_readable })
}

struct StoredForm;

impl<'de> Visitor<'de> for StoredForm {
    type Value = Input;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(EXPECTED)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Input, D::Error> {
        from.deserialize_tuple(2, self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Input, A::Error> {
        let is_ours = parts.next_element()? == Some(STOWED);
        match parts.next_element()? {
            Some(Bytes(bytes)) if is_ours => Ok(Input::Stowed(bytes)),
            _ => Err(de::Error::invalid_type(de::Unexpected::Seq, &self)),
        }
    }
}

struct Bytes(Arc<[u8]>);

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Copying;

        impl Visitor<'_> for Copying {
            type Value = Bytes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(EXPECTED)
            }

            fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Bytes, E> {
                Ok(Bytes(bytes.into()))
            }
        }

        from.deserialize_bytes(Copying)
    }
}

/// An extension arrives as a newtype. Any other value is encoded again, so that it is then decoded exactly like a plain field.
struct EitherForm {
    is_readable: bool,
}

impl EitherForm {
    fn plain(self, value: &Value) -> Input {
        let mut bytes = Vec::from_iter(self.is_readable.then_some(READABLE));
        rmpv::encode::write_value(&mut bytes, value).expect("a vector takes all bytes");
        Input::Plain(bytes.into())
    }
}

macro_rules! scalars {
    ($($method:ident $type:ty),+) => {$(
        fn $method<E>(self, value: $type) -> Result<Input, E> {
            Ok(self.plain(&value.into()))
        }
    )+};
}

impl<'de> Visitor<'de> for EitherForm {
    type Value = Input;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(EXPECTED)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Input, D::Error> {
        StoredForm.visit_newtype_struct(from)
    }

    scalars!(visit_bool bool, visit_i64 i64, visit_u64 u64, visit_f32 f32, visit_f64 f64);
    scalars!(visit_str & str, visit_bytes & [u8]);

    fn visit_unit<E>(self) -> Result<Input, E> {
        Ok(self.plain(&Value::Nil))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Input, A::Error> {
        Ok(self.plain(&Value::deserialize(SeqAccessDeserializer::new(items))?))
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<Input, A::Error> {
        Ok(self.plain(&Value::deserialize(MapAccessDeserializer::new(entries))?))
    }
}
