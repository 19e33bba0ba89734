//! The path of a stored field, such as `spec.email`: the names that lead to it. An item of a list has no step, and `*` stands for any key.

use super::bytes::{NIL, entries, items, split_mark, stowed, text};
use crate::object::nesting::with_stack_for;

pub(super) const ANY: &str = "*";

/// A step has at most this many characters, because the name of a flattened entry is data.
const STEP_CHARS_MAX: usize = 60;

/// Appends the step for an encoded key. A list of paths uses commas and dots, so a name has `?` in their place.
pub(super) fn push(path: &mut String, key: &[u8]) {
    // An item has no key, and so no step.
    if key.is_empty() {
        return;
    }
    if !path.is_empty() {
        path.push('.');
    }
    let is_reserved = |it: char| it.is_control() || it.is_whitespace() || ",.".contains(it);
    let name = text(key).unwrap_or(ANY).chars().take(STEP_CHARS_MAX);
    path.extend(name.map(|it| if is_reserved(it) { '?' } else { it }));
}

/// Whether a declared path, in which `*` stands for any step, names a field.
pub(crate) fn matches(declared: &str, path: &str) -> bool {
    let mut steps = path.split('.');
    let fits = |declared| {
        steps
            .next()
            .is_some_and(|step| declared == ANY || declared == step)
    };
    declared.split('.').all(fits) && steps.next().is_none()
}

/// Returns the last step of a path.
pub(crate) fn name(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// Whether a value has something other than nil at a path. Looks into stowed values, but not into those within them.
pub(crate) fn has_value(value: &[u8], path: &str) -> bool {
    fn find(value: &[u8], steps: &[&str], may_open: bool) -> bool {
        let Some((step, rest)) = steps.split_first() else {
            return value != NIL;
        };
        if let Some(record) = stowed(value).filter(|_| may_open) {
            return with_stack_for(record, || find(split_mark(record).1, steps, false));
        }
        let mut items = items(value).into_iter().flatten();
        let mut entries = entries(value).into_iter().flatten();
        items.any(|item| find(item, steps, may_open))
            || entries.any(|(key, value)| {
                (*step == ANY || text(key) == Some(step)) && find(value, rest, may_open)
            })
    }
    find(value, &Vec::from_iter(path.split('.')), true)
}

/// Visits the name of each entry within a value, with the number of steps to it.
pub(crate) fn visit_names(value: &[u8], steps: usize, visit: &mut dyn FnMut(usize, &str)) {
    for item in items(value).unwrap_or_default() {
        visit_names(item, steps, visit);
    }
    for (key, value) in entries(value).unwrap_or_default() {
        let mut name = String::new();
        push(&mut name, key);
        visit(steps + 1, &name);
        visit_names(value, steps + 1, visit);
    }
}
