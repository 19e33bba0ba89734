//! The edited and new objects of an export, and their check against the rules of their tables.

use std::collections::HashSet;

use store_core::internal::offline;
use store_core::{DynObject, Schema, Snapshot};

use crate::Result;
use crate::flaws::Flaws;

pub(super) struct Edit {
    pub(super) line: usize,
    pub(super) name: String,
    pub(super) object: DynObject,
    /// The fingerprint that its line had in the export, if it has one.
    pub(super) origin: Option<u64>,
}

/// Fails with a list of the edits that a rule refuses. `unchanged` has the fingerprints of the other objects.
pub(super) fn check_rules<S: Schema>(
    edits: &[Edit],
    unchanged: &[u64],
    state: &Snapshot<S>,
) -> Result {
    // Each exported object has at most one successor. A further line with its fingerprint is a copy, and so a new object.
    let mut replaced: HashSet<u64> = edits.iter().filter_map(|edit| edit.origin).collect();
    for fingerprint in unchanged {
        replaced.remove(fingerprint);
    }
    let mut flaws = Flaws::default();
    for Edit {
        line,
        name,
        object,
        origin,
    } in edits
    {
        let checked = if origin.is_some_and(|it| replaced.remove(&it)) {
            offline::check_updated(state, object)
        } else {
            offline::check_created(state, object)
        };
        if let Err(error) = checked {
            flaws.add(|| {
                format!(
                    "line {line}: {name}: {}",
                    offline::excerpt(&error.to_string())
                )
            });
        }
    }
    flaws.refuse(
        "correct these objects, or add `--skip-rules`; refused by the rules of their tables",
    )
}
