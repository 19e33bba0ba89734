//! How the listed builds have read old records. A new build must read them in the same way, although no record shows that.
//!
//! | a build that has led | so a new build may not |
//! |---|---|
//! | has a format that renames, changes or drops some fields | do that to a further field in this format, because the two would misread each other |
//! | has dropped a field | read that field from an older record |
//! | has filled a field with a default | fill it with another value |

use std::collections::{BTreeMap, BTreeSet, HashSet};

use proposer::Version;

use crate::object::fit::bytes::{hash_bytes, split_mark};
use crate::object::fit::path;
use crate::object::fit::reading::{Filled, Misfit, Reading};
use crate::object::nesting::with_stack_for;
use crate::schema::builds::{Precedents, Treatment};
use crate::schema::codec::Record;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::KindDef;
use crate::schema::program::Age;
use crate::schema::refusal::{Objection, Refusal};
use crate::schema::residue::Residue;
use crate::schema::tables::Tables;

/// A format with more changed fields than this stays open. The name of a flattened entry is data.
const CHANGES_MAX: usize = 500;
/// The list has at most this many defaults.
const DEFAULTS_MAX: usize = 4_000;
/// A field with more defaults than this gets its value from other fields, and is not recorded.
const VALUES_MAX: usize = 16;

impl Precedents {
    /// Adds how this build reads a table. A canary may be taken back, so its defaults do not count.
    pub(super) fn record(&mut self, tables: &Tables, kind: &KindDef, is_canary: bool) {
        let (mut changes, mut defaults) = (BTreeSet::new(), BTreeMap::<_, BTreeSet<_>>::new());
        let mut seen = HashSet::<*const Reading>::new();
        tables.visit_residues(kind.ordinal, &mut |_, residue| {
            let reading = residue.reading();
            if !seen.insert(reading) {
                return;
            }
            changes.extend(reading.declared.iter().map(Treatment::of));
            for filled in reading.defaults.iter().filter(|_| !is_canary) {
                for key in keys_of(kind, filled) {
                    defaults.entry(key).or_default().insert(filled.value);
                }
            }
        });
        for (key, values) in defaults {
            let has_room =
                self.defaults.remove(&key).is_some() || self.defaults.len() < DEFAULTS_MAX;
            if has_room && values.len() <= VALUES_MAX {
                self.defaults.insert(key, values);
            }
        }
        // One variant of an enum may drop a field that another variant still has.
        let mut also_read = BTreeSet::new();
        for dropped in changes.iter().filter(|it| !it.is_read) {
            tables.visit_residues(kind.ordinal, &mut |object, residue| {
                if residue.format() < kind.format && reads(object, residue, &dropped.path) {
                    also_read.insert(dropped.as_read());
                }
            });
        }
        changes.append(&mut also_read);
        // An empty table does not show which changes the format has.
        if kind.format > 1 && tables.any(kind.ordinal).len() > 0 {
            let format = (kind.table().to_owned(), kind.format);
            changes.extend(self.closed.remove(&format).into_iter().flatten());
            if changes.len() <= CHANGES_MAX {
                self.closed.insert(format, changes);
            }
        }
    }

    /// Adds the differences between these precedents and this build's reading of a table.
    pub(super) fn judge(
        &self,
        tables: &Tables,
        kind: &KindDef,
        age_of: &dyn Fn(Version) -> Age,
        refusal: &mut Refusal<'_>,
    ) {
        let closed = self.closed.get(&(kind.table().to_owned(), kind.format));
        let dropped = self.dropped(tables, kind);
        tables.visit_residues(kind.ordinal, &mut |object, residue| {
            let (reading, age) = (residue.reading(), age_of(object.meta().version));
            // Also in a record that this build has accepted: as a canary, it has recorded no default, so a later build may have another.
            for filled in &reading.defaults {
                let mut recorded = keys_of(kind, filled)
                    .into_iter()
                    .filter_map(|key| self.defaults.get(&key));
                if recorded.any(|values| !values.contains(&filled.value)) {
                    refusal.add(object, residue, Objection::OtherDefault, &filled.path);
                }
            }
            // A later record may show changes of this build that no record showed when it was listed.
            if age != Age::Earlier {
                return;
            }
            for change in &reading.declared {
                if closed.is_some_and(|closed| !closed.contains(&Treatment::of(change))) {
                    refusal.add(object, residue, Objection::ClosedFormat, &change.path);
                }
            }
            for (format, path) in &dropped {
                if residue.format() < *format && reads(object, residue, path) {
                    refusal.add(object, residue, Objection::Revived, path);
                }
            }
        });
    }

    /// Returns the fields that this build must not read, each with the format that has dropped it.
    fn dropped(&self, tables: &Tables, kind: &KindDef) -> BTreeSet<(u32, &str)> {
        // A declaration that drops nothing names a field which this build reads again, or which no record has.
        let mut dropped =
            BTreeSet::from_iter(kind.dropped_fields.iter().map(|it| (kind.format, *it)));
        if !dropped.is_empty() {
            tables.visit_residues(kind.ordinal, &mut |_, residue| {
                for ignored in residue
                    .reading()
                    .declared
                    .iter()
                    .filter(|it| !it.fault.is_read())
                {
                    dropped.retain(|(_, declared)| !path::matches(declared, &ignored.path));
                }
            });
        }
        for ((table, format), changes) in &self.closed {
            for change in changes
                .iter()
                .filter(|it| table == kind.table() && *format <= kind.format && !it.is_read)
            {
                if changes.contains(&change.as_read()) {
                    dropped.retain(|(_, declared)| !path::matches(declared, &change.path));
                } else {
                    dropped.insert((*format, &change.path));
                }
            }
        }
        dropped
    }
}

impl Treatment {
    pub(super) fn of(misfit: &Misfit) -> Self {
        Self {
            path: misfit.path.clone(),
            is_read: misfit.fault.is_read(),
        }
    }

    fn as_read(&self) -> Self {
        Self {
            path: self.path.clone(),
            is_read: true,
        }
    }
}

/// Returns the two keys of a default. One survives a new name of its struct, and the other one another place of that struct.
fn keys_of(kind: &KindDef, filled: &Filled) -> [u64; 2] {
    [hash_bytes(0, filled.path.as_bytes()), filled.field]
        .map(|it| hash_bytes(it, kind.table().as_bytes()))
}

/// Whether a record has a value at a path, which its object gets without a conversion.
fn reads(object: &DynObject, residue: &Residue, path: &str) -> bool {
    let reading = residue.reading();
    let mut ignored = reading
        .declared
        .iter()
        .chain(&reading.misfits)
        .filter(|it| !it.fault.is_read());
    let is_around = |it: &Misfit| {
        path.strip_prefix(&it.path)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let has_value = |Record { body, .. }: Record<'_>| {
        with_stack_for(body, || path::has_value(split_mark(body).1, path))
    };
    !object.kind().converted_formats.contains(&residue.format())
        && !ignored.any(is_around)
        && Record::stored(object, Some(residue), has_value).is_ok_and(|it| it)
}
