//! Wrong requests get the right code, and a text that says what to do.

use controlapi::{Code, Control, Refusal};
use pollster::block_on;
use serde_json::{from_value, json};
use store_objects::wire::{
    CreateServiceRequest, GetServiceRequest, RemoveServiceRequest, ServiceSpec,
    UpdateServiceRequest, Version,
};

use crate::stores::store;

#[track_caller]
fn refused<T: std::fmt::Debug>(
    answer: impl Future<Output = Result<T, Refusal>>,
    code: Code,
    text: &str,
) {
    let refusal = block_on(answer).unwrap_err();
    assert_eq!((refusal.code(), &*refusal.to_string()), (code, text));
}

fn service(name: &str) -> ServiceSpec {
    let task = json!({ "container": { "image": "nginx:1.25" } });
    from_value(json!({ "annotations": { "name": name }, "task": task, "replicated": {} })).unwrap()
}

#[test]
fn errors_name_the_problem() {
    let control = Control::new(store());
    let create = |name| {
        let spec = Some(service(name));
        control.create_service(CreateServiceRequest { spec })
    };
    let made = block_on(create("web")).unwrap().service.unwrap();
    let (id, version) = (made.id, made.meta.unwrap().version.unwrap());

    let text = format!(
        "name conflicts with an existing object: service WEB already exists; service {id} has that name"
    );
    refused(create("WEB"), Code::AlreadyExists, &text);

    let update = |seen| {
        control.update_service(UpdateServiceRequest {
            service_id: id.clone(),
            service_version: Some(Version { index: seen }),
            spec: Some(service("web")),
            rollback: 0,
        })
    };
    let text = format!(
        "update out of sequence; service {id} has version {}, the update was made from version {}: read it again and \
         repeat the change",
        version.index,
        version.index - 1
    );
    refused(update(version.index - 1), Code::Aborted, &text);
    block_on(update(version.index)).unwrap();

    let unknown = control.get_service(GetServiceRequest {
        service_id: "nope".to_owned(),
        insert_defaults: false,
    });
    refused(unknown, Code::NotFound, "service nope not found");
    let unknown = control.remove_service(RemoveServiceRequest {
        service_id: "nope".to_owned(),
    });
    refused(unknown, Code::NotFound, "service nope not found");

    refused(
        control.create_service(CreateServiceRequest::default()),
        Code::InvalidArgument,
        "invalid argument; spec: must be given",
    );
}
