//! What `--listen-inspect` shows, and to whom.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, from_value, json};
use stated_testing::{Stated, command, socket_in};
use store_objects::wire::{CreateSecretRequest, CreateServiceRequest};

#[tokio::test]
async fn the_page_needs_its_token_and_shows_no_secrets() {
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(Stated::start(directory.path()).inspect(), None);
    let socket = socket_in(directory.path());
    let mut command = command(&directory.path().join("state"), &socket);
    command.args(["--listen-inspect", "127.0.0.1:0"]);
    let server = Stated::start_by(command, socket);
    let mut control = server.control().await;
    let annotations = json!({ "name": "web", "labels": { "password": "hidden" } });
    let container = json!({ "image": "nginx", "env": ["PASSWORD=hidden"], "args": ["hidden"] });
    let service = json!({ "annotations": annotations, "task": { "container": container }, "replicated": { "replicas": 1 } });
    let service: CreateServiceRequest = from_value(json!({ "spec": service })).unwrap();
    control.create_service(service).await.unwrap();
    let secret: CreateSecretRequest =
        from_value(json!({ "spec": { "annotations": annotations, "data": "aGlkZGVu" } })).unwrap();
    control.create_secret(secret).await.unwrap();

    let (address, token) = server.inspect().unwrap().split_once("/#token=").unwrap();
    let get = |table: &str, token: &str| {
        let (mut stream, mut response) = (TcpStream::connect(address).unwrap(), String::new());
        write!(
            stream,
            "GET /api/tables/{table} HTTP/1.0\r\nauthorization: Bearer {token}\r\n\r\n"
        )
        .unwrap();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    // More requests than the port has connections.
    for _ in 0..40 {
        assert!(get("service", "wrong").starts_with("HTTP/1.0 401"));
    }
    for (table, expected) in [
        ("cluster", json!({ "name": "default" })),
        ("secret", json!({ "name": "web" })),
        (
            "service",
            json!({ "name": "web", "image": "nginx", "replicas": "1" }),
        ),
    ] {
        let page: Value = serde_json::from_str(get(table, token).lines().last().unwrap()).unwrap();
        assert_eq!(page["rows"][0]["object"], expected);
    }
}
