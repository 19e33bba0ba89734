//! Sequences of releases, each with one kind of change.

use std::collections::{BTreeMap, HashSet};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Stowed, schema};

use crate::facts::{Dice, Facts, Part, fresh, structs};
use crate::release::{Release, Row};

structs! {
    Nested<T> key { n: u32, part: T }
    Flat<T> key { n: u32, #[serde(flatten)] part: T }
    WithSet<T> key { set: HashSet<u32>, part: T }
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
                    (0, Self::A(moved)) => *self = Self::B(moved.clone()),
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
        pub(crate) enum Shapes<T: Serialize + DeserializeOwned + Send> { $(#[serde(bound = "")] $shape($type)),+ }

        const SHAPES: &[&str] = &[$(stringify!($shape)),+];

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
}

macro_rules! releases {
    ($($name:ident($type:ty) $(#[$options:meta])?;)+) => {$(
        mod $name {
            #[allow(clippy::wildcard_imports, reason = "each table needs other types")]
            use super::*;

            #[derive(Clone, Debug, Serialize, Deserialize, Object)]
            $(#[$options])?
            pub(super) struct Job {
                #[key]
                pub(super) id: u8,
                pub(super) meta: Meta,
                pub(super) part: $type,
            }

            schema! { pub(super) struct Tables { Job } }

            impl Row for Job {
                type Part = $type;

                fn new(id: u8, part: $type) -> Self {
                    Self { id, meta: Meta::default(), part }
                }

                fn part(&mut self) -> &mut $type {
                    &mut self.part
                }
            }

            pub(super) const RELEASE: Release = Release::of::<Tables, Job>();
        }
    )+};
}

releases! {
    first(Shapes<V0>);
    second(Shapes<V1>);
    third(Shapes<V2>);
    plain(V0);
    longer(V1);
    alias(Alias);
    declared_alias(Alias) #[object(format = 2)];
    declared_drop(V0) #[object(format = 2, dropped(part.b))];
    converted(Renamed) #[object(format = 2, older(1 = plain::Job))];
    renamed(Renamed);
    renamed_with_format(Renamed) #[object(format = 2)];
    renamed_skips(RenamedSkips);
    clock(Clock);
    hidden(Hidden);
    hidden_with_format(Hidden) #[object(format = 2)];
    flattened(Flat<Option<V0>>);
    flattened_required(Flat<Option<Required>>);
    stowed(Stowed<V0>);
    stowed_renamed(Stowed<Renamed>);
}

impl From<plain::Job> for converted::Job {
    fn from(plain::Job { id, meta, part }: plain::Job) -> Self {
        let V0 { id: inner, a } = part;
        let part = Renamed { id: inner, a };
        Self { id, meta, part }
    }
}

/// What the later releases of a family may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// No member is ever refused, and none stops.
    Compatible,
    /// The first release is refused once the new format is written. No running member stops. Says whether the change drops a field.
    Declared { drops: bool },
    /// The second release never starts.
    Wrong,
}

pub(crate) struct Family {
    pub(crate) name: String,
    pub(crate) change: Change,
    pub(crate) shape: usize,
    pub(crate) releases: Vec<Release>,
}

pub(crate) fn families() -> Vec<Family> {
    let added = SHAPES.iter().enumerate().map(|(shape, name)| Family {
        name: format!("add a field: {name}"),
        change: Change::Compatible,
        shape,
        releases: vec![first::RELEASE, second::RELEASE, third::RELEASE],
    });
    let (kept, dropped, wrong) = (
        Change::Declared { drops: false },
        Change::Declared { drops: true },
        Change::Wrong,
    );
    let reverted = Release {
        kept_fields: &["job.part.b"],
        ..plain::RELEASE
    };
    let others = [
        ("alias", kept, plain::RELEASE, declared_alias::RELEASE),
        ("conversion", kept, plain::RELEASE, converted::RELEASE),
        ("dropped", dropped, longer::RELEASE, declared_drop::RELEASE),
        ("revert", Change::Compatible, longer::RELEASE, reverted),
        ("rename", wrong, plain::RELEASE, renamed::RELEASE),
        (
            "rename with a format",
            wrong,
            plain::RELEASE,
            renamed_with_format::RELEASE,
        ),
        (
            "rename, skipped if none",
            wrong,
            plain::RELEASE,
            renamed_skips::RELEASE,
        ),
        (
            "rename in a stowed value",
            wrong,
            stowed::RELEASE,
            stowed_renamed::RELEASE,
        ),
        (
            "alias without a format",
            wrong,
            plain::RELEASE,
            alias::RELEASE,
        ),
        ("removal", wrong, longer::RELEASE, plain::RELEASE),
        (
            "flattened option",
            wrong,
            flattened::RELEASE,
            flattened_required::RELEASE,
        ),
        (
            "default from a clock",
            wrong,
            plain::RELEASE,
            clock::RELEASE,
        ),
        ("never written", wrong, plain::RELEASE, hidden::RELEASE),
        (
            "never written, with a format",
            wrong,
            plain::RELEASE,
            hidden_with_format::RELEASE,
        ),
    ];
    let others = others.map(|(name, change, old, new)| Family {
        name: name.to_owned(),
        change,
        shape: 0,
        releases: vec![old, new],
    });
    added.chain(others).collect()
}
