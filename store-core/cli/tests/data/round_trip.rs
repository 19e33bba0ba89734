//! Export and import lose nothing.

use std::collections::{BTreeMap, HashMap};

use proposer::Loopback;
use proptest::num::{f32, f64};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use serde_json::{Value, json};
use store_core::{Meta, Object, Store, check_backup, schema};

use crate::support::*;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Sample {
    #[key]
    id: i64,
    meta: Meta,
    values: Vec<Any>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Any {
    Unit,
    Integers(u64, i128, u128),
    Floats { double: Option<f64>, single: f32 },
    Bytes(ByteBuf, Vec<u8>),
    Text(String, char),
    Nested(Option<Box<Self>>),
    Map(HashMap<i64, String>),
    Pairs(BTreeMap<(u8, u8), u8>),
    Json(Value),
    Tagged(Tagged),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Proxy { ports: BTreeMap<u16, u16> },
}

schema! { struct Samples: Tables { Sample } }

fn any_value() -> impl Strategy<Value = Any> {
    let (double, single) = (f64::ANY, f32::ANY);
    let plain = prop_oneof![
        Just(Any::Unit),
        any::<(u64, i128, u128)>().prop_map(|(a, b, c)| Any::Integers(a, b, c)),
        (prop::option::of(double), single)
            .prop_map(|(double, single)| Any::Floats { double, single }),
        any::<Vec<u8>>().prop_map(|bytes| Any::Bytes(bytes.clone().into(), bytes)),
        any::<(String, char)>().prop_map(|(text, letter)| Any::Text(text, letter)),
        prop::collection::hash_map(any::<i64>(), r#"[{}\[\]"\\\n]*"#, 0..4).prop_map(Any::Map),
        any::<BTreeMap<(u8, u8), u8>>().prop_map(Any::Pairs),
        any::<BTreeMap<u16, u16>>().prop_map(|ports| Any::Tagged(Tagged::Proxy { ports })),
    ];
    plain.prop_recursive(3, 8, 1, |inner| {
        prop::option::of(inner.prop_map(Box::new)).prop_map(Any::Nested)
    })
}

fn store(objects: impl IntoIterator<Item = (i64, Vec<Any>)>) -> Store<Samples> {
    let store = Store::new(Loopback::new()).unwrap();
    for (id, values) in objects {
        store
            .submit(|tx| {
                tx.create(Sample {
                    id,
                    meta: Meta::default(),
                    values,
                })
            })
            .wait()
            .unwrap();
    }
    store
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// The digest covers the versions and times.
    #[test]
    fn the_backup_of_an_export_has_the_same_state(objects in prop::collection::btree_map(any::<i64>(), prop::collection::vec(any_value(), 0..6), 0..5)) {
        let site = Site::new();
        site.import::<Samples>(site.export(&store(objects)).unwrap()).unwrap();
        let report = |name| check_backup::<Samples>(&*std::fs::read(site.path(name)).unwrap(), None).unwrap();
        prop_assert_eq!(report("new.backup"), report("saved"));
    }
}

/// One such object made the whole export fail, and with it a salvage.
#[test]
fn an_object_that_json_cannot_represent_is_in_base64() {
    // The object, its list and the variant are three levels.
    let levels = |count| Any::Json((3..count).fold(json!(0), |inner, _| Value::Array(vec![inner])));
    let floats = |double, single| Any::Floats { double, single };
    let site = Site::new();
    for (value, form) in [
        (floats(Some(f64::NAN), 0.0), "base64"),
        (floats(None, 1.0 / 0.0), "base64"),
        (Any::Pairs([((1, 2), 3)].into()), "base64"),
        (
            Any::Tagged(Tagged::Proxy {
                ports: [(80, 8080)].into(),
            }),
            "base64",
        ),
        (levels(300), "base64"),
        (levels(128), "base64"),
        (levels(127), "object"),
    ] {
        let export = site.export(&store([(7, vec![value])])).unwrap();
        assert_has(&export, &format!(r#"{{"table":"sample","{form}":"#));
        site.import::<Samples>(&export).unwrap();
        assert_eq!(site.run::<Samples>("export new.backup").unwrap(), export);
    }
}

/// jq 1.6 and JavaScript write `1.0` as `1`, which is another `serde_json::Value`.
#[test]
fn a_whole_float_is_guarded_where_its_type_is_not_declared() {
    let site = Site::new();
    let import_retyped = |value| {
        let export = site.export(&store([(7, vec![value])])).unwrap();
        site.import::<Samples>(export.replace("1.0", "1"))
    };
    let error = import_retyped(Any::Json(json!({"ratio": 1.0}))).unwrap_err();
    assert_has(&error, "line 2: a tool has turned the whole floats");
    let summary = import_retyped(Any::Floats {
        double: Some(1.0),
        single: 1.0,
    });
    assert_has(&summary.unwrap(), "0  sample");
}

#[test]
fn the_additions_to_the_format_stay_readable() {
    let (site, export) = (
        Site::new(),
        include_str!("../fixtures/export-1-additions.jsonl"),
    );
    let summary = site.import::<Samples>(export).unwrap();
    assert_has(&summary, "2          0  sample");
    assert_has(&summary, "2  sample.owner");
    let again = site.run::<Samples>("export new.backup").unwrap();
    assert_eq!(
        without_builds(&again),
        export.replace(r#","dropped":{"sample.owner":2}"#, "")
    );
}

#[test]
fn the_smallest_changes_are_noticed() {
    let site = Site::new();
    let export = site
        .export(&store([(i64::MIN, vec![Any::Json(json!(false))])]))
        .unwrap();
    assert_has(&export, r#""guard":9007199254740993"#);
    assert_has(
        &site
            .import::<Samples>(export.replace("false", "0"))
            .unwrap(),
        "is edited",
    );
}
