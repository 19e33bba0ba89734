//! A value that survives `serde_json` is stored unchanged, or refused with the remedy. As a command and as a reply, it arrives unchanged.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::marker::PhantomData;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use store_core::{Encoding as _, Meta, Object, Read as _, Schema, Store, WriteTx, schema};
use store_service::{Commands, ExecuteError, Receipt, Refusal, TypedCommand};
use uuid::Uuid;

use crate::forwarding::following;
use crate::support::{Tables, id};

/// Declares types that can be stored and compared.
macro_rules! stored {
    ($($item:item)+) => {$(
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        $item
    )+};
}

stored! {
    #[expect(clippy::option_option, reason = "it is an ordinary type")]
    enum Value {
        Ip(IpAddr),
        V4(Ipv4Addr),
        Socket(SocketAddr),
        Id(Uuid),
        Time(SystemTime, Duration),
        Wide(u128, i128),
        Numbers(u64, i64, f32, f64, NonZeroU16),
        Text(char, String, PathBuf),
        Bytes(ByteBuf, Vec<u8>),
        ByNumber(BTreeMap<u16, String>),
        ByAddress(HashMap<IpAddr, u8>),
        Set(HashSet<Uuid>),
        Unit((), Marker, PhantomData<u8>),
        Optional(Option<Option<u8>>),
        OptionalUnit(Option<Marker>),
        Json(serde_json::Value),
        Loose(Loose),
        Deep(Box<Value>),
        Nothing,
    }

    struct Marker;

    /// In the compact encoding, an address is read as `Other`, a unit as `List`, and bytes as `Text`.
    #[serde(untagged)]
    enum Loose {
        Ip(IpAddr),
        Text(String),
        Unit(Marker),
        List(Vec<i8>),
        Bytes(ByteBuf),
        Other(serde_json::Value),
    }

    /// The representations of serde.
    enum Shape {
        Plain(Value),
        Flattened { #[serde(flatten)] inner: Inner },
        FlattenedOption { #[serde(flatten)] inner: Option<Inner> },
        FlattenedEnum { #[serde(flatten)] inner: External },
        Internal(Internal),
        Adjacent(Adjacent),
        Untagged(Untagged),
        WithFallback(WithFallback),
    }

    struct Inner { value: Value }
    enum External { It { value: Value } }
    #[serde(tag = "type")]
    enum Internal { It { value: Value } }
    #[serde(tag = "type", content = "content")]
    enum Adjacent { It(Value) }
    #[serde(untagged)]
    enum Untagged { It { value: Value } }
    #[serde(untagged)]
    enum WithFallback { It(Value), Other(serde_json::Value) }

    #[derive(Object)]
    #[object(table = "row")]
    struct Compact { #[key] id: usize, meta: Meta, shape: Shape }

    #[derive(Object)]
    #[object(table = "row", readable)]
    struct Readable { #[key] id: usize, meta: Meta, shape: Shape }
}

schema! { struct Before { Compact } }
schema! { struct After { Readable, Receipt } }

fn values() -> Vec<Value> {
    let ip = |text: &str| text.parse::<IpAddr>().unwrap();
    let socket = |text: &str| Value::Socket(text.parse().unwrap());
    let (uuid, span) = (Uuid::from_bytes(*b"sixteen letters!"), Duration::new(7, 9));
    vec![
        Value::Ip(ip("10.0.0.7")),
        Value::Ip(ip("fe80::1")),
        Value::V4(Ipv4Addr::LOCALHOST),
        socket("10.0.0.7:80"),
        socket("[fe80::1]:80"),
        socket("[fe80::1%3]:80"),
        Value::Id(uuid),
        Value::Time(SystemTime::UNIX_EPOCH + span, span),
        Value::Wide(7, -7),
        Value::Wide(u128::MAX, i128::MIN),
        Value::Numbers(u64::MAX, i64::MIN, 0.1, 1.0, NonZeroU16::MAX),
        Value::Text('é', "\0".to_owned(), "/a/b".into()),
        Value::Bytes(vec![0, 255].into(), b"text".to_vec()),
        Value::ByNumber([(80, "http".to_owned()), (443, "https".to_owned())].into()),
        Value::ByAddress((0..9).map(|last| ([10, 0, 0, last].into(), last)).collect()),
        Value::Set((0..9).map(Uuid::from_u128).collect()),
        Value::Unit((), Marker, PhantomData),
        Value::Optional(None),
        Value::Optional(Some(Some(0))),
        Value::OptionalUnit(Some(Marker)),
        Value::Json(serde_json::json!({ "a": [1, -1, 0.5, null, "b"] })),
        Value::Loose(Loose::Ip(ip("10.0.0.7"))),
        Value::Loose(Loose::Unit(Marker)),
        Value::Loose(Loose::Bytes("é".as_bytes().to_vec().into())),
        (0..120).fold(socket("[fe80::1%3]:80"), |inner, _| {
            Value::Deep(inner.into())
        }),
        Value::Nothing,
    ]
}

/// Returns each value in each representation in which it survives `serde_json`.
fn shapes() -> Vec<Shape> {
    let representations: [fn(Value) -> Shape; 8] = [
        Shape::Plain,
        |value| Shape::Flattened {
            inner: Inner { value },
        },
        |value| Shape::FlattenedOption {
            inner: Some(Inner { value }),
        },
        |value| Shape::FlattenedEnum {
            inner: External::It { value },
        },
        |value| Shape::Internal(Internal::It { value }),
        |value| Shape::Adjacent(Adjacent::It(value)),
        |value| Shape::Untagged(Untagged::It { value }),
        |value| Shape::WithFallback(WithFallback::It(value)),
    ];
    let survives = |shape: &Shape| {
        let read =
            serde_json::to_string(shape).and_then(|text| serde_json::from_str::<Shape>(&text));
        read.is_ok_and(|read| read == *shape)
    };
    let all = representations
        .into_iter()
        .flat_map(|shape| values().into_iter().map(shape));
    let shapes: Vec<_> = all.filter(survives).collect();
    assert!(shapes.len() > 170, "only {} survive", shapes.len());
    shapes
}

fn memory<S: Schema>() -> Store<S> {
    Store::new(Loopback::new()).unwrap()
}

fn restored<S: Schema>(from: &Store<impl Schema>) -> Store<S> {
    let (store, mut saved) = (memory(), Vec::new());
    from.save(&mut saved).unwrap();
    store.restore(&saved[..]).unwrap();
    store
}

fn compact(id: usize, shape: &Shape) -> Compact {
    let (meta, shape) = (Meta::default(), shape.clone());
    Compact { id, meta, shape }
}

/// An address in a flattened `Option` was acknowledged, and stored as `None`.
#[test]
fn an_object_is_stored_unchanged_or_refused_with_a_remedy_that_keeps_the_old_data() {
    let (store, shapes, mut refused) = (memory::<Before>(), shapes(), Vec::new());
    for (id, shape) in shapes.iter().enumerate() {
        let bytes = rmp_serde::to_vec_named(shape).unwrap();
        let is_kept = rmp_serde::from_slice::<Shape>(&bytes).is_ok_and(|read| read == *shape);
        match store.update(|tx| tx.create(compact(id, shape))) {
            Ok(done) => assert_eq!(done.value.shape, *shape),
            Err(error) => {
                let error = error.to_string();
                assert!(
                    !is_kept && error.contains("add `#[object(readable)]`"),
                    "{shape:?}: {error}"
                );
                refused.push(id);
            }
        }
    }
    assert!(refused.len() > 50, "{refused:?}");

    let store = restored::<After>(&store);
    for id in refused {
        let row = || Readable {
            id,
            shape: shapes[id].clone(),
            ..scoped()
        };
        store.update(|tx| tx.create(row())).unwrap();
    }
    for view in [store.view(), restored::<After>(&store).view()] {
        for (id, shape) in shapes.iter().enumerate() {
            assert_eq!(view.get::<Readable>(&id).unwrap().shape, *shape);
        }
    }
}

/// Released programs rely on it: the store keeps an object as it decodes, even if it also has an address.
#[test]
fn a_change_that_json_makes_too_is_no_loss_and_hides_none() {
    stored! {
        #[derive(Object)]
        struct Port {
            #[key] address: SocketAddr,
            meta: Meta,
            peer: SocketAddr,
            #[serde(skip)] cache: u8,
            /// JSON has no such keys.
            loads: BTreeMap<(u8, u8), f32>,
        }
    }
    schema! { struct Ports { Port } }
    let write = |address: &str, peer: &str| {
        let port = Port {
            address: address.parse().unwrap(),
            meta: Meta::default(),
            peer: peer.parse().unwrap(),
            cache: 1,
            loads: [((1, 2), f32::NAN)].into(),
        };
        memory::<Ports>().update(|tx| tx.create(port.clone()))
    };
    let stored = write("[::1]:1", "[::1]:2").unwrap().value;
    assert_eq!(stored.cache, 0);
    for (address, peer) in [("[::1%3]:1", "[::1]:2"), ("[::1]:1", "[::1%3]:2")] {
        let error = write(address, peer).unwrap_err().to_string();
        assert!(error.contains("#[object(readable)]"), "{error}");
    }
}

/// Replies or refuses with its value.
#[derive(Serialize, Deserialize)]
struct Echo(Shape, bool);

#[derive(Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[error("as ordered")]
struct Ordered(Shape);

impl Refusal for Ordered {}

impl TypedCommand for Echo {
    type Schema = Tables;
    type Reply = Shape;
    type Error = Ordered;

    fn execute(&self, _: &mut WriteTx<'_, Tables>) -> Result<Shape, ExecuteError<Ordered>> {
        match self {
            Self(shape, false) => Ok(shape.clone()),
            Self(shape, true) => Err(Ordered(shape.clone()).into()),
        }
    }
}

#[tokio::test]
async fn commands_replies_and_refusals_arrive_unchanged_also_in_a_retry() {
    use store_service::CommandError::{IdReused, Refused};
    let commands = Commands::new(&following(Vec::new()).0);
    for (number, shape) in shapes().into_iter().enumerate() {
        let (replied, refused) = (id(2 * number), id(2 * number + 1));
        for _ in 0..2 {
            let reply = commands.send(&replied, &Echo(shape.clone(), false)).await;
            assert_eq!(reply.unwrap().value, shape);
            let refusal = commands.send(&refused, &Echo(shape.clone(), true)).await;
            assert_eq!(refusal, Err(Refused(Ordered(shape.clone()))));
        }
    }
    let scoped = |scope| {
        Echo(
            Shape::Plain(Value::Socket(format!("[::1%{scope}]:1").parse().unwrap())),
            false,
        )
    };
    commands.send(&id(9_999), &scoped(1)).await.unwrap();
    assert_eq!(commands.send(&id(9_999), &scoped(2)).await, Err(IdReused));
}

fn scoped() -> Readable {
    let shape = Shape::Plain(Value::Socket("[fe80::1%3]:80".parse().unwrap()));
    Readable {
        id: 1,
        meta: Meta::default(),
        shape,
    }
}

#[tokio::test]
async fn a_retry_converts_an_object_in_a_readable_reply() {
    stored! {
        #[derive(Object)]
        #[object(table = "row", readable, format = 2, older(1 = Readable))]
        struct Renamed { #[key] id: usize, meta: Meta, form: Shape }
        struct Old;
        struct New;
    }
    impl From<Readable> for Renamed {
        fn from(Readable { id, meta, shape }: Readable) -> Self {
            Self {
                id,
                meta,
                form: shape,
            }
        }
    }
    schema! { struct Later { Renamed, Receipt } }
    impl TypedCommand for Old {
        type Schema = After;
        type Reply = (IpAddr, Readable);
        type Error = String;

        fn execute(&self, _: &mut WriteTx<'_, After>) -> Result<Self::Reply, ExecuteError<String>> {
            Ok((Ipv4Addr::LOCALHOST.into(), scoped()))
        }
    }
    impl TypedCommand for New {
        type Schema = Later;
        type Reply = (IpAddr, Renamed);
        type Error = String;

        fn execute(&self, _: &mut WriteTx<'_, Later>) -> Result<Self::Reply, ExecuteError<String>> {
            unreachable!("the request has a receipt")
        }
    }
    let store = memory();
    let (address, row) = Commands::new(&store)
        .send(&id(1), &Old)
        .await
        .unwrap()
        .value;
    let again = Commands::new(&restored(&store)).send(&id(1), &New).await;
    assert_eq!(again.unwrap().value, (address, row.into()));
}

#[test]
fn the_readable_encoding_keeps_its_format() {
    let (fixture, mut bytes) = (include_bytes!("../fixtures/readable-object-1"), Vec::new());
    scoped().encode(&mut bytes);
    assert_eq!(
        (&bytes[..], scoped().encoded_len()),
        (&fixture[..], fixture.len())
    );
    assert_eq!(Readable::decode(fixture).unwrap(), scoped());
    assert!(
        rmp_serde::from_slice::<Readable>(fixture).is_err(),
        "release 0.2.6 would misread it"
    );
}

/// Regression: such a table took the object, and lost its scope when it encoded the object again for a watch or a follower.
#[test]
fn a_table_without_readable_refuses_only_the_objects_that_need_it() {
    let decode = |object: Readable| {
        let mut bytes = Vec::new();
        object.encode(&mut bytes);
        Compact::decode(&bytes).map(|compact| compact.shape)
    };
    let error = decode(scoped()).unwrap_err().to_string();
    assert!(error.contains("add `#[object(readable)]`"), "{error}");
    let shape = Shape::Plain(Value::Socket("[fe80::1]:80".parse().unwrap()));
    assert_eq!(
        decode(Readable {
            shape: shape.clone(),
            ..scoped()
        })
        .unwrap(),
        shape
    );
}

#[test]
fn the_readable_encoding_has_the_same_limit_of_depth() {
    stored! {
        enum Chain { End, Link(Box<Chain>) }
        #[derive(Object)]
        #[object(readable)]
        struct Anchor { #[key] id: u8, meta: Meta, chain: Chain }
    }
    schema! { struct Anchors { Anchor } }
    let write = |depth| {
        let anchor = || Anchor {
            id: 1,
            meta: Meta::default(),
            chain: (0..depth).fold(Chain::End, |inner, _| Chain::Link(inner.into())),
        };
        let written = memory::<Anchors>().update(|tx| tx.create(anchor()));
        written.map(drop).map_err(|error| error.to_string())
    };
    assert_eq!(write(1_022), Ok(()));
    assert!(write(1_023).unwrap_err().contains("more than 1023 levels"));
}
