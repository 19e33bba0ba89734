//! The stores that the tests run on. Only [`store`] names a proposer.

use std::iter;

use control_authority::new_root;
use control_core::CLUSTER_NAME;
use proposer::Loopback;
use serde_json::{from_value, json};
use store_core::{Query, Read as _, Schema as _, Store, Subscription};
use store_objects::Orchestration;
use store_objects::wire::Cluster;

pub(crate) type TestStore = Store<Orchestration>;

/// Returns an empty store that accepts writes.
pub(crate) fn store() -> TestStore {
    Store::new(Loopback::new()).expect("a loopback always opens")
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
        .map(|batch| batch.iter().map(Orchestration::encoded_change_len).sum())
        .collect()
}
