//! Generates the table for protobuf's JSON mapping of `store-objects`.
//!
//! The table lists the names of each field. `store-objects/src/wire/json.rs` implements the formats
//! by hand. `pbjson` does not fit, because it rejects unknown enum numbers, and a store must return what a newer client
//! has stored.

use std::fmt::Write as _;

use anyhow::ensure;
use heck::{ToSnakeCase, ToUpperCamelCase};
use prost_types::field_descriptor_proto::Type;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, MessageOptions,
};

use super::{HEADER, PACKAGE};

/// Generates the JSON mapping of all messages and enums in `files`.
///
/// # Errors
/// If a field is `optional`. For a type without a format, the generated code does not compile.
pub(super) fn generate<'a>(
    files: impl Iterator<Item = &'a FileDescriptorProto>,
) -> anyhow::Result<String> {
    let mut table = Table::default();
    for file in files {
        for message in &file.message_type {
            table.message(&[], message)?;
        }
        for enumeration in &file.enum_type {
            table.enumeration(&[], enumeration);
        }
    }
    Ok(format!(
        "//! Names of fields and of enums' values in JSON, for `{PACKAGE}`.\n//!\n{HEADER}\n\
         use crate::wire::json::{{enumerations, message}};\nuse crate::wire::*;\n\n\
         enumerations! {{\n{}}}\n{}",
        table.enums, table.messages
    ))
}

/// The generated code so far.
#[derive(Default)]
struct Table {
    messages: String,
    enums: String,
}

impl Table {
    fn enumeration(&mut self, parents: &[&str], enumeration: &EnumDescriptorProto) {
        let _ = writeln!(
            self.enums,
            "    {},",
            rust_path(parents, enumeration.name())
        );
    }

    fn message(&mut self, parents: &[&str], message: &DescriptorProto) -> anyhow::Result<()> {
        let mut nested = parents.to_vec();
        nested.push(message.name());
        let (path, name) = (rust_path(parents, message.name()), nested.join("."));
        let _ = writeln!(self.messages, "\nmessage! {{ \"{PACKAGE}.{name}\": {path};");
        for (at, field) in message.field.iter().enumerate() {
            let _ = writeln!(self.messages, "    {at} {};", row(&nested, message, field)?);
        }
        self.messages.push_str("}\n");
        for child in &message.nested_type {
            if !is_map_entry(child) {
                self.message(&nested, child)?;
            }
        }
        for child in &message.enum_type {
            self.enumeration(&nested, child);
        }
        Ok(())
    }
}

/// Describes a field, or one variant of a oneof. The Rust type of the field decides its format.
fn row(
    path: &[&str],
    message: &DescriptorProto,
    field: &FieldDescriptorProto,
) -> anyhow::Result<String> {
    ensure!(
        !field.proto3_optional(),
        "{}.{}: `optional` is not supported in JSON yet",
        path.join("."),
        field.name()
    );
    let place = match field.oneof_index {
        Some(oneof) => {
            let oneof = message.oneof_decl[usize::try_from(oneof)?].name();
            let variant = field.name().to_upper_camel_case();
            format!("{} ({}::{variant})", member(oneof), rust_path(path, oneof))
        }
        None => member(field.name()),
    };
    let entry = message.nested_type.iter().find(|nested| {
        is_map_entry(nested) && field.type_name().ends_with(&format!(".{}", nested.name()))
    });
    let value = entry.map_or(field, |entry| &entry.field[1]);
    let names = match value.r#type() {
        Type::Enum => format!(" as {}", type_path(value.type_name())),
        _ => String::new(),
    };
    Ok(format!(
        "\"{}\" \"{}\" {place}{names}",
        field.json_name(),
        field.name()
    ))
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    message
        .options
        .as_ref()
        .is_some_and(MessageOptions::map_entry)
}

/// Returns the Rust path of a type in our package, given by its full protobuf name.
fn type_path(full_name: &str) -> String {
    let name = full_name
        .trim_start_matches('.')
        .trim_start_matches(PACKAGE)
        .trim_start_matches('.');
    let mut parts: Vec<_> = name.split('.').collect();
    let last = parts.pop().unwrap_or_default();
    rust_path(&parts, last)
}

/// Returns the Rust path that `prost` generates for a type. Each parent becomes a module.
fn rust_path(parents: &[&str], name: &str) -> String {
    let mut path = String::new();
    for parent in parents {
        let _ = write!(path, "{}::", parent.to_snake_case());
    }
    path + &name.to_upper_camel_case()
}

/// Returns the name that `prost` generates for a field.
fn member(name: &str) -> String {
    let name = name.to_snake_case();
    if name == "type" {
        format!("r#{name}")
    } else {
        name
    }
}
