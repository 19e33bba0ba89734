//! The text of `/metrics`.
//!
//! Metrics of the store and of Raft come from [`store_inspect::Metrics`], so that programs of other projects get the same ones. Add new
//! metrics there, unless only `stated` can have them.

use std::{fs, io};

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use stated_manager::cluster::{Cluster, Leader};
use store_core::Store;
use store_inspect::Metrics;
use store_objects::Orchestration;

use super::request_times::RequestTimes;

/// The durations of the store's operations, by their name. Clones share them.
pub(super) type StoreTimes = Family<[(&'static str, &'static str); 1], Histogram>;

/// Returns all metrics, in the format that Prometheus reads.
pub(super) fn text(
    store: &Store<Orchestration>,
    cluster: &Cluster,
    times: &RequestTimes,
    store_times: &StoreTimes,
) -> String {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(Metrics::new(store)));

    let own = registry.sub_registry_with_prefix("statehouse");
    let leads = cluster.leader() == Leader::Here;
    gauge(own, "leader", "Whether this manager leads", leads);
    let managers = cluster.members().len();
    gauge(own, "managers", "Managers that share the state", managers);
    if let Ok(bytes) = resident_bytes() {
        gauge(own, "resident_memory_bytes", "Memory of the server", bytes);
    }
    times.register(own);
    own.register(
        "store_duration_seconds",
        "Time that operations of the store take, with all waiting",
        store_times.clone(),
    );

    let mut text = String::new();
    encode(&mut text, &registry).expect("a string accepts everything");
    text
}

fn gauge(registry: &mut Registry, name: &str, help: &str, value: impl TryInto<i64>) {
    let value = value.try_into().unwrap_or(i64::MAX);
    registry.register(name, help, ConstGauge::new(value));
}

/// Returns the memory of this process that is in RAM.
fn resident_bytes() -> io::Result<u64> {
    let pages = fs::read_to_string("/proc/self/statm")?;
    let pages = pages
        .split(' ')
        .nth(1)
        .and_then(|pages| pages.parse::<u64>().ok());
    let pages = pages.ok_or(io::ErrorKind::InvalidData)?;
    Ok(pages * rustix::param::page_size() as u64)
}
