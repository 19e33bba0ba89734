//! Shows which fields differ between two objects, with a line for each. It compares JSON as text, so no number is rounded.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};

use serde_json::value::RawValue;
use store_core::Meta;

use crate::terminal::printable_json;

type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// The JSON of an object, and its `Meta`, which no difference shows.
#[derive(Clone)]
pub(super) struct Shown {
    pub(super) json: String,
    pub(super) meta: Meta,
}

impl Shown {
    fn fields(&self) -> Fields<'_> {
        let mut fields: Fields<'_> = serde_json::from_str(&self.json).unwrap_or_default();
        // That field may have any name. A long one is not parsed to find out.
        let own = serde_json::to_value(self.meta).ok();
        fields.retain(|_, it| it.get().len() > 1_000 || serde_json::from_str(it.get()).ok() != own);
        fields
    }
}

/// The lines that show a change.
#[derive(Default)]
pub(super) struct Difference {
    values: String,
    /// One for each map whose entries have another order.
    pub(super) orders: Vec<String>,
}

impl Difference {
    /// An object that is created or deleted has a line for each field.
    pub(super) fn between(old: Option<&Shown>, new: Option<&Shown>) -> Self {
        let (mut found, [old, new]) = (
            Self::default(),
            [old, new].map(|it| it.map_or_default(Shown::fields)),
        );
        compare_fields("", &old, &new, &mut found);
        found
    }

    pub(super) const fn has_values(&self) -> bool {
        !self.values.is_empty()
    }

    pub(super) const fn is_empty(&self) -> bool {
        !self.has_values() && self.orders.is_empty()
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{}{}",
            printable_json(&self.values),
            self.orders.concat()
        )
    }
}

fn compare_fields(path: &str, old: &Fields<'_>, new: &Fields<'_>, found: &mut Difference) {
    for name in old.keys().chain(new.keys()).collect::<BTreeSet<_>>() {
        let dot = if path.is_empty() { "" } else { "." };
        let path = format!("{path}{dot}{}", name.escape_debug());
        match [old, new].map(|fields| fields.get(name)) {
            [Some(old), Some(new)] => compare(&path, old.get(), new.get(), found),
            [Some(old), None] => _ = writeln!(found.values, "  - {path}: {old}"),
            [None, Some(new)] => _ = writeln!(found.values, "  + {path}: {new}"),
            [None, None] => {}
        }
    }
    let [old, new] = [(old, new), (new, old)].map(|(own, other)| shared_order(own, other));
    if old != new {
        let path = if path.is_empty() { "the fields" } else { path };
        found
            .orders
            .push(format!("  ~ {path}: the order {old:?} -> {new:?}\n"));
    }
}

/// Returns the names that both have, in the order of the first one's text.
fn shared_order<'a>(own: &'a Fields<'_>, other: &Fields<'_>) -> Vec<&'a str> {
    let mut names: Vec<_> = own
        .keys()
        .filter(|name| other.contains_key(*name))
        .collect();
    names.sort_by_cached_key(|name| own[*name].get().as_ptr().addr());
    names.into_iter().map(String::as_str).collect()
}

fn compare(path: &str, old: &str, new: &str, found: &mut Difference) {
    if old == new {
        return;
    }
    let both = |begin| old.starts_with(begin) && new.starts_with(begin);
    if both('{')
        && let [Ok(old), Ok(new)] = [old, new].map(serde_json::from_str)
    {
        compare_fields(path, &old, &new, found);
    } else if both('[')
        && let [Ok(old), Ok(new)] = [old, new].map(serde_json::from_str::<Vec<&RawValue>>)
        && old.len() == new.len()
    {
        for (at, (old, new)) in old.iter().zip(new).enumerate() {
            compare(&format!("{path}[{at}]"), old.get(), new.get(), found);
        }
    } else if !both('"')
        || serde_json::from_str::<String>(old).ok() != serde_json::from_str(new).ok()
    {
        _ = writeln!(found.values, "  ~ {path}: {old} -> {new}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(old: &str, new: &str) -> String {
        let [old, new] = [old, new].map(|json| Shown {
            json: json.to_owned(),
            meta: Meta::default(),
        });
        Difference::between(Some(&old), Some(&new)).to_string()
    }

    #[test]
    fn each_changed_value_has_a_line_with_its_path() {
        let old = r#"{"same":1,"spec":{"ports":[80,443],"labels":{"a\nb":"x"}},"tags":[1]}"#;
        let new = r#"{"same":1,"spec":{"ports":[80,8443],"labels":{"c":null}},"tags":[1,2]}"#;
        let expected = "  - spec.labels.a\\nb: \"x\"\n  + spec.labels.c: null\n  ~ spec.ports[1]: 443 -> 8443\n  ~ tags: [1] -> [1,2]\n";
        assert_eq!(lines(old, new), expected);
    }

    #[test]
    fn the_last_digit_and_the_order_count_but_spaces_and_escapes_do_not() {
        let large = u128::MAX;
        let changed = lines(
            &format!(r#"{{"n":{large}}}"#),
            &format!(r#"{{"n":{}}}"#, large - 1),
        );
        assert_eq!(changed, format!("  ~ n: {large} -> {}\n", large - 1));
        let reordered = lines(r#"{"rules":{"a":1,"b":2}}"#, r#"{"rules":{"b":2,"a":1}}"#);
        assert_eq!(
            reordered,
            "  ~ rules: the order [\"a\", \"b\"] -> [\"b\", \"a\"]\n"
        );
        assert_eq!(
            lines(r#"{"a":["é",{}]}"#, r#"{ "a": [ "\u00e9", { } ] }"#),
            ""
        );
    }
}
