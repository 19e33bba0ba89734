//! Reads a message.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::any::Typed;
use super::form::{Base64, Form as _, Plain};
use super::number::{Float, NamedVisitor, Number, Wide};
use super::time::{Span, Time};
use super::value::{List, Map, Message, Mut, Names, Value};

/// Reads a map into a message that has only default values.
pub(in crate::wire) fn deserialize<'de, D: Deserializer<'de>>(
    message: &mut dyn Message,
    deserializer: D,
) -> Result<(), D::Error> {
    deserializer.deserialize_map(Fields(message))
}

/// Where a value is read to, with the names of its numbers.
struct Target<'a>(&'a mut dyn Value, Option<&'static Names>);

impl<'de> DeserializeSeed<'de> for Target<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<(), D::Error> {
        let Self(value, names) = self;
        match value.get_mut() {
            Mut::Text(text) => *text = Plain::take(input)?,
            Mut::Bool(value) => *value = Plain::take(input)?,
            Mut::I32(number) => {
                *number = match names {
                    Some(names) => input.deserialize_any(NamedVisitor(names))?,
                    None => Number::take(input)?,
                };
            }
            Mut::U32(number) => *number = Number::take(input)?,
            Mut::I64(number) => *number = Wide::take(input)?,
            Mut::U64(number) => *number = Wide::take(input)?,
            Mut::F32(number) => *number = Float::take(input)?,
            Mut::Bytes(bytes) => *bytes = Base64::take(input)?,
            Mut::Time(time) => *time = Time::take(input)?,
            Mut::Span(span) => *span = Span::take(input)?,
            Mut::Any(any) => *any = Typed::take(input)?,
            Mut::Message(message) => deserialize(message, input)?,
            Mut::List(list) => input.deserialize_seq(Elements(list, names))?,
            Mut::Map(map) => input.deserialize_map(Entries(map, names))?,
        }
        Ok(())
    }
}

struct Fields<'a>(&'a mut dyn Message);

impl<'de> Visitor<'de> for Fields<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the fields of {}", self.0.layout().name)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let layout = self.0.layout();
        let mut seen = vec![false; layout.fields.len()];
        while let Some(name) = map.next_key::<String>()? {
            let mut fields = layout.fields.iter();
            let Some(at) = fields.position(|field| name == field.json || name == field.proto)
            else {
                return Err(Error::custom(format_args!(
                    "{} has no field `{name}`",
                    layout.name
                )));
            };
            let name = layout.fields[at].json;
            if std::mem::replace(&mut seen[at], true) {
                return Err(Error::duplicate_field(name));
            }
            let has_conflict = map.next_value_seed(FieldAt(&mut *self.0, at))?;
            if has_conflict {
                return Err(Error::custom(format_args!(
                    "field `{name}` conflicts with another field; set only one of them"
                )));
            }
        }
        Ok(())
    }
}

/// Reads a field unless it is `null`. Returns whether another branch of its oneof was set.
struct FieldAt<'a>(&'a mut dyn Message, usize);

impl<'de> DeserializeSeed<'de> for FieldAt<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<bool, D::Error> {
        input.deserialize_option(self)
    }
}

impl<'de> Visitor<'de> for FieldAt<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value or null")
    }

    fn visit_none<E>(self) -> Result<bool, E> {
        Ok(false)
    }

    fn visit_unit<E>(self) -> Result<bool, E> {
        Ok(false)
    }

    fn visit_some<D: Deserializer<'de>>(self, input: D) -> Result<bool, D::Error> {
        let Self(message, at) = self;
        let names = message.layout().fields[at].names;
        let slot = message
            .field_mut(at)
            .expect("one table declares layout and fields");
        Target(slot.value, names).deserialize(input)?;
        Ok(slot.has_conflict)
    }
}

struct Elements<'a>(&'a mut dyn List, Option<&'static Names>);

impl<'de> Visitor<'de> for Elements<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<(), A::Error> {
        while seq
            .next_element_seed(Elements(&mut *self.0, self.1))?
            .is_some()
        {}
        Ok(())
    }
}

/// Reads one more element.
impl<'de> DeserializeSeed<'de> for Elements<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<(), D::Error> {
        Target(self.0.push(), self.1).deserialize(input)
    }
}

struct Entries<'a>(&'a mut dyn Map, Option<&'static Names>);

impl<'de> Visitor<'de> for Entries<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(key) = map.next_key::<String>()? {
            let slot = self.0.insert(key);
            map.next_value_seed(Target(slot.value, self.1))?;
            if slot.has_conflict {
                return Err(Error::custom("a key is given twice"));
            }
        }
        Ok(())
    }
}
