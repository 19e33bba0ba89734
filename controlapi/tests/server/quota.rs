//! `--quota-mib`: beyond the quota, clients cannot create objects, and all else goes on.

use control_testing::docker::{Server, service};
use control_testing::{create_config, until};
use serde_json::json;
use tonic::Code;

#[tokio::test]
async fn only_the_creations_of_clients_are_refused() {
    let server = Server::start(&["--quota-mib=1"]);
    let (api, mut control) = (&server.api, server.stated.control().await);
    api.post("/services/create", &service("web"));
    for name in ["a", "b"] {
        control
            .create_config(create_config(name, 480_000))
            .await
            .unwrap();
    }
    let refused = control
        .create_config(create_config("c", 480_000))
        .await
        .unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    assert!(
        refused.message().contains("quota is 1048576 bytes"),
        "{refused}"
    );

    api.update("/services/web", |spec| {
        spec["Labels"] = json!({ "large": "x".repeat(100_000) });
        spec["Mode"] = json!({ "Replicated": { "Replicas": 3 } });
    });
    until("the manager has created the tasks", async || {
        api.list("/tasks").len() == 3
    })
    .await;
    let create = || {
        api.send("POST /services/create", &service("db").to_string())
            .0
    };
    assert_eq!(create(), 507);
    let repeated = control.create_config(create_config("a", 480_000)).await;
    assert_eq!(repeated.unwrap_err().code(), Code::AlreadyExists);
    for call in ["DELETE /configs/a", "DELETE /configs/b"] {
        assert_eq!(api.open(call, "").0, 204);
    }
    assert_eq!(create(), 201);
}
