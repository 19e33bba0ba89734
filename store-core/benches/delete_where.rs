//! Deletes a tenant with a million rows, and measures for how long each portion keeps other writers out.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use proposer::{Journal, JournalOptions, Loopback, Proposer};
use serde::{Deserialize, Serialize};
use store_core::{Changes, Meta, Object, Operation, Query, Schema, Store, StoreOptions, schema};

const ROWS: u64 = 1_000_000;

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(tenant, desc(priority))]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    tenant: String,
    priority: u8,
    payload: String,
}

#[derive(Debug)]
struct Tables;
schema! { enum AnyObject for Tables { Job } }
impl Schema for Tables {
    type Any = AnyObject;
}

fn measure(name: &str, log: impl Proposer<Changes<Tables>>) {
    let held = Arc::new(Mutex::new(Vec::new()));
    let record = Arc::clone(&held);
    let observer = move |operation, time| {
        if operation == Operation::Transaction {
            record.lock().unwrap().push(time);
        }
    };
    let options = StoreOptions {
        observer: Some(Arc::new(observer)),
        ..StoreOptions::default()
    };
    let store = Store::with_options(log, options).unwrap();
    let job = |id: u64| Job {
        id,
        meta: Meta::default(),
        tenant: "acme".to_owned(),
        priority: id.to_le_bytes()[0] % 10,
        payload: format!("{id:0100}"),
    };
    let filled = store
        .batch(|batch| (0..ROWS).try_for_each(|id| batch.step(|tx| tx.create(job(id)).map(drop))));
    filled.unwrap();

    let few = Query::all().filter(|job: &Job| job.id.is_multiple_of(10_000));
    for query in [few, Job::BY_TENANT.eq("acme")] {
        held.lock().unwrap().clear();
        let start = Instant::now();
        let count = store.delete_where(query).unwrap().count;
        let total = start.elapsed();
        let mut held: Vec<Duration> = held.lock().unwrap().clone();
        held.sort();
        let [median, p99, max] = [50, 99, 100].map(|rank| held[(held.len() - 1) * rank / 100]);
        println!(
            "{name}: {count} of {ROWS} rows in {total:.2?} and {} transactions, which took: median {median:.2?}, p99 {p99:.2?}, max {max:.2?}",
            held.len()
        );
    }
}

fn main() {
    measure("Loopback", Loopback::new());
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open(dir.path(), JournalOptions::default());
    measure("Journal", journal.unwrap());
}
