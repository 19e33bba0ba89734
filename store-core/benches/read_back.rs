//! What it costs that the store decodes each object that is written. Compares a derived table with the same one that promises to be exact.
//!
//! The two take short turns on one journal, so that other load and the disk affect both alike.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use proposer::{Journal, JournalOptions, Loopback};
use serde::{Deserialize, Serialize};
use store_core::{DecodeError, Index, Indexes, Meta, Object, RuleError, Schema, Store, schema};

const OBJECTS: u64 = 10_000;

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "normal")]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    tenant: String,
    image: String,
    args: Vec<String>,
    labels: BTreeMap<String, String>,
    deadline: Option<u64>,
}

fn job(number: u64) -> Job {
    let id = number % OBJECTS;
    Job {
        id,
        meta: Meta::default(),
        tenant: format!("tenant-{}", id % 100),
        image: "registry.example/team/worker:1.4.2".to_owned(),
        args: vec!["--input".to_owned(), format!("bucket/{number:040}")],
        labels: [("team", "storage"), ("tier", "batch")]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
        deadline: Some(number),
    }
}

/// A job that is not read back.
#[derive(Debug)]
struct Exact(Job);

impl Object for Exact {
    type Key = u64;
    const TABLE: &'static str = "direct";
    const ENCODING_IS_EXACT: bool = true;

    fn key(&self) -> &u64 {
        &self.0.id
    }

    fn meta(&self) -> Meta {
        self.0.meta
    }

    fn set_meta(&mut self, meta: Meta) {
        self.0.meta = meta;
    }

    fn indexes(list: &mut Indexes<Self>) {
        list.add(Index::<Self, str>::non_unique("tenant", |job, keys| {
            keys.push(&job.0.tenant);
        }));
    }

    fn check_encoding(&self) -> Result<(), RuleError> {
        self.0.check_encoding()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Job::decode(bytes).map(Self)
    }
}

#[derive(Debug)]
struct Tables;
schema! { enum AnyObject for Tables { Job, Exact } }
impl Schema for Tables {
    type Any = AnyObject;
}

/// Prints the median time for a number of transactions that are in flight together, without and with the check.
fn compare(log: &str, store: &Store<Tables>, writes: usize, rounds: usize) {
    let mut times: [Vec<Duration>; 2] = Default::default();
    let mut numbers = [0.., 0..];
    for side in [0, 1, 1, 0].into_iter().cycle().take(2 * rounds) {
        let began = Instant::now();
        let submit = |number| {
            store.submit(|tx| match side {
                0 => tx.upsert(Exact(job(number))).map(drop),
                _ => tx.upsert(job(number)).map(drop),
            })
        };
        let pending: Vec<_> = numbers[side].by_ref().take(writes).map(submit).collect();
        for write in pending {
            write.wait().unwrap();
        }
        times[side].push(began.elapsed());
    }
    let [without, with] = times.map(|mut times| *times.select_nth_unstable(rounds / 2).1);
    let percent = (with.div_duration_f64(without) - 1.0) * 100.0;
    println!("{log}, {writes} at once: without {without:.1?}, with {with:.1?}, {percent:+.1} %");
}

fn main() {
    println!("an object has {} bytes", job(0).encoded_len());
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open(dir.path(), JournalOptions::default()).unwrap();
    let durable = Store::new(journal).unwrap();
    for (writes, rounds) in [(1, 3_000), (8, 1_500), (64, 500)] {
        compare("journal", &durable, writes, rounds);
    }
    compare(
        "loopback",
        &Store::new(Loopback::new()).unwrap(),
        1,
        100_000,
    );
}
