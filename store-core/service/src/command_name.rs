//! The name of a command in metrics and spans. It is a constant of the program, so no client can add to the set of names.

use std::any::type_name;

use serde::ser::{self, Impossible, Serialize, Serializer};

use crate::failure::caught;

/// Returns the name that serde has for the variant of a command, or else for its type.
pub(crate) fn name_of<C: Serialize>(command: &C) -> &'static str {
    // Sending the command reports a panic.
    let name = caught(|| Ok(command.serialize(Finder).err().and_then(|Found(name)| name)));
    name.ok().flatten().unwrap_or_else(type_name::<C>)
}

/// Ends the serialization at its first call.
struct Finder;

#[derive(Debug, thiserror::Error)]
#[error("{0:?}")]
struct Found(Option<&'static str>);

impl ser::Error for Found {
    fn custom<T>(_: T) -> Self {
        Self(None)
    }
}

macro_rules! methods {
    ($($method:ident $(<$value:ident>)? ($($argument:tt: $type:ty),*) -> $output:ty = $name:expr;)+) => {$(
        fn $method $(<$value: Serialize + ?Sized>)? (self, $($argument: $type),*) -> Result<$output, Found> {
            Err(Found($name))
        }
    )+};
    ($($method:ident($type:ty)),+) => {
        methods! { $($method(_: $type) -> ! = None;)+ }
    };
}

type Parts = Impossible<!, Found>;

impl Serializer for Finder {
    type Ok = !;
    type Error = Found;
    type SerializeSeq = Parts;
    type SerializeTuple = Parts;
    type SerializeTupleStruct = Parts;
    type SerializeTupleVariant = Parts;
    type SerializeMap = Parts;
    type SerializeStruct = Parts;
    type SerializeStructVariant = Parts;

    methods! {
        serialize_unit_variant(_: &'static str, _: u32, name: &'static str) -> ! = Some(name);
        serialize_newtype_variant<T>(_: &'static str, _: u32, name: &'static str, _: &T) -> ! = Some(name);
        serialize_tuple_variant(_: &'static str, _: u32, name: &'static str, _: usize) -> Parts = Some(name);
        serialize_struct_variant(_: &'static str, _: u32, name: &'static str, _: usize) -> Parts = Some(name);
        serialize_unit_struct(name: &'static str) -> ! = Some(name);
        serialize_newtype_struct<T>(name: &'static str, _: &T) -> ! = Some(name);
        serialize_tuple_struct(name: &'static str, _: usize) -> Parts = Some(name);
        serialize_struct(name: &'static str, _: usize) -> Parts = Some(name);
        serialize_seq(_: Option<usize>) -> Parts = None;
        serialize_tuple(_: usize) -> Parts = None;
        serialize_map(_: Option<usize>) -> Parts = None;
        serialize_some<T>(_: &T) -> ! = None;
        serialize_none() -> ! = None;
        serialize_unit() -> ! = None;
    }

    methods! {
        serialize_bool(bool), serialize_char(char), serialize_str(&str), serialize_bytes(&[u8]), serialize_f32(f32), serialize_f64(f64),
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64),
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64)
    }
}
