//! A seeded history has the bytes that release 0.2.14 wrote for it, in the log and in a saved state. Only the list of builds is new, and
//! the nanoseconds that count the writes of one object within a transaction.
//!
//! `fixtures/release-0.2.14/history.bin` is what [`history`] returned in that release. Each part has its length in four bytes before it.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use proposer::internal::saved_header;
use proposer::testing::Random;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Store, Stowed, WriteError, WriteTx, schema};

use crate::support::manual::Manual;
use crate::support::options;

macro_rules! tables {
    ($($(#[$option:meta])* $table:ident),+) => {$(
        #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
        $(#[$option])*
        struct $table {
            #[key]
            id: u64,
            meta: Meta,
            #[index]
            name: String,
            content: Content,
            spec: Stowed<Content>,
        }
    )+};
}

tables! {
    Plain,
    #[object(exact, tombstone)]
    Exact,
    #[object(readable, format = 3)]
    Readable,
    Extending
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Content {
    number: i64,
    address: Option<Ipv4Addr>,
    labels: BTreeMap<String, Vec<u8>>,
}

schema! { struct Base { Plain, Exact, Readable } }
schema! { struct Tables: Base { Extending } }

fn content(random: &mut Random) -> Content {
    Content {
        labels: [("label".into(), vec![7; 1 << random.below(8)])].into(),
        number: random.number().cast_signed() >> random.below(64),
        address: random.one_in(2).then_some(Ipv4Addr::LOCALHOST),
    }
}

fn write(tx: &mut WriteTx<'_, Tables>, random: &mut Random) -> Result<(), WriteError> {
    let id = random.below(6) as u64;
    macro_rules! write {
        ($table:ident) => {{
            if random.one_in(4) {
                return Ok(tx.delete::<$table>(&id).map(drop)?);
            }
            let object = $table {
                id,
                meta: Meta::default(),
                name: "n".repeat(random.below(40)),
                content: content(random),
                spec: Stowed::new(&content(random)).unwrap(),
            };
            tx.upsert(object).map(drop)
        }};
    }
    match random.below(5) {
        0 => write!(Plain),
        1 => write!(Exact),
        2 => write!(Readable),
        3 => write!(Extending),
        // A step that fails takes its bytes back.
        _ => tx.step(|tx| (0..3).try_for_each(|_| write(tx, random))),
    }
}

/// Returns each transaction, then its shortened form if it has one, and last the saved state.
fn history() -> Vec<Vec<u8>> {
    let (mut random, log, mut parts) = (Random::new(154), Manual::new(), Vec::new());
    let store = Store::<Tables>::with_options(log.clone(), options()).unwrap();
    for _ in 0..60 {
        let _pending = store.submit(|tx| {
            (0..random.below(6)).for_each(|_| drop(write(tx, &mut random)));
            tx.upsert(Plain::default())
        });
        let payload = log.proposals().remove(0).payload;
        for payload in [payload.clone()].into_iter().chain(payload.shortened()) {
            let mut bytes = Vec::new();
            payload.encode(&mut bytes);
            parts.push(bytes);
        }
        log.commit(1);
    }
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    parts.push(saved);
    parts
}

#[test]
fn a_seeded_history_has_the_bytes_of_the_previous_release() {
    let mut file = &include_bytes!("../fixtures/release-0.2.14/history.bin")[..];
    let mut recorded = Vec::new();
    while let Some((len, rest)) = file.split_first_chunk() {
        let (part, rest) = rest.split_at(u32::from_le_bytes(*len) as usize);
        recorded.push(part.to_vec());
        file = rest;
    }
    let mut written = history();
    for part in &mut written {
        let times = part
            .array_windows()
            .enumerate()
            .filter(|(_, it)| *it == b"updated\x92\xcd");
        for nanoseconds in Vec::from_iter(times.map(|(at, name)| at + name.len() + 2)) {
            part[nanoseconds] = 0;
        }
    }
    for parts in [&mut recorded, &mut written] {
        // The header names the release. The only frame is between its length and checksum, and the number of records.
        let saved = parts.last_mut().unwrap();
        *saved = saved[saved_header::SIZE + 8..saved.len() - 20].to_vec();
    }
    assert_eq!(written.len(), recorded.len());
    for (at, (written, recorded)) in written.iter().zip(recorded).enumerate() {
        let same = recorded
            .iter()
            .zip(written)
            .take_while(|(one, other)| one == other)
            .count();
        let added = written[same..].strip_suffix(&recorded[same..]);
        let added = added.unwrap_or_else(|| panic!("part {at} differs"));
        let is_list = added.array_windows().any(|it| it == b"statehouse_builds");
        assert!(added.is_empty() || is_list, "part {at} has more");
    }
}
