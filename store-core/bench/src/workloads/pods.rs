//! A node reports the status of a Kubernetes `Pod`. Each system reads the typed pod, or its status if that is apart, changes it, and writes it.

pub(super) mod sql;
pub(super) mod stowed;
pub(super) mod whole;

use k8s_openapi::api::core::v1::{Pod, PodStatus};
use serde_json::{Value, json};

use crate::transactions::VALID;
use crate::workloads::clients::Loaded;

/// The writers and the readers of a system.
type Clients = (Loaded, Option<Loaded>);

pub(super) const PODS: usize = 50_000;
const TIME: &str = "2026-12-01T10:00:00Z";

fn name(number: usize) -> String {
    let mixed = (number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24;
    format!("shop-{}/web-{mixed:010x}", number % 50)
}

fn random_name() -> String {
    name(fastrand::usize(..PODS))
}

pub(super) fn node(number: usize) -> String {
    format!("node-{}", number % 1_000)
}

/// Makes the change of one update.
fn report(status: &mut PodStatus) {
    status.container_statuses.as_mut().expect(VALID)[0].restart_count += 1;
}

fn hex(digits: usize) -> String {
    (0..digits).map(|_| fastrand::digit(16)).collect()
}

/// Returns a pod with two containers. It has 4.3 kB of JSON.
fn pod(number: usize) -> Pod {
    let conditions = ["Initialized", "Ready", "ContainersReady", "PodScheduled"]
        .map(|kind| json!({"type": kind, "status": "True", "lastTransitionTime": TIME}));
    let pod = json!({
        "metadata": {
            "name": name(number), "uid": hex(32), "creationTimestamp": TIME,
            "labels": {"app": "web", "env": "prod", "team": "shop", "version": "1.42.0", "template": hex(10)},
            "annotations": {"scrape": "true", "checksum": hex(32)},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": hex(32), "controller": true}]
        },
        "spec": {
            "nodeName": node(number), "containers": [container("web"), container("proxy")],
            "restartPolicy": "Always", "dnsPolicy": "ClusterFirst", "serviceAccountName": "web",
            "volumes": [{"name": "settings", "configMap": {"name": "web", "defaultMode": 420}}, {"name": "scratch", "emptyDir": {}}],
            "tolerations": [{"key": "unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}]
        },
        "status": {
            "phase": "Running", "hostIP": "192.0.2.1", "podIP": "198.51.100.7", "startTime": TIME, "qosClass": "Burstable",
            "conditions": conditions, "containerStatuses": [container_status("web"), container_status("proxy")]
        }
    });
    serde_json::from_value(pod).expect(VALID)
}

fn container(name: &str) -> Value {
    let setting = |number| json!({"name": format!("SETTING_{number}"), "value": hex(16)});
    let probe = json!({
        "httpGet": {"path": "/healthz", "port": 8080, "scheme": "HTTP"},
        "periodSeconds": 10, "timeoutSeconds": 1, "successThreshold": 1, "failureThreshold": 3
    });
    json!({
        "name": name, "image": format!("images.example/shop/{name}:1.42.0"), "imagePullPolicy": "IfNotPresent",
        "args": ["--listen=:8080", "--log-level=info"], "env": (0..8).map(setting).collect::<Vec<_>>(),
        "ports": [{"name": "http", "containerPort": 8080, "protocol": "TCP"}],
        "resources": {"limits": {"cpu": "1", "memory": "512Mi"}, "requests": {"cpu": "100m", "memory": "128Mi"}},
        "livenessProbe": probe, "readinessProbe": probe, "terminationMessagePolicy": "File",
        "volumeMounts": [{"name": "settings", "mountPath": "/etc/settings", "readOnly": true}, {"name": "scratch", "mountPath": "/scratch"}]
    })
}

fn container_status(name: &str) -> Value {
    json!({
        "name": name, "ready": true, "started": true, "restartCount": 0, "image": format!("images.example/shop/{name}:1.42.0"),
        "imageID": format!("sha256:{}", hex(64)), "containerID": format!("containerd://{}", hex(64)),
        "state": {"running": {"startedAt": TIME}}
    })
}
