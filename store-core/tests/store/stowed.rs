//! Fields that stay encoded: in every place of an object, with every kind of value, and between releases.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::{IpAddr, Ipv4Addr};
use std::panic::catch_unwind;
use std::{fmt, fs};

use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store_core::messagepack::{decode, encode_message};
use store_core::{Kind, Meta, Object, Read as _, Store, StowError, Stowed, schema};

use crate::awkward::Value;
use crate::releases::run::{compact, open, read, write};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Spec {
    image: String,
}

fn spec(image: &str) -> Stowed<Spec> {
    let image = image.to_owned();
    Stowed::new(&Spec { image }).unwrap()
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Internal {
    Named { spec: Stowed<Spec> },
    Whole(Stowed<Spec>),
    Address { address: IpAddr },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", content = "content")]
enum Adjacent {
    Whole(Stowed<Spec>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum External {
    Named { spec: Stowed<Spec> },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Inner {
    inner: Stowed<Spec>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Places {
    option: Option<Stowed<Option<Spec>>>,
    list: Vec<Stowed<Spec>>,
    nested: Stowed<Inner>,
    internal: Internal,
    adjacent: Adjacent,
    #[serde(flatten)]
    flattened: Inner,
    #[serde(flatten)]
    variant: External,
}

fn places(internal: Internal) -> Places {
    Places {
        option: Some(Stowed::new(&Some(Spec::default())).unwrap()),
        list: vec![spec("a"), spec("b")],
        nested: Stowed::new(&Inner { inner: spec("c") }).unwrap(),
        internal,
        adjacent: Adjacent::Whole(spec("d")),
        flattened: Inner { inner: spec("e") },
        variant: External::Named { spec: spec("f") },
    }
}

macro_rules! tables {
    ($($(#[$option:meta])* $table:ident),+) => {$(
        #[derive(Clone, Debug, Serialize, Deserialize, Object)]
        $(#[$option])*
        struct $table {
            #[key]
            id: u64,
            meta: Meta,
            places: Places,
        }
    )+};
}

tables! {
    Compact,
    #[object(readable, exact)]
    Readable
}

schema! { struct Tables { Compact, Readable } }

#[test]
fn it_works_in_every_place_or_the_write_is_refused() {
    fn written<O: Kind<Tables> + Clone>(object: &O) -> Result<O, String> {
        let store = Store::<Tables>::new(Loopback::new()).unwrap();
        let created = store.update(|tx| tx.create(object.clone()));
        let mut bytes = Vec::new();
        (created.map_err(|it| it.to_string())?.value).encode(&mut bytes);
        Ok(O::decode(&bytes).unwrap())
    }
    let (id, meta) = (1, Meta::default());
    let in_both = |given: &Places| {
        let places = given.clone();
        let compact = written(&Compact { id, meta, places });
        let places = given.clone();
        let readable = written(&Readable { id, meta, places });
        [compact.map(|it| it.places), readable.map(|it| it.places)]
    };
    let given = places(Internal::Named { spec: spec("g") });
    assert_eq!(in_both(&given), [Ok(given.clone()), Ok(given.clone())]);
    for refused in in_both(&places(Internal::Whole(spec("g")))) {
        let error = refused.unwrap_err();
        assert!(error.ends_with("make it a named field"), "{error}");
    }

    // A command is compact, unless it needs the readable encoding.
    let address = Ipv4Addr::LOCALHOST.into();
    for command in [given, places(Internal::Address { address })] {
        let sent = encode_message(&command).unwrap();
        assert_eq!(decode::<Places>(&sent).unwrap(), command);
    }
}

#[test]
fn each_value_that_a_table_takes_is_stowed_and_then_no_longer_changes() {
    for_each_seed(
        "cargo test --workspace --test store each_value_that_a_table_takes",
        200,
        |seed| {
            let (value, refusal) = Value::random(&mut Random::new(seed));
            // Some of the refused values panic in their encoder.
            match catch_unwind(|| Stowed::new(&value)) {
                Ok(Ok(stowed)) => assert_eq!(Stowed::new(&stowed.get().unwrap()).unwrap(), stowed),
                _ => assert!(refusal.is_some(), "{value:?}"),
            }
        },
    );
    let address = Ipv4Addr::LOCALHOST.into();
    let only_readable = Internal::Address { address };
    assert_eq!(
        Stowed::new(&only_readable).unwrap().get().unwrap(),
        only_readable
    );
}

#[test]
fn a_value_that_could_not_be_read_back_is_refused_and_changes_nothing() {
    #[derive(Debug, Serialize, Deserialize)]
    struct Inconsistent {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        list: Vec<u8>,
    }
    let mut stowed = Stowed::new(&Inconsistent { list: vec![1] }).unwrap();
    let error = stowed.modify(|it| it.list.clear()).unwrap_err().to_string();
    assert!(error.ends_with("missing field `list`"), "{error}");
    assert_eq!(stowed.get().unwrap().list, [1]);

    assert!(Stowed::new(&Value::nested(300)).unwrap().get().is_ok());
    let error = Stowed::new(&Value::nested(1_100)).unwrap_err().to_string();
    assert!(error.ends_with("levels deep"), "{error}");
}

#[test]
fn the_bytes_do_not_depend_on_the_order_of_a_hash_map() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Labelled {
        map: HashMap<u32, HashSet<u32>>,
        #[serde(flatten)]
        rest: HashMap<String, Option<Self>>,
    }
    fn labelled(len: u32, is_outer: bool) -> Labelled {
        let map = (0..len).map(|key| (key, (0..key).collect()));
        let rest = (0..len).map(|key| (key.to_string(), is_outer.then(|| labelled(0, false))));
        Labelled {
            map: map.collect(),
            rest: rest.collect(),
        }
    }
    // The header of a map grows with its sixteenth entry.
    for len in [0, 13, 14, 15, 40] {
        let [one, other] = [(); 2].map(|()| Stowed::new(&labelled(len, true)).unwrap());
        assert_eq!(one, other);
        assert_eq!(one.get().unwrap(), labelled(len, true));
    }
}

/// Declares a release of a program whose only table has a field `spec` of this type.
macro_rules! release {
    ($schema:ident, $(#[$option:meta])? $table:ident, $spec:ty) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Object)]
        #[object(table = "pod")]
        $(#[$option])?
        struct $table {
            #[key]
            id: u64,
            meta: Meta,
            spec: $spec,
        }

        schema! { struct $schema { $table } }
    };
}

release!(First, PlainPod, Spec);
release!(
    Second,
    #[object(format = 2, older(1 = PlainPod))]
    Pod,
    Stowed<Spec>
);
release!(
    Third,
    #[object(format = 2)]
    LoosePod,
    Stowed<BTreeMap<String, String>>
);

impl TryFrom<PlainPod> for Pod {
    type Error = StowError;

    fn try_from(PlainPod { id, meta, spec }: PlainPod) -> Result<Self, StowError> {
        let spec = Stowed::new(&spec)?;
        Ok(Self { id, meta, spec })
    }
}

/// The guide's recipe. The tests of `proposer-raft` show that a cluster treats each new format in this way.
#[test]
fn a_plain_field_is_stowed_by_a_new_format_and_can_go_back_until_the_first_write() {
    let (dir, id, meta) = (tempfile::tempdir().unwrap(), 1, Meta::default());
    let (dir, spec) = (dir.path(), spec("saw").get().unwrap());
    write::<First, _>(dir, &PlainPod { id, meta, spec });
    let error = read::<Third, LoosePod>(dir).unwrap_err();
    assert!(
        error.contains("raise the table's format, and convert"),
        "{error}"
    );

    compact::<Second>(dir);
    let converted = read::<Second, Pod>(dir).unwrap();
    assert!(converted.contains("image: 'saw'"), "{converted}");
    assert_eq!(read::<First, PlainPod>(dir).unwrap(), converted);

    let spec = self::spec("axe");
    write::<Second, _>(dir, &Pod { id, meta, spec });
    let error = read::<First, PlainPod>(dir).unwrap_err();
    assert!(error.contains("has format 2"), "{error}");
}

#[test]
fn what_another_release_has_stowed_stops_nothing_and_survives_until_it_is_modified() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, meta) = (dir.path(), Meta::default());
    let fields = |names: &[&str]| names.iter().map(|it| ((*it).into(), "x".into())).collect();
    let written = [fields(&["image", "user"]), fields(&["user"])];
    for (id, fields) in (0..).zip(&written) {
        let spec = Stowed::new(fields).unwrap();
        write::<Third, _>(dir, &LoosePod { id, meta, spec });
    }
    let seen_by_writer = || {
        let view = open::<Third>(dir).unwrap().view();
        [0, 1].map(|id| view.get::<LoosePod>(&id).unwrap().spec.get().unwrap())
    };

    let store = open::<Second>(dir).unwrap();
    let touch = |id| store.update(|tx| tx.modify::<Pod>(&id, |_| {})).unwrap();
    assert_eq!(touch(0).value.spec.get().unwrap().image, "x");
    let error = touch(1).value.spec.get().unwrap_err().to_string();
    assert!(error.contains("missing field `image`"), "{error}");
    drop(store);
    compact::<Second>(dir);
    assert_eq!(seen_by_writer(), written);

    let store = open::<Second>(dir).unwrap();
    let modify = |pod: &mut Pod| pod.spec.modify(|_| {}).unwrap();
    store.update(|tx| tx.modify::<Pod>(&0, modify)).unwrap();
    drop(store);
    assert_eq!(seen_by_writer()[0], fields(&["image"]));
}

#[test]
fn the_stored_form_keeps_its_format() {
    fn check<T: Serialize + DeserializeOwned + Send + PartialEq + fmt::Debug>(value: &T) {
        let recorded = fs::read("tests/fixtures/stowed-1").unwrap();
        assert_eq!(encode_message(value).unwrap(), recorded);
        assert_eq!(&decode::<T>(&recorded).unwrap(), value);
    }
    let address = Ipv4Addr::LOCALHOST.into();
    let readable = Stowed::new(&Internal::Address { address }).unwrap();
    check(&(spec("saw"), readable));
}
