//! The running build, and the rule by which it may use stored records: it must read them completely, unless a later build has written them.
//!
//! | to this build, a record is | if | and it may have |
//! |---|---|---|
//! | accepted | this build has led since it was written | any misfit |
//! | later | it was written after this build was listed, or while this process runs | any misfit that gives no wrong value |
//! | earlier | otherwise | the fields that the operator keeps |
//!
//! Any record may have [leftovers](super::legacy). A start also compares this build with the [precedents](super::precedents).
//!
//! Past records may have any misfit. So a start judges the state that it has caught up with, and then each entry of the log. No watch
//! resumes before an entry that this build misreads.

use std::collections::{BTreeSet, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{LazyLock, OnceLock};

use proposer::Version;

use crate::engine::Share;
use crate::object::fit::path;
use crate::object::fit::reading::{Fault, Misfit, Reading};
use crate::schema::builds::{Build, Builds, Legacy};
use crate::schema::def::SchemaDef;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::KindDef;
use crate::schema::logged::Content;
use crate::schema::moved_key;
use crate::schema::refusal::{KEEP_VARIABLE, Refusal};
use crate::schema::residue::Residue;
use crate::schema::tables::Tables;

/// The default of [`StoreOptions::kept_fields`](crate::StoreOptions::kept_fields).
pub(crate) static KEPT_BY_VARIABLE: LazyLock<Vec<String>> = LazyLock::new(|| {
    let list = std::env::var(KEEP_VARIABLE).unwrap_or_default();
    let paths = list.split(',').map(str::trim).filter(|it| !it.is_empty());
    paths.map(str::to_owned).collect()
});

pub(crate) struct Program {
    schema: &'static SchemaDef,
    /// Hashing the executable waits until a list is read or written.
    build: OnceLock<Build>,
    kept_fields: Vec<String>,
    pub(crate) is_canary: bool,
    /// A read replica never leads, so no list has its build. It writes nothing, so it loses nothing either.
    pub(crate) is_read_replica: AtomicBool,
    /// The last version that the recovery has applied although this build misreads it.
    last_misread: AtomicU64,
}

/// When a record is judged.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// A start, a restore or a check.
    Start,
    /// The log delivers it to a member that serves already.
    Running,
    /// A watch resumes before it.
    Past,
}

/// See the table above.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Age {
    Accepted,
    Later,
    Earlier,
}

impl Program {
    pub(crate) fn new(
        schema: &'static SchemaDef,
        kept_fields: Vec<String>,
        is_canary: bool,
    ) -> Self {
        Self {
            schema,
            build: OnceLock::new(),
            kept_fields,
            is_canary,
            is_read_replica: AtomicBool::new(false),
            last_misread: AtomicU64::new(0),
        }
    }

    pub(crate) fn build(&self) -> Build {
        *self
            .build
            .get_or_init(|| Build::running(self.schema.type_id))
    }

    /// Whether stowed values may have misfits that this build has not seen, or defaults that it has not recorded.
    fn opens_stowed(&self, builds: Option<&Builds>) -> bool {
        let has_read = builds.is_some_and(|it| it.has_read_stowed && self.is_writer_of(it));
        !has_read && !self.is_read_replica.load(Ordering::Relaxed)
    }

    /// Checks that this build may use a state, and adds the readings of its stowed values to its residues.
    pub(crate) fn admit(&self, tables: &mut Tables, occasion: Occasion) -> Result<(), String> {
        let builds = tables.builds.clone();
        let builds = builds.as_deref();
        for kind in tables.kinds().iter().filter(|kind| kind.may_have_stowed()) {
            if self.opens_stowed(builds) {
                open_stowed(tables, kind);
            }
        }
        if builds.is_some_and(|it| it.writer == self.build()) {
            return Ok(());
        }
        let mut refusal = Refusal::new(builds, &self.kept_fields);
        tables.visit_misfits(&mut |kind, slot, residue| {
            let object = tables.any(kind.ordinal).object(slot);
            self.judge(builds, &object, residue, occasion, &mut refusal);
        });
        if let Some(builds) = builds {
            moved_key::find(tables, builds, &mut refusal);
            let age_of = |version| self.age(builds, version, occasion);
            for kind in tables
                .kinds()
                .iter()
                .filter(|_| occasion == Occasion::Start)
            {
                builds.precedents.judge(tables, kind, &age_of, &mut refusal);
            }
        }
        refusal.into_result()
    }

    /// Like [`Program::admit`], for a transaction of another replica that continues a state with the list `current`.
    pub(crate) fn admit_entry(
        &self,
        current: Option<&Builds>,
        entry: &mut Content,
    ) -> Result<(), String> {
        let builds = entry.builds.as_deref().or(current);
        let mut refusal = Refusal::new(builds, &self.kept_fields);
        for (at, change) in entry.changes.iter().enumerate() {
            let Some(object) = change.added() else {
                continue;
            };
            if object.kind().may_have_stowed()
                && self.opens_stowed(builds)
                && let Some(opened) = Residue::with_stowed(object, entry.residues.get(&at))
            {
                entry.residues.insert(at, opened);
            }
            if let Some(residue) = entry.residues.get(&at) {
                self.judge(builds, object, residue, Occasion::Running, &mut refusal);
            }
        }
        refusal.into_result()
    }

    /// Whether a past transaction has a misfit that this build may not use. Its stowed values stay closed.
    pub(crate) fn misreads(&self, builds: Option<&Builds>, entry: &Content) -> bool {
        entry.residues.iter().any(|(at, residue)| {
            let (object, mut misfits) = (entry.changes[*at].object(), residue.misfits().iter());
            misfits.any(|misfit| !self.tolerates(builds, object, misfit, Occasion::Past))
        })
    }

    pub(crate) fn note_misread(&self, version: Version) {
        self.last_misread
            .fetch_max(version.get(), Ordering::Relaxed);
    }

    pub(crate) fn last_misread(&self) -> Version {
        Version::new(self.last_misread.load(Ordering::Relaxed))
    }

    /// Returns the stored fields that this build does not know, as `table.path`, except for leftovers and those that the operator keeps.
    pub(crate) fn unexpected_fields(&self, tables: &Tables) -> BTreeSet<String> {
        let (mut paths, mut seen) = (BTreeSet::new(), HashSet::<*const Reading>::new());
        let Some(builds) = &tables.builds else {
            return paths;
        };
        tables.visit_misfits(&mut |kind, slot, residue| {
            if !seen.insert(residue.reading()) {
                return;
            }
            let object = tables.any(kind.ordinal).object(slot);
            for misfit in residue
                .misfits()
                .iter()
                .filter(|it| !it.fault.gives_wrong_value())
            {
                if !self.keeps(kind, misfit) && !builds.legacy.excuses(&object, misfit) {
                    paths.insert(kind.path_of(misfit));
                }
            }
        });
        paths
    }

    fn judge(
        &self,
        builds: Option<&Builds>,
        object: &DynObject,
        residue: &Residue,
        occasion: Occasion,
        refusal: &mut Refusal<'_>,
    ) {
        for misfit in residue.misfits() {
            if !self.tolerates(builds, object, misfit, occasion) {
                refusal.add(object, residue, misfit.fault.into(), &misfit.path);
            }
        }
    }

    fn tolerates(
        &self,
        builds: Option<&Builds>,
        object: &DynObject,
        misfit: &Misfit,
        occasion: Occasion,
    ) -> bool {
        let Some(builds) = builds else {
            return misfit.fault != Fault::Unsteady;
        };
        let is_allowed = match self.age(builds, object.meta().version, occasion) {
            Age::Accepted => true,
            Age::Later => !misfit.fault.gives_wrong_value(),
            Age::Earlier => self.keeps(object.kind(), misfit),
        };
        is_allowed || builds.legacy.excuses(object, misfit)
    }

    fn age(&self, builds: &Builds, version: Version, occasion: Occasion) -> Age {
        let own = builds.find(self.build());
        let is_since_listed = own.is_some_and(|it| it.since <= version);
        let has_led_since =
            builds.writer == self.build() || own.is_some_and(|it| version < it.until);
        // A build has accepted only the state that it was listed with, and not the values that led to it.
        if has_led_since && (is_since_listed || occasion != Occasion::Past) {
            Age::Accepted
        } else if is_since_listed
            || occasion == Occasion::Running
            || self.is_read_replica.load(Ordering::Relaxed)
        {
            Age::Later
        } else {
            Age::Earlier
        }
    }

    /// Whether the operator keeps a field that this build does not read.
    fn keeps(&self, kind: &KindDef, misfit: &Misfit) -> bool {
        let mut kept = self.kept_fields.iter();
        !misfit.fault.is_read() && kept.any(|kept| path::matches(kept, &kind.path_of(misfit)))
    }

    /// Whether this build may go on writing under a list.
    #[inline]
    pub(crate) fn is_writer_of(&self, builds: &Builds) -> bool {
        builds.writer == self.build() && (builds.is_complete || self.is_canary)
    }

    /// Returns the list with which this build begins to write a state at this version. A state without a list gets its first one.
    ///
    /// After a restore, `replaced` is the list of the former state.
    pub(crate) fn next_list(
        &self,
        tables: &Tables,
        version: Version,
        is_cluster: bool,
        replaced: Option<&Builds>,
    ) -> Builds {
        let mut next = tables.builds.as_deref().cloned().unwrap_or_else(|| Builds {
            legacy: Legacy::of(tables, version, is_cluster),
            ..Builds::default()
        });
        if let Some(replaced) = replaced {
            next.inherit(replaced, version);
        }
        next.begin_writing(self.build(), version);
        next.is_complete = !self.is_canary;
        next.has_read_stowed = true;
        tables.visit_misfits(&mut |_, _, residue| {
            next.has_read_stowed &= !residue.misfits().iter().any(|it| it.is_stowed);
        });
        next.legacy.record_treatments(tables);
        for kind in tables.kinds() {
            next.precedents.record(tables, kind, self.is_canary);
            if !self.is_canary {
                let format = (kind.table().to_owned(), kind.format);
                next.keys.insert(format, kind.key_field.to_owned());
            }
        }
        next
    }
}

impl Tables {
    /// Whether the state has an object for which a list of builds matters.
    pub(crate) fn needs_list(&self) -> bool {
        // Another system must be able to read all frames of a schema that has only its framing.
        let mut kinds = self.kinds().iter();
        kinds.any(|kind| {
            kind.is_derived && kind.framing.is_none() && self.any(kind.ordinal).len() > 0
        })
    }
}

/// Adds the readings of a table's stowed values to its residues.
fn open_stowed(tables: &mut Tables, kind: &KindDef) {
    let mut found = Vec::new();
    tables
        .any(kind.ordinal)
        .scan(Share::ALL, &mut |slot, object| {
            let opened = Residue::with_stowed(&object, tables.residue(slot, &object));
            found.extend(opened.map(|residue| (slot, object, residue)));
        });
    for (slot, object, residue) in found {
        tables.track(slot, Some(&object), Some((&object, Some(residue))));
    }
}
