//! Keys: encoded keys sort like the values, and none is a prefix of another.

use std::fmt;
use std::sync::Arc;

use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use store_core::{Index, Key, KeyBuf, Meta, Object, PrefixKey, Query, Table};

fn form<K: Key + ?Sized>(key: &K) -> Vec<u8> {
    KeyBuf::of(key).as_slice().to_vec()
}

/// Strings that include NUL and 0xff bytes, empty strings, and long ones.
fn bytes() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        prop::collection::vec(
            prop_oneof![Just(0_u8), Just(1), Just(0xfe), Just(0xff)],
            0..6
        ),
        prop::collection::vec(any::<u8>(), 0..300),
    ]
}

fn check<K: Key + Ord + fmt::Debug>(a: &K, b: &K) -> Result<(), TestCaseError> {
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

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Bytes(Vec<u8>);

impl Key for Bytes {
    fn encode(&self, out: &mut KeyBuf) {
        self.0.as_slice().encode(out);
    }
}

proptest! {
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
