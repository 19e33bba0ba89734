//! What a leader does about other builds before it proposes: it lists its own, and refuses a first write that would stop another one.
//!
//! A write is the first of its format if the table has no object in that format. No member of release 0.2 can read the list of builds,
//! so the first list waits for them, too.

use std::sync::Arc;

use proposer::{AbortReason, Cluster, MemberProgram};

use crate::commit::draft::Draft;
use crate::schema::kind_def::KindDef;
use crate::schema::program::Program;
use crate::schema::tables::Tables;

/// The leader of a transaction.
pub(super) struct Leader<'a> {
    pub(super) program: &'a Program,
    pub(super) cluster: Option<&'a dyn Cluster>,
    /// Whether its log stores bytes, which another build may read.
    pub(super) is_durable: bool,
}

impl Leader<'_> {
    fn others(&self) -> Vec<MemberProgram> {
        self.cluster.map_or_default(Cluster::other_programs)
    }

    /// Gives a transaction the next list of builds, unless this build has made the last transaction before it.
    pub(super) fn list_build(&self, draft: &mut Draft, base: &Tables) {
        let (tables, version) = (&draft.tables, draft.setting.version);
        let replaced = match (&tables.builds, &base.builds) {
            (Some(own), Some(old)) if Arc::ptr_eq(own, old) && self.program.is_writer_of(own) => {
                return;
            }
            (None, None) if !self.may_begin_list(tables) => return,
            // It differs from the list of the draft after a restore.
            (_, old) => old.as_deref(),
        };
        let list = self
            .program
            .next_list(tables, version, self.cluster.is_some(), replaced);
        draft.tables.builds = Some(Arc::new(list));
    }

    fn may_begin_list(&self, tables: &Tables) -> bool {
        self.is_durable
            && !self.program.is_canary
            && tables.needs_list()
            && self.others().iter().all(|other| other.build.is_some())
    }

    /// Checks that each member that runs can read a transaction.
    pub(super) fn check_formats(&self, draft: &Draft, base: &Tables) -> Result<(), AbortReason> {
        if self.cluster.is_none() && !self.program.is_canary {
            return Ok(());
        }
        let mut checked = None;
        for (at, change) in draft.changes.iter().enumerate() {
            let kind = change.object().kind();
            let is_current = draft.records.body(at).format() == kind.format;
            if is_current
                && checked.replace(kind.ordinal) != Some(kind.ordinal)
                && !base.has_current_format(kind)
            {
                self.check_first_write(kind, base)?;
            }
        }
        Ok(())
    }

    fn check_first_write(&self, kind: &KindDef, base: &Tables) -> Result<(), AbortReason> {
        let would_stop = |other: &MemberProgram| {
            other.is_running
                && base
                    .new_to(&other.formats)
                    .iter()
                    .any(|it| it.ordinal == kind.ordinal)
        };
        let member = self.others().into_iter().find(would_stop).map(|it| it.id);
        let (table, format) = (kind.table(), kind.format);
        if member.is_some() || (self.program.is_canary && base.is_unwritten(kind)) {
            return Err(AbortReason::FirstWrite {
                table,
                format,
                member,
            });
        }
        Ok(())
    }
}
