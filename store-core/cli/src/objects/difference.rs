//! Shows which fields differ between two objects, with a line for each.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use serde_json::Value;

/// Returns the lines. An object that is created or deleted has a line for each field.
pub(super) fn between(old: Option<&Value>, new: Option<&Value>) -> String {
    let (mut lines, nothing) = (String::new(), Value::Object(serde_json::Map::new()));
    compare(
        "",
        old.or(Some(&nothing)),
        new.or(Some(&nothing)),
        &mut lines,
    );
    lines
}

fn compare(path: &str, old: Option<&Value>, new: Option<&Value>, lines: &mut String) {
    match (old, new) {
        _ if old == new => {}
        (Some(Value::Object(old)), Some(Value::Object(new))) => {
            for name in BTreeSet::from_iter(old.keys().chain(new.keys())) {
                let dot = if path.is_empty() { "" } else { "." };
                compare(
                    &format!("{path}{dot}{}", name.escape_debug()),
                    old.get(name),
                    new.get(name),
                    lines,
                );
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) if old.len() == new.len() => {
            for (at, (old, new)) in old.iter().zip(new).enumerate() {
                compare(&format!("{path}[{at}]"), Some(old), Some(new), lines);
            }
        }
        (Some(old), Some(new)) => _ = writeln!(lines, "  ~ {path}: {old} -> {new}"),
        (Some(old), None) => _ = writeln!(lines, "  - {path}: {old}"),
        (None, Some(new)) => _ = writeln!(lines, "  + {path}: {new}"),
        (None, None) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_changed_value_has_a_line_with_its_path() {
        let old = json!({ "same": 1, "spec": { "ports": [80, 443], "labels": { "a\nb": "x" } }, "tags": [1] });
        let new = json!({ "same": 1, "spec": { "ports": [80, 8443], "labels": { "c": null } }, "tags": [1, 2] });
        let expected = "  - spec.labels.a\\nb: \"x\"\n  + spec.labels.c: null\n  ~ spec.ports[1]: 443 -> 8443\n  ~ tags: [1] -> [1,2]\n";
        assert_eq!(between(Some(&old), Some(&new)), expected);
    }
}
