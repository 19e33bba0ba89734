//! A write keeps each value that it accepts, and data from before a refusal of the derive opens after the step that the error names.

#![expect(clippy::option_option, reason = "these are the values under test")]

use std::time::{Duration, SystemTime};

use proposer::Loopback;
use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use store_core::{Kind, Meta, Object, Read as _, Schema, Store, Stowed, messagepack, schema};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Field {
    Nested(Option<Option<u8>>),
    Json(Option<Value>),
    Unit(Option<()>),
    Listed(Vec<Option<Option<u8>>>),
    /// The usual way to tell a missing field from null.
    Told {
        #[serde(
            default,
            deserialize_with = "present",
            skip_serializing_if = "Option::is_none"
        )]
        owner: Option<Option<u8>>,
    },
}

fn present<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<u8>>, D::Error> {
    Option::deserialize(from).map(Some)
}

/// Declares a schema with one table, `row`.
macro_rules! release {
    ($name:ident { $(#[$option:meta])? } { $($fields:tt)* }) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
            $(#[$option])?
            pub(super) struct Row { #[key] pub(super) id: u8, pub(super) meta: Meta, $($fields)* }
            schema! { pub(super) struct Tables { Row } }
        }
    };
}

release!(compact {} { pub(super) fields: Vec<Field> });
release!(readable { #[object(readable)] } { pub(super) fields: Vec<Field> });
release!(exact { #[object(exact)] } { pub(super) fields: Vec<Field> });

fn stored<S: Schema, O: Kind<S> + Clone>(object: &O) -> Result<O, String> {
    let created = Store::<S>::new(Loopback::new())
        .unwrap()
        .update(|tx| tx.create(object.clone()));
    created
        .map(|done| O::clone(&done.value))
        .map_err(|error| error.to_string())
}

/// `Some(None)` was stored as `None`, and a command that should clear a field did nothing.
#[test]
fn some_of_nothing_survives_or_is_refused_in_each_encoding() {
    macro_rules! through {
        ($release:ident, $fields:expr) => {
            stored::<$release::Tables, _>(&$release::Row {
                fields: $fields.clone(),
                ..Default::default()
            })
            .map(|row| row.fields)
        };
    }
    for (field, survives) in [
        (Field::Nested(Some(None)), false),
        (Field::Json(Some(Value::Null)), false),
        (Field::Unit(Some(())), false),
        (Field::Listed(vec![None, Some(Some(1)), Some(None)]), false),
        (Field::Nested(None), true),
        (Field::Nested(Some(Some(0))), true),
        (Field::Json(Some(serde_json::json!([null]))), true),
        (Field::Told { owner: Some(None) }, true),
        (Field::Told { owner: None }, true),
    ] {
        let fields = vec![Field::Told { owner: Some(None) }, field];
        let stowed = Stowed::new(&fields).map(|it| it.get().unwrap());
        let sent = store_core::__private::messagepack::encode_message(&fields)
            .map(|bytes| messagepack::decode(&bytes).unwrap());
        for result in [
            through!(compact, fields),
            through!(readable, fields),
            through!(exact, fields),
            stowed.map_err(|error| error.to_string()),
            sent.map_err(|error| error.to_string()),
        ] {
            match result {
                Ok(kept) => assert!(survives && kept == fields, "{fields:?} became {kept:?}"),
                Err(error) => assert!(
                    !survives && error.contains("use an enum"),
                    "{fields:?}: {error}"
                ),
            }
        }
    }
}

/// A number as `serde_json` presents it with the feature `arbitrary_precision`.
#[derive(Clone, Debug, Default, Deserialize)]
struct PreciseNumber {}

impl Serialize for PreciseNumber {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        const TOKEN: &str = "$serde_json::private::Number";
        let mut number = to.serialize_struct(TOKEN, 1)?;
        number.serialize_field(TOKEN, "1")?;
        number.end()
    }
}

release!(precise {} { pub(super) number: PreciseNumber });

#[test]
fn a_number_that_only_one_feature_of_serde_json_reads_is_refused() {
    let written = stored::<precise::Tables, _>(&precise::Row::default()).unwrap_err();
    let stowed = Stowed::new(&PreciseNumber {}).unwrap_err().to_string();
    assert!(
        [written, stowed]
            .iter()
            .all(|error| error.contains("`arbitrary_precision`"))
    );
}

/// Saves one object, and opens the result with another release.
fn upgraded<Old: Schema, New: Schema>(object: impl Kind<Old>) -> Store<New> {
    let (old, mut saved) = (Store::<Old>::new(Loopback::new()).unwrap(), Vec::new());
    old.submit(|tx| tx.create(object)).wait().unwrap();
    old.save(&mut saved).unwrap();
    let new = Store::new(Loopback::new()).unwrap();
    new.restore(&saved[..]).unwrap();
    new
}

/// The fields that the derive refuses, in a struct that it does not see.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Refused {
    #[serde(default, skip_serializing)]
    #[expect(dead_code, reason = "it is never written")]
    hash: String,
    #[serde(skip_deserializing)]
    rank: u8,
    #[serde(skip_deserializing)]
    cache: u8,
    #[serde(serialize_with = "as_atomic")]
    hits: u64,
    #[serde(serialize_with = "as_mutex")]
    tags: Vec<u8>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn as_atomic<S: Serializer>(value: &u64, to: S) -> Result<S::Ok, S::Error> {
    std::sync::atomic::AtomicU64::new(*value).serialize(to)
}

fn as_mutex<S: Serializer>(value: &[u8], to: S) -> Result<S::Ok, S::Error> {
    std::sync::Mutex::new(value).serialize(to)
}

release!(refused {} { #[serde(flatten)] pub(super) fields: Refused });
release!(advised {} {
    #[serde(default)] pub(super) hash: String,
    #[serde(default)] pub(super) rank: u8,
    #[serde(skip)] pub(super) cache: u8,
    pub(super) hits: u64,
    pub(super) tags: Vec<u8>,
});

#[test]
fn data_opens_after_the_steps_that_the_derive_advises() {
    let fields = Refused {
        hits: 7,
        tags: vec![1, 2],
        ..Refused::default()
    };
    let view = upgraded::<refused::Tables, advised::Tables>(refused::Row {
        fields,
        ..Default::default()
    })
    .view();
    let row = view.get::<advised::Row>(&0).unwrap();
    assert_eq!(
        (&*row.hash, row.rank, row.cache, row.hits, &row.tags[..]),
        ("", 0, 0, 7, &[1, 2][..])
    );
}

#[expect(clippy::unnecessary_wraps, reason = "a default")]
const fn null() -> Option<Value> {
    Some(Value::Null)
}

release!(defaulted {} { #[serde(default = "null")] pub(super) value: Option<Value> });

#[test]
fn an_object_that_gets_some_of_nothing_from_a_default_opens_and_is_saved_and_deleted() {
    let store = upgraded::<compact::Tables, defaulted::Tables>(compact::Row::default());
    store.save(&mut Vec::new()).unwrap();
    let deleted = store.update(|tx| tx.delete::<defaulted::Row>(&0));
    assert!(
        deleted
            .unwrap()
            .value
            .value
            .as_ref()
            .is_none_or(Value::is_null)
    );
}

/// A copy kept the creation time of its template.
#[test]
fn only_create_at_takes_a_creation_time() {
    let store = Store::<compact::Tables>::new(Loopback::new()).unwrap();
    let long_ago = SystemTime::UNIX_EPOCH + Duration::from_secs(5);
    let template = store
        .update(|tx| tx.create_at(compact::Row::default(), long_ago))
        .unwrap()
        .value;
    assert_eq!(template.meta.created, Some(long_ago));
    let copy = |id| compact::Row {
        id,
        ..compact::Row::clone(&template)
    };
    let created = store.update(|tx| tx.create(copy(1))).unwrap().value;
    let upserted = store.update(|tx| tx.upsert(copy(2))).unwrap().value;
    assert!(
        [created, upserted]
            .iter()
            .all(|it| it.meta.created == it.meta.updated)
    );
}
