//! Fields that stay encoded: in every place of an object, with every kind of value, and between releases.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::{IpAddr, Ipv4Addr};
use std::{fmt, fs};

use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};
use store_core::__private::messagepack::encode_message;
use store_core::messagepack::decode;
use store_core::{
    Digest, Kind, Meta, Object, Read as _, Schema, Store, StowError, Stowed, WriteError, schema,
};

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
            match Stowed::new(&value) {
                Ok(stowed) => {
                    let again = Stowed::new(&stowed.get().unwrap()).unwrap();
                    assert_eq!(encode_message(&again).ok(), encode_message(&stowed).ok());
                }
                Err(_) => assert!(refusal.is_some(), "{value:?}"),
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
        assert_eq!(encode_message(&one).ok(), encode_message(&other).ok());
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
fn what_a_later_release_has_stowed_stops_nothing_and_survives_a_modification() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, meta) = (dir.path(), Meta::default());
    let fields = |names: &[&str]| names.iter().map(|it| ((*it).into(), "x".into())).collect();
    let written = [fields(&["image", "user"]), fields(&["user"])];
    let (id, spec) = (0, spec("saw"));
    write::<Second, _>(dir, &Pod { id, meta, spec });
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
    let modify = |pod: &mut Pod| Ok::<_, WriteError>(pod.spec.modify(|spec| spec.image.len())?);
    let modified = store.update(|tx| tx.try_modify(&0, modify)).unwrap();
    assert_eq!(modified.value.1, 1);
    drop(store);
    assert_eq!(seen_by_writer(), written);
}

#[test]
fn a_modification_that_fails_writes_nothing_even_if_its_transaction_goes_on() {
    let store = Store::<Second>::new(Loopback::new()).unwrap();
    let (meta, spec) = (Meta::default(), self::spec("saw"));
    let pod = Pod { id: 1, meta, spec };
    let created = store.update(|tx| tx.create(pod.clone())).unwrap();
    let fail = |pod: &mut Pod| {
        pod.spec = self::spec("axe");
        Err::<(), _>(WriteError::Other("refused".into()))
    };
    let errors = store.update(|tx| {
        let errors = [1, 2].map(|id| tx.try_modify(&id, fail).unwrap_err().to_string());
        Ok::<_, WriteError>(errors)
    });
    assert_eq!(
        errors.unwrap().value,
        ["refused", "object does not exist; pod 2"]
    );
    assert_eq!(store.view().version(), created.version);
}

#[test]
fn a_conversion_sees_the_json_of_a_value_and_rmpv_reads_the_stored_form() {
    #[derive(Debug, Deserialize)]
    #[serde(from = "Inner")]
    struct Converted(String);
    impl From<Inner> for Converted {
        fn from(old: Inner) -> Self {
            Self(serde_json::to_string(&old).unwrap())
        }
    }
    let given = Inner { inner: spec("saw") };
    let bytes = encode_message(&given).unwrap();
    let Converted(json) = decode(&bytes).unwrap();
    assert_eq!(json, r#"{"inner":{"image":"saw"}}"#);
    let value = rmpv::decode::read_value(&mut &*bytes).unwrap();
    assert_eq!(rmpv::ext::from_value::<Inner>(value).unwrap(), given);
}

#[test]
fn values_of_two_releases_are_equal_if_they_decode_alike() {
    #[derive(Serialize, Deserialize)]
    struct Later {
        image: String,
        user: Option<String>,
    }
    let stored = |image| decode(&encode_message(&spec(image)).unwrap()).unwrap();
    let (image, user) = ("saw".to_owned(), None);
    let own = Stowed::new(&Later { image, user }).unwrap();
    let set = HashSet::from([own, stored("saw"), stored("axe")]);
    assert_eq!(set.len(), 2);

    let unreadable = |number| decode(&encode_message(&Stowed::new(&number).unwrap()).unwrap());
    let [one, again, other]: [Stowed<Spec>; 3] = [1, 1, 2].map(|it| unreadable(it).unwrap());
    assert!(one == again && one != other && one != spec("saw"));
}

/// Each digest decodes the set anew, in another order.
#[test]
fn a_stowed_set_and_an_unreadable_value_have_stable_digests() {
    fn digest<S: Schema, O: Kind<S>>(bytes: &[u8]) -> Digest {
        let store = Store::<S>::new(Loopback::new()).unwrap();
        let object = O::wrap(O::decode(bytes).unwrap().into());
        (store.restore_objects(proposer::Version::ZERO, [object])).unwrap();
        store.view().digest()
    }
    let numbers = |len| {
        let [shown, hidden] = [(); 2].map(|()| (0..len).collect());
        Stowed::new(&Numbers { shown, hidden }).unwrap()
    };
    assert!(numbers(20) == numbers(20) && numbers(20) != numbers(21));
    let encoded = |len| {
        let (meta, spec) = (Meta::default(), numbers(len));
        encode_message(&SetPod { id: 1, meta, spec }).unwrap()
    };
    let (bytes, longer) = (encoded(20), encoded(21));
    assert_eq!(
        digest::<Sets, SetPod>(&bytes),
        digest::<Sets, SetPod>(&encoded(20))
    );
    for digest in [digest::<Sets, SetPod>, digest::<Second, Pod>] {
        assert_eq!(digest(&bytes), digest(&bytes));
        assert_ne!(digest(&bytes), digest(&longer));
    }
}

/// A client could store a value that nobody could read.
#[test]
fn a_value_from_the_decoder_of_a_program_is_checked_at_each_level() {
    fn sent<T: DeserializeOwned>(value: &impl Serialize) -> Result<T, String> {
        let bytes = rmp_serde::to_vec_named(value).unwrap();
        rmp_serde::from_slice(&bytes).map_err(|error| error.to_string())
    }
    let given = places(Internal::Named { spec: spec("g") });
    assert_eq!(sent(&given), Ok(given));

    let wrong = Stowed::new(&BTreeMap::from([("user", "ant")].map(owned))).unwrap();
    let nested = BTreeMap::from([("inner".to_owned(), wrong.clone())]);
    let tagged = BTreeMap::from([("Named", BTreeMap::from([("spec", &wrong)]))]);
    let errors = [
        sent::<Stowed<Spec>>(&wrong).map(drop),
        sent::<Stowed<Inner>>(&nested).map(drop),
        sent::<Stowed<Inner>>(&Stowed::new(&nested).unwrap()).map(drop),
        sent::<Flattened>(&tagged).map(drop),
    ];
    for error in errors.map(Result::unwrap_err) {
        assert!(error.ends_with("missing field `image`"), "{error}");
    }
}

fn owned((key, value): (&str, &str)) -> (String, String) {
    (key.to_owned(), value.to_owned())
}

#[derive(Deserialize)]
struct Flattened {
    #[serde(flatten)]
    _variant: External,
}

/// Each link has a limit of its own, so only the size of an object limits a chain.
#[test]
fn a_long_chain_of_stowed_values_overflows_no_stack() {
    let chain = |len| (0..len).fold(Link(None), |next, _| Link(Stowed::new(&next).ok()));
    let sent = |len| rmp_serde::from_slice::<Link>(&rmp_serde::to_vec(&chain(len)).unwrap());
    assert!(sent(60).unwrap() == chain(60) && chain(60) != chain(59));
    let error = sent(2_000).unwrap_err().to_string();
    assert!(error.ends_with("levels deep"), "{error}");

    let store = Store::<Chains>::new(Loopback::new()).unwrap();
    let (empty, meta) = (store.view().digest(), Meta::default());
    let spec = chain(2_000);
    assert!(spec != chain(1_999));
    let pod = ChainPod { id: 1, meta, spec };
    store.update(|tx| tx.create(pod.clone())).unwrap();
    assert_ne!(store.view().digest(), empty);
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Link(Option<Stowed<Link>>);

#[derive(Debug, Serialize, Deserialize)]
struct Numbers {
    shown: HashSet<u8>,
    #[serde(serialize_with = "as_with_serde_as")]
    hidden: HashSet<u8>,
}

fn as_with_serde_as<S: Serializer>(set: &HashSet<u8>, out: S) -> Result<S::Ok, S::Error> {
    out.collect_seq(set.iter().map(|number| u64::from(*number)))
}

release!(Sets, SetPod, Stowed<Numbers>);
release!(Chains, ChainPod, Link);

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

/// `Pod { image }` was stored as `Vm { cpus: None }`.
#[test]
fn a_stowed_variant_that_would_be_read_as_another_is_refused_and_the_advice_reads_the_stored_ones()
{
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Vm {
        cpus: u8,
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Workload<V, P> {
        Vm(V),
        Pod(P),
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "row")]
    struct Each {
        #[key]
        id: u64,
        meta: Meta,
        work: Workload<Stowed<Vm>, Stowed<Spec>>,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    #[object(table = "row")]
    struct Whole {
        #[key]
        id: u64,
        meta: Meta,
        work: Stowed<Workload<Vm, Spec>>,
    }
    schema! { struct Before { Each } }
    schema! { struct After { Whole } }

    let (before, meta) = (Store::<Before>::in_memory().unwrap(), Meta::default());
    let create = |id, work: Workload<_, _>| {
        before.update(|tx| {
            tx.create(Each {
                id,
                meta,
                work: work.clone(),
            })
        })
    };
    create(1, Workload::Vm(Stowed::new(&Vm { cpus: 2 }).unwrap())).unwrap();
    let pod = Workload::<Stowed<Vm>, _>::Pod(spec("nginx"));
    let refusals = [
        Stowed::new(&pod).unwrap_err().to_string(),
        create(2, pod).unwrap_err().to_string(),
    ];
    assert!(
        refusals.iter().all(|it| it.contains("stow the whole enum")),
        "{refusals:?}"
    );

    let (after, mut saved) = (Store::<After>::in_memory().unwrap(), Vec::new());
    before.save(&mut saved).unwrap();
    after.restore(&*saved).unwrap();
    assert_eq!(
        after.view().get::<Whole>(&1).unwrap().work.get().unwrap(),
        Workload::Vm(Vm { cpus: 2 })
    );
}
