//! What encryption costs a store: durable writes, and a start with a million objects.
//!
//! Plain and encrypted rounds alternate, so that other load affects both alike.

use std::time::{Duration, Instant};

use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Schema, Store, schema};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Row {
    #[key]
    id: String,
    text: String,
    meta: Meta,
}

#[derive(Debug)]
struct Rows;

schema! {
    /// An object of any kind.
    enum AnyObject for Rows { Row }
}

impl Schema for Rows {
    type Any = AnyObject;
}

fn row(id: usize, bytes: usize) -> Row {
    Row {
        id: format!("{id:025}"),
        text: "x".repeat(bytes),
        meta: Meta::default(),
    }
}

/// Prints the median times of side 0, which is plain, and side 1.
fn compare(what: &str, rounds: usize, mut round: impl FnMut(usize) -> Duration) {
    let mut times = [Vec::new(), Vec::new()];
    for side in [0, 1, 1, 0].into_iter().cycle().take(2 * rounds) {
        times[side].push(round(side));
    }
    let [plain, encrypted] = times.map(|mut times| {
        times.sort();
        times[rounds / 2]
    });
    let percent = (encrypted.div_duration_f64(plain) - 1.0) * 100.0;
    println!("{what}: plain {plain:.1?}, encrypted {encrypted:.1?}, {percent:+.1} %");
}

fn main() {
    let base = tempfile::tempdir().unwrap();
    let open = |name: &str, side: usize| {
        let (dir, options) = (
            base.path().join(format!("{name}-{side}")),
            JournalOptions::default(),
        );
        let journal = match side {
            0 => Journal::open_or_create(dir, options),
            _ => Journal::open_or_create_encrypted(dir, options, &[7; 32].into()),
        };
        Store::<Rows>::new(journal.unwrap()).unwrap()
    };
    for writes in [1, 64] {
        let stores = [0, 1].map(|side| open(&writes.to_string(), side));
        let mut ids = 0..;
        compare(&format!("{writes} durable writes at once"), 1_000, |side| {
            let began = Instant::now();
            let pending: Vec<_> = ids
                .by_ref()
                .take(writes)
                .map(|id| stores[side].submit(|tx| tx.create(row(id, 450))))
                .collect();
            for write in pending {
                write.wait().unwrap();
            }
            began.elapsed()
        });
    }
    for side in [0, 1] {
        let store = open("start", side);
        let ids: Vec<_> = (0..1_000_000).collect();
        store
            .batch_each(&ids, |tx, id| tx.create(row(*id, 100)).map(drop))
            .unwrap();
        store.close();
    }
    compare("a start with a million objects", 7, |side| {
        let began = Instant::now();
        let store = open("start", side);
        let time = began.elapsed();
        assert_eq!(store.view().len::<Row>(), 1_000_000);
        store.close();
        time
    });
}
