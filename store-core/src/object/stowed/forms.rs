//! The two forms of a stowed value: its bytes for the store, and the `T` for people.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use serde::de::value::{
    EnumAccessDeserializer, MapAccessDeserializer, SeqAccessDeserializer, UnitDeserializer,
};
use serde::de::{
    self, DeserializeOwned, EnumAccess, IntoDeserializer as _, MapAccess, SeqAccess, Visitor,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

use super::Stowed;
use crate::object::messagepack::extension::{Extension, TYPE};
use crate::object::messagepack::purpose::{self, Purpose};

const EXPECTED: &str = "a stowed value";
const ADVICE: &str = "the field is stowed; if it was plain before, raise the table's format, and convert the old objects";

impl<T: Serialize + DeserializeOwned + Send> Serialize for Stowed<T> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match purpose::current() {
            Purpose::Foreign if out.is_human_readable() => {
                self.get().map_err(ser::Error::custom)?.serialize(out)
            }
            Purpose::Foreign | Purpose::Storing => Extension(&self.bytes).serialize(out),
            Purpose::Searching => {
                purpose::report_found();
                Extension(&self.bytes).serialize(out)
            }
            Purpose::Renewing => {
                let (renewed, has_changed) = match self.get().and_then(|value| Self::new(&value)) {
                    Ok(renewed) => (renewed.clone(), Ok(renewed != *self)),
                    Err(error) => (self.clone(), Err(error.into())),
                };
                purpose::report(has_changed);
                Extension(&renewed.bytes).serialize(out)
            }
        }
    }
}

impl<'de, T: Serialize + DeserializeOwned + Send> Deserialize<'de> for Stowed<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        // serde's buffer for flattened fields and tagged enums calls itself readable, whatever it was filled from.
        if from.is_human_readable() {
            return from.deserialize_any(EitherForm(PhantomData));
        }
        from.deserialize_newtype_struct(MSGPACK_EXT_STRUCT_NAME, StoredForm)
            .map(Self::of)
            .map_err(|error| de::Error::custom(format_args!("{error}: {ADVICE}")))
    }
}

/// Reads an [`Extension`].
struct StoredForm;

impl<'de> Visitor<'de> for StoredForm {
    type Value = Arc<[u8]>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(EXPECTED)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Arc<[u8]>, D::Error> {
        from.deserialize_tuple(2, self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Arc<[u8]>, A::Error> {
        let is_ours = parts.next_element()? == Some(TYPE);
        match parts.next_element()? {
            Some(Bytes(bytes)) if is_ours => Ok(bytes),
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

/// Reads an [`Extension`], which arrives as a newtype. Any other value is the `T`.
struct EitherForm<T>(PhantomData<T>);

fn stow<'de, T, D>(from: D, is_null: bool) -> Result<Stowed<T>, D::Error>
where
    T: Serialize + DeserializeOwned + Send,
    D: Deserializer<'de>,
{
    let value = T::deserialize(Begun { from, is_null })?;
    Stowed::new(&value).map_err(de::Error::custom)
}

macro_rules! scalars {
    ($($method:ident $type:ty),+) => {$(
        fn $method<E: de::Error>(self, value: $type) -> Result<Stowed<T>, E> {
            stow(value.into_deserializer(), false)
        }
    )+};
}

impl<'de, T: Serialize + DeserializeOwned + Send> Visitor<'de> for EitherForm<T> {
    type Value = Stowed<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value to stow")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Stowed<T>, D::Error> {
        StoredForm.visit_newtype_struct(from).map(Stowed::of)
    }

    scalars!(visit_bool bool, visit_i64 i64, visit_u64 u64, visit_i128 i128, visit_u128 u128);
    scalars!(visit_f64 f64, visit_str &str, visit_bytes &[u8]);

    fn visit_unit<E: de::Error>(self) -> Result<Stowed<T>, E> {
        stow(UnitDeserializer::new(), true)
    }

    fn visit_none<E: de::Error>(self) -> Result<Stowed<T>, E> {
        self.visit_unit()
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Stowed<T>, A::Error> {
        stow(SeqAccessDeserializer::new(items), false)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<Stowed<T>, A::Error> {
        stow(MapAccessDeserializer::new(entries), false)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, variant: A) -> Result<Stowed<T>, A::Error> {
        stow(EnumAccessDeserializer::new(variant), false)
    }
}

/// A value that has begun. As in JSON, it may also be the content of an option or a newtype.
struct Begun<D> {
    from: D,
    is_null: bool,
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Begun<D> {
    type Error = D::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.from.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        if self.is_null {
            return visitor.visit_none();
        }
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.from.deserialize_enum(name, variants, visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple tuple_struct map
        struct identifier ignored_any
    }
}
