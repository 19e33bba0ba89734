//! Messages and their fields, without their types.

use std::collections::BTreeMap;

use prost_types::{Any, Duration, Timestamp};

use crate::wire::Shared;

/// A message, or what a field contains.
pub(in crate::wire) trait Value {
    fn get(&self) -> Ref<'_>;

    /// Creates the value if it is missing.
    fn get_mut(&mut self) -> Mut<'_>;
}

/// Declares [`Ref`] and [`Mut`], and implements [`Value`] for the types that have no fields in JSON.
macro_rules! scalars {
    ($($variant:ident($type:ty),)*) => {
        pub(in crate::wire) enum Ref<'a> {
            $($variant(&'a $type),)*
            Message(&'a dyn Message),
            Optional(Option<&'a dyn Value>),
            List(&'a dyn List),
            Map(&'a dyn Map),
        }

        pub(in crate::wire) enum Mut<'a> {
            $($variant(&'a mut $type),)*
            Message(&'a mut dyn Message),
            List(&'a mut dyn List),
            Map(&'a mut dyn Map),
        }

        $(impl Value for $type {
            fn get(&self) -> Ref<'_> {
                Ref::$variant(self)
            }

            fn get_mut(&mut self) -> Mut<'_> {
                Mut::$variant(self)
            }
        })*
    };
}

scalars! {
    Text(String),
    Bool(bool),
    I32(i32),
    U32(u32),
    I64(i64),
    U64(u64),
    F32(f32),
    Bytes(Vec<u8>),
    Time(Timestamp),
    Span(Duration),
    Any(Any),
}

pub(in crate::wire) trait Message {
    fn layout(&self) -> &'static Layout;

    /// Returns the field at a position of the layout, unless it is a branch of a oneof that is not set.
    fn field(&self, at: usize) -> Option<Entry<'_>>;

    /// Returns the field at a position of the layout. A branch of a oneof becomes the one that is set.
    fn field_mut(&mut self, at: usize) -> Option<Slot<'_>>;
}

pub(in crate::wire) struct Layout {
    /// The full protobuf name.
    pub(in crate::wire) name: &'static str,
    pub(in crate::wire) fields: &'static [Field],
}

pub(in crate::wire) struct Field {
    pub(in crate::wire) json: &'static str,
    pub(in crate::wire) proto: &'static str,
    /// If the numbers in the field are those of an enum.
    pub(in crate::wire) names: Option<&'static Names>,
}

pub(in crate::wire) enum Entry<'a> {
    /// Left out if it has its default value.
    Member(&'a dyn Value),
    Branch(&'a dyn Value),
}

pub(in crate::wire) struct Slot<'a> {
    pub(in crate::wire) value: &'a mut dyn Value,
    /// Whether another branch of its oneof was set, or its key was in the map.
    pub(in crate::wire) has_conflict: bool,
}

/// The names and numbers of an enum's values.
pub(in crate::wire) struct Names {
    pub(in crate::wire) name: fn(i32) -> Option<&'static str>,
    pub(in crate::wire) number: fn(&str) -> Option<i32>,
}

pub(in crate::wire) trait Enumeration {
    const NAMES: &Names;
}

pub(in crate::wire) trait List {
    fn len(&self) -> usize;

    fn at(&self, index: usize) -> &dyn Value;

    /// Appends a default value.
    fn push(&mut self) -> &mut dyn Value;
}

pub(in crate::wire) trait Map {
    fn len(&self) -> usize;

    fn entries(&self) -> Vec<(&str, &dyn Value)>;

    /// Returns the value of a key, which is the default if the key is new.
    fn insert(&mut self, key: String) -> Slot<'_>;
}

impl<T: Value + Default> Value for Option<T> {
    fn get(&self) -> Ref<'_> {
        Ref::Optional(match self {
            Some(value) => Some(value),
            None => None,
        })
    }

    fn get_mut(&mut self) -> Mut<'_> {
        self.get_or_insert_default().get_mut()
    }
}

impl<T: Value + Clone> Value for Shared<T> {
    fn get(&self) -> Ref<'_> {
        T::get(self)
    }

    fn get_mut(&mut self) -> Mut<'_> {
        T::get_mut(self)
    }
}

impl<T: Value + Default> Value for Vec<T> {
    fn get(&self) -> Ref<'_> {
        Ref::List(self)
    }

    fn get_mut(&mut self) -> Mut<'_> {
        Mut::List(self)
    }
}

impl<T: Value + Default> List for Vec<T> {
    fn len(&self) -> usize {
        self.len()
    }

    fn at(&self, index: usize) -> &dyn Value {
        &self[index]
    }

    fn push(&mut self) -> &mut dyn Value {
        self.push_mut(T::default())
    }
}

impl<T: Value + Default> Value for BTreeMap<String, T> {
    fn get(&self) -> Ref<'_> {
        Ref::Map(self)
    }

    fn get_mut(&mut self) -> Mut<'_> {
        Mut::Map(self)
    }
}

impl<T: Value + Default> Map for BTreeMap<String, T> {
    fn len(&self) -> usize {
        self.len()
    }

    fn entries(&self) -> Vec<(&str, &dyn Value)> {
        self.iter()
            .map(|(key, value)| (key.as_str(), value as &dyn Value))
            .collect()
    }

    fn insert(&mut self, key: String) -> Slot<'_> {
        let has_conflict = self.contains_key(&key);
        Slot {
            value: self.entry(key).or_default(),
            has_conflict,
        }
    }
}
