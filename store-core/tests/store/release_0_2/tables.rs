//! A program of release 0.2.14, before and after each kind of change that its guide allowed. Each change has a table of its own.

#![allow(dead_code, reason = "the test prints the fields")]

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Read as _, Snapshot, Store, Stowed, WriteError, schema};

macro_rules! table {
    ($name:ident, $table:literal, $(#[$option:meta])* { $($(#[$on_field:meta])* $field:ident: $type:ty = $value:expr),* }) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Object)]
        #[object(table = $table)]
        $(#[$option])*
        pub(crate) struct $name {
            #[key]
            pub(super) id: u8,
            pub(super) meta: Meta,
            $($(#[$on_field])* pub(super) $field: $type),*
        }

        impl $name {
            pub(super) fn new(id: u8) -> Self {
                Self { id, meta: Meta::default(), $($field: $value),* }
            }
        }
    };
}

macro_rules! release {
    ($release:ident: $($name:ident $table:literal $(#[$option:meta])* { $($fields:tt)* })+) => {
        pub(crate) mod $release {
            use super::*;

            $(table!($name, $table, $(#[$option])* { $($fields)* });)+
            schema! { pub(crate) struct Tables { $($name),+ } }

            /// Writes an object with this key into each table.
            pub(crate) fn write(store: &Store<Tables>, id: u8) {
                store.update(|tx| { $(tx.upsert($name::new(id))?;)+ Ok::<_, WriteError>(()) }).unwrap();
            }

            /// Updates each object with this key, without changing a value.
            pub(crate) fn touch(store: &Store<Tables>, id: u8) {
                store.update(|tx| { $(tx.modify::<$name>(&id, |_| {})?;)+ Ok::<_, WriteError>(()) }).unwrap();
            }

            /// Returns a line for each object, without its meta.
            pub(crate) fn describe(view: &Snapshot<Tables>) -> String {
                let mut lines = Vec::new();
                $(for object in view.find(Query::<$name>::all()) {
                    let mut fields = serde_json::to_value(&**object).unwrap();
                    fields.as_object_mut().unwrap().retain(|name, _| name != "meta");
                    fields.sort_all_objects();
                    lines.push(format!("{} {fields}\n", $table));
                })+
                lines.concat()
            }
        }
    };
}

macro_rules! changes {
    ($($name:ident $table:literal $old:tt => $(#[$option:meta])* { $($new:tt)* })+) => {
        release!(before: $($name $table $old)+);
        release!(after: $($name $table $(#[$option])* { $($new)* })+);
        // Another build with the same structs.
        release!(later: $($name $table $(#[$option])* { $($new)* })+);
    };
}

changes! {
    Reordered "reordered" { a: u8 = 1, b: u8 = 2 } => { b: u8 = 4, a: u8 = 3 }
    RustName "rust_name" { a: u8 = 1 } => { #[serde(rename = "a")] b: u8 = 2 }
    Added "added" { a: u8 = 1 } => { a: u8 = 2, b: Option<u8> = Some(3), #[serde(default)] c: u8 = 4 }
    WentBack "went_back" { a: u8 = 1, b: Option<u8> = Some(2) } => { a: u8 = 3 }
    Aliased "aliased" { a: u8 = 1 } => #[object(format = 2)] { #[serde(alias = "a")] b: u8 = 2 }
    OnlyAlias "only_alias" { a: u8 = 1 } => { #[serde(alias = "a")] b: u8 = 2 }
    Removed "removed" { a: u8 = 1, b: u8 = 2 } => #[object(format = 2)] { a: u8 = 3 }
    Nested "nested" { a: Vec<Long> = vec![LONG] } => #[object(format = 2)] { a: Vec<Short> = vec![Short { x: 3 }] }
    Variant "variant" { a: State = State::Running } => #[object(format = 2)] { a: Phase = Phase::Failed }
    Wider "wider" { a: u8 = 1, b: u8 = 2 } => #[object(format = 2)] { a: u64 = 1 << 40, b: Option<u8> = None }
    Converted "converted" { a: u8 = 1, b: u8 = 2 } => #[object(format = 2, older(1 = Old))] { text: String = "3 kg".into() }
    Stowing "stowing" { a: Long = LONG } => #[object(format = 2, older(1 = before::Stowing))] { a: Stowed<Long> = stow(&LONG) }
    InStowed "in_stowed" { a: Stowed<Long> = stow(&LONG) } => #[object(format = 2)] { a: Stowed<Short> = stow(&Short { x: 3 }) }
    Readable "readable" { a: u8 = 1 } => #[object(format = 2, readable)] { a: u8 = 2 }
    Indexed "indexed" { a: u8 = 1 } => { #[index] a: u8 = 2 }
}

const LONG: Long = Long { x: 1, y: 2 };

fn stow<T: Serialize + serde::de::DeserializeOwned + Send>(value: &T) -> Stowed<T> {
    Stowed::new(value).unwrap()
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Long {
    x: u8,
    y: u8,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Short {
    x: u8,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum State {
    Running,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Phase {
    Failed,
    #[serde(alias = "Running")]
    Active,
}

/// It leaves out the field `b`.
#[derive(Deserialize)]
struct Old {
    id: u8,
    meta: Meta,
    a: u8,
}

macro_rules! conversions {
    ($($release:ident)+) => {$(
        impl From<Old> for $release::Converted {
            fn from(Old { id, meta, a }: Old) -> Self {
                Self { id, meta, text: format!("{a} kg") }
            }
        }

        impl From<before::Stowing> for $release::Stowing {
            fn from(before::Stowing { id, meta, a }: before::Stowing) -> Self {
                Self { id, meta, a: stow(&a) }
            }
        }
    )+};
}

conversions!(after later);
