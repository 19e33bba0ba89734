//! Writes a message.

use serde::ser::{Serialize, SerializeMap as _, Serializer};

use super::any::Typed;
use super::form::{Base64, Form as _};
use super::number::{Float, Wide};
use super::time::{Span, Time};
use super::value::{Entry, Message, Names, Ref, Value};

/// Writes the fields that are set, as a map.
pub(in crate::wire) fn serialize<S: Serializer>(
    message: &dyn Message,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut out = serializer.serialize_map(None)?;
    for (at, field) in message.layout().fields.iter().enumerate() {
        let value = match message.field(at) {
            Some(Entry::Member(value)) if !is_default(value) => value,
            Some(Entry::Branch(value)) => value,
            _ => continue,
        };
        out.serialize_entry(field.json, &Written(value, field.names))?;
    }
    out.end()
}

fn is_default(value: &dyn Value) -> bool {
    match value.get() {
        Ref::Text(text) => text.is_empty(),
        Ref::Bool(is_set) => !is_set,
        Ref::I32(number) => *number == 0,
        Ref::U32(number) => *number == 0,
        Ref::I64(number) => *number == 0,
        Ref::U64(number) => *number == 0,
        Ref::F32(number) => *number == 0.0,
        Ref::Bytes(bytes) => bytes.is_empty(),
        Ref::Optional(value) => value.is_none(),
        Ref::List(list) => list.len() == 0,
        Ref::Map(map) => map.len() == 0,
        // As fields, these are optional.
        Ref::Time(_) | Ref::Span(_) | Ref::Any(_) | Ref::Message(_) => false,
    }
}

/// A value, with the names of its numbers.
struct Written<'a>(&'a dyn Value, Option<&'static Names>);

impl Serialize for Written<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(value, names) = *self;
        match value.get() {
            Ref::Text(text) => serializer.serialize_str(text),
            Ref::Bool(value) => serializer.serialize_bool(*value),
            Ref::I32(number) => match names.and_then(|names| (names.name)(*number)) {
                Some(name) => serializer.serialize_str(name),
                None => serializer.serialize_i32(*number),
            },
            Ref::U32(number) => serializer.serialize_u32(*number),
            Ref::I64(number) => Wide::put(number, serializer),
            Ref::U64(number) => Wide::put(number, serializer),
            Ref::F32(number) => Float::put(number, serializer),
            Ref::Bytes(bytes) => Base64::put(bytes, serializer),
            Ref::Time(time) => Time::put(time, serializer),
            Ref::Span(span) => Span::put(span, serializer),
            Ref::Any(any) => Typed::put(any, serializer),
            Ref::Message(message) => serialize(message, serializer),
            Ref::Optional(Some(value)) => Self(value, names).serialize(serializer),
            Ref::Optional(None) => serializer.serialize_none(),
            Ref::List(list) => {
                serializer.collect_seq((0..list.len()).map(|at| Self(list.at(at), names)))
            }
            Ref::Map(map) => {
                let entries = map.entries().into_iter();
                serializer.collect_map(entries.map(|(key, value)| (key, Self(value, names))))
            }
        }
    }
}
