//! What a document leaves out. The mapping reads a missing field as zero, so only the text can tell.

use serde_json::Value;
use store_objects::wire::ClusterSpec;

/// Returns the stored spec of a cluster with the fields that a document names. `wanted` is what was read from its text, `written`.
pub(super) fn merged(
    stored: &ClusterSpec,
    wanted: &ClusterSpec,
    written: &Value,
) -> serde_json::Result<ClusterSpec> {
    let mut spec = serde_json::to_value(stored)?;
    merge(&mut spec, &serde_json::to_value(wanted)?, written);
    serde_json::from_value(spec)
}

/// Lists, labels and options are replaced as a whole.
fn merge(stored: &mut Value, wanted: &Value, written: &Value) {
    for (name, written) in written.as_object().into_iter().flatten() {
        let name = &camel_case(name);
        if written.is_object() && !["labels", "options"].contains(&&**name) {
            merge(&mut stored[name], &wanted[name], written);
        } else {
            stored[name] = wanted[name].clone();
        }
    }
    if let Some(fields) = stored.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
}

fn camel_case(name: &str) -> String {
    let mut is_start = false;
    let letters = name.chars().map(|letter| {
        if std::mem::replace(&mut is_start, letter == '_') {
            letter.to_ascii_uppercase()
        } else {
            letter
        }
    });
    letters.filter(|letter| *letter != '_').collect()
}

/// Returns a warning for each policy of a service whose missing field does not mean the default.
pub(super) fn surprises(written: &Value) -> Vec<String> {
    let policies = [
        (
            "update",
            &written["update"],
            "parallelism",
            "all tasks are replaced at once; write 1, or 0",
        ),
        (
            "rollback",
            &written["rollback"],
            "parallelism",
            "all tasks are replaced at once; write 1, or 0",
        ),
        (
            "task.restart",
            &written["task"]["restart"],
            "condition",
            "tasks are never restarted; write ANY, or NONE",
        ),
    ];
    let partial = policies
        .into_iter()
        .filter(|(_, policy, field, _)| policy.is_object() && policy[field].is_null());
    partial
        .map(|(path, _, field, effect)| {
            format!("spec.{path} has no `{field}`, so {effect} if you mean that")
        })
        .collect()
}
