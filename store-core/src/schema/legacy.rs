//! What the first listed build has found in records from before the list, such as those of release 0.2.
//!
//! Those releases ignored fields without a declaration, so their records may have any. Later builds need no declaration for these
//! *leftovers* either, but must read all other fields. A leftover excuses only the fault that it had, so no build can delete an alias
//! that a leftover needs.

use std::collections::{BTreeSet, HashSet};

use proposer::Version;

use crate::engine::Share;
use crate::object::fit::bytes::{hash_bytes, split_mark};
use crate::object::fit::path;
use crate::object::fit::reading::{Fault, Misfit, Reading};
use crate::object::nesting::with_stack_for;
use crate::schema::builds::{Legacy, Treatment};
use crate::schema::codec::Record;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::KindDef;
use crate::schema::tables::Tables;

/// Beyond this number of leftovers, their last steps are taken for the keys of a map.
const LEFTOVERS_MAX: usize = 500;
/// The names in use come from about this many records of each table, because writers wait meanwhile.
const SAMPLE_RECORDS: usize = 2_000;
/// A table has at most this many names in use, the outer ones first. The keys of maps count, too.
const NAMES_MAX: usize = 1_000;

impl Legacy {
    /// Describes the records of a state that has no list. `before` is the version that will have one.
    pub(crate) fn of(tables: &Tables, before: Version, is_cluster: bool) -> Self {
        let mut legacy = Self {
            before,
            leftovers: BTreeSet::new(),
            treatments: BTreeSet::new(),
            in_use: is_cluster.then(|| names_in_use(tables)),
        };
        tables.visit_misfits(&mut |kind, _, residue| {
            for misfit in residue.misfits() {
                legacy.add(kind, misfit);
            }
        });
        legacy
    }

    pub(crate) fn add(&mut self, kind: &KindDef, misfit: &Misfit) {
        let mut path = kind.path_of(misfit);
        if self.leftovers.len() >= LEFTOVERS_MAX && !self.leftovers.contains(&path) {
            path.replace_range(path.len() - path::name(&path).len().., "*");
        }
        self.leftovers.insert(path);
    }

    /// Records what this build does with the leftovers, unless an earlier build has.
    pub(super) fn record_treatments(&mut self, tables: &Tables) {
        let (mut found, mut seen) = (BTreeSet::new(), HashSet::<*const Reading>::new());
        tables.visit_misfits(&mut |kind, _, residue| {
            if seen.insert(residue.reading()) {
                found.extend(residue.misfits().iter().map(|it| treatment(kind, it)));
            }
        });
        found.retain(|it| self.leftovers.contains(&it.path) && !self.is_treated_otherwise(it));
        self.treatments.append(&mut found);
    }

    fn is_treated_otherwise(&self, own: &Treatment) -> bool {
        let other = Treatment {
            is_read: !own.is_read,
            ..own.clone()
        };
        self.treatments.contains(&other) && !self.treatments.contains(own)
    }

    /// Whether a misfit of a stored object is from before the list.
    pub(crate) fn excuses(&self, object: &DynObject, misfit: &Misfit) -> bool {
        let (kind, version) = (object.kind(), object.meta().version);
        // An update carries an unknown field along, and keeps a stowed value. It renews all other fields.
        let is_renewed = self.before <= version && misfit.fault.is_read() && !misfit.is_stowed;
        misfit.fault != Fault::Unsteady
            && !is_renewed
            && (self.lists(kind, misfit) || self.may_have_missed(kind, misfit, version))
            && !self.is_treated_otherwise(&treatment(kind, misfit))
    }

    pub(crate) fn lists(&self, kind: &KindDef, misfit: &Misfit) -> bool {
        let path = kind.path_of(misfit);
        self.leftovers.contains(&path) || self.leftovers.iter().any(|it| path::matches(it, &path))
    }

    /// Whether a misfit of an object with this version may be a leftover that only this member has.
    fn may_have_missed(&self, kind: &KindDef, misfit: &Misfit, version: Version) -> bool {
        let Some(in_use) = self.in_use.as_ref().filter(|_| version < self.before) else {
            return false;
        };
        let steps = misfit.path.split('.').count();
        let is_in_use = in_use.contains(&hash_name(kind.table(), steps, path::name(&misfit.path)));
        // No compaction has changed a stowed value.
        !misfit.is_stowed && (misfit.fault == Fault::Changed || !is_in_use)
    }
}

fn treatment(kind: &KindDef, misfit: &Misfit) -> Treatment {
    Treatment {
        path: kind.path_of(misfit),
        is_read: misfit.fault.is_read(),
    }
}

/// Returns the hash of a name that has a path with this many steps.
pub(super) fn hash_name(table: &str, steps: usize, name: &str) -> u32 {
    let hash = hash_bytes(hash_bytes(steps as u64, table.as_bytes()), name.as_bytes());
    u32::try_from(hash >> 32).expect("half of the bits are left")
}

fn names_in_use(tables: &Tables) -> BTreeSet<u32> {
    let mut all = BTreeSet::new();
    for kind in tables.kinds().iter().filter(|kind| kind.is_derived) {
        let (table, mut names) = (tables.any(kind.ordinal), BTreeSet::new());
        let share = Share {
            number: 0,
            of: table.len() / SAMPLE_RECORDS + 1,
        };
        let mut collect = |Record { body, .. }: Record<'_>| {
            let mut add =
                |steps, name: &str| _ = names.insert((steps, hash_name(kind.table(), steps, name)));
            with_stack_for(body, || path::visit_names(split_mark(body).1, 0, &mut add));
        };
        table.scan(share, &mut |slot, object| {
            // A record that cannot be reproduced has no names to add.
            _ = Record::stored(&object, tables.residue(slot, &object), &mut collect);
        });
        all.extend(names.into_iter().take(NAMES_MAX).map(|(_, hash)| hash));
    }
    all
}
