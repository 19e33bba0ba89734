//! The operations with which the closure of a transaction changes tables.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::SystemTime;

use proposer::{AbortReason, Epoch, Version};

use crate::commit::integrity::{AnyEvent, Integrity};
use crate::commit::options::Limits;
use crate::commit::quota::Usage;
use crate::commit::retired::SmallList;
use crate::object::error::{CreateError, DeleteError, RuleError, UpdateError, WriteError};
use crate::object::key_text;
use crate::object::meta::Meta;
use crate::object::reference::ReferenceError;
use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::schema::kind::{Checked, Kind};
use crate::schema::row::Row;
use crate::schema::tables::{StateView, Tables};
use crate::schema::{Schema, read_back};
use crate::view::read::{Read, sealed};

/// An open transaction: a private state on top of the newest one.
///
/// It reads its own writes. The result of [`Read::find`] cannot change while it is used, because the borrow checker
/// prevents writes. A failed operation changes nothing.
///
/// It stores each object as other replicas will decode it, and refuses objects that they could not decode: see [`Object`](crate::Object).
///
/// ```
/// # use store_core::{Meta, Object, Read, Store, WriteError, schema};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
/// # schema! { struct Tables { Job } }
/// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
/// store.update(|tx| {
///     tx.create(Job { id: 7, ..Job::default() })?;
///     tx.modify::<Job>(&7, |job| job.worker = "ant".into())?;
///     assert_eq!(tx.count(Job::BY_WORKER.eq("ant")), 1);
///     assert!(store.view().is_empty::<Job>()); // Readers see nothing before the commit.
///     Ok::<_, WriteError>(())
/// })?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
pub struct WriteTx<'a, S: Schema> {
    pub(super) tables: Tables<S>,
    version: Version,
    epoch: Epoch,
    now: SystemTime,
    pub(super) limits: Limits,
    /// `None` if the store has no quota.
    pub(super) usage: Option<Usage>,
    /// `None` if the store has no references.
    pub(super) integrity: Option<&'a Integrity>,
    pub(super) changes: SmallList<Event<S>>,
    /// If the transaction is lent: the deletions in tables of the extension, each with the number of `changes` before it.
    pub(super) cascaded: Vec<(usize, AnyEvent)>,
    pub(super) bytes: usize,
    /// Cache of the last slot read; updates usually follow a read of the same object.
    last_read: AtomicU32,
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

impl<'a, S: Schema> WriteTx<'a, S> {
    pub(crate) fn new(
        tables: Tables<S>,
        version: Version,
        epoch: Epoch,
        now: SystemTime,
        limits: Limits,
        integrity: Option<&'a Integrity>,
        usage: Option<Usage>,
    ) -> Self {
        Self {
            tables,
            version,
            epoch,
            now,
            limits,
            usage,
            integrity,
            changes: SmallList::new(),
            cascaded: Vec::new(),
            bytes: 0,
            last_read: AtomicU32::new(0),
            portion_ends: Vec::new(),
            largest_cascade: Size::default(),
            has_met_too_large: false,
        }
    }

    /// Returns the epoch of the state that this transaction reads. If a snapshot has another one, a restore lies in between.
    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns the version that this transaction will get.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.version
    }

    /// Returns the time at which this transaction began, by the store's [clock](crate::StoreOptions::clock).
    ///
    /// Every call returns the same time, and the objects that the transaction writes get it as `meta.updated`. A later transaction may
    /// have an earlier time, if the clock is set back or another member leads.
    #[must_use]
    pub const fn now(&self) -> SystemTime {
        self.now
    }

    /// Returns the changes made so far, in order.
    #[must_use]
    pub fn changes(&self) -> &[Event<S>] {
        &self.changes
    }

    /// Returns the size of the changes in the log, in bytes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the [size](Self::bytes) above which the log refuses this transaction. `None` if no limit is known.
    ///
    /// The store has the limit from [`Proposer::payload_bytes_max`](proposer::Proposer::payload_bytes_max), or else from the first
    /// transaction that the log has refused as too large.
    #[must_use]
    pub fn bytes_max(&self) -> Option<usize> {
        Some(self.limits.bytes).filter(|bytes| *bytes < usize::MAX)
    }

    /// For `controlapi`: checks that the quota had room for this many bytes when the transaction began.
    #[doc(hidden)]
    pub fn check_quota(&self, bytes: usize) -> Result<(), AbortReason> {
        self.usage
            .and_then(|usage| usage.excess(bytes as u64))
            .map_or(Ok(()), Err)
    }

    /// Adds an object. Returns it as stored, with its version and timestamps.
    ///
    /// # Errors
    /// The first that applies, in the order of [`CreateError`]'s variants.
    pub fn create<O: Kind<S>>(&mut self, object: O) -> Result<Arc<O>, CreateError> {
        self.create_at(object, self.now)
    }

    /// Like [`WriteTx::create`], but with this creation time, for example to move an object from another table.
    ///
    /// # Errors
    /// Those of [`WriteTx::create`].
    #[inline(never)]
    pub fn create_at<O: Kind<S>>(
        &mut self,
        mut object: O,
        created: SystemTime,
    ) -> Result<Arc<O>, CreateError> {
        object.set_meta(Meta {
            version: self.version,
            created: Some(created),
            updated: Some(self.now),
        });
        let mut change = Event::Created(O::wrap(Arc::new(object)));
        let (object, bytes) = read_back(&mut change)?;
        self.check::<O>(&Checked::Create(change.object()))?;
        self.check_targets(&*object, None)?;
        self.tables
            .get_mut::<O>()
            .insert(&object)
            .map_err(|refusal| refusal.on_create(&object))?;
        if !self.tables.plans.is_empty() {
            self.revise_plans(&*object, &change);
        }
        self.record(change, bytes);
        Ok(object)
    }

    /// Replaces the object with the same primary key. Returns the new one as stored.
    ///
    /// The version of `object` must equal the stored version, so the update fails if another transaction has changed the object since it
    /// was read. The creation time is kept.
    ///
    /// All writes of one transaction have the same version. So if the transaction writes an object several times, `update` accepts the
    /// result of an earlier write, and overwrites the later ones. The same holds for the steps of a [batch](crate::Store::batch) that share
    /// a transaction. To change an object again, use [`WriteTx::modify`], or read it anew.
    ///
    /// # Errors
    /// The first that applies, in the order of [`UpdateError`]'s variants.
    pub fn update<O: Kind<S>>(&mut self, object: O) -> Result<Arc<O>, UpdateError> {
        self.replace(self.slot_of::<O>(object.key()), object, None)
    }

    /// Like [`WriteTx::update`], but also corrects the creation time, for example because the clock was wrong.
    ///
    /// # Errors
    /// Those of [`WriteTx::update`].
    pub fn update_created_at<O: Kind<S>>(
        &mut self,
        object: O,
        created: SystemTime,
    ) -> Result<Arc<O>, UpdateError> {
        self.replace(self.slot_of::<O>(object.key()), object, Some(created))
    }

    /// Replaces the object in a slot. `None` means that there is no object with this primary key.
    #[inline(never)]
    fn replace<O: Kind<S>>(
        &mut self,
        slot: Option<u32>,
        mut object: O,
        created: Option<SystemTime>,
    ) -> Result<Arc<O>, UpdateError> {
        let given = object.meta();
        let table = self.tables.get::<O>();
        let old = slot.map(|slot| table.row(slot));
        let stored = old.map_or(given, |old| old.meta());
        if old.is_some() && stored.is_expiring() {
            return Err(expiring(O::TABLE, key_text(object.key())));
        }
        let created = created.or(stored.created);
        object.set_meta(Meta {
            version: self.version,
            created,
            updated: Some(self.now),
        });
        let mut change = Event::Updated {
            old: old.cloned().map(O::wrap),
            new: O::wrap(Arc::new(object)),
        };
        let (object, bytes) = read_back(&mut change)?;
        self.check::<O>(&Checked::Update(change.object()))?;
        if let Some(old) = old {
            self.check_targets(&*object, Some(&**old))?;
        }
        self.tables
            .get_mut::<O>()
            .replace_in(slot, &object, Some(given.version))
            .map_err(|refusal| refusal.on_update(&object))?;
        if !self.tables.plans.is_empty() {
            self.revise_plans(&*object, &change);
        }
        self.record(change, bytes);
        Ok(object)
    }

    /// Adds an object, or replaces the one with the same primary key, whatever its version. Returns the new one as stored.
    ///
    /// Stores a new version even if the object is the same, so watchers receive an event.
    ///
    /// # Errors
    /// Those of [`WriteTx::create`] or [`WriteTx::update`], except that an existing key or another version is no error.
    pub fn upsert<O: Kind<S>>(&mut self, mut object: O) -> Result<Arc<O>, WriteError> {
        let Some(stored) = self.get::<O>(object.key()) else {
            return Ok(self.create(object)?);
        };
        let meta = stored.meta();
        object.set_meta(meta);
        Ok(self.update(object)?)
    }

    /// Changes a copy of the object with this primary key, and stores it. Returns the new one as stored.
    ///
    /// Stores a new version even if the closure changes nothing, so watchers receive an event.
    ///
    /// Use it to set some fields, whatever the others are. To replace an object that was read earlier, use
    /// [`WriteTx::update`], which notices changes made since.
    ///
    /// Name the table in the call: `tx.modify::<Job>(&name, |job| job.attempts += 1)`. The compiler checks the key before the closure, so
    /// the type of the closure's parameter is not enough to turn a `&String` into a `&str`.
    ///
    /// # Errors
    /// [`UpdateError::NotFound`] if there is no such object. Otherwise like [`WriteTx::update`], except that the version always fits.
    ///
    /// # Panics
    /// If the closure changes the primary key.
    pub fn modify<O: Kind<S> + Clone>(
        &mut self,
        key: &O::Key,
        change: impl FnOnce(&mut O),
    ) -> Result<Arc<O>, UpdateError> {
        let modified = self.try_modify(key, |object| {
            change(object);
            Ok(())
        });
        modified.map(|(object, ())| object)
    }

    /// Like [`WriteTx::modify`], but the closure may fail, and returns a value. Returns the new object as stored, and that value.
    ///
    /// Use it to modify a stowed field, or to refuse a change that depends on the object.
    ///
    /// # Errors
    /// The error of the closure, or those of [`WriteTx::modify`]. The object is then unchanged.
    ///
    /// # Panics
    /// If the closure succeeds, and has changed the primary key.
    pub fn try_modify<O: Kind<S> + Clone, T, E: From<UpdateError>>(
        &mut self,
        key: &O::Key,
        change: impl FnOnce(&mut O) -> Result<T, E>,
    ) -> Result<(Arc<O>, T), E> {
        if self.get::<O>(key).is_none() {
            let (table, key) = (O::TABLE, key_text(key));
            return Err(UpdateError::NotFound { table, key }.into());
        }
        // Begin the update's own version of the table now, while the processor loads the fields. `get` has noted the slot.
        let slot = *self.last_read.get_mut();
        let stored = self.tables.get_mut::<O>().row(slot);
        let (meta, mut object) = (stored.meta(), O::clone(stored));
        let value = change(&mut object)?;
        assert!(
            object.key() == key,
            "a modification must not change the primary key, {}",
            key_text(key)
        );
        object.set_meta(meta);
        Ok((self.replace(Some(slot), object, None)?, value))
    }

    /// Like [`WriteTx::modify`], but writes only if the closure has changed the object. Returns the new one as stored, or `None` if it has
    /// written nothing.
    ///
    /// Use it to store a status: an unchanged object keeps its version, and watchers receive no event. The objects are compared with `==`,
    /// so a field that is NaN counts as changed.
    ///
    /// # Errors
    /// Like [`WriteTx::modify`]. The rules are checked only for a change.
    ///
    /// # Panics
    /// If the closure changes the primary key.
    pub fn modify_if_changed<O: Kind<S> + Clone + PartialEq>(
        &mut self,
        key: &O::Key,
        change: impl FnOnce(&mut O),
    ) -> Result<Option<Arc<O>>, UpdateError> {
        let stored = self.get::<O>(key).ok_or_else(|| UpdateError::NotFound {
            table: O::TABLE,
            key: key_text(key),
        })?;
        let mut changed = O::clone(stored);
        change(&mut changed);
        changed.set_meta(stored.meta());
        if changed.key() == key && changed == **stored {
            return Ok(None);
        }
        self.modify::<O>(key, |object| *object = changed).map(Some)
    }

    /// Removes the object with this primary key and returns it. Objects that [refer](crate::plumbing::References) to it with `cascade` are removed
    /// first. If they may be too many for one transaction, use [`Store::delete_cascade`](crate::Store::delete_cascade).
    ///
    /// # Errors
    /// The first that applies, in the order of [`DeleteError`]'s variants.
    pub fn delete<O: Kind<S>>(&mut self, key: &O::Key) -> Result<Arc<O>, DeleteError> {
        let slot = self.slot_of::<O>(key);
        let slot = slot.ok_or_else(|| DeleteError::not_found::<O>(key))?;
        let object = Arc::clone(self.tables.get::<O>().row(slot));
        self.delete_if::<O>(slot, &|_| true)?;
        Ok(object)
    }

    /// Deletes the object in a slot with its cascade, if the size of the transaction then `fits`. Returns whether it does.
    #[inline(never)]
    pub(super) fn delete_if<O: Kind<S>>(
        &mut self,
        slot: u32,
        fits: &dyn Fn(Size) -> bool,
    ) -> Result<bool, RuleError> {
        let ordinal = O::ORDINAL;
        if let Some(integrity) = self.integrity
            && let Some(fits) = self.delete_whole_cascade(integrity, Row { ordinal, slot }, fits)?
        {
            return Ok(fits);
        }
        let object = self.tables.get::<O>().row(slot);
        let change = Event::Deleted(O::wrap(Arc::clone(object)));
        self.check::<O>(&Checked::Delete(change.object()))?;
        let (bytes, mut size) = (read_back::checked_len(&change)?, self.size());
        (size.changes, size.bytes) = (size.changes + 1, size.bytes.saturating_add(bytes));
        if !fits(size) {
            return Ok(false);
        }
        self.tables.get_mut::<O>().remove_from(slot);
        self.record(change, bytes);
        Ok(true)
    }

    /// Runs a step atomically: if it fails, its changes are undone. Steps can be nested.
    ///
    /// # Errors
    /// Returns the error of the step.
    ///
    /// # Panics
    /// If the step panics. Its changes are undone first.
    ///
    /// # Complexity
    /// Constant, however many changes the transaction already has.
    pub fn step<T, E>(&mut self, step: impl FnOnce(&mut Self) -> Result<T, E>) -> Result<T, E> {
        let (tables, changes, bytes) = (self.tables.clone(), self.changes.len(), self.bytes);
        let (cascaded, portion_ends) = (self.cascaded.len(), self.portion_ends.len());
        let largest_cascade = self.largest_cascade;
        let result = catch_unwind(AssertUnwindSafe(|| step(self)));
        if !matches!(result, Ok(Ok(_))) {
            self.tables = tables;
            self.changes.truncate(changes);
            self.cascaded.truncate(cascaded);
            self.bytes = bytes;
            self.portion_ends.truncate(portion_ends);
            self.largest_cascade = largest_cascade;
        }
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// Lends the tables to a transaction of a base, and takes over its changes, also if `write` panics.
    pub(super) fn lend<B: Schema, T>(
        &mut self,
        wrap: fn(B::Any) -> S::Any,
        write: impl FnOnce(&mut WriteTx<'_, B>) -> T,
    ) -> T {
        let (mut limits, made) = (self.limits, self.size().changes);
        limits.changes = limits.changes.saturating_sub(made);
        limits.portion_changes = limits.portion_changes.saturating_sub(made);
        let (version, epoch, now) = (self.version, self.epoch, self.now);
        let mut base = WriteTx::new(
            Tables::none(),
            version,
            epoch,
            now,
            limits,
            self.integrity,
            self.usage,
        );
        self.tables.swap(&mut base.tables);
        (base.bytes, base.portion_ends) = (self.bytes, std::mem::take(&mut self.portion_ends));
        base.largest_cascade = self.largest_cascade;
        let result = catch_unwind(AssertUnwindSafe(|| write(&mut base)));
        self.tables.swap(&mut base.tables);
        (self.bytes, self.portion_ends) = (base.bytes, base.portion_ends);
        self.largest_cascade = base.largest_cascade;
        self.has_met_too_large |= base.has_met_too_large;
        let mut changes = base.changes.into_iter().map(|change| change.wrapped(wrap));
        let mut taken = 0;
        for (before, change) in base.cascaded {
            self.changes.extend(changes.by_ref().take(before - taken));
            taken = before;
            match change.downcast() {
                Ok(change) => self.changes.push(*change),
                // This transaction is lent, too.
                Err(change) => self.cascaded.push((self.changes.len(), change)),
            }
        }
        self.changes.extend(changes);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// Replaces the state with a backup, including the versions and timestamps of its objects. Checks no rules.
    ///
    /// # Errors
    /// If an index that was added to the store at run time cannot be added to the restored state, or an object cannot be deleted.
    pub(crate) fn replace_all(&mut self, saved: &Tables<S>) -> Result<(), String> {
        let before = self.tables.clone();
        let mut saved = saved.clone();
        for kind in S::kinds() {
            (kind.adopt_indexes)(&mut saved, &before)?;
        }
        self.tables = saved.clone();
        for change in before.difference_to(&saved) {
            let bytes = read_back::checked_len(&change).map_err(|error| error.to_string())?;
            self.record(change, bytes);
        }
        Ok(())
    }

    pub(crate) const fn limits(&self) -> Limits {
        self.limits
    }

    pub(super) fn size(&self) -> Size {
        Size {
            changes: self.changes.len() + self.cascaded.len(),
            bytes: self.bytes,
        }
    }

    /// Changes the version. Call it before the first change.
    pub(crate) const fn set_version(&mut self, version: Version) {
        self.version = version;
    }

    /// Discards all changes. The transaction then counts as read-only.
    pub(crate) fn discard(&mut self) {
        self.changes.clear();
        self.bytes = 0;
    }

    pub(crate) fn into_parts(self) -> (Tables<S>, Changes<S>) {
        let changes = match self.changes.into_inner() {
            Ok(one) => Changes::with_len(one, self.bytes),
            Err(many) => Changes::with_len(many.into_vec(), self.bytes),
        };
        (self.tables, changes)
    }

    /// Returns the slot of the object with this primary key.
    pub(super) fn slot_of<O: Kind<S>>(&self, key: &O::Key) -> Option<u32> {
        let table = self.tables.get::<O>();
        let last = self.last_read.load(Ordering::Relaxed);
        if table.is_in(last, key) {
            return Some(last);
        }
        table.slot_of(key)
    }

    pub(super) fn check<O: Kind<S>>(&self, change: &Checked<'_, S::Any>) -> Result<(), RuleError> {
        (S::kinds()[O::ORDINAL].check_rules)(change, &self.tables)
    }

    fn check_targets<O: Kind<S>>(&self, object: &O, old: Option<&O>) -> Result<(), RuleError> {
        let Some(integrity) = self.integrity else {
            return Ok(());
        };
        let checked = integrity.links.check_targets(&self.tables, object, old);
        checked.map_err(RuleError::new)
    }

    pub(super) fn record(&mut self, change: Event<S>, bytes: usize) {
        self.tables.track_original(&change, None);
        self.bytes += bytes;
        self.changes.push(change);
    }
}

#[cold]
fn expiring(table: &'static str, key: String) -> UpdateError {
    RuleError::new(ReferenceError::Expiring { table, key }).into()
}

/// Checks a change. Returns the object to store, which the change then has too, and the size of the change in the log.
pub(super) fn read_back<S: Schema, O: Kind<S>>(
    change: &mut Event<S>,
) -> Result<(Arc<O>, usize), RuleError> {
    let bytes = read_back::written(change)?;
    let object = O::unwrap(change.object()).expect("an object is read back as one of its kind");
    Ok((Arc::clone(object), bytes))
}

impl<S: Schema> Read for WriteTx<'_, S> {
    type Schema = S;

    fn tables(&self) -> StateView<'_, S> {
        StateView(&self.tables)
    }

    fn get<O: Kind<S>>(&self, key: &O::Key) -> Option<&Arc<O>> {
        let table = self.tables.get::<O>();
        let slot = table.slot_of(key)?;
        self.last_read.store(slot, Ordering::Relaxed);
        Some(table.row_to_replace(slot))
    }
}

impl<S: Schema> sealed::Sealed for WriteTx<'_, S> {}

impl<S: Schema> fmt::Debug for WriteTx<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WriteTx")
            .field("version", &self.version.get())
            .field("changes", &self.changes.len())
            .finish_non_exhaustive()
    }
}
