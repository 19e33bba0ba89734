//! Measures commits and reads of `Loopback` and `Journal`, without a store. The journal is in the directory for temporary files.
//!
//! `cargo xtask bench proposer`

mod harness;

use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use harness::Harness;
use proposer::{Journal, JournalOptions, Loopback};

fn loopback(criterion: &mut Criterion) {
    let harness = Harness::start(Loopback::new()).expect("a loopback starts");
    harness.measure(&mut criterion.benchmark_group("loopback"));
}

fn journal(criterion: &mut Criterion) {
    let dir = tempfile::tempdir().expect("there is room for temporary files");
    let journal = Journal::open_or_create(dir.path(), JournalOptions::default());
    let harness = journal.and_then(Harness::start);
    let harness = harness.expect("the directory is new");
    harness.measure(&mut criterion.benchmark_group("journal"));
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = loopback, journal
}
criterion_main!(benches);
