//! Replays requests that a manager of Docker has answered, most of them wrong ones.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use stated_testing::docker::{Api, CONFLICT, Server, recorded, service};

/// The cases with another status than Docker's.
const OTHER_STATUS: &[(&str, u16)] = &[
    // Docker answers these mistakes of the client with 500.
    ("bad constraint", 400),
    ("no such network", 400),
    ("unknown rollback word", 400),
    ("unknown registryAuthFrom", 400),
    ("unknown role value", 400),
    ("unknown membership value", 400),
    ("unknown desired-state", 400),
    ("network with bad subnet", 400),
    ("logs without a stream", 400),
    // Docker drops the setting.
    ("unknown isolation", 400),
    // With force, clients take Docker's status for success.
    ("swarm leave, manager", 501),
    // Docker looks for a plugin.
    ("network of unknown driver", 400),
];

/// The cases whose text begins otherwise, because Docker's names Go's internals or gives advice that does not apply.
const OTHER_TEXT: &[&str] = &[
    "service create with text",
    "service create broken JSON",
    "service create wrong type",
    "filters: broken JSON",
    "secret data not base64",
];

#[tokio::test]
async fn errors_have_the_status_and_the_text_of_docker() {
    let server = Server::manager().await;
    let api = &server.api;
    let ids = prepare(api);
    let mut wrong = Vec::new();
    for case in recorded("errors.jsonl")
        .iter()
        .filter(|case| case["node"] == "manager")
    {
        let text = ids.iter().fold(case.to_string(), |text, (theirs, ours)| {
            text.replace(theirs, ours)
        });
        let case: Value = serde_json::from_str(&text).unwrap();
        let name = case["name"].as_str().unwrap();
        let (status, answer) = replay(api, &case);
        let text = answer["message"].as_str().unwrap_or_default();
        let expected = case["answer"]["message"]
            .as_str()
            .unwrap_or_default()
            .replace("action x", "action")
            .replace("order x", "order");
        // The first sentence, without the error of Go's library.
        let expected = expected
            .split(". ")
            .next()
            .unwrap()
            .split(": strconv")
            .next()
            .unwrap();
        let is_right = match OTHER_STATUS.iter().find(|(other, _)| *other == name) {
            Some((_, other)) => status == *other && !text.is_empty(),
            None => {
                status == case["status"] && text.starts_with(expected) != OTHER_TEXT.contains(&name)
            }
        };
        if !is_right {
            wrong.push(format!(
                "{name}: {status} {text}; Docker: {} {expected}",
                case["status"]
            ));
        }
        if status == 201 {
            api.send(
                &format!("DELETE /services/{}", answer["ID"].as_str().unwrap()),
                "",
            );
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Clients act on the status alone: after 404 they create an object or pull an image, and they take 503 for a swarm that was left.
#[test]
fn a_status_says_nothing_that_is_untrue() {
    let server = Server::start(&[]);
    for (call, status, text) in [
        ("POST /swarm/leave?force=1", 501, "cannot leave"),
        ("GET /containers/web/json", 404, "No such container: web;"),
        ("POST /containers/web/exec", 404, "No such container: web;"),
        (
            "DELETE /containers/create",
            404,
            "No such container: create;",
        ),
        ("POST /exec/1/start", 404, "No such exec instance: 1;"),
        (
            "GET /images/shop/web:1/json",
            404,
            "No such image: shop/web:1;",
        ),
        ("GET /volumes/data", 404, "no such volume"),
        ("POST /containers/create", 501, "--engine"),
        ("POST /containers/prune", 501, "--engine"),
        ("POST /images/create?fromImage=web", 501, "--engine"),
    ] {
        let (actual, answer) = server.api.send(call, "");
        assert!(
            actual == status && answer["message"].to_string().contains(text),
            "{call}: {actual} {answer}"
        );
    }
    let mut spec = service("web");
    server.api.post("/services/create", &spec);
    spec["TaskTemplate"]["Networks"] = json!([{ "Target": "nowhere" }]);
    let (status, answer) = server
        .api
        .send("POST /services/web/update?version=1", &spec.to_string());
    assert_eq!(
        (status, &answer["message"]),
        (400, &json!("network nowhere not found"))
    );
}

/// Creates the objects that the recording had. Returns texts of the recording, with their replacements.
fn prepare(api: &Api) -> [(&'static str, String); 7] {
    let secret = api.post(
        "/secrets/create",
        &json!({ "Name": "db_password", "Data": "eA==" }),
    );
    let config = api.post(
        "/configs/create",
        &json!({ "Name": "motd", "Data": "eA==" }),
    );
    let network = api.post(
        "/networks/create",
        &json!({ "Name": "backend", "Driver": "overlay" }),
    );
    let mut alpha = service("alpha");
    let task = &mut alpha["TaskTemplate"];
    task["Networks"] = json!([{ "Target": "backend" }]);
    task["ContainerSpec"]["Secrets"] =
        json!([{ "SecretID": secret["ID"], "SecretName": "db_password", "File": { "Name": "s" } }]);
    task["ContainerSpec"]["Configs"] =
        json!([{ "ConfigID": config["ID"], "ConfigName": "motd", "File": { "Name": "c" } }]);
    let text = |id: &Value| id.as_str().unwrap().to_owned();
    let alpha = text(&api.post("/services/create", &alpha)["ID"]);
    [
        ("je29zzpmy1cvmumac9ecny8r8", alpha.clone()),
        // A manager without an engine runs no tasks.
        ("active", "drain".to_owned()),
        ("je29zzpm", alpha[..8].to_owned()),
        ("0puhi23xyapyjldpdbfo8chui", text(&network["Id"])),
        (
            "5gudvqxeyk23v79m54zb3j9ib",
            text(&api.get("/networks/ingress")["Id"]),
        ),
        (
            "d37w6386r2x13l5ha132k3zfm",
            text(&api.get("/nodes")[0]["ID"]),
        ),
        (
            "(512001 zero bytes in base64)",
            STANDARD.encode(vec![0; 512_001]),
        ),
    ]
}

fn replay(api: &Api, case: &Value) -> (u16, Value) {
    let mut call = case["call"].as_str().unwrap().to_owned();
    if let Some((object, _)) = call.split_once("/update?version=") {
        if case["status"] == 200 {
            let stored = api.get(object.trim_start_matches("POST "));
            call = format!("{object}/update?version={}", stored["Version"]["Index"]);
        } else if case["answer"].to_string().contains(CONFLICT) {
            call = format!("{object}/update?version=0");
        }
    }
    match &case["request"] {
        Value::Null => api.send(&call, ""),
        Value::String(text) => api.send(&call, text),
        json => api.send(&call, &json.to_string()),
    }
}
