//! Measures commits and reads of `Journal`, without a store. It is in the directory for temporary files.
//!
//! `cargo xtask bench proposer-journal`

#[path = "../../benches/commit/harness.rs"]
mod harness;

use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use harness::Harness;
use proposer_journal::{Journal, JournalOptions};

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
    targets = journal
}
criterion_main!(benches);
