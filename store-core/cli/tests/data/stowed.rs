//! People see the value in a stowed field, and an export loses nothing of it.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

use proposer::Loopback;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json, to_string};
use store_core::{Meta, Object, Read as _, Store, Stowed, schema};

use crate::support::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Spec {
    image: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Pod {
    #[key]
    id: u64,
    meta: Meta,
    spec: Stowed<Spec>,
}

/// Stands for any other release.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(table = "pod")]
struct LoosePod {
    #[key]
    id: u64,
    meta: Meta,
    spec: Stowed<Value>,
}

schema! { struct Pods { Pod } }
schema! { struct Loose { LoosePod } }

/// Saves pods with these specs as the backup `saved`.
fn save(specs: &[Value]) -> Site {
    let (site, store) = (Site::new(), Store::<Loose>::new(Loopback::new()).unwrap());
    for (id, spec) in (0..).zip(specs) {
        let (meta, spec) = (Meta::default(), Stowed::new(spec).unwrap());
        let pod = LoosePod { id, meta, spec };
        store.update(|tx| tx.create(pod.clone())).unwrap();
    }
    site.export(&store).unwrap();
    site
}

#[test]
fn an_export_shows_the_value_and_imports_with_the_same_digest_whoever_has_stowed_it() {
    let site = save(&[
        json!({"image": "saw"}),
        json!({"image": "axe", "user": "ant"}),
        json!({"user": "bee"}),
    ]);
    let export = site.run::<Pods>("export saved").unwrap();
    assert_has(&export, r#""spec":{"image":"saw"}},"hash""#);
    assert_has(&export, r#""spec":{"image":"axe"}},"object_hash":""#);
    assert_has(&export, r#"{"table":"pod","base64":""#);
    site.import::<Pods>(&export).unwrap();
    let digest = |backup| site.restored::<Loose>(backup).view().digest();
    assert_eq!(digest("new.backup"), digest("saved"));

    site.import::<Loose>(&export).unwrap();
    assert_eq!(digest("new.backup"), digest("saved"));

    site.import::<Pods>(export.replace("saw", "was")).unwrap();
    let view = site.restored::<Pods>("new.backup").view();
    assert_eq!(
        view.get::<Pod>(&0).unwrap().spec.get().unwrap().image,
        "was"
    );

    let error = site.import::<Pods>(export.replace("axe", "xea"));
    assert_has(&error.unwrap_err(), "to keep your edit, remove `base64`");
    let error = site.import::<Pods>(export.replace(r#""saw""#, r#""saw","size":1"#));
    assert_has(&error.unwrap_err(), "the field `spec.size` is unknown");
}

/// The bytes are then the same, but in another order.
#[test]
fn an_export_is_not_edited_by_a_release_that_reorders_stowed_fields() {
    #[derive(Debug, Serialize, Deserialize)]
    struct Reordered {
        user: String,
        image: String,
    }
    #[derive(Debug, Serialize, Deserialize, Object)]
    #[object(table = "pod")]
    struct LaterPod {
        #[key]
        id: u64,
        meta: Meta,
        spec: Stowed<Reordered>,
    }
    schema! { struct Later { LaterPod } }

    let site = save(&[json!({"image": "axe", "user": "ant"})]);
    let export = site.run::<Later>("export saved").unwrap();
    site.import::<Later>(export).unwrap();
    let digest = |backup| site.restored::<Later>(backup).view().digest();
    assert_eq!(digest("new.backup"), digest("saved"));
}

#[test]
fn a_line_with_both_forms_keeps_its_format() {
    let site = Site::new();
    let recorded = include_str!("../fixtures/export-1-stowed.jsonl");
    site.import::<Pods>(recorded).unwrap();
    let view = site.restored::<Loose>("new.backup").view();
    let LoosePod { meta, spec, .. } = &**view.get::<LoosePod>(&0).unwrap();
    assert_eq!(spec.get().unwrap(), json!({"image": "axe", "user": "ant"}));
    // With another hash, the object would count as edited.
    assert_eq!(meta.version.get(), 1);
}

#[test]
fn check_lists_the_values_that_this_release_cannot_read() {
    let site = save(&[json!({"image": "saw", "user": "ant"}), json!({})]);
    site.run::<Loose>("check saved").unwrap();
    let error = site.run::<Pods>("check saved").unwrap_err();
    assert_has(
        &error,
        "unreadable values: 1\n  pod 1: a stowed value is no",
    );
    assert_has(&error, "missing field `image`");
}

#[test]
fn check_names_an_unknown_stowed_field_and_an_export_keeps_it() {
    // Each length has another header.
    let users = [0, 1, 200, 70_000].map(|len| json!({"image": "saw", "user": "x".repeat(len)}));
    let site = save(&users);
    assert_has(
        &site.run::<Pods>("check saved").unwrap(),
        "4  pod.spec.user",
    );
    assert!(
        !site
            .run::<Pods>("export saved")
            .unwrap()
            .contains("dropped")
    );
}

static ENCODINGS: AtomicUsize = AtomicUsize::new(0);

fn counted<S: Serializer>(address: &IpAddr, out: S) -> Result<S::Ok, S::Error> {
    ENCODINGS.fetch_add(1, Ordering::Relaxed);
    address.serialize(out)
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Step {
    #[serde(serialize_with = "counted")]
    address: IpAddr,
    next: Option<Stowed<Step>>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Plan {
    #[key]
    id: u64,
    meta: Meta,
    first: Option<Stowed<Step>>,
}

schema! { struct Plans { Plan } }

/// Each level multiplied the work by eight.
#[test]
fn the_work_of_check_and_export_is_linear_in_nested_values() {
    let encodings = |levels| {
        let (address, meta) = (IpAddr::from([10, 0, 0, 1]), Meta::default());
        let first = (0..levels).fold(None, |next, _| Stowed::new(&Step { address, next }).ok());
        let (site, store) = (Site::new(), Store::<Plans>::new(Loopback::new()).unwrap());
        let plan = Plan { id: 1, meta, first };
        store.update(|tx| tx.create(plan.clone())).unwrap();
        ENCODINGS.store(0, Ordering::Relaxed);
        site.export(&store).unwrap();
        site.run::<Plans>("check saved").unwrap();
        ENCODINGS.load(Ordering::Relaxed)
    };
    assert_eq!(encodings(7) + encodings(1), 2 * encodings(4));
}

#[test]
fn each_kind_of_value_has_its_own_json() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Probe {
        Off,
        Port(u16),
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Newtype(Option<Probe>);
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Tagged {
        Named { spec: Stowed<Spec> },
    }
    fn check<T: Serialize + DeserializeOwned + Send + fmt::Debug>(value: &T) {
        let (stowed, text) = (Stowed::new(value).unwrap(), to_string(value).unwrap());
        assert_eq!(to_string(&stowed).unwrap(), text);
        assert_eq!(serde_json::from_str::<Stowed<T>>(&text).unwrap(), stowed);
    }
    check(&());
    check(&(true, 'c', -1, 1.5));
    check(&u64::MAX);
    check(&u128::MAX);
    check(&i128::MIN);
    check(&BTreeMap::from([(1, "one".to_owned())]));
    check(&serde_bytes::ByteBuf::from([1, 2]));
    for probe in [None, Some(Probe::Off), Some(Probe::Port(80))] {
        check(&probe);
        check(&Newtype(probe));
    }
    let spec = Stowed::new(&Spec { image: "x".into() }).unwrap();
    check(&Tagged::Named { spec });
}
