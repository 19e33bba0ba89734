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
    Floats {
        double: Option<f64>,
        single: f32,
    },
    Bytes(ByteBuf, Vec<u8>),
    Text(String, char),
    #[expect(clippy::option_option, reason = "users have them")]
    Nested(Option<Option<Box<Self>>>),
    Map(HashMap<i64, String>),
    Pairs(BTreeMap<(u8, u8), u8>),
    Json(Value),
}

schema! { struct Samples: Tables { Sample } }

fn any_value() -> impl Strategy<Value = Any> {
    let double = f64::POSITIVE | f64::NEGATIVE | f64::NORMAL | f64::SUBNORMAL | f64::ZERO;
    let single = f32::POSITIVE | f32::NEGATIVE | f32::NORMAL | f32::SUBNORMAL | f32::ZERO;
    let plain = prop_oneof![
        Just(Any::Unit),
        any::<(u64, i128, u128)>().prop_map(|(a, b, c)| Any::Integers(a, b, c)),
        (prop::option::of(double), single)
            .prop_map(|(double, single)| Any::Floats { double, single }),
        any::<Vec<u8>>().prop_map(|bytes| Any::Bytes(bytes.clone().into(), bytes)),
        any::<(String, char)>().prop_map(|(text, letter)| Any::Text(text, letter)),
        prop::collection::hash_map(any::<i64>(), r#"[{}\[\]"\\\n]*"#, 0..4).prop_map(Any::Map),
    ];
    plain.prop_recursive(3, 8, 1, |inner| {
        prop::option::of(prop::option::of(inner.prop_map(Box::new))).prop_map(Any::Nested)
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

#[test]
fn an_object_that_would_change_is_named() {
    // The object, its list and the variant are three levels.
    let levels = |count| Any::Json((3..count).fold(json!(0), |inner, _| json!([inner])));
    let site = Site::new();
    for value in [
        Any::Floats {
            double: Some(f64::NAN),
            single: 0.0,
        },
        Any::Floats {
            double: None,
            single: 1.0 / 0.0,
        },
        Any::Pairs([((1, 2), 3)].into()),
        levels(128),
    ] {
        assert_has(
            &site.export(&store([(7, vec![value])])).unwrap_err(),
            "JSON cannot represent sample 7 exactly",
        );
    }
    site.import::<Samples>(site.export(&store([(7, vec![levels(127)])])).unwrap())
        .unwrap();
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
