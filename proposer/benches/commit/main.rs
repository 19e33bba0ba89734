//! Measures commits and reads of `Loopback`, without a store.
//!
//! `cargo xtask bench proposer`

mod harness;

use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use harness::Harness;
use proposer::Loopback;

fn loopback(criterion: &mut Criterion) {
    let harness = Harness::start(Loopback::new()).expect("a loopback starts");
    harness.measure(&mut criterion.benchmark_group("loopback"));
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = loopback
}
criterion_main!(benches);
