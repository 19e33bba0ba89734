//! The real types of `k8s-openapi`, which take long to compile. JSON stands in for a later version of that crate.

use k8s_openapi::api::core::v1::{Container, PodSpec};
use serde_json::{Value, json};

use super::dir;

release!(pods { spec: PodSpec });
release!(later_pods { spec: Value });

#[test]
fn a_rollback_keeps_later_fields_while_it_sets_and_unsets_options() {
    let dir = dir();
    create!(dir, pods { id: 0 });
    let later = json!({
        "hostname": "web",
        "laterOfPod": 1000,
        "containers": [{"name": "app", "laterOfContainer": "a"}, {"name": "log", "image": "log:1", "laterOfContainer": "b"}],
    });
    modify!(dir, later_pods, |job| job.spec = later.clone()).unwrap();
    let changes: [fn(&mut PodSpec); 4] = [
        |spec| (spec.node_name, spec.hostname) = (Some("n1".into()), None),
        |spec| spec.containers[0].image = Some("app:2".into()),
        |spec| spec.containers[1].image = None,
        |spec| spec.containers.insert(0, Container::default()),
    ];
    for change in changes {
        modify!(dir, pods, |job| change(&mut job.spec)).unwrap();
    }
    let expected = json!({
        "nodeName": "n1",
        "laterOfPod": 1000,
        "containers": [{"name": ""}, {"name": "app", "image": "app:2", "laterOfContainer": "a"}, {"name": "log", "laterOfContainer": "b"}],
    });
    assert_eq!(read!(dir, later_pods).unwrap().spec, expected);
}
