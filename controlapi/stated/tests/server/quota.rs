//! `--quota-mib`: beyond the quota, clients cannot create objects, and all else goes on.

use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::statehouse::{QUOTA_HEADER, StatusRequest};
use serde_json::json;
use stated_testing::docker::{Server, service};
use stated_testing::{create_config, until};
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

/// Regression: scaling took the state to sixteen times its quota, and only the metrics showed it.
#[tokio::test]
async fn a_state_above_its_quota_is_reported_until_it_shrinks() {
    const WARNING: &str = "above its quota of 1048576 bytes";
    let server = Server::start(&["--quota-mib=1"]);
    let (api, mut store) = (&server.api, StoreClient::new(server.stated.channel().await));
    let mut reports = async || {
        let status = store.status(StatusRequest {}).await.unwrap();
        let header = status
            .metadata()
            .get(QUOTA_HEADER)
            .map(|it| it.to_str().unwrap().to_owned());
        [
            header.unwrap_or_default(),
            api.get("/info")["Warnings"].to_string(),
        ]
        .map(|text| text.contains(WARNING))
    };
    api.post("/services/create", &service("web"));
    assert_eq!(reports().await, [false; 2]);
    api.update("/services/web", |spec| {
        spec["TaskTemplate"]["ContainerSpec"]["Env"] =
            json!([format!("LARGE={}", "x".repeat(100_000))]);
        spec["Mode"] = json!({ "Replicated": { "Replicas": 20 } });
    });
    until("the log warns", async || {
        server.stated.logged().contains(WARNING)
    })
    .await;
    assert_eq!(reports().await, [true; 2]);
    assert_eq!(api.open("DELETE /services/web", "").0, 200);
    until("the warnings end", async || reports().await == [false; 2]).await;
}
