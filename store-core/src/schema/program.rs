//! The running build, and the rule by which it may use stored records: it must read them completely, unless a later build has written them.
//!
//! | a misfit is tolerated | if |
//! |---|---|
//! | any but a default that is not constant | the state has no [list of builds](Builds), or the misfit is a leftover from before that list |
//! | an unknown field, an alias, an unreadable stowed value | this build is superseded |
//! | an unknown field, an unreadable stowed value | the operator keeps that field |
//!
//! Past records may have any misfit. So a start judges the state that it has caught up with, and then each entry of the log. No watch
//! resumes before an entry that this build misreads.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};

use proposer::Version;

use crate::engine::Share;
use crate::object::fit::misfit::{Fault, Misfit};
use crate::object::fit::path;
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
    /// The newest build of the first list that this process has passed. It has started before any build that follows.
    started_after: OnceLock<Option<Build>>,
    /// The last version that the recovery has applied although this build misreads it.
    last_misread: AtomicU64,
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
            started_after: OnceLock::new(),
            last_misread: AtomicU64::new(0),
        }
    }

    pub(crate) fn build(&self) -> Build {
        *self
            .build
            .get_or_init(|| Build::running(self.schema.type_id))
    }

    fn is_superseded(&self, builds: &Builds) -> bool {
        if self.is_read_replica.load(Ordering::Relaxed) {
            return true;
        }
        if builds.order.contains(&self.build()) {
            return builds.newest() != Some(self.build());
        }
        self.started_after
            .get()
            .is_some_and(|it| *it != builds.newest())
    }

    /// Whether stowed values may have misfits that this build has not seen.
    fn opens_stowed(&self, builds: Option<&Builds>) -> bool {
        let has_read = builds.is_some_and(|it| it.has_read_stowed && it.writer == self.build());
        !has_read && !self.is_read_replica.load(Ordering::Relaxed)
    }

    /// Checks that this build may use a state, and adds the misfits of its stowed values to its residues.
    pub(crate) fn admit(&self, tables: &mut Tables) -> Result<(), Refusal> {
        let builds = tables.builds.clone();
        let builds = builds.as_deref();
        for kind in tables.kinds().iter().filter(|kind| kind.may_have_stowed()) {
            if self.opens_stowed(builds) {
                open_stowed(tables, kind);
            }
        }
        let mut refusal = Refusal::default();
        tables.visit_misfits(&mut |kind, slot, residue| {
            let object = tables.any(kind.ordinal).object(slot);
            self.judge(builds, &object, residue, &mut refusal);
        });
        if let Some(builds) = builds {
            moved_key::find(tables, builds, &mut refusal);
        }
        self.conclude(builds, refusal)
    }

    /// Like [`Program::admit`], for a backup that is to replace a state with the list `current`. The backup gets the builds of both.
    pub(crate) fn admit_backup(
        &self,
        tables: &mut Tables,
        current: Option<&Builds>,
    ) -> Result<(), Refusal> {
        if let Some(saved) = &mut tables.builds {
            let saved = Arc::make_mut(saved);
            let order = current.map_or_else(|| vec![self.build()], |it| self.with_own(it).order);
            for build in order {
                saved.insert(build, saved.newest());
            }
        }
        // The backup does not say when this process has started.
        Self::new(self.schema, self.kept_fields.clone(), self.is_canary).admit(tables)
    }

    /// Like [`Program::admit`], for a transaction of another replica that continues a state with the list `current`.
    pub(crate) fn admit_entry(
        &self,
        current: Option<&Builds>,
        entry: &mut Content,
    ) -> Result<(), Refusal> {
        let builds = entry.builds.as_deref().or(current);
        let mut refusal = Refusal::default();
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
                self.judge(builds, object, residue, &mut refusal);
            }
        }
        self.conclude(builds, refusal)
    }

    /// Whether a past transaction has a misfit that this build may not use. Its stowed values stay closed.
    pub(crate) fn misreads(&self, builds: Option<&Builds>, entry: &Content) -> bool {
        entry.residues.iter().any(|(at, residue)| {
            let (object, mut misfits) = (entry.changes[*at].object(), residue.misfits().iter());
            misfits.any(|misfit| !self.tolerates(builds, object, misfit))
        })
    }

    pub(crate) fn note_misread(&self, version: Version) {
        self.last_misread
            .fetch_max(version.get(), Ordering::Relaxed);
    }

    pub(crate) fn last_misread(&self) -> Version {
        Version::new(self.last_misread.load(Ordering::Relaxed))
    }

    fn conclude(&self, builds: Option<&Builds>, refusal: Refusal) -> Result<(), Refusal> {
        if !refusal.is_empty() {
            return Err(refusal.beside(&self.kept_fields));
        }
        if let Some(builds) = builds {
            self.started_after.get_or_init(|| builds.newest());
        }
        Ok(())
    }

    fn judge(
        &self,
        builds: Option<&Builds>,
        object: &DynObject,
        residue: &Residue,
        refusal: &mut Refusal,
    ) {
        for misfit in residue.misfits() {
            if !self.tolerates(builds, object, misfit) {
                refusal.add(object, residue.format(), misfit);
            }
        }
    }

    fn tolerates(&self, builds: Option<&Builds>, object: &DynObject, misfit: &Misfit) -> bool {
        let is_kept = || {
            let path = object.kind().path_of(misfit);
            self.kept_fields
                .iter()
                .any(|kept| path::matches(kept, &path))
        };
        let Some(builds) = builds else {
            return misfit.fault != Fault::Unsteady;
        };
        let is_allowed = match misfit.fault {
            Fault::Unsteady => return false,
            Fault::Changed => false,
            Fault::Aliased => self.is_superseded(builds),
            Fault::Unknown | Fault::Homeless | Fault::Unreadable => {
                self.is_superseded(builds) || is_kept()
            }
        };
        is_allowed || Self::is_leftover(builds, object, misfit)
    }

    /// Whether a misfit of a stored object is from before the list.
    pub(crate) fn is_leftover(builds: &Builds, object: &DynObject, misfit: &Misfit) -> bool {
        let (legacy, kind) = (&builds.legacy, object.kind());
        legacy.lists(kind, misfit) || legacy.may_have_missed(kind, misfit, object.meta().version)
    }

    /// Returns a list that has this build.
    fn with_own(&self, builds: &Builds) -> Builds {
        let mut builds = builds.clone();
        let started_after = self.started_after.get().copied();
        builds.insert(
            self.build(),
            started_after.unwrap_or_else(|| builds.newest()),
        );
        builds
    }

    /// Returns the first list of a state, for a transaction with this version. After a restore, `replaced` has the earlier builds.
    pub(crate) fn first_list(
        &self,
        tables: &Tables,
        version: Version,
        is_cluster: bool,
        replaced: Option<&Builds>,
    ) -> Builds {
        let first = Builds {
            order: replaced.map_or_default(|it| it.order.clone()),
            writer: self.build(),
            has_read_stowed: false,
            keys: replaced.map_or_default(|it| it.keys.clone()),
            legacy: Legacy::of(tables, version, is_cluster),
        };
        self.next_list(&first, tables)
    }

    /// Returns the list with which this build begins to write a state.
    pub(crate) fn next_list(&self, builds: &Builds, tables: &Tables) -> Builds {
        let mut next = self.with_own(builds);
        (next.writer, next.has_read_stowed) = (self.build(), true);
        tables.visit_misfits(&mut |_, _, residue| {
            next.has_read_stowed &= !residue.misfits().iter().any(|it| it.is_stowed);
        });
        for kind in tables.kinds().iter().filter(|_| !self.is_canary) {
            let table = (kind.table().to_owned(), kind.format);
            next.keys.insert(table, kind.key_field.to_owned());
        }
        next
    }
}

/// Adds the misfits of a table's stowed values to its residues.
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
