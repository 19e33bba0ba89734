//! The stores that the tests run on. Their log reports no more than every log must, and their clock is an hour ahead.

use std::iter;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use controlapi::{CLUSTER_NAME, Control, Manager};
use controlapi_authority::new_root;
use proposer::testing::Minimal;
use proposer::{Follower, Proposer};
use serde_json::{from_value, json};
use store_core::{Event, Query, Read as _, Store, StoreOptions, Subscription};
use store_objects::Orchestration;
use store_objects::wire::Cluster;

pub(crate) type TestStore = Store<Orchestration>;

/// Less than the default of the logs on disk, but enough for the largest secret or config.
pub(crate) const LOG_BYTES_MAX: usize = 1 << 20;

/// Returns an empty store that accepts writes.
pub(crate) fn store() -> TestStore {
    open(Minimal::new(LOG_BYTES_MAX))
}

/// Returns an empty store that accepts writes, and a follower that gets its transactions.
pub(crate) fn with_follower() -> (TestStore, TestStore) {
    let follower = Arc::new(Follower::new());
    let copy = open(Arc::clone(&follower));
    (open(Minimal::new(LOG_BYTES_MAX).feeding(&follower)), copy)
}

/// The clock of the stores.
pub(crate) fn now() -> SystemTime {
    SystemTime::now() + Duration::from_hours(1)
}

pub(crate) fn open(log: impl Proposer) -> TestStore {
    let options = StoreOptions {
        clock: Arc::new(now),
        ..StoreOptions::default()
    };
    Store::with_options(log, options).expect("a log in memory always opens")
}

/// Returns the API of a program that supports autolock.
pub(crate) fn with_autolock(store: &TestStore) -> Control {
    struct Locking;
    impl Manager for Locking {
        fn supports_autolock(&self) -> bool {
            true
        }
    }
    Control::new(store.clone()).with_manager(Locking)
}

/// Returns a store with a cluster object that has a root certificate and join tokens.
pub(crate) fn with_cluster() -> TestStore {
    let spec = json!({ "annotations": { "name": CLUSTER_NAME } });
    let cluster = Cluster {
        id: "c1".to_owned(),
        spec: from_value(spec).unwrap(),
        root_ca: Some(new_root(false)),
        ..Cluster::default()
    };
    let store = store();
    store.update(|tx| tx.create(cluster.clone())).unwrap();
    store
}

/// Returns the stored cluster, including its secrets.
pub(crate) fn stored(store: &TestStore) -> Cluster {
    let view = store.view();
    let cluster = view.find(Query::<Cluster>::all()).next().unwrap();
    Cluster::clone(cluster)
}

/// Returns the bytes that each transaction since the last call takes in a log.
pub(crate) fn transaction_sizes(events: &mut Subscription<Orchestration>) -> Vec<usize> {
    iter::from_fn(|| events.try_recv().ok())
        .map(|batch| batch.iter().map(Event::encoded_len).sum())
        .collect()
}
