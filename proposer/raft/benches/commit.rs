//! Measures commits and reads of a lone member and of three members, without a store. The members run in this process, without TLS, and
//! their logs are in the directory for temporary files.
//!
//! `cargo xtask bench proposer-raft`

#[path = "../../benches/commit/harness.rs"]
mod harness;

use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use harness::Harness;
use proposer_raft::testing::TestCluster;

fn clusters(criterion: &mut Criterion) {
    for (name, members) in [("one_member", 1), ("three_members", 3)] {
        let dir = tempfile::tempdir().expect("there is room for temporary files");
        let path = dir.path().to_owned();
        let cluster = TestCluster::start_with(
            members,
            move |id, member| member.dir(path.join(id.to_string())),
            Harness::start,
        );
        let leader = cluster.leader();
        let mut group = criterion.benchmark_group(name);
        leader.store.measure(&mut group);
        // A linearizable read waits for this confirmation by a quorum.
        group.bench_function("catch_up", |bencher| {
            bencher.iter(|| leader.raft.catch_up().wait().expect("a quorum answers"));
        });
    }
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = clusters
}
criterion_main!(benches);
