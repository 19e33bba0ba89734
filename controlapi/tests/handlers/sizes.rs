//! Large objects stay changeable.

use controlapi::{Code, Control};
use pollster::block_on;
use proposer::Loopback;
use serde_json::{Value, from_value, json};
use store_core::Watch;
use store_objects::limits::TRANSACTION_BYTES_MAX;
use store_objects::wire::{
    CreateServiceRequest, GetServiceRequest, ListClustersRequest, UpdateClusterRequest,
    UpdateServiceRequest,
};

use crate::stores::{LOG_BYTES_MAX, TestStore, open, store, transaction_sizes, with_cluster};

fn spec(bytes: usize, action: &str) -> Value {
    let container = json!({ "image": "nginx", "env": [format!("A={}", "x".repeat(bytes))] });
    json!({ "annotations": { "name": "web" }, "task": { "container": container }, "replicated": {}, "update": { "failureAction": action } })
}

/// Regression: a service could not be updated if two of its specs were too large for the log.
#[test]
fn a_service_of_any_accepted_size_can_be_updated() {
    update_the_largest_service(open(Loopback::new()), TRANSACTION_BYTES_MAX);
    update_the_largest_service(store(), LOG_BYTES_MAX);
}

fn update_the_largest_service(store: TestStore, limit: usize) {
    let object_bytes_max = limit / 32 * 30;
    let mut events = store.watch(Watch::everything());
    let control = Control::new(store);
    let create = |bytes| -> CreateServiceRequest {
        from_value(json!({ "spec": spec(bytes, "PAUSE") })).unwrap()
    };
    // The first refusal tells the store the limit of its log.
    for bytes in [limit, object_bytes_max] {
        let refused = block_on(control.create_service(create(bytes)));
        assert_eq!(refused.unwrap_err().code(), Code::ResourceExhausted);
    }
    let bytes = object_bytes_max - 1_000;
    let created = block_on(control.create_service(create(bytes))).unwrap();
    let id = created.service.unwrap().id;
    let update = |spec: Value| {
        let request = GetServiceRequest {
            service_id: id.clone(),
            insert_defaults: false,
        };
        let stored = block_on(control.get_service(request)).unwrap();
        let request = UpdateServiceRequest {
            service_id: id.clone(),
            service_version: stored.service.unwrap().meta.unwrap().version,
            spec: from_value(spec).unwrap(),
            rollback: 0,
        };
        block_on(control.update_service(request)).map(|updated| updated.service.unwrap())
    };
    let refused = update(spec(bytes, "ROLLBACK")).unwrap_err();
    assert!(refused.to_string().contains("both specs"), "{refused}");
    let updated = update(spec(bytes + 1, "PAUSE")).unwrap();
    assert!(updated.previous_spec.is_none());
    let updated = update(spec(1, "ROLLBACK")).unwrap();
    assert!(updated.previous_spec.is_some());
    let largest = transaction_sizes(&mut events).into_iter().max().unwrap();
    assert!((bytes..=limit).contains(&largest));
}

#[test]
fn the_settings_of_the_cluster_leave_room_for_its_keys() {
    let control = Control::new(with_cluster());
    let listed = block_on(control.list_clusters(ListClustersRequest::default()));
    let cluster = listed.unwrap().clusters.remove(0);
    for bytes in [LOG_BYTES_MAX, LOG_BYTES_MAX / 32 * 30] {
        let mut spec = cluster.spec.clone();
        let annotations = spec.as_mut().unwrap().annotations.as_mut().unwrap();
        (annotations.labels).insert("a".to_owned(), "x".repeat(bytes));
        let request = UpdateClusterRequest {
            cluster_id: cluster.id.clone(),
            cluster_version: cluster.meta.unwrap().version,
            spec,
            rotation: None,
        };
        let refused = block_on(control.update_cluster(request)).unwrap_err();
        assert_eq!(refused.code(), Code::ResourceExhausted);
    }
}
