//! Finds the numbers that JSON cannot represent. `serde_json` writes them as `null`, which an `Option` would read as `None`.

use serde::de::value::Error;
use serde::ser::{self, Error as _, Serialize, Serializer};

type Result<T> = std::result::Result<T, Error>;

/// For `store-client` and `store-inspect`: checks that the JSON of a value loses no number.
///
/// # Errors
/// If the value has an infinite number or a NaN, or cannot be serialized.
#[doc(hidden)]
pub fn check_finite<E: ser::Error>(
    value: &(impl Serialize + ?Sized),
) -> std::result::Result<(), E> {
    value.serialize(Check).map_err(E::custom)
}

struct Check;

macro_rules! leaves {
    ($($method:ident($($argument:ty),*);)*) => {$(
        fn $method(self, $(_: $argument),*) -> Result<()> {
            Ok(())
        }
    )*};
}

macro_rules! wrappers {
    ($($method:ident($($argument:ty),*);)*) => {$(
        fn $method<T: Serialize + ?Sized>(self, $(_: $argument,)* value: &T) -> Result<()> {
            value.serialize(self)
        }
    )*};
}

macro_rules! containers {
    ($($kind:ident = $method:ident($($argument:ty),*);)*) => {$(
        type $kind = Self;

        fn $method(self, $(_: $argument),*) -> Result<Self> {
            Ok(self)
        }
    )*};
}

type Name = &'static str;

impl Serializer for Check {
    type Ok = ();
    type Error = Error;

    fn serialize_f32(self, number: f32) -> Result<()> {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Result<()> {
        if number.is_finite() {
            return Ok(());
        }
        Err(Error::custom(format_args!(
            "JSON cannot represent the number {number}; send a text or a variant in its place"
        )))
    }

    leaves! {
        serialize_bool(bool); serialize_char(char); serialize_str(&str); serialize_bytes(&[u8]);
        serialize_i8(i8); serialize_i16(i16); serialize_i32(i32); serialize_i64(i64); serialize_i128(i128);
        serialize_u8(u8); serialize_u16(u16); serialize_u32(u32); serialize_u64(u64); serialize_u128(u128);
        serialize_none(); serialize_unit(); serialize_unit_struct(Name); serialize_unit_variant(Name, u32, Name);
    }

    wrappers! {
        serialize_some();
        serialize_newtype_struct(Name);
        serialize_newtype_variant(Name, u32, Name);
    }

    containers! {
        SerializeSeq = serialize_seq(Option<usize>);
        SerializeTuple = serialize_tuple(usize);
        SerializeTupleStruct = serialize_tuple_struct(Name, usize);
        SerializeTupleVariant = serialize_tuple_variant(Name, u32, Name, usize);
        SerializeMap = serialize_map(Option<usize>);
        SerializeStruct = serialize_struct(Name, usize);
        SerializeStructVariant = serialize_struct_variant(Name, u32, Name, usize);
    }
}

macro_rules! parts {
    ($($kind:ident { $($method:ident($($argument:ty)?))* })*) => {$(
        impl ser::$kind for Check {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $argument,)? value: &T) -> Result<()> {
                value.serialize(Self)
            })*

            fn end(self) -> Result<()> {
                Ok(())
            }
        }
    )*};
}

parts! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key() serialize_value() }
    SerializeStruct { serialize_field(Name) }
    SerializeStructVariant { serialize_field(Name) }
}
