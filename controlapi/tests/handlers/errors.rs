//! Wrong requests get the right code, and a text that says what to do.

use controlapi::{Code, Control, Refusal};
use pollster::block_on;
use serde_json::{from_value, json};
use store_core::{Object as _, Read as _};
use store_objects::Annotated as _;
use store_objects::wire::{
    CreateServiceRequest, GetServiceRequest, RemoveServiceRequest, Service, ServiceSpec,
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

/// Regression: a deployment failed because the previous update had just completed.
#[test]
fn an_update_is_out_of_sequence_only_if_the_spec_was_written_since_its_read() {
    let status: fn(&mut Service) = |it| it.update_status.get_or_insert_default().message += ".";
    let rollback: fn(&mut Service) = |it| it.spec = Some(service("web-before").into());
    let request: fn(&mut Service) = |it| it.spec_version = it.meta.unwrap().version;
    for (writes, is_conflict) in [
        (&[status][..], false),
        (&[status, status, status], false),
        (&[rollback], true),
        (&[status, request, status], true),
    ] {
        let store = store();
        let control = Control::new(store.clone());
        let spec = Some(service("web"));
        let made = block_on(control.create_service(CreateServiceRequest { spec }));
        let made = made.unwrap().service.unwrap();
        for write in writes {
            store.update(|tx| tx.modify(made.key(), write)).unwrap();
        }
        let name = store
            .view()
            .get::<Service>(made.key())
            .unwrap()
            .name()
            .to_owned();
        let updated = block_on(control.update_service(UpdateServiceRequest {
            service_id: made.id,
            service_version: made.meta.unwrap().version,
            spec: Some(service(&name)),
            rollback: 0,
        }));
        let code = updated.err().map(|it| it.code());
        assert_eq!(code, is_conflict.then_some(Code::Aborted));
    }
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
