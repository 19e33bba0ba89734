//! Keys: encoded keys sort like the values, and none is a prefix of another.

use std::cmp::Reverse;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::num::NonZero;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use store_core::plumbing::PrefixKey;
use store_core::{Index, Key, KeyBuf, Meta, Object, Query, Table};

pub(crate) fn form<K: Key + ?Sized>(key: &K) -> Vec<u8> {
    KeyBuf::of(key).as_slice().to_vec()
}

/// Strings that include NUL and 0xff bytes, empty strings, and long ones.
pub(crate) fn bytes() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        prop::collection::vec(
            prop_oneof![Just(0_u8), Just(1), Just(0xfe), Just(0xff)],
            0..6
        ),
        prop::collection::vec(any::<u8>(), 0..300),
    ]
}

pub(crate) fn check<K: Key + Ord + fmt::Debug>(a: &K, b: &K) -> Result<(), TestCaseError> {
    let (form_a, form_b) = (form(a), form(b));
    prop_assert_eq!(a.cmp(b), form_a.cmp(&form_b), "{:?} and {:?}", a, b);
    prop_assert!(
        a == b || !form_a.starts_with(&form_b),
        "{:?} is a prefix of {:?}",
        a,
        b
    );
    Ok(())
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Key)]
struct Bytes(Vec<u8>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Key)]
enum Shape<T> {
    Unit,
    Tuple(T, Option<bool>),
    Named { last: Reverse<T> },
}

/// Its order is not that of the declaration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Key)]
enum Level {
    High = 300,
    Higher,
    Low = -1,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Key)]
#[repr(u64)]
enum Wide {
    Last(u8) = u64::MAX,
    First = 0,
}

type Parts = (
    Reverse<Option<Vec<u8>>>,
    Shape<Vec<u8>>,
    Level,
    Reverse<Reverse<Wide>>,
);

/// Few values for each part, so that later parts often decide.
fn parts() -> impl Strategy<Value = Parts> {
    let short = || prop::collection::vec(prop_oneof![Just(0_u8), Just(0xff)], 0..2);
    let shape =
        (0..3, short(), any::<Option<bool>>()).prop_map(|(variant, bytes, flag)| match variant {
            0 => Shape::Unit,
            1 => Shape::Tuple(bytes, flag),
            _ => Shape::Named {
                last: Reverse(bytes),
            },
        });
    let level = prop::sample::select([Level::High, Level::Higher, Level::Low].as_slice());
    let wide =
        any::<Option<u8>>().prop_map(|last| Reverse(Reverse(last.map_or(Wide::First, Wide::Last))));
    (
        prop::option::of(short()).prop_map(Reverse),
        shape,
        level,
        wide,
    )
}

/// Addresses of both families, with few values for each part, so that later parts often decide.
fn socket() -> impl Strategy<Value = SocketAddr> {
    let part = || prop::sample::select([0_u16, 1, 255, 256, u16::MAX].as_slice());
    let v4 = (part(), part())
        .prop_map(|(bits, port)| ((u32::from(bits) << 8).to_be_bytes(), port).into());
    let v6 = ([part(), part(), part(), part()], any::<bool>()).prop_map(
        |([bits, port, flow, scope], is_high)| {
            let ip = Ipv6Addr::from_bits(u128::from(bits) << if is_high { 112 } else { 0 });
            SocketAddrV6::new(ip, port, flow.into(), scope.into()).into()
        },
    );
    prop_oneof![v4, v6]
}

proptest! {
    #[test]
    fn addresses(a in socket(), b in socket(), any_ips in any::<[[u8; 16]; 2]>()) {
        check(&a, &b)?;
        check(&(a.ip(), Reverse(a)), &(b.ip(), Reverse(b)))?;
        check(&IpAddr::from(any_ips[0]), &IpAddr::from(any_ips[1]))?;
        // Only the flow and the scope differ.
        check(&a, &{ let mut b = b; b.set_ip(a.ip()); b.set_port(a.port()); b })?;
    }

    #[test]
    fn characters_sizes_and_integers_without_zero(a in any::<(char, usize, isize)>(), b in any::<(char, usize, isize)>()) {
        check(&a.0, &b.0)?;
        check(&a.1, &b.1)?;
        check(&a.2, &b.2)?;
        check(&NonZero::new(a.1), &NonZero::new(b.1))?;
        check(&NonZero::new(a.2 >> 60), &NonZero::new(b.2 >> 60))?;
        prop_assert_eq!(form(&a.1), form(&(a.1 as u64)));
    }

    #[test]
    fn byte_strings(a in bytes(), b in bytes()) {
        check(&Bytes(a), &Bytes(b))?;
    }

    #[test]
    fn strings(a in ".{0,20}", b in ".{0,20}") {
        check(&a, &b)?;
    }

    #[test]
    fn signed(a in any::<i64>(), b in any::<i64>()) {
        check(&a, &b)?;
        check(&i32::try_from(a >> 40).unwrap(), &i32::try_from(b >> 40).unwrap())?;
    }

    #[test]
    fn unsigned(a in any::<u64>(), b in any::<u64>()) {
        check(&a, &b)?;
    }

    #[test]
    fn tuples(a in (bytes(), any::<i32>(), bytes()), b in (bytes(), any::<i32>(), bytes())) {
        let of = |(first, second, third): (Vec<u8>, i32, Vec<u8>)| (Bytes(first), second, Bytes(third));
        check(&of(a.clone()), &of(b.clone()))?;
        check(&(Bytes(a.0), Bytes(a.2)), &(Bytes(b.0), Bytes(b.2)))?;
    }

    #[test]
    fn descending_optional_and_derived_parts(a in parts(), b in parts(), long in (bytes(), bytes())) {
        check(&a, &b)?;
        check(&(&a.1, &a.2), &(&b.1, &b.2))?;
        check(&(&a.2, &a.3), &(&b.2, &b.3))?;
        check(&(7, Reverse(long.0), &a), &(7, Reverse(long.1), &b))?;
    }

    #[test]
    fn times(a in (-2..2_i64, 0..1_000_000_000_u32), b in (-2..2_i64, 0..1_000_000_000_u32)) {
        let span = |(seconds, nanos): (i64, u32)| Duration::new(seconds.unsigned_abs(), nanos);
        let time = |at: (i64, u32)| if at.0 < 0 { SystemTime::UNIX_EPOCH - span(at) } else { SystemTime::UNIX_EPOCH + span(at) };
        check(&time(a), &time(b))?;
        check(&span(a), &span(b))?;
    }

    #[test]
    fn an_encoded_prefix_matches_exactly_the_strings_that_start_with_it(prefix in bytes(), other in bytes()) {
        let mut open = KeyBuf::new();
        <[u8]>::encode_prefix(&prefix, &mut open);
        let longer = [prefix.as_slice(), &other].concat();
        prop_assert!(form(longer.as_slice()).starts_with(open.as_slice()));
        prop_assert_eq!(form(other.as_slice()).starts_with(open.as_slice()), other.starts_with(&prefix));
    }
}

#[test]
fn arrays_and_uuids_are_their_bytes() {
    let bytes = [0, 1, 0xff, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    assert_eq!(form(&bytes), bytes);
    assert_eq!(form(&uuid::Uuid::from_bytes(bytes)), bytes);
}

#[test]
fn a_prefix_of_a_triple_is_its_first_part_or_the_first_two() {
    let prefix = |prefix| {
        let mut out = KeyBuf::new();
        <(String, u8, String)>::encode_prefix(&prefix, &mut out);
        out.as_slice().to_vec()
    };
    let key = form(&("a".to_owned(), 7_u8, "b".to_owned()));
    assert!(key.starts_with(&prefix(("a".into(), None))));
    assert!(key.starts_with(&prefix(("a".into(), Some(7)))));
    assert!(!key.starts_with(&prefix(("a".into(), Some(8)))));
    assert!(
        !form(&("ab".to_owned(), 7_u8, "b".to_owned())).starts_with(&prefix(("a".into(), None)))
    );
}

#[test]
fn a_buffer_can_move_to_the_heap_and_be_reused() {
    let mut buf = KeyBuf::new();
    buf.push_raw(&[7; 100]);
    buf.push_raw(&[8; 100]);
    assert_eq!(buf.as_slice(), [[7; 100], [8; 100]].concat());
    buf.push_raw(&[9]);
    assert_eq!(buf.as_slice().len(), 201);
    buf.clear();
    buf.push_raw(&[1; 120]);
    assert_eq!(buf.as_slice(), [1; 120]);
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct Port {
    /// Network, number and protocol.
    #[key]
    id: (String, u16, [u8; 3]),
    meta: Meta,
}

fn port(network: &str, number: u16, protocol: [u8; 3]) -> Arc<Port> {
    Arc::new(Port {
        id: (network.to_owned(), number, protocol),
        meta: Meta::default(),
    })
}

#[test]
fn a_primary_key_can_have_several_parts() {
    let ports = [
        port("front", 80, *b"udp"),
        port("front", 80, *b"tcp"),
        port("front", 443, *b"tcp"),
        port("frontier", 80, *b"tcp"),
    ];
    let table = Table::from_objects(ports).unwrap();
    let found = |query| {
        let ports = table.find(query);
        let ids = ports.map(|port| {
            let (network, number, protocol) = &port.id;
            format!("{network}:{number}/{}", protocol.escape_ascii())
        });
        ids.collect::<Vec<_>>().join(" ")
    };
    let id = ("front".to_owned(), 443, *b"tcp");
    assert_eq!(found(Query::key(&id)), "front:443/tcp");
    assert_eq!(
        found(Query::key_prefix(&("front".into(), None))),
        "front:80/tcp front:80/udp front:443/tcp"
    );
    assert_eq!(
        found(Query::key_prefix(&("front".into(), Some(80)))),
        "front:80/tcp front:80/udp"
    );
}

/// Regression: an update took "no key" and "a key without bytes" for the same, and left the object out of the index.
#[test]
fn an_update_can_add_a_key_without_bytes() {
    struct Marked;
    impl Key for Marked {
        fn encode(&self, _: &mut KeyBuf) {}
    }
    #[derive(Debug, Serialize, Deserialize, Object)]
    #[object(index = MARKED)]
    struct Job {
        #[key]
        id: u8,
        meta: Meta,
        is_marked: bool,
    }
    const MARKED: Index<Job, Marked> = Index::non_unique("marked", |job, keys| {
        keys.extend(job.is_marked.then_some(&Marked));
    });
    let job = |is_marked| {
        let (id, meta) = (7, Meta::default());
        Arc::new(Job {
            id,
            meta,
            is_marked,
        })
    };
    let mut table = Table::from_objects([job(false)]).unwrap();
    table.update(job(true)).unwrap();
    table.check_invariants();
    assert_eq!(table.find(MARKED.eq(&Marked)).count(), 1);
}

#[test]
fn errors_show_a_string_without_quotes_and_other_keys_by_debug() {
    #[derive(Debug, Serialize, Deserialize, Object)]
    struct Job {
        #[key]
        name: String,
        meta: Meta,
    }
    #[derive(Debug, Serialize, Deserialize, Object)]
    struct Blob {
        #[key]
        hash: Vec<u8>,
        meta: Meta,
    }
    fn twice<O: Object>(object: O) -> String {
        let object = Arc::new(object);
        let result = Table::from_objects([Arc::clone(&object), object]);
        result.unwrap_err().to_string()
    }
    let meta = Meta::default();
    let name = "nightly build".to_owned();
    assert_eq!(
        twice(Job { name, meta }),
        "object already exists; job nightly build"
    );
    let hash = vec![1, 255];
    assert_eq!(
        twice(Blob { hash, meta }),
        "object already exists; blob [1, 255]"
    );
}
