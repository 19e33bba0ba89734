//! The operations with which the closure of a transaction changes tables. They add the types, and leave the work to a [`Draft`].

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use proposer::{AbortReason, Epoch, Version};

use crate::commit::draft::{Draft, expiring};
use crate::object::error::{CreateError, DeleteError, UpdateError, WriteError};
use crate::object::key_text;
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::kind::Kind;
use crate::schema::row::Row;
use crate::schema::tables::StateView;
use crate::view::read::{Read, sealed};

/// An open transaction: a private state on top of the newest one.
///
/// It reads its own writes. The result of [`Read::find`] cannot change while it is used, because the borrow checker
/// prevents writes. A failed operation changes nothing.
///
/// It stores each object as other replicas will decode it, and refuses objects that they could not decode: see [`Encoding`](crate::Encoding).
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
    /// It may belong to an extension of `S`.
    pub(crate) draft: &'a mut Draft,
    schema: PhantomData<fn() -> S>,
}

impl<'a, S: Schema> WriteTx<'a, S> {
    pub(crate) const fn of(draft: &'a mut Draft) -> Self {
        Self {
            draft,
            schema: PhantomData,
        }
    }

    /// Returns the epoch of the state that this transaction reads. If a snapshot has another one, a restore lies in between.
    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.draft.setting.epoch
    }

    /// Returns the version that this transaction will get.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.draft.setting.version
    }

    /// Returns the time at which this transaction began, by the store's [clock](crate::StoreOptions::clock).
    ///
    /// Every call returns the same time, and an object gets it as `meta.updated` at its first write in the transaction. A later
    /// transaction may have an earlier time, if the clock is set back or another member leads.
    #[must_use]
    pub const fn now(&self) -> SystemTime {
        self.draft.setting.now
    }

    /// Returns the changes made so far, in order.
    #[must_use]
    pub fn changes(&self) -> &[Event] {
        &self.draft.changes
    }

    /// Returns the size of the changes in the log, in bytes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.draft.bytes
    }

    /// Returns the [size](Self::bytes) above which the log refuses this transaction. `None` if no limit is known.
    ///
    /// The store has the limit from the log's [`Limits`](proposer::Limits), or else from the first
    /// transaction that the log has refused as too large.
    #[must_use]
    pub fn bytes_max(&self) -> Option<usize> {
        Some(self.draft.setting.limits.bytes).filter(|bytes| *bytes < usize::MAX)
    }

    /// For `controlapi`: checks that the quota had room for this many bytes when the transaction began.
    #[doc(hidden)]
    pub fn check_quota(&self, bytes: usize) -> Result<(), AbortReason> {
        let usage = self.draft.setting.usage;
        let excess = usage.and_then(|usage| usage.excess(bytes as u64));
        excess.map_or(Ok(()), Err)
    }

    /// Adds an object. Returns it as stored, with its version and timestamps.
    ///
    /// # Errors
    /// The first that applies, in the order of [`CreateError`]'s variants.
    pub fn create<O: Kind<S>>(&mut self, object: O) -> Result<Arc<O>, CreateError> {
        self.create_at(object, self.now())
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
        object.set_meta(self.draft.meta(Some(created)));
        let new = DynObject::new::<S, O>(Arc::new(object));
        Ok(Arc::clone(self.draft.create(new)?.typed()))
    }

    /// Replaces the object with the same primary key. Returns the new one as stored.
    ///
    /// The version of `object` must equal the stored version, so the update fails if another transaction has changed the object since it
    /// was read. The creation time is kept.
    ///
    /// It also fails if this transaction has written the object since it was read. All those writes have the same version, so each gets a
    /// `meta.updated` that is a nanosecond later than the one before. A table that is written by hand lacks this check.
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
        let stored = match slot {
            Some(slot) => self.tables().table::<O>().row(slot).meta(),
            None => given,
        };
        if slot.is_some() && stored.is_expiring() {
            return Err(expiring(O::TABLE, key_text(object.key())));
        }
        let mut meta = self.draft.meta(created.or(stored.created));
        if O::IS_DERIVED && slot.is_some() && stored.version == meta.version {
            if given.version == stored.version && given.updated != stored.updated {
                let (table, key) = (O::TABLE, key_text(object.key()));
                return Err(UpdateError::Superseded { table, key });
            }
            meta.updated = stored
                .updated
                .and_then(|it| it.checked_add(Duration::from_nanos(1)));
        }
        object.set_meta(meta);
        let new = DynObject::new::<S, O>(Arc::new(object));
        Ok(Arc::clone(
            self.draft.update(slot, new, given.version)?.typed(),
        ))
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
    /// If there is no such object, or the closure changes the primary key. Otherwise like [`WriteTx::update`], except that the version
    /// always fits.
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
        let slot = *self.draft.last_read.get_mut();
        let stored = self.draft.tables.get_mut::<O>(O::ORDINAL).row(slot);
        let (meta, mut object) = (stored.meta(), O::clone(stored));
        let value = change(&mut object)?;
        if object.key() != key {
            let (table, key) = (O::TABLE, key_text(key));
            return Err(UpdateError::KeyChanged { table, key }.into());
        }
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
        let row = self.row_of::<O>(key);
        let row = row.ok_or_else(|| DeleteError::not_found::<O>(key))?;
        let object = Arc::clone(self.tables().table::<O>().row(row.slot));
        self.draft.delete_if(row, &|_| true)?;
        Ok(object)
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
    pub fn step<T, E>(
        &mut self,
        step: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<T, E> {
        self.draft.step(|draft| step(&mut WriteTx::of(draft)))
    }

    /// Returns the object with this primary key.
    pub(crate) fn row_of<O: Kind<S>>(&self, key: &O::Key) -> Option<Row> {
        let (ordinal, slot) = (O::ORDINAL, self.slot_of::<O>(key)?);
        Some(Row { ordinal, slot })
    }

    fn slot_of<O: Kind<S>>(&self, key: &O::Key) -> Option<u32> {
        let table = self.tables().table::<O>();
        let last = self.draft.last_read.load(Ordering::Relaxed);
        if table.is_in(last, key) {
            return Some(last);
        }
        table.slot_of(key)
    }
}

impl<S: Schema> Read for WriteTx<'_, S> {
    type Schema = S;

    fn tables(&self) -> StateView<'_, S> {
        StateView::of(&self.draft.tables)
    }

    fn get<O: Kind<S>>(&self, key: &O::Key) -> Option<&Arc<O>> {
        let table = self.tables().table::<O>();
        let slot = table.slot_of(key)?;
        self.draft.last_read.store(slot, Ordering::Relaxed);
        Some(table.row_to_replace(slot))
    }
}

impl<S: Schema> sealed::Sealed for WriteTx<'_, S> {}

impl<S: Schema> fmt::Debug for WriteTx<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WriteTx")
            .field("version", &self.version().get())
            .field("changes", &self.changes().len())
            .finish_non_exhaustive()
    }
}
