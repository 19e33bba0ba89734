//! Commits through a store over a journal, a lone member, and three members in one process, with 1, 64 and 512 transactions in
//! flight. All are on the disk of the directory for temporary files.
//!
//! `cargo bench -p proposer-raft`

#[path = "../tests/raft/support/mod.rs"]
mod support;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use proposer::{Journal, JournalOptions};
use proposer_raft::RaftOptions;
use store_core::{Pending, Store, UpdateError};
use support::{Job, Jobs, on_disk};

const IN_FLIGHT: [usize; 3] = [1, 64, 512];
/// The logs take turns, so that other work on the machine affects all of them.
const ROUNDS: usize = 9;
const ROUND: Duration = Duration::from_millis(300);

fn main() {
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open(dir.path().join("journal"), JournalOptions::default()).unwrap();
    let journal = Store::new(journal).unwrap();
    let options = RaftOptions::default();
    let alone = on_disk(1, &dir.path().join("alone"), options.clone());
    let three = on_disk(3, &dir.path().join("three"), options);
    let (alone, three) = (&alone.leader().store, &three.leader().store);
    create(&journal);
    create(alone);
    create(three);
    println!("transactions per second with so many in flight, median of {ROUNDS} rounds");
    println!(
        "{:>9}{:>10}{:>12}{:>15}",
        "", "journal", "one member", "three members"
    );
    for in_flight in IN_FLIGHT {
        let mut rates = [const { Vec::new() }; 3];
        for _ in 0..ROUNDS {
            rates[0].push(rate(&journal, in_flight));
            rates[1].push(rate(alone, in_flight));
            rates[2].push(rate(three, in_flight));
        }
        let [journal, alone, three] = rates.map(|mut rates| {
            rates.sort_by(f64::total_cmp);
            rates[ROUNDS / 2]
        });
        println!("{in_flight:>9}{journal:>10.0}{alone:>12.0}{three:>15.0}");
    }
}

fn create(store: &Store<Jobs>) {
    store.update(|tx| tx.create(Job::new("job"))).unwrap();
}

/// Returns the number of transactions per second.
fn rate(store: &Store<Jobs>, in_flight: usize) -> f64 {
    let mut pending: VecDeque<Pending<(), UpdateError>> = VecDeque::new();
    let job = "job".to_owned();
    let (began, mut count) = (Instant::now(), 0_u32);
    while began.elapsed() < ROUND {
        if pending.len() == in_flight
            && let Some(oldest) = pending.pop_front()
        {
            oldest.wait().unwrap();
            count += 1;
        }
        pending.push_back(store.submit(|tx| tx.modify::<Job>(&job, |_| {}).map(drop)));
    }
    f64::from(count) / began.elapsed().as_secs_f64()
}
