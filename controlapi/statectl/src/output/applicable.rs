//! Prints objects so that `apply` reads the same specs again.
//!
//! A spec states a zero that protobuf's mapping leaves out, if `apply` would give that field another default. In YAML, file modes are
//! octal text. JSON keeps the numbers of the mapping.

use std::fmt;

use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde::ser::{Serialize, Serializer};
use serde_json::Value;

use crate::omitted;

/// A value in JSON that keeps the order of its fields.
pub(super) enum Node {
    Map(Vec<(String, Node)>),
    List(Vec<Node>),
    Leaf(Value),
}

impl Node {
    /// Returns a value whose specs state their zeros.
    pub(super) fn of<T: Serialize + ?Sized>(value: &T) -> Result<Self, serde_json::Error> {
        serde_json::from_str(&serde_json::to_string(value)?)
    }

    pub(super) fn make_modes_octal(&mut self) {
        match self {
            Self::Map(fields) => {
                for (name, value) in fields {
                    // Numbers up to 7 are the same in octal and decimal. They may also be values of an enum.
                    if let Self::Leaf(leaf) = value
                        && let Some(mode @ 8..) = leaf.as_u64().filter(|_| name == "mode")
                    {
                        *leaf = format!("{mode:04o}").into();
                    }
                    value.make_modes_octal();
                }
            }
            Self::List(values) => values.iter_mut().for_each(Self::make_modes_octal),
            Self::Leaf(_) => {}
        }
    }

    /// Adds the zeros that `apply` would replace, if this is the value of a field with this name.
    fn state_zeros(&mut self, name: &str) {
        match self {
            Self::Map(fields) => {
                for omitted in omitted::fields_of(name) {
                    if fields.iter().all(|(name, _)| name != omitted.name) {
                        let zero = Self::Leaf(omitted.zero.into());
                        fields.insert(0, (omitted.name.to_owned(), zero));
                    }
                }
            }
            Self::List(items) => items.iter_mut().for_each(|item| item.state_zeros(name)),
            Self::Leaf(_) => {}
        }
    }
}

impl Serialize for Node {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Map(fields) => {
                serializer.collect_map(fields.iter().map(|(name, value)| (name, value)))
            }
            Self::List(values) => serializer.collect_seq(values),
            Self::Leaf(value) => value.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

macro_rules! leaves {
    ($($method:ident($type:ty);)*) => {$(
        fn $method<E: de::Error>(self, value: $type) -> Result<Node, E> {
            Ok(Node::Leaf(value.into()))
        }
    )*};
}

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    leaves! {
        visit_bool(bool);
        visit_i64(i64);
        visit_u64(u64);
        visit_f64(f64);
        visit_str(&str);
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Leaf(Value::Null))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Node, A::Error> {
        let mut values = Vec::new();
        while let Some(value) = seq.next_element()? {
            values.push(value);
        }
        Ok(Node::List(values))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Node, A::Error> {
        let mut fields = Vec::new();
        while let Some((name, mut value)) = map.next_entry::<String, Node>()? {
            value.state_zeros(&name);
            fields.push((name, value));
        }
        Ok(Node::Map(fields))
    }
}
