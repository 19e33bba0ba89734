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

#[test]
fn a_task_says_why_it_waits_or_was_stopped() {
    let store = store();
    let name = json!({"name": "db"});
    let service = json!({"id": "new", "spec": {"annotations": name, "replicated": {}}});
    let service: Service = from_value(service).unwrap();
    let node: Node = from_value(json!({"id": "n1", "status": {"state": "READY"}})).unwrap();
    store
        .update(|tx| tx.create(service.clone()).and(tx.create(node.clone())))
        .unwrap();
    for (id, service, slot, state, desired, labels) in [
        ("a", "removed", 1, "RUNNING", "REMOVE", json!({})),
        ("b", "new", 1, "READY", "READY", json!({})),
        (
            "c",
            "new",
            2,
            "SHUTDOWN",
            "SHUTDOWN",
            json!({"statehouse.evicted": "0"}),
        ),
        ("d", "new", 2, "READY", "READY", json!({})),
    ] {
        let task = json!({
            "id": id, "nodeId": "n1", "serviceId": service, "slot": slot, "serviceAnnotations": name,
            "annotations": {"labels": labels}, "status": {"state": state}, "desiredState": desired,
        });
        let task: Task = from_value(task).unwrap();
        store.update(|tx| tx.create(task.clone())).unwrap();
    }
    let listed = block_on(Control::new(store).list_tasks(from_value(json!({})).unwrap()));
    let tasks = listed.unwrap().tasks.into_iter();
    let reasons: Vec<_> = tasks.map(|task| task.status.unwrap().err).collect();
    let evicted = "assigned node no longer meets constraints";
    assert_eq!(reasons, ["", "waits until db.1.a has stopped", evicted, ""]);
}
