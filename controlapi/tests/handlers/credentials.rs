//! Stored registry credentials never pass to an image of another registry, and are never lost while the registry stays.

use controlapi::Control;
use pollster::block_on;
use proposer::testing::{Random, for_each_seed};
use serde_json::{Value, from_value, json, to_value};
use store_core::Read as _;
use store_objects::Id;
use store_objects::wire::Service;

use crate::stores::store;

/// Images, each with the password of its registry.
const IMAGES: [(&str, &str); 7] = [
    ("app", "hub"),
    ("team/app:2", "hub"),
    ("index.docker.io/team/app", "hub"),
    ("r.example/app", "own"),
    ("r.example/other:2", "own"),
    ("r.example:5000/app", "port"),
    ("HOST/app", "host"),
];

fn spec(image: &str, credentials: &str) -> Value {
    let container = json!({"image": image, "pullOptions": {"registryAuth": credentials}});
    json!({"annotations": {"name": "web"}, "task": {"container": container}, "replicated": {}})
}

/// Returns the password that a spec needs, and the one that it has.
fn passwords(spec: &Value) -> (&str, Option<&str>) {
    let container = &spec["task"]["container"];
    let found = IMAGES
        .iter()
        .find(|(image, _)| container["image"] == *image);
    (
        found.map_or("", |it| it.1),
        container["pullOptions"]["registryAuth"].as_str(),
    )
}

/// Regression: after an update of the image, engines logged in to the new registry with the password of the old one.
#[test]
fn credentials_stay_with_their_registry() {
    for_each_seed(
        "cargo test --workspace --test handlers credentials",
        20,
        |seed| {
            let (random, store) = (&mut Random::new(seed), store());
            let control = Control::new(store.clone());
            let request = from_value(json!({"spec": spec("app", "hub")})).unwrap();
            let id = block_on(control.create_service(request))
                .unwrap()
                .service
                .unwrap()
                .id;
            let stored =
                || to_value(&**store.view().get::<Service>(Id::new(&id)).unwrap()).unwrap();
            for _ in 0..20 {
                let before = stored();
                let (image, password) = random.pick(&IMAGES).unwrap();
                let sources = [
                    (password, ""),
                    ("<redacted>", "spec"),
                    ("<redacted previous>", "previousSpec"),
                ];
                let (sent, source) = random.pick(&sources).unwrap();
                let is_rollback = random.one_in(5);
                let request = json!({
                    "serviceId": id,
                    "serviceVersion": before["meta"]["version"],
                    "spec": spec(image, sent),
                    "rollback": if is_rollback { "PREVIOUS" } else { "NONE" },
                });
                let updated = block_on(control.update_service(from_value(request).unwrap()));
                let after = stored();
                for name in ["spec", "previousSpec"] {
                    let (needed, found) = passwords(&after[name]);
                    assert!(found.is_none_or(|found| found == needed), "{after}");
                }
                if !is_rollback
                    && (sent == password || passwords(&before[source]).1 == Some(password))
                {
                    updated.unwrap();
                    assert_eq!(passwords(&after["spec"]).1, Some(password), "{before}");
                }
            }
        },
    );
}
