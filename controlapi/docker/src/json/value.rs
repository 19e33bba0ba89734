//! A parsed request. Unlike `serde_json::Value`, it keeps the order of members, and has a limited size.

use std::cell::Cell;
use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use crate::error::{Error, Result};

/// Maximum number of values. Two bytes of JSON can become a message of hundreds. A service with all 16,384 ports needs 100,000 values.
const VALUES_MAX: usize = 1 << 17;

#[derive(Debug)]
pub(crate) enum Value {
    Null,
    Bool(bool),
    Integer(i128),
    Float(f64),
    String(String),
    Array(Vec<Self>),
    Object(Vec<(String, Self)>),
}

impl Value {
    /// Parses a text with fewer than 128 levels, which is the limit of `serde_json`.
    pub(crate) fn parse(text: &[u8]) -> Result<Self> {
        let mut parser = serde_json::Deserializer::from_slice(text);
        let value = Counted(&Cell::new(0)).deserialize(&mut parser);
        value
            .and_then(|value| parser.end().map(|()| value))
            .map_err(|error| Error::invalid(format!("invalid JSON: {error}")))
    }

    /// Returns the error for a value of the wrong type. It quotes no string, which may be a secret.
    pub(crate) fn is_not(&self, expected: &str) -> Error {
        let found = match self {
            Self::Null => "null",
            Self::Bool(_) => "bool",
            Self::Integer(number) => &format!("number {number}"),
            Self::Float(number) => &format!("number {number:?}"),
            Self::String(_) => "string",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        };
        Error::invalid(format!("json: cannot unmarshal {found} into {expected}"))
    }
}

#[derive(Clone, Copy)]
struct Counted<'a>(&'a Cell<usize>);

type Parsed<E> = std::result::Result<Value, E>;

impl<'de> DeserializeSeed<'de> for Counted<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Parsed<D::Error> {
        self.0.update(|values| values + 1);
        if self.0.get() > VALUES_MAX {
            return Err(de::Error::custom(format!("more than {VALUES_MAX} values")));
        }
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Counted<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E>(self) -> Parsed<E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Parsed<E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Parsed<E> {
        Ok(Value::Integer(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Parsed<E> {
        Ok(Value::Integer(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Parsed<E> {
        Ok(Value::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Parsed<E> {
        Ok(Value::String(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Parsed<A::Error> {
        let mut items = Vec::new();
        while let Some(item) = array.next_element_seed(self)? {
            items.push(item);
        }
        Ok(Value::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Parsed<A::Error> {
        let mut members = Vec::new();
        while let Some(name) = object.next_key()? {
            members.push((name, object.next_value_seed(self)?));
        }
        Ok(Value::Object(members))
    }
}
