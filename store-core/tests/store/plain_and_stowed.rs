//! The rule for stowed fields, on awkward values: a program sees the same as with a plain field.
//!
//! The tests of `store-cli` apply it to histories of releases.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::SystemTime;

use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};
use store_core::DynObject;
use store_core::internal::payload;
use store_core::{Event, Kind, Meta, Object, Schema, Store, StoreOptions, Stowed, schema};

use crate::awkward::{Tagged, Value};

/// serde sees only an iterator, as with `serde_as`.
fn hidden<S: Serializer>(map: &HashMap<u8, u8>, out: S) -> Result<S::Ok, S::Error> {
    out.collect_map(map.iter().map(|(key, value)| (*key, *value)))
}

/// Its decoder refuses its default value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String")]
struct Image(String);

impl TryFrom<String> for Image {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Self, &'static str> {
        let named = Some(name).filter(|name| !name.is_empty());
        named.map(Self).ok_or("an image needs a name")
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Spec {
    image: Image,
    value: Option<Value>,
    #[serde(serialize_with = "hidden")]
    labels: HashMap<u8, u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
#[object(table = "pod", tombstone)]
struct PlainPod {
    #[key]
    id: u64,
    meta: Meta,
    spec: Spec,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
#[object(table = "pod", tombstone)]
struct StowedPod {
    #[key]
    id: u64,
    meta: Meta,
    spec: Stowed<Spec>,
}

schema! { struct Plain { PlainPod } }
schema! { struct Packed { StowedPod } }

/// One of the two programs.
trait Pod: Object<Key = u64> + Clone + Default + PartialEq + Serialize + DeserializeOwned {
    fn set(&mut self, spec: &Spec) -> Result<(), String>;
    fn spec(&self) -> Spec;
}

impl Pod for PlainPod {
    fn set(&mut self, spec: &Spec) -> Result<(), String> {
        self.spec.clone_from(spec);
        Ok(())
    }

    fn spec(&self) -> Spec {
        self.spec.clone()
    }
}

impl Pod for StowedPod {
    fn set(&mut self, spec: &Spec) -> Result<(), String> {
        let modified = self.spec.modify(|own| own.clone_from(spec));
        modified.map_err(|error| error.to_string())
    }

    fn spec(&self) -> Spec {
        self.spec.get().unwrap()
    }
}

/// What a program sees of a value that the store has accepted.
#[derive(Debug, PartialEq)]
struct Seen {
    stored: Spec,
    digest: Option<String>,
    is_rewritten: bool,
    has_tombstone: bool,
    from_json: Option<Spec>,
    /// From a client that writes the plain value, with and without names.
    from_messagepack: [Option<Spec>; 2],
}

fn observe<S: Schema, O: Pod + Kind<S>>(spec: &Spec) -> Result<Seen, String> {
    let options = StoreOptions {
        clock: Arc::new(|| SystemTime::UNIX_EPOCH),
        ..StoreOptions::default()
    };
    let store = Store::<S>::with_options(Loopback::new(), options).unwrap();
    let mut pod = O::default();
    pod.set(spec)?;
    let created = store.update(|tx| tx.create(pod.clone()));
    let created = created.map_err(|error| error.to_string())?.value;
    let (stored, digest) = (created.spec(), store.view().digest().to_string());
    let again = |pod: &mut O| pod.set(&pod.spec()).unwrap();
    let rewritten = store.update(|tx| tx.modify_if_changed::<O>(&0, again));
    let deletion = payload(vec![Event::Deleted(DynObject::new::<S, O>(Arc::clone(
        &created,
    )))]);
    let json = serde_json::to_string(&*created).unwrap();
    let sent = PlainPod {
        spec: stored.clone(),
        ..PlainPod::default()
    };
    let sent = [rmp_serde::to_vec_named(&sent), rmp_serde::to_vec(&sent)];
    Ok(Seen {
        // The order of a plain set counts.
        digest: (!matches!(stored.value, Some(Value::Set(_)))).then_some(digest),
        stored,
        is_rewritten: rewritten.unwrap().value.is_some(),
        has_tombstone: deletion.shortened().is_some(),
        from_json: serde_json::from_str::<O>(&json).ok().map(|it| it.spec()),
        from_messagepack: sent.map(|bytes| {
            let read = rmp_serde::from_slice::<O>(&bytes.unwrap());
            read.ok().map(|it| it.spec())
        }),
    })
}

#[test]
fn an_awkward_value_behaves_alike_in_a_plain_and_in_a_stowed_field() {
    let command = "cargo test --workspace --test store an_awkward_value_behaves_alike";
    for_each_seed(command, 300, |seed| {
        let mut random = Random::new(seed);
        let (value, cause) = Value::random(&mut random);
        let spec = Spec {
            image: Image("saw".into()),
            value: Some(value),
            labels: (0..9).take(random.below(9)).zip(1..).collect(),
        };
        let plain = observe::<Plain, PlainPod>(&spec);
        let stowed = || observe::<Packed, StowedPod>(&spec);
        let Some(cause) = cause else {
            return assert_eq!(stowed().unwrap(), plain.unwrap());
        };
        assert!(plain.unwrap_err().contains(cause));
        // A stowed value chooses the readable encoding by itself, and does not count the level of its object.
        let takes_more = matches!(
            spec.value,
            Some(Value::Untagged(_) | Value::Tagged(Tagged::Wide { .. }) | Value::Nested(_))
        );
        assert!(takes_more || stowed().unwrap_err().contains(cause));
    });
}

/// `Stowed::default` panicked.
#[test]
fn a_default_that_cannot_be_decoded_is_refused_alike() {
    fn refusal<S: Schema, O: Pod + Kind<S>>() -> String {
        assert_eq!(O::default().spec(), Spec::default());
        let store = Store::<S>::new(Loopback::new()).unwrap();
        let created = store.update(|tx| tx.create(O::default()));
        created.unwrap_err().to_string()
    }
    let plain = refusal::<Plain, PlainPod>();
    assert!(plain.ends_with("an image needs a name"), "{plain}");
    assert_eq!(refusal::<Packed, StowedPod>(), plain);
}
