//! Plain tables: the store skips reading their objects back, so the derive must never take another table for one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::Loopback;
use proptest::prelude::*;
use serde::{Deserialize, Deserializer, Serialize};
use store_core::{
    DecodeError, Event, Key, KeyBuf, Meta, Object, Read as _, Schema, Store, StoreOptions, Table,
    Version, schema,
};

type Numbers = (((u8, u16), (u32, u64)), ((i8, i16), (i32, i64)));
type Lists = (Vec<u8>, (VecDeque<Option<bool>>, BTreeSet<Option<String>>));

/// Has every plain type.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
struct Everything {
    #[key]
    id: String,
    meta: Meta,
    numbers: Option<Numbers>,
    #[serde(default)]
    lists: Lists,
    map: BTreeMap<(i64, String), Option<Vec<u64>>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    text: String,
}

#[derive(Debug, Default, Serialize, Object)]
struct Handwritten {
    #[key]
    id: u64,
    meta: Meta,
    text: String,
}

impl<'de> Deserialize<'de> for Handwritten {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let Note { id, meta, text } = Note::deserialize(from)?;
        let text = text.to_lowercase();
        Ok(Self { id, meta, text })
    }
}

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Skipping {
    #[key]
    id: u64,
    meta: Meta,
    #[serde(default, skip)]
    text: String,
}

type Maybe = Option<bool>;

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Aliased {
    #[key]
    id: u64,
    meta: Meta,
    maybe: Option<Maybe>,
}

#[derive(Debug)]
struct Tables;
schema! { enum Any for Tables { Note, Handwritten, Skipping, Aliased } }
impl Schema for Tables {
    type Any = Any;
}

/// A schema whose own encoding stores nothing but one note without a text.
#[derive(Debug)]
struct Forgetful;
schema! { enum AnyNote for Forgetful { Note } }
impl Schema for Forgetful {
    type Any = AnyNote;

    fn encode_changes(_: &[Event<Self>], _: &mut Vec<u8>) {}

    fn decode_changes(_: &[u8]) -> Result<Vec<Event<Self>>, DecodeError> {
        Ok(vec![Event::Created(AnyNote::Note(Note::default().into()))])
    }
}

fn note() -> Note {
    let text = "Text".to_owned();
    Note {
        text,
        ..Note::default()
    }
}

fn time() -> impl Strategy<Value = Option<SystemTime>> {
    (any::<i64>(), 0..1_000_000_000_u32).prop_map(|(seconds, nanos)| {
        let span = Duration::new(seconds.unsigned_abs(), nanos);
        match seconds % 3 {
            0 => None,
            ..0 => SystemTime::UNIX_EPOCH.checked_sub(span),
            _ => SystemTime::UNIX_EPOCH.checked_add(span),
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn every_value_of_the_plain_types_comes_back(
        (id, version, numbers, lists) in any::<(String, u64, Option<Numbers>, Lists)>(),
        map in prop::collection::btree_map(any::<(i64, String)>(), any::<Option<Vec<u64>>>(), 0..20),
        (created, updated) in (time(), time()),
    ) {
        const { assert!(Everything::IS_PLAIN) };
        let meta = Meta { version: Version::new(version), created, updated };
        let (object, mut bytes) = (Everything { id, meta, numbers, lists, map }, Vec::new());
        object.encode(&mut bytes);
        prop_assert_eq!(object.encoded_len(), bytes.len());
        prop_assert_eq!(Everything::decode(&bytes).unwrap(), object);
    }
}

#[test]
fn a_table_that_only_looks_plain_is_read_back() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let Note { id, meta, text } = note();
    let handwritten = store.update(|tx| {
        tx.create(Handwritten {
            id,
            meta,
            text: text.clone(),
        })
    });
    assert_eq!(handwritten.unwrap().value.text, "text");
    let skipping = store.update(|tx| {
        tx.create(Skipping {
            id,
            meta,
            text: text.clone(),
        })
    });
    assert_eq!(skipping.unwrap().value.text, "");
    let aliased = store.update(|tx| {
        tx.create(Aliased {
            id,
            meta,
            maybe: Some(None),
        })
    });
    assert_eq!(aliased.unwrap().value.maybe, None);
}

#[test]
fn a_plain_table_is_read_back_if_the_schema_has_an_encoding_of_its_own() {
    let store = Store::<Forgetful>::new(Loopback::new()).unwrap();
    assert_eq!(store.update(|tx| tx.create(note())).unwrap().value.text, "");
}

#[test]
fn a_change_of_a_plain_table_has_the_size_of_its_encoding() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let mut encoded = Vec::new();
    let written = store.update(|tx| {
        let created = tx.create(note());
        Tables::encode_changes(tx.changes(), &mut encoded);
        created.map(|_| tx.bytes())
    });
    assert_eq!(written.unwrap().value, encoded.len());
}

/// An update allocates the object and its text, a page of slots, and six blocks for the transaction. Reading it back would add more.
#[test]
#[cfg_attr(
    feature = "safe-memory",
    ignore = "needs the engine with `unsafe`: cargo xtask ci test"
)]
fn an_update_allocates_little_and_a_get_nothing() {
    const UPDATES: u64 = 100;
    let options = StoreOptions {
        history_changes_max: 1,
        ..StoreOptions::default()
    };
    let store = Store::<Tables>::with_options(Loopback::new(), options).unwrap();
    store.update(|tx| tx.create(note())).unwrap();
    let update_all = || {
        for _ in 0..UPDATES {
            store.update(|tx| tx.modify::<Note>(&0, |_| {})).unwrap();
        }
    };
    update_all();
    let each = allocation_counter::measure(update_all).count_total / UPDATES;
    assert!(each <= 9, "{each} allocations");
    let get = || assert!(store.view().get::<Note>(&0).is_some());
    assert_eq!(allocation_counter::measure(get).count_total, 0);
}

/// All its values are equal, but their keys are not.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Loose(u8);

impl PartialEq for Loose {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Key for Loose {
    fn encode(&self, out: &mut KeyBuf) {
        self.0.encode(out);
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[index(row, seat, name = BY_PLACE)]
struct Ticket {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    class: Loose,
    row: u8,
    seat: u8,
}

/// An update compares the plain fields of an index instead of its keys.
#[test]
fn an_update_of_any_field_of_an_index_moves_the_object() {
    let ticket = |[class, row, seat]: [u8; 3]| {
        Arc::new(Ticket {
            id: 1,
            meta: Meta::default(),
            class: Loose(class),
            row,
            seat,
        })
    };
    let mut tickets = Table::from_objects([ticket([0; 3])]).unwrap();
    for fields @ [class, row, seat] in [[0, 0, 0], [1, 0, 0], [1, 1, 0], [1, 1, 1]] {
        tickets.update(ticket(fields)).unwrap();
        assert_eq!(tickets.count(Ticket::BY_CLASS.eq(&Loose(class))), 1);
        assert_eq!(tickets.count(Ticket::BY_PLACE.eq(&(row, seat))), 1);
    }
}
