//! What a document leaves out. The mapping reads a missing field as zero, so only the text can tell.

use serde_json::Value;
use store_objects::wire::{ClusterSpec, ServiceSpec};

use crate::omitted;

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

/// Returns the spec of a service with the defaults of the fields that its text, `written`, leaves out.
pub(super) fn completed(spec: &ServiceSpec, written: &Value) -> serde_json::Result<ServiceSpec> {
    let mut spec = serde_json::to_value(spec)?;
    complete(&mut spec, "spec", written);
    serde_json::from_value(spec)
}

/// `value` is that of the field `name`.
fn complete(value: &mut Value, name: &str, written: &Value) {
    if let (Value::Array(items), Value::Array(written)) = (&mut *value, written) {
        for (item, written) in items.iter_mut().zip(written) {
            complete(item, name, written);
        }
    } else if let (true, Value::Object(written)) = (value.is_object(), written) {
        let given = written.iter().filter(|(_, it)| !it.is_null());
        let given: Vec<_> = given.map(|(name, it)| (camel_case(name), it)).collect();
        for (name, written) in &given {
            if let Some(part) = value.get_mut(name) {
                complete(part, name, written);
            }
        }
        for field in omitted::fields_of(name) {
            if given.iter().all(|(name, _)| name != field.name) {
                value[field.name] = (field.default)(value);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use store_objects::wire::Service;
    use store_objects::wire::restart_policy::RestartCondition::{Any, None as Never};

    use super::*;
    use crate::{files, output};

    fn read(text: &str) -> ServiceSpec {
        let spec = files::yaml(text.as_bytes()).unwrap();
        completed(&spec, &files::yaml(text.as_bytes()).unwrap()).unwrap()
    }

    /// Regression: a delay alone meant "never restart", and "all tasks at once".
    #[test]
    fn a_policy_gets_the_defaults_that_it_does_not_override() {
        for (text, expected) in [
            (
                "{task: {restart: {delay: 1s}}, update: {delay: 60s}, rollback: {}}",
                (Any, 1, 1),
            ),
            (
                "{task: {restart: {condition: NONE}}, update: {parallelism: 0}, rollback: {parallelism: 3}}",
                (Never, 0, 3),
            ),
        ] {
            let spec = read(text);
            let condition = spec.task.as_ref().unwrap().restart.unwrap().condition();
            let [update, rollback] = [spec.update, spec.rollback].map(|it| it.unwrap().parallelism);
            assert_eq!((condition, update, rollback), expected, "{text}");
        }
    }

    /// Regression: a job without numbers ran nothing and counted as complete, and a volume became a bind mount.
    #[test]
    fn modes_and_mounts_get_the_defaults_of_the_flags() {
        for (short, long) in [
            ("replicated: {}", "replicated: {replicas: 1}"),
            (
                "replicatedJob: {}",
                "replicatedJob: {maxConcurrent: 1, totalCompletions: 1}",
            ),
            (
                "replicated_job: {total_completions: 2}",
                "replicatedJob: {maxConcurrent: 2, totalCompletions: 2}",
            ),
            (
                "replicatedJob: {maxConcurrent: 3}",
                "replicatedJob: {maxConcurrent: 3, totalCompletions: 3}",
            ),
            (
                "task: {container: {mounts: [{source: data}, {source: /srv}, {target: /tmp}]}}",
                "task: {container: {mounts: [{type: VOLUME, source: data}, {type: BIND, source: /srv}, {type: VOLUME, target: /tmp}]}}",
            ),
        ] {
            assert_eq!(
                read(short),
                files::yaml(long.as_bytes()).unwrap(),
                "{short}"
            );
        }
    }

    #[test]
    fn a_printed_spec_is_applied_as_it_is() {
        for text in [
            "{task: {restart: {condition: NONE}}, update: {parallelism: 0}, rollback: {parallelism: 0}}",
            "{replicated: {replicas: 0}, task: {container: {mounts: [{type: BIND, source: data}]}}}",
            "replicatedJob: {maxConcurrent: 0, totalCompletions: 0}",
        ] {
            let spec = read(text);
            assert_eq!(spec, files::yaml(text.as_bytes()).unwrap());
            for printed in [
                output::yaml(&spec).unwrap(),
                output::json_of::<Service>(&spec).unwrap(),
            ] {
                assert_eq!(read(&printed), spec, "{printed}");
            }
        }
    }
}
