//! What a document leaves out. The mapping reads a missing field as zero, so only the text can tell.

use serde_json::Value;
use store_objects::defaults;
use store_objects::wire::{ClusterSpec, ServiceSpec};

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

/// Gives the fields that the policies of a service leave out their defaults. The other fields of a policy have zero as their default.
pub(super) fn complete_policies(spec: &mut ServiceSpec, written: &Value) {
    for (name, policy) in [
        ("update", &mut spec.update),
        ("rollback", &mut spec.rollback),
    ] {
        if let Some(policy) = policy
            && written[name]["parallelism"].is_null()
        {
            policy.parallelism = defaults::update().parallelism;
        }
    }
    if let Some(policy) = spec.task.as_mut().and_then(|task| task.restart.as_mut())
        && written["task"]["restart"]["condition"].is_null()
    {
        policy.condition = defaults::restart().condition;
    }
}

#[cfg(test)]
mod tests {
    use store_objects::wire::Service;
    use store_objects::wire::restart_policy::RestartCondition::{Any, None as Never};

    use super::*;
    use crate::{files, output};

    fn read(text: &str) -> ServiceSpec {
        let mut spec = files::yaml(text.as_bytes()).unwrap();
        complete_policies(&mut spec, &files::yaml(text.as_bytes()).unwrap());
        spec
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

    #[test]
    fn a_printed_spec_is_applied_as_it_is() {
        let spec = read(
            "{task: {restart: {condition: NONE}}, update: {parallelism: 0}, rollback: {parallelism: 0}}",
        );
        for printed in [
            output::yaml(&spec).unwrap(),
            output::json_of::<Service>(&spec).unwrap(),
        ] {
            assert_eq!(read(&printed), spec, "{printed}");
        }
    }
}
