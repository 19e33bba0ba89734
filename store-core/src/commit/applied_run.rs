//! Proposals that another replica made, or this one before a restart: their changes have yet to be applied.
//!
//! Consecutive proposals are applied to one copy of the tables, so a page that they all change is copied only once. Readers never see the
//! states in between, but the history and the watchers get each transaction.

use std::mem;
use std::sync::Arc;

use proposer::{LogPosition, Proposal};

use crate::object::caught::indexing;
use crate::object::error::{DeleteError, WriteError};
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::logged::Content;
use crate::schema::tables::{AnyTable, Tables};
use crate::schema::unapplied::{check_deleted, unapplied};
use crate::view::snapshot::Root;
use crate::wait::panics::catch;

/// A run ends when it has this many changes, so that readers and watchers do not wait long for its first transaction.
pub(super) const CHANGES_MAX: usize = 256;

/// The result of applying consecutive proposals of one epoch to a committed state.
pub(crate) struct AppliedRun {
    pub(crate) base: Arc<Root>,
    pub(crate) position: LogPosition,
    pub(crate) tables: Tables,
    /// Their changes have the old objects.
    pub(crate) transactions: Vec<Proposal<Content>>,
    changes: usize,
}

impl AppliedRun {
    pub(crate) fn on(base: Arc<Root>) -> Self {
        Self {
            position: base.position,
            tables: base.tables.clone(),
            transactions: Vec::new(),
            changes: 0,
            base,
        }
    }

    pub(crate) const fn is_full(&self) -> bool {
        self.changes >= CHANGES_MAX
    }

    /// Whether a proposal may be added.
    pub(crate) fn is_continued_by<T>(&self, proposal: &Proposal<T>) -> bool {
        self.position.is_continued_by(proposal.id)
            && (self.transactions.is_empty() || self.position.epoch == proposal.epoch)
    }

    /// Applies the changes of a proposal. Changing a table may drop old objects, which runs user code. So call it without locks, unless
    /// the store is still opening: no user code can reach it then.
    ///
    /// # Errors
    /// If a table rejects a change, or its code panics. The tables then have the same objects as before. During a recovery, a conflict
    /// relaxes the table's unique indexes instead.
    pub(crate) fn add(
        &mut self,
        mut proposal: Proposal<Content>,
        recovering: bool,
    ) -> Result<(), String> {
        let tables = &mut self.tables;
        tables.plans.clear();
        let Content {
            changes,
            residues,
            builds,
            retired,
            ..
        } = &mut proposal.payload;
        let changes = changes.events_mut();
        // The residues follow once all changes are applied, so that a failure has only objects to take back.
        let mut slots = Vec::new();
        for at in 0..changes.len() {
            let (table, ordinal) = (changes[at].object().table(), changes[at].ordinal());
            let is_tracked = !residues.is_empty() || tables.has_residues(ordinal);
            let slot_of =
                |tables: &Tables, change: &Event| tables.any(ordinal).slot_of(change.object());
            let apply = &mut || {
                let is_deletion = matches!(changes[at], Event::Deleted(_));
                let before = (is_tracked && is_deletion).then(|| slot_of(tables, &changes[at]));
                apply(tables, &mut changes[at], recovering)?;
                let slot = before.or_else(|| is_tracked.then(|| slot_of(tables, &changes[at])));
                slots.extend(slot.flatten().map(|slot| (at, slot)));
                Ok(())
            };
            if let Err(what) = indexing(table, proposal.id.version, apply) {
                for change in changes[..at].iter().rev() {
                    undo(tables, change);
                }
                return Err(what);
            }
        }
        for (at, slot) in slots {
            let new = changes[at]
                .added()
                .map(|new| (new, residues.get(&at).cloned()));
            tables.track(slot, changes[at].removed(), new);
        }
        if builds.is_some() {
            tables.builds.clone_from(builds);
        }
        for (action, table) in retired {
            tables.count_retired(*action, table);
        }
        if proposal.is_restore_over(self.position.epoch) {
            // Otherwise the history would keep the whole replaced state.
            proposal.payload.changes.count_deleted();
        }
        self.position = LogPosition::of(&proposal);
        self.changes += proposal.payload.changes.len().max(1);
        self.transactions.push(proposal);
        Ok(())
    }
}

fn apply(tables: &mut Tables, change: &mut Event, recovering: bool) -> Result<(), String> {
    let table = tables.any_mut(change.ordinal());
    let result = apply_to(table, change);
    // A deletion cannot conflict.
    let may_conflict = recovering && !matches!(change, Event::Deleted(_));
    if result.is_err() && may_conflict && table.relax_unique() {
        return apply_to(table, change);
    }
    result
}

/// Applies a committed change, and gives it its old object.
fn apply_to(table: &mut dyn AnyTable, change: &mut Event) -> Result<(), String> {
    let refused =
        |error: WriteError, object: &DynObject| unapplied(&error, Some(object.erased().key_text()));
    let given = match change {
        Event::Created(new) => {
            let inserted = table.insert(new);
            return inserted.map_err(|error| refused(error.into(), new));
        }
        Event::Updated { old, new } => {
            let stored = table.replace_in(table.slot_of(new), new, None);
            old.replace(stored.map_err(|error| refused(error.into(), new))?)
        }
        Event::Deleted(logged) => {
            let Some(slot) = table.slot_of(logged) else {
                let (table, key) = (table.name(), logged.erased().key_text());
                return Err(unapplied(
                    &DeleteError::NotFound { table, key }.into(),
                    None,
                ));
            };
            if logged.kind().is_derived {
                check_deleted(table.name(), logged.erased(), table.object(slot).erased())?;
            }
            Some(mem::replace(logged, table.remove_from(slot)))
        }
    };
    // The change is applied, so a panic of the object's destructor must not fail it.
    catch(|| drop(given));
    Ok(())
}

/// Takes back the change that was applied last.
fn undo(tables: &mut Tables, change: &Event) {
    let mut inverse = match change.clone() {
        Event::Created(object) => Event::Deleted(object),
        Event::Deleted(object) => Event::Created(object),
        Event::Updated { old, .. } => Event::Updated {
            old: None,
            new: old.expect("an old object because the change was applied"),
        },
    };
    apply(tables, &mut inverse, false).expect("a table accepts what it has just had");
}
