//! Large objects stay changeable, and requests with many entries are refused before they are decoded.

use std::future::poll_fn;

use control_testing::Stated;
use http_body_util::Full;
use orchestrator::OBJECT_BYTES_MAX;
use serde_json::{Value, from_value, json};
use store_objects::wire::{
    CreateServiceRequest, GetServiceRequest, ListClustersRequest, UpdateClusterRequest,
    UpdateServiceRequest,
};
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::codegen::{Bytes, Service as _};
use tonic::{Code, Status};

fn spec(bytes: usize, action: &str) -> Value {
    let container = json!({ "image": "nginx", "env": [format!("A={}", "x".repeat(bytes))] });
    json!({ "annotations": { "name": "web" }, "task": { "container": container }, "replicated": {}, "update": { "failureAction": action } })
}

/// Regression: a service could not be updated if two of its specs were too large for the log.
#[tokio::test]
async fn a_service_of_any_accepted_size_can_be_updated() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut control = server.control().await;
    let create = |bytes| -> CreateServiceRequest {
        from_value(json!({ "spec": spec(bytes, "PAUSE") })).unwrap()
    };
    let refused = control.create_service(create(OBJECT_BYTES_MAX)).await;
    assert_eq!(refused.unwrap_err().code(), Code::ResourceExhausted);
    let bytes = OBJECT_BYTES_MAX - 1_000;
    let created = control.create_service(create(bytes)).await.unwrap();
    let id = created.into_inner().service.unwrap().id;
    // The control loops may change the service at any time.
    let mut update = async |spec: Value| loop {
        let request = GetServiceRequest {
            service_id: id.clone(),
            insert_defaults: false,
        };
        let stored = control.get_service(request).await.unwrap().into_inner();
        let request = UpdateServiceRequest {
            service_id: id.clone(),
            service_version: stored.service.unwrap().meta.unwrap().version,
            spec: from_value(spec.clone()).unwrap(),
            rollback: 0,
        };
        match control.update_service(request).await {
            Err(status) if status.code() == Code::Aborted => {}
            updated => return updated.map(|updated| updated.into_inner().service.unwrap()),
        }
    };
    let refused = update(spec(bytes, "ROLLBACK")).await.unwrap_err();
    assert!(refused.message().contains("both specs"), "{refused}");
    let updated = update(spec(bytes + 1, "PAUSE")).await.unwrap();
    assert!(updated.previous_spec.is_none());
    let updated = update(spec(1, "ROLLBACK")).await.unwrap();
    assert!(updated.previous_spec.is_some());
}

#[tokio::test]
async fn the_settings_of_the_cluster_leave_room_for_its_keys() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start(directory.path());
    let mut control = server.control().await;
    let listed = control.list_clusters(ListClustersRequest::default()).await;
    let mut cluster = listed.unwrap().into_inner().clusters.remove(0);
    let annotations = cluster.spec.as_mut().unwrap().annotations.as_mut().unwrap();
    (annotations.labels).insert("a".to_owned(), "x".repeat(OBJECT_BYTES_MAX));
    let request = UpdateClusterRequest {
        cluster_id: cluster.id,
        cluster_version: cluster.meta.unwrap().version,
        spec: cluster.spec,
        rotation: None,
    };
    let refused = control.update_cluster(request).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
}

/// Regression: 4 MB of empty entries took 400 MiB once they were decoded.
#[tokio::test]
async fn entries_are_counted_before_a_request_is_decoded() {
    let directory = tempfile::tempdir().unwrap();
    let server = Stated::start_with(directory.path(), &[("STATED_RECEIVE_MIB_MAX", "4")]);
    let mut channel = server.channel().await;
    for (method, entry, entries, is_refused) in [
        ("Dispatcher/UpdateTaskStatus", b"\x1a\0", 1 << 17, false),
        ("Dispatcher/UpdateTaskStatus", b"\x1a\0", 1 << 20, true),
        ("Watch/Watch", b"\x0a\0", 1 << 20, true),
    ] {
        let length = u32::try_from(2 * entries).unwrap().to_be_bytes();
        let body = Bytes::from([&[0][..], &length, &entry.repeat(entries)].concat());
        let request = Request::post(format!("http://server/docker.swarmkit.v1.{method}"))
            .header("content-type", "application/grpc")
            .body(Body::new(Full::new(body)));
        poll_fn(|context| channel.poll_ready(context))
            .await
            .unwrap();
        let answer = channel.call(request.unwrap()).await.unwrap();
        let status = Status::from_header_map(answer.headers()).unwrap();
        let is_too_long = status.message().contains("more than 131072 entries");
        assert_eq!(is_too_long, is_refused, "{method}: {status}");
    }
}
