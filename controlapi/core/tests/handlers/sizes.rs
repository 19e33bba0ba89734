//! Large objects stay changeable.

use control_core::{Code, Control};
use pollster::block_on;
use serde_json::{Value, from_value, json};
use store_core::Watch;
use store_objects::limits::{OBJECT_BYTES_MAX, TRANSACTION_BYTES_MAX};
use store_objects::wire::{
    CreateServiceRequest, GetServiceRequest, ListClustersRequest, UpdateClusterRequest,
    UpdateServiceRequest,
};

use crate::stores::{store, transaction_sizes, with_cluster};

fn spec(bytes: usize, action: &str) -> Value {
    let container = json!({ "image": "nginx", "env": [format!("A={}", "x".repeat(bytes))] });
    json!({ "annotations": { "name": "web" }, "task": { "container": container }, "replicated": {}, "update": { "failureAction": action } })
}

/// Regression: a service could not be updated if two of its specs were too large for the log.
#[test]
fn a_service_of_any_accepted_size_can_be_updated() {
    let store = store();
    let mut events = store.watch(Watch::everything());
    let control = Control::new(store);
    let create = |bytes| -> CreateServiceRequest {
        from_value(json!({ "spec": spec(bytes, "PAUSE") })).unwrap()
    };
    let refused = block_on(control.create_service(create(OBJECT_BYTES_MAX)));
    assert_eq!(refused.unwrap_err().code(), Code::ResourceExhausted);
    let bytes = OBJECT_BYTES_MAX - 1_000;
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
    // A log in memory accepts any size.
    let largest = transaction_sizes(&mut events).into_iter().max().unwrap();
    assert!((bytes..=TRANSACTION_BYTES_MAX).contains(&largest));
}

#[test]
fn the_settings_of_the_cluster_leave_room_for_its_keys() {
    let control = Control::new(with_cluster());
    let listed = block_on(control.list_clusters(ListClustersRequest::default()));
    let mut cluster = listed.unwrap().clusters.remove(0);
    let annotations = cluster.spec.as_mut().unwrap().annotations.as_mut().unwrap();
    (annotations.labels).insert("a".to_owned(), "x".repeat(OBJECT_BYTES_MAX));
    let request = UpdateClusterRequest {
        cluster_id: cluster.id,
        cluster_version: cluster.meta.unwrap().version,
        spec: cluster.spec,
        rotation: None,
    };
    let refused = block_on(control.update_cluster(request)).unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
}
