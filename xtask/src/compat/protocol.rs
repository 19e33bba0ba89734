//! Facts about the wire format: RPCs, fields with their numbers, types and JSON names, and the values of enums.

use anyhow::Result;
use protox::prost_reflect::{Kind, MessageDescriptor};

use super::Facts;
use crate::{codegen, workspace};

/// Returns the facts of the `.proto` files.
pub(super) fn facts() -> Result<Facts> {
    let pool = codegen::compile(&workspace::root().join(codegen::PROTO_DIR))?.descriptor_pool();
    let is_own = |package: &str| package != "google.protobuf";
    let mut facts = Facts::default();
    for service in pool.services() {
        for method in service.methods() {
            let sides = [
                ("takes", method.is_client_streaming(), method.input()),
                ("returns", method.is_server_streaming(), method.output()),
            ];
            let sides = sides.map(|(verb, streams, message)| {
                let stream = if streams { "stream " } else { "" };
                format!("{verb} {stream}{}", message.full_name())
            });
            facts.add(&format!("rpc {}", method.full_name()), sides);
        }
    }
    for message in pool.all_messages().filter(|it| is_own(it.package_name())) {
        facts.add(
            &format!("message {}", message.full_name()),
            fields(&message),
        );
    }
    for choice in pool.all_enums().filter(|it| is_own(it.package_name())) {
        let values = choice
            .values()
            .map(|value| format!("{} = {}", value.name(), value.number()));
        facts.add(&format!("enum {}", choice.full_name()), values);
    }
    Ok(facts)
}

fn fields(message: &MessageDescriptor) -> impl Iterator<Item = String> {
    message.fields().map(|field| {
        let kind = match field.kind() {
            Kind::Message(message) => message.full_name().to_owned(),
            Kind::Enum(choice) => choice.full_name().to_owned(),
            scalar => format!("{scalar:?}"),
        };
        let label = match field.containing_oneof() {
            Some(oneof) => format!("oneof {} ", oneof.name()),
            None if field.is_list() => "repeated ".to_owned(),
            None => String::new(),
        };
        let (name, number, json) = (field.name(), field.number(), field.json_name());
        format!("{label}{kind} {name} = {number} ({json})")
    })
}
