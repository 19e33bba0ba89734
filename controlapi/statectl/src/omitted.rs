//! The fields of a service whose default is not zero. Protobuf's mapping cannot tell a zero from a field that is left out.
//!
//! So `apply` gives such a field the default of the flags if a file leaves it out, and a printed spec states its zero.

use serde_json::{Value, json};
use store_objects::defaults;

/// Such a field, with the names of the mapping.
pub(crate) struct Field {
    /// The field whose value has this field, or whose items have it.
    pub(crate) parent: &'static str,
    pub(crate) name: &'static str,
    pub(crate) zero: &'static str,
    /// It gets the other fields of the parent.
    pub(crate) default: fn(&Value) -> Value,
}

const fn field(
    parent: &'static str,
    name: &'static str,
    zero: &'static str,
    default: fn(&Value) -> Value,
) -> Field {
    Field {
        parent,
        name,
        zero,
        default,
    }
}

const FIELDS: [Field; 7] = [
    field("restart", "condition", "NONE", |_| {
        json!(defaults::restart().condition().as_str_name())
    }),
    field("update", "parallelism", "0", |_| {
        json!(defaults::update().parallelism)
    }),
    field("rollback", "parallelism", "0", |_| {
        json!(defaults::update().parallelism)
    }),
    field("replicated", "replicas", "0", |_| json!(1)),
    // `--replicas` sets both numbers of a job.
    field("replicatedJob", "totalCompletions", "0", |job| {
        or_one(&job["maxConcurrent"])
    }),
    field("replicatedJob", "maxConcurrent", "0", |job| {
        or_one(&job["totalCompletions"])
    }),
    // As with `--volume`.
    field("mounts", "type", "BIND", |mount| {
        let is_path = mount["source"]
            .as_str()
            .is_some_and(|it| it.contains(['/', '\\']));
        json!(if is_path { "BIND" } else { "VOLUME" })
    }),
];

fn or_one(number: &Value) -> Value {
    if number.is_null() {
        json!(1)
    } else {
        number.clone()
    }
}

/// Returns such fields within the field with this name.
pub(crate) fn fields_of(parent: &str) -> impl Iterator<Item = &'static Field> {
    FIELDS.iter().filter(move |field| field.parent == parent)
}
