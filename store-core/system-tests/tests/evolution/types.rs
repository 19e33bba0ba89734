//! The types of the releases' fields.

use std::collections::{BTreeMap, HashSet};

use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Serialize, Serializer};
use store_core::Stowed;

use crate::facts::{Dice, Facts, Item, Joined, Part, fresh, structs};

structs! {
    Nested<T> key { n: u32, part: T }
    Flat<T> key { n: u32, #[serde(flatten)] part: T }
    WithSet<T> key { set: HashSet<u32>, part: T }
    WithAdapter<T> key { set: Joined, part: T }
    #[serde(rename_all = "camelCase")] Camel<T> own_key { inner_part: T }
    Other name { z: u32 }
    V0 id { a: Option<u32> }
    V1 id { a: Option<u32>, b: Option<u32> }
    V2 id { #[serde(default)] c: u32, #[serde(skip_serializing_if = "Option::is_none")] b: Option<u32>, a: Option<u32> }
    Renamed id { #[serde(rename = "x")] a: Option<u32> }
    RenamedSkips id { #[serde(rename = "x", skip_serializing_if = "Option::is_none")] a: Option<u32> }
    Alias id { #[serde(rename = "x", alias = "a")] a: Option<u32> }
    Required id { a: Option<u32>, b: u32 }
    Clock id { a: Option<u32>, #[serde(default = "fresh")] b: u32 }
    Hidden id { #[serde(skip_serializing)] a: Option<u32> }
    Reused id { a: Option<u32>, #[serde(rename = "b")] d: Option<u32> }
    OneByDefault id { a: Option<u32>, #[serde(default = "number::<1>")] c: u32 }
    ThreeByDefault id { a: Option<u32>, #[serde(default = "number::<3>")] c: u32 }
    #[serde(into = "Generated")] Generated0 id { a: Option<u32> }
    #[serde(into = "Generated")] Generated1 id { a: Option<u32>, b: Option<u32> }
}

const fn number<const N: u32>() -> u32 {
    N
}

impl From<V0> for Renamed {
    fn from(V0 { id, a }: V0) -> Self {
        Self { id, a }
    }
}

/// Leaves out each `None` without a call of `skip_field`, as `k8s-openapi` and `pbjson` do.
struct Generated([Option<u32>; 3]);

impl Serialize for Generated {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut fields = to.serialize_struct("Generated", self.0.iter().flatten().count())?;
        for (name, value) in ["id", "a", "b"].into_iter().zip(self.0) {
            value.map_or(Ok(()), |value| fields.serialize_field(name, &value))?;
        }
        fields.end()
    }
}

impl From<Generated0> for Generated {
    fn from(Generated0 { id, a }: Generated0) -> Self {
        Self([Some(id), a, None])
    }
}

impl From<Generated1> for Generated {
    fn from(Generated1 { id, a, b }: Generated1) -> Self {
        Self([Some(id), a, b])
    }
}

macro_rules! enums {
    ($($(#[$serde:meta])? $name:ident)+) => {$(
        #[derive(Clone, Debug, Serialize, Deserialize)]
        $(#[$serde])?
        pub(crate) enum $name<T> { A(T), B(T), C(Other) }

        impl<T: Part> Part for $name<T> {
            fn new(dice: &mut Dice) -> Self {
                Self::A(T::new(dice))
            }

            fn edit(&mut self, dice: &mut Dice) {
                match (dice.below(4), &mut *self) {
                    (0, Self::A(moved)) => {
                        dice.has_moved = true;
                        *self = Self::B(moved.clone());
                    }
                    (1, Self::A(_) | Self::B(_)) => *self = Self::C(Other::new(dice)),
                    (_, Self::A(inner) | Self::B(inner)) => inner.edit(dice),
                    (_, Self::C(_)) => *self = Self::new(dice),
                }
            }

            fn facts(&self, at: &str, out: &mut Facts) {
                match self {
                    Self::A(inner) | Self::B(inner) => inner.facts(at, out),
                    Self::C(other) => other.facts(at, out),
                }
            }
        }
    )+};
}

enums!(External #[serde(tag = "t")] Internal #[serde(tag = "t", content = "c")] Adjacent #[serde(untagged)] Untagged);

macro_rules! shapes {
    ($($shape:ident($type:ty),)+) => {
        /// The places in which a struct may gain a field. One table has all of them, so that the test compiles few tables.
        #[derive(Clone, Debug, Serialize, Deserialize)]
        pub(crate) enum Shapes<T: Part> { $(#[serde(bound = "")] $shape($type)),+ }

        pub(crate) const SHAPES: &[&str] = &[$(stringify!($shape)),+];

        impl<T: Part> Part for Shapes<T> {
            fn new(dice: &mut Dice) -> Self {
                $(if SHAPES[dice.shape] == stringify!($shape) { return Self::$shape(Part::new(dice)) })+
                unreachable!("each name has a variant")
            }

            fn edit(&mut self, dice: &mut Dice) {
                match self { $(Self::$shape(inner) => inner.edit(dice)),+ }
            }

            fn facts(&self, at: &str, out: &mut Facts) {
                match self { $(Self::$shape(inner) => inner.facts(at, out)),+ }
            }
        }
    };
}

shapes! {
    List(Vec<T>),
    Struct(Nested<T>),
    Map(BTreeMap<String, T>),
    External(External<T>),
    Internal(Internal<T>),
    Adjacent(Adjacent<T>),
    Untagged(Untagged<T>),
    Flattened(Flat<Option<T>>),
    HashSet(Vec<WithSet<T>>),
    Pair((T, T)),
    Deep(Vec<Internal<Nested<Vec<T>>>>),
    Stowed(Stowed<Vec<T>>),
    StowedItems(Vec<Stowed<T>>),
    RenameAll(Camel<T>),
    Adapter(WithAdapter<T>),
    Variants(HashSet<Item<External<T>>>),
    Keys(BTreeMap<Item<T>, u32>),
}
