//! The cost of removing a node does not grow with the number of removed nodes, and no node is too large to be removed.

use controlapi::Control;
use pollster::block_on;
use serde_json::{from_value, json};
use store_core::{Read as _, Watch};
use store_objects::IdSource;
use store_objects::wire::{ListClustersRequest, Node, RemoveNodeRequest};

use crate::stores::{LOG_BYTES_MAX, transaction_sizes, with_cluster};

/// Regression: each removal rewrote the list of all earlier ones.
#[test]
fn ten_times_the_removals_write_at_most_twelve_times_as_much() {
    let store = with_cluster();
    let control = Control::new(store.clone());
    let mut events = store.watch(Watch::everything());
    let mut written = vec![0];
    for _ in 0..500 {
        let node = Node {
            id: IdSource::new().next(),
            ..Node::default()
        };
        store.update(|tx| tx.create(node.clone())).unwrap();
        let request = RemoveNodeRequest {
            node_id: node.id,
            force: true,
        };
        block_on(control.remove_node(request)).unwrap();
        let bytes: usize = transaction_sizes(&mut events).iter().sum();
        assert!(bytes > 0, "the watch receives the removal");
        written.push(written.last().unwrap() + bytes);
    }
    for few in [5, 20, 50] {
        let (little, much) = (written[few], written[10 * few]);
        assert!(much <= 12 * little, "{few}: {little} and {much} bytes");
    }
    let listed = block_on(control.list_clusters(ListClustersRequest::default()));
    let list = listed.unwrap().clusters.remove(0).blacklisted_certificates;
    assert_eq!(list.len(), 500);
}

/// Release 0.2.2 accepted such a node. Its deletion leaves no room for its revocation, so the handler first makes it smaller.
#[test]
fn a_node_that_fills_a_transaction_can_be_removed() {
    let store = with_cluster();
    let node = |bytes| {
        let spec = json!({ "annotations": { "name": "x".repeat(bytes) } });
        from_value::<Node>(json!({ "id": "n1", "spec": spec })).unwrap()
    };
    let mut sizes = (0..100).map(|less| LOG_BYTES_MAX - 10 * less);
    assert!(sizes.any(|bytes| store.update(|tx| tx.create(node(bytes))).is_ok()));
    let before = store.view().version();
    let request = from_value(json!({ "nodeId": "n1" })).unwrap();
    block_on(Control::new(store.clone()).remove_node(request)).unwrap();
    assert!(store.view().is_empty::<Node>());
    assert_eq!(store.view().version(), before.next().next());
}
