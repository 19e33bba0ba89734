//! An open transaction of any schema: its private tables, its changes, and their records.
//!
//! Each write takes the same steps: it stages the record of its object, checks the rules and the references, changes the table, and
//! records the change. Only the last two change the draft, and the table refuses before it changes anything.

use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::SystemTime;

use proposer::{Epoch, Version};

use crate::commit::options::Limits;
use crate::commit::quota::Usage;
use crate::commit::retired::SmallList;
use crate::object::error::{CreateError, RuleError, UpdateError};
use crate::object::meta::Meta;
use crate::object::reference::ReferenceError;
use crate::schema::builds::Builds;
use crate::schema::changes::Changes;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::schema::kind::Checked;
use crate::schema::links::Links;
use crate::schema::logged::Logged;
use crate::schema::read_back;
use crate::schema::records::{Body, Mark, Records};
use crate::schema::row::Row;
use crate::schema::tables::Tables;

/// What a transaction begins with, besides its tables.
#[derive(Clone, Copy)]
pub(crate) struct Setting {
    pub(crate) version: Version,
    /// The epoch of the state that it reads.
    pub(crate) epoch: Epoch,
    pub(crate) now: SystemTime,
    pub(crate) limits: Limits,
    /// `None` if the store has no quota.
    pub(crate) usage: Option<Usage>,
    /// `None` if the store has no references.
    pub(crate) links: Option<&'static Links>,
}

pub(crate) struct Draft {
    pub(crate) tables: Tables,
    pub(crate) setting: Setting,
    pub(crate) changes: SmallList<Event>,
    pub(super) records: Records,
    /// The size of the changes in the log.
    pub(crate) bytes: usize,
    /// The size of their new objects.
    added: Growth,
    /// The size of their old objects, if it was measured before the transaction.
    pub(super) removed: Option<Growth>,
    /// Cache of the last slot read; updates usually follow a read of the same object.
    pub(super) last_read: AtomicU32,
    /// The objects before which a portion of deletions has ended.
    pub(super) portion_ends: Vec<Row>,
    /// The most changes and the most bytes that one cascade has added.
    pub(super) largest_cascade: Size,
    /// Whether a deletion has failed because it fits into no transaction. A step does not undo this.
    pub(crate) has_met_too_large: bool,
}

/// The number of changes of a transaction, and their size in the log.
#[derive(Clone, Copy, Default)]
pub(super) struct Size {
    pub(super) changes: usize,
    pub(super) bytes: usize,
}

/// A state of a draft to which a failed step goes back.
struct Savepoint {
    tables: Tables,
    records: Mark,
    bytes: usize,
    added: Growth,
    portion_ends: usize,
    largest_cascade: Size,
}

impl Draft {
    pub(crate) fn new(tables: Tables, setting: Setting, records: Records) -> Self {
        Self {
            tables,
            setting,
            changes: SmallList::new(),
            records,
            bytes: 0,
            added: Growth::default(),
            removed: None,
            last_read: AtomicU32::new(0),
            portion_ends: Vec::new(),
            largest_cascade: Size::default(),
            has_met_too_large: false,
        }
    }

    /// Returns the version and the times of an object that this transaction writes.
    #[inline]
    pub(super) const fn meta(&self, created: Option<SystemTime>) -> Meta {
        Meta {
            version: self.setting.version,
            created,
            updated: Some(self.setting.now),
        }
    }

    /// Adds an object, and returns it as stored.
    pub(super) fn create(&mut self, mut new: DynObject) -> Result<&DynObject, CreateError> {
        let body = read_back::written(&mut new, &mut self.records)?;
        self.check(&Checked::Create(&new))?;
        self.check_targets(&new, None)?;
        self.tables.any_mut(new.ordinal()).insert(&new)?;
        if self.tables.has_residues(new.ordinal()) {
            let slot = self.tables.any(new.ordinal()).slot_of(&new);
            self.tables.track(
                slot.expect("the table has the object"),
                None,
                Some((&new, None)),
            );
        }
        Ok(self.record_write(Event::Created(new), body))
    }

    /// Replaces the object in a slot, and returns the new one as stored. `given` is the version that the old one must have.
    ///
    /// `None` means that there is no object with this primary key. The table reports that, because a conflict comes first.
    pub(super) fn update(
        &mut self,
        slot: Option<u32>,
        mut new: DynObject,
        given: Version,
    ) -> Result<&DynObject, UpdateError> {
        let body = read_back::written(&mut new, &mut self.records)?;
        self.update_staged(slot, new, body, given)
    }

    /// Like [`Draft::update`], for an object whose record is staged.
    #[inline]
    pub(super) fn update_staged(
        &mut self,
        slot: Option<u32>,
        new: DynObject,
        body: Body,
        given: Version,
    ) -> Result<&DynObject, UpdateError> {
        self.check(&Checked::Update(&new))?;
        let ordinal = new.ordinal();
        if let (Some(slot), Some(_)) = (slot, self.setting.links) {
            let old = self.tables.object(Row { ordinal, slot });
            self.check_targets(&new, Some(&old))?;
        }
        self.replace(slot, new, body, Some(given))
    }

    /// Like [`Draft::update_staged`], but checks neither rules nor references.
    pub(super) fn replace(
        &mut self,
        slot: Option<u32>,
        new: DynObject,
        body: Body,
        given: Option<Version>,
    ) -> Result<&DynObject, UpdateError> {
        let ordinal = new.ordinal();
        if let Some(slot) = slot.filter(|_| self.tables.has_residues(ordinal)) {
            return self.replace_record(slot, new, body, given);
        }
        let old = Some(self.tables.any_mut(ordinal).replace_in(slot, &new, given)?);
        Ok(self.record_write(Event::Updated { old, new }, body))
    }

    /// Runs a step atomically: if it fails or panics, its changes are undone.
    pub(crate) fn step<T, E>(
        &mut self,
        step: impl FnOnce(&mut Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let savepoint = self.savepoint();
        let result = catch_unwind(AssertUnwindSafe(|| step(self)));
        if !matches!(result, Ok(Ok(_))) {
            self.go_back_to(savepoint);
        }
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    fn savepoint(&self) -> Savepoint {
        Savepoint {
            tables: self.tables.clone(),
            records: self.records.mark(),
            bytes: self.bytes,
            added: self.added,
            portion_ends: self.portion_ends.len(),
            largest_cascade: self.largest_cascade,
        }
    }

    fn go_back_to(&mut self, savepoint: Savepoint) {
        self.tables = savepoint.tables;
        self.changes.truncate(savepoint.records.changes);
        self.records.go_back_to(savepoint.records);
        self.bytes = savepoint.bytes;
        self.added = savepoint.added;
        self.portion_ends.truncate(savepoint.portion_ends);
        self.largest_cascade = savepoint.largest_cascade;
    }

    /// Replaces the state with a backup, including the versions and timestamps of its objects. Checks no rules.
    ///
    /// # Errors
    /// If an index that was added to the store at run time cannot be added to the restored state, or a record cannot be reproduced.
    pub(crate) fn replace_all(&mut self, saved: &Tables) -> Result<(), String> {
        let mut saved = saved.clone();
        saved.adopt_indexes(&self.tables)?;
        let difference = self.tables.difference_in_records(&saved);
        let replaced = mem::replace(&mut self.tables, saved);
        // The objects are only counted, because their bytes would be another copy of the state.
        let uncopied = &mut Records::default();
        for change in difference {
            let owner = change.added().map_or(&replaced, |_| &self.tables);
            let object = change.object();
            let body = read_back::stored(object, owner.residue_of(object), uncopied);
            let body = body.map_err(|error| error.to_string())?;
            self.record(change, body);
        }
        Ok(())
    }

    pub(super) fn size(&self) -> Size {
        Size {
            changes: self.changes.len(),
            bytes: self.bytes,
        }
    }

    /// Returns the new state, and the payload that leads to it from `base`.
    pub(super) fn into_parts(self, base: &Tables) -> (Tables, Logged) {
        let changes = match self.changes.into_inner() {
            Ok(one) => Changes::new(one, self.bytes),
            Err(many) => Changes::new(many.into_vec(), self.bytes),
        };
        let is_new = |list: &&Arc<Builds>| {
            !base
                .builds
                .as_ref()
                .is_some_and(|old| Arc::ptr_eq(old, list))
        };
        let builds = self.tables.builds.as_ref().filter(is_new).cloned();
        let payload = Logged::written(changes, self.added, self.records, builds);
        (self.tables, payload)
    }

    pub(super) fn check(&self, change: &Checked<'_, DynObject>) -> Result<(), RuleError> {
        let (Checked::Create(object) | Checked::Update(object) | Checked::Delete(object)) = change;
        (object.kind().check_rules)(change, &self.tables)
    }

    fn check_targets(&self, new: &DynObject, old: Option<&DynObject>) -> Result<(), RuleError> {
        let Some(links) = self.setting.links else {
            return Ok(());
        };
        let checked = links.check_targets(&self.tables, new, old);
        checked.map_err(RuleError::new)
    }

    /// Records a creation or an update, and returns its object.
    pub(super) fn record_write(&mut self, change: Event, body: Body) -> &DynObject {
        if !self.tables.plans.is_empty() {
            self.revise_plans(&change);
        }
        self.record(change, body);
        self.changes[self.changes.len() - 1].object()
    }

    /// Records a change that the tables have.
    pub(super) fn record(&mut self, change: Event, body: Body) {
        let kind = change.object().kind();
        self.bytes += body.change_len(kind);
        if let Some(new) = change.added() {
            // The size of the state counts each object with its own encoding.
            let own_len = body.residue.as_ref().map_or(body.len(), |_| new.body_len());
            self.added = self.added + Growth::of_body(kind, own_len);
        }
        self.records.push(body);
        self.changes.push(change);
        debug_assert!(
            self.records.mark().changes == self.changes.len(),
            "each change has its record"
        );
    }
}

/// Returns the refusal to update an object that is being deleted in portions.
#[cold]
pub(super) fn expiring(table: &'static str, key: String) -> UpdateError {
    RuleError::new(ReferenceError::Expiring { table, key }).into()
}
