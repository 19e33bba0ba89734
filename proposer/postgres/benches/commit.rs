//! Measures commits and reads of one instance, without a store. It starts a server of its own, in the directory for temporary files.
//!
//! `cargo xtask bench proposer-postgres`

#[path = "../../benches/commit/harness.rs"]
mod harness;

use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use harness::Harness;
use proposer_postgres::Database;
use proposer_testing::PostgresServer;

fn instance(criterion: &mut Criterion) {
    let Some(server) = PostgresServer::start("") else {
        return;
    };
    server.sql("alter role postgres password 'bench'");
    let url = format!("postgres://postgres:bench@127.0.0.1:{}", server.port());
    let log = Database::new(&url, "bench").and_then(|database| Harness::start(database.create()));
    log.expect("the server is new")
        .measure(&mut criterion.benchmark_group("postgres"));
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = instance
}
criterion_main!(benches);
