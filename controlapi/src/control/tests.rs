//! The API and the loops also take extensions of `Orchestration`. A program without one need not name its schema.
//!
//! This test cannot be in `tests/handlers`, because that program has an extension.

use pollster::block_on;
use proposer::Loopback;
use store_core::Store;
use store_objects::IdSource;
use store_objects::wire::ListNodesRequest;

use super::Control;

#[test]
fn the_schema_of_a_store_is_inferred() {
    let control = Control::new(Store::new(Loopback::new()).unwrap());
    let listed = block_on(control.list_nodes(ListNodesRequest::default()));
    assert_eq!(listed.unwrap().nodes, []);

    let store = Store::new(Loopback::new()).unwrap();
    let loops = orchestrator::start(store, IdSource::new()).unwrap();
    assert!(!loops.has_panicked());
}
