//! The tasks for which Docker's client waits.

use controlapi::Control;
use pollster::block_on;
use serde_json::{from_value, json};
use store_objects::wire::{Node, Service, Task};

use crate::stores::store;

/// Regression: `docker service update` waited for ever for a node that had died, although another one ran the release.
#[test]
fn a_stopped_global_task_is_up_to_date_only_on_a_node_that_takes_tasks() {
    let store = store();
    let service: Service = from_value(json!({"id": "agent", "spec": {"global": {}}})).unwrap();
    store.update(|tx| tx.create(service.clone())).unwrap();
    for (id, state, availability) in [
        ("active", "READY", "ACTIVE"),
        ("down", "DOWN", "ACTIVE"),
        ("drained", "READY", "DRAIN"),
    ] {
        let node =
            json!({"id": id, "status": {"state": state}, "spec": {"availability": availability}});
        let task =
            json!({"id": id, "nodeId": id, "serviceId": "agent", "desiredState": "SHUTDOWN"});
        let (node, task): (Node, Task) = (from_value(node).unwrap(), from_value(task).unwrap());
        store
            .update(|tx| tx.create(node.clone()).and(tx.create(task.clone())))
            .unwrap();
    }
    let request = from_value(json!({"filters": {"upToDate": true}})).unwrap();
    let tasks = block_on(Control::new(store).list_tasks(request))
        .unwrap()
        .tasks;
    assert_eq!(
        tasks.iter().map(|task| &task.id).collect::<Vec<_>>(),
        ["active"]
    );
}
