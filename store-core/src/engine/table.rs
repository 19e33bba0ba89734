//! One table: the objects of one kind in their slots, the primary key, and all indexes.
//!
//! An operation computes and checks all keys before it writes, so it either succeeds completely or changes nothing.
//!
//! Invariants: each object has one entry in the primary tree, and one entry in an index for each of its keys there; all
//! refer to its slot. No two objects share a key of a unique index. In a non-unique index, each key ends with the primary
//! key, so equal keys are sorted by primary key.

mod bulk_load;
mod check;
mod def;
mod full_keys;
mod index_changes;
mod refusal;
mod slot_hints;
mod sort;
mod usage;

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use proposer::Version;
use store_btree::{Addition, FullKeys, Slots, Tree, VersionHandle};

use crate::object::Object;
use crate::object::error::{CreateError, DeleteError, UpdateError};
use crate::object::key::key_set::{KeySet, with_key_sets};
use crate::object::key::{Key as _, KeyBuf};

use super::read_ahead::{self, Part, Stage};
use super::table_view::{BATCH, Objects, PRIMARY_PREFIX_MIN, Share, TableView};
pub use def::TableDef;
pub(crate) use full_keys::FEW_KEYS_MAX;
use full_keys::{ObjectKeys, PendingKey, count_repeats, insert_entry};
use refusal::Refusal;
use slot_hints::SlotHints;
pub use usage::{IndexMemory, TableMemory};

/// Position of the primary tree. The trees of the indexes follow.
const PRIMARY: usize = 0;

/// A persistent table: all objects of one kind and their indexes, at one version.
///
/// Cloning creates a new version with the same content. It copies only a few numbers per index. After that, the two
/// change independently and share everything else: a change copies each page that it writes, once per version. Versions
/// can be dropped in any order and on any thread; the memory that only they used is freed. Their objects are dropped
/// during a later change or clone. If that drop panics, the table is unchanged.
///
/// A [`Store`](crate::Store) consists of such tables. Use one on its own if you need neither a log nor watches.
///
/// ```
/// # use store_core::plumbing::Indexes;
/// # use store_core::{DecodeError, Index, Meta, Object};
/// use std::sync::Arc;
/// use store_core::Table;
/// # #[derive(Debug)]
/// # struct Host { name: String, zone: String }
/// # const BY_ZONE: Index<Host, str> = Index::non_unique("zone", |host, keys| keys.push(&host.zone));
/// # impl Object for Host {
/// #     type Key = str;
/// #     const TABLE: &'static str = "host";
/// #     fn key(&self) -> &str { &self.name }
/// #     fn meta(&self) -> Meta { Meta::default() }
/// #     fn set_meta(&mut self, _: Meta) {}
/// #     fn indexes(list: &mut Indexes<Self>) { list.add(BY_ZONE); }
/// # }
/// # impl store_core::Encoding for Host {
/// #     fn encode(&self, _: &mut Vec<u8>) {}
/// #     fn decode(_: &[u8]) -> Result<Self, DecodeError> { Err("not stored".into()) }
/// # }
/// # let host = |name: &str, zone: &str| Arc::new(Host { name: name.to_owned(), zone: zone.to_owned() });
/// let mut hosts = Table::new();
/// hosts.create(host("a", "north"))?;
/// hosts.create(host("b", "north"))?;
///
/// let before = hosts.clone();
/// hosts.delete("a")?;
/// assert_eq!(before.find(BY_ZONE.eq("north")).count(), 2);
/// assert_eq!(hosts.find(BY_ZONE.eq("north")).count(), 1);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Table<O: Object> {
    pub(super) def: Arc<TableDef<O>>,
    pub(super) version: VersionHandle<O>,
    hints: SlotHints,
}

impl<O: Object> Table<O> {
    /// Creates an empty table with the indexes that the kind declares.
    #[must_use]
    pub fn new() -> Self {
        Self::with(TableDef::checked())
    }

    pub(crate) fn with(def: TableDef<O>) -> Self {
        Self {
            version: VersionHandle::new(1 + def.indexes.len()),
            def: Arc::new(def),
            hints: SlotHints::default(),
        }
    }

    pub(crate) fn def(&self) -> &TableDef<O> {
        &self.def
    }

    /// Returns the number of objects in the table.
    #[must_use]
    pub fn len(&self) -> usize {
        self.primary().len
    }

    /// Whether the table is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the object with this primary key.
    ///
    /// # Complexity
    /// O(log n). Copies nothing.
    #[must_use]
    pub fn get(&self, key: &O::Key) -> Option<&Arc<O>> {
        Some(self.row(self.slot_of(key)?))
    }

    /// Adds an object.
    ///
    /// # Errors
    /// The first that applies, in the order of [`CreateError`]'s variants. Rules are not checked here.
    #[expect(clippy::needless_pass_by_value, reason = "the table takes the object")]
    pub fn create(&mut self, object: Arc<O>) -> Result<(), CreateError> {
        self.insert(&object)
            .map_err(|refusal| refusal.on_create(&object))
    }

    /// Replaces the object with the same primary key, whatever its version, and returns the old one.
    ///
    /// # Errors
    /// The first that applies, in the order of [`UpdateError`]'s variants. Rules and versions are not checked here.
    #[expect(clippy::needless_pass_by_value, reason = "the table takes the object")]
    pub fn update(&mut self, object: Arc<O>) -> Result<Arc<O>, UpdateError> {
        self.replace(&object, None)
            .map_err(|refusal| refusal.on_update(&object))
    }

    /// Removes the object with this primary key and returns it.
    ///
    /// # Errors
    /// If there is no such object.
    pub fn delete(&mut self, key: &O::Key) -> Result<Arc<O>, DeleteError> {
        let slot = self.slot_of(key);
        let slot = slot.ok_or_else(|| DeleteError::not_found::<O>(key))?;
        Ok(self.remove_from(slot))
    }

    /// Returns the slot of the object with this primary key.
    #[inline]
    pub(crate) fn slot_of(&self, key: &O::Key) -> Option<u32> {
        // Encode in place: returning the buffer by value would copy it.
        let mut encoded = KeyBuf::new();
        key.encode(&mut encoded);
        let guess = self.hints.guess::<O>(encoded.as_slice());
        guess
            .filter(|slot| self.is_in(*slot, key))
            .or_else(|| self.slot(encoded.as_slice()))
    }

    /// Returns the slot of the object with an encoded primary key, from the primary tree.
    #[inline]
    pub(crate) fn slot(&self, key: &[u8]) -> Option<u32> {
        self.primary()
            .get(key, PRIMARY_PREFIX_MIN, &self.full_keys(None))
    }

    /// Whether the object with this primary key is in this slot. The slot need not exist.
    pub(crate) fn is_in(&self, slot: u32, key: &O::Key) -> bool {
        let object = self.slots().find(slot);
        object.is_some_and(|object| object.key() == key)
    }

    /// Returns the object in a slot that an index refers to.
    pub(crate) fn row(&self, slot: u32) -> &Arc<O> {
        self.slots().get(slot)
    }

    /// Like [`Table::row`], for a slot that may be free.
    pub(crate) fn find_row(&self, slot: u32) -> Option<&Arc<O>> {
        self.slots().find(slot)
    }

    /// Like [`Table::row`], for an object that will probably be replaced.
    pub(crate) fn row_to_replace(&self, slot: u32) -> &Arc<O> {
        self.slots().prefetch(slot);
        let object = self.row(slot);
        read_ahead::of_object::<O>(object, Part::Struct);
        read_ahead::of_object::<O>(object, Part::Strings);
        object
    }

    /// Prefetches a part of what a change of this object will read.
    pub(crate) fn read_ahead(&self, object: &O, stage: Stage) {
        if let Stage::New(part) = stage {
            return read_ahead::of_object(object, part);
        }
        let mut key = KeyBuf::new();
        object.key().encode(&mut key);
        if let Stage::Hint = stage {
            return self.hints.prefetch(key.as_slice());
        }
        let Some(slot) = self.hints.guess::<O>(key.as_slice()) else {
            return;
        };
        match stage {
            Stage::Old(part) => {
                if let Some(old) = self.slots().find(slot) {
                    read_ahead::of_object::<O>(old, part);
                }
            }
            _ => self.slots().prefetch(slot),
        }
    }

    /// Looks up the objects of `slots`, in order, and stores as many as fit into `out`.
    pub(crate) fn rows<'a, const N: usize>(
        &'a self,
        slots: &[u32],
        out: &mut [Option<&'a Arc<O>>; N],
    ) {
        self.slots().get_all(slots, out);
    }

    fn slots(&self) -> &Slots<O> {
        self.version.slots()
    }

    fn primary(&self) -> &Tree {
        self.tree(None)
    }

    /// Returns the tree of an index, or the primary tree for `None`.
    pub(super) fn tree(&self, index: Option<usize>) -> &Tree {
        &self.version.trees()[index.map_or(PRIMARY, |index| 1 + index)]
    }

    /// Returns the table without its type, for reading its trees.
    #[inline]
    pub(crate) fn view(&self) -> TableView<'_> {
        TableView {
            trees: self.version.trees(),
            objects: self,
            catalog: &*self.def,
        }
    }

    /// Calls `visit` with each object and its slot, in primary key order.
    pub(crate) fn for_each_row<'a>(&'a self, visit: &mut dyn FnMut(u32, &'a Arc<O>)) {
        self.for_each_row_of(Share::ALL, visit);
    }

    pub(crate) fn for_each_row_of<'a>(
        &'a self,
        share: Share,
        visit: &mut dyn FnMut(u32, &'a Arc<O>),
    ) {
        let mut batch = [None; BATCH];
        self.view().for_each_batch(share, &mut |slots| {
            self.rows(slots, &mut batch);
            for (at, slot) in slots.iter().enumerate() {
                visit(
                    *slot,
                    batch[at].expect("an object because its slot is in use"),
                );
            }
        });
    }

    /// Returns access to the complete keys in the tree of an index, or in the primary tree for `None`.
    fn full_keys(&self, index: Option<usize>) -> impl FullKeys {
        ObjectKeys {
            slots: self.slots(),
            index: index.map(|at| &*self.def.indexes[at]),
            pending: None,
        }
    }

    /// Returns the slot of the object that has this key in a unique index.
    fn holder(&self, index: usize, key: &[u8]) -> Option<u32> {
        self.tree(Some(index))
            .get(key, 0, &self.full_keys(Some(index)))
    }

    /// Adds an object.
    #[inline(never)]
    pub(crate) fn insert(&mut self, object: &Arc<O>) -> Result<(), Refusal<O>> {
        with_key_sets(|keys, none| {
            self.def.fill_keys(object, keys)?;
            none.clear();
            if self.slot(keys.primary()).is_some() {
                return Err(Refusal::Exists);
            }
            self.check_unique(keys, None)?;
            self.fit_hints();
            let def = &self.def;
            let mut guard = self.version.write();
            let Some(slot) = guard.insert_object(Arc::clone(object)) else {
                return Err(Refusal::Full);
            };
            let new = Addition {
                key: keys.primary(),
                slot,
                min_prefix_len: PRIMARY_PREFIX_MIN,
            };
            guard.insert_key(PRIMARY, new, &|slots, slot, visit| {
                let full = ObjectKeys {
                    slots,
                    index: None,
                    pending: None,
                };
                full.for_each_key(slot, visit);
            });
            for (index, key) in keys.iter() {
                let pending = PendingKey {
                    index,
                    slot,
                    key,
                    keys,
                    old_keys: none,
                };
                insert_entry(def, &mut guard, pending);
            }
            count_repeats(&mut guard, none, keys);
            self.hints.record(keys.primary(), slot, &**object);
            Ok(())
        })
    }

    /// Adapts the hints to the number of objects.
    fn fit_hints(&mut self) {
        let was_unused = self.hints.is_unused();
        self.hints.fit(self.len());
        if was_unused && !self.hints.is_unused() {
            self.for_each_row(&mut |slot, object| self.record_hint(slot, object));
        }
    }

    fn record_hint(&self, slot: u32, object: &O) {
        if !self.hints.is_unused() {
            let mut encoded = KeyBuf::new();
            object.key().encode(&mut encoded);
            self.hints.record(encoded.as_slice(), slot, object);
        }
    }

    /// Replaces the object with the same primary key and returns the old one.
    ///
    /// If `given` is set, the stored object must have that version.
    pub(crate) fn replace(
        &mut self,
        object: &Arc<O>,
        given: Option<Version>,
    ) -> Result<Arc<O>, Refusal<O>> {
        let slot = self.slot_of(object.key());
        self.replace_in(slot, object, given)
    }

    /// Like [`Table::replace`], for a known slot. `None` means that there is no such object.
    #[inline(never)]
    pub(crate) fn replace_in(
        &mut self,
        slot: Option<u32>,
        object: &Arc<O>,
        given: Option<Version>,
    ) -> Result<Arc<O>, Refusal<O>> {
        with_key_sets(|keys, old_keys| {
            // Fast path: an update usually changes no key, and then no index needs a look.
            let same = slot.is_some_and(|slot| {
                let stored = self.row(slot);
                self.def.have_same_keys(object, stored, keys, old_keys)
            });
            if !same {
                if let Some(slot) = slot {
                    self.def
                        .fill_changed_keys((object, keys), (self.row(slot), old_keys))?;
                } else {
                    self.def.fill_keys(object, keys)?;
                    old_keys.clear();
                }
                keys.mark_shared(old_keys);
                keys.iter_changed()
                    .try_for_each(|(index, key)| self.check_free(index, key, slot))?;
            }
            let Some(slot) = slot else {
                return Err(Refusal::NotFound);
            };
            if let Some(given) = given {
                let stored = self.row(slot).meta().version;
                if stored != given {
                    return Err(Refusal::OutOfSequence { stored, given });
                }
            }
            self.record_hint(slot, object);
            let def = &self.def;
            let mut guard = self.version.write();
            if same {
                return Ok(guard.replace_object(slot, Arc::clone(object)));
            }
            for (index, key) in old_keys.iter_changed() {
                guard.remove_key(1 + index, key, slot);
            }
            let old = guard.replace_object(slot, Arc::clone(object));
            for (index, key) in keys.iter_changed() {
                let pending = PendingKey {
                    index,
                    slot,
                    key,
                    keys,
                    old_keys,
                };
                insert_entry(def, &mut guard, pending);
            }
            count_repeats(&mut guard, old_keys, keys);
            Ok(old)
        })
    }

    /// Removes the object in a slot that an index refers to, and returns it.
    #[inline(never)]
    pub(crate) fn remove_from(&mut self, slot: u32) -> Arc<O> {
        with_key_sets(|keys, none| {
            none.clear();
            self.def
                .fill_keys(self.row(slot), keys)
                .expect("the keys of a stored object do not change");
            self.fit_hints();
            let mut guard = self.version.write();
            for (index, key) in keys.iter() {
                guard.remove_key(1 + index, key, slot);
            }
            guard.remove_key(PRIMARY, keys.primary(), slot);
            count_repeats(&mut guard, keys, none);
            self.hints.forget(keys.primary());
            guard.remove_object(slot)
        })
    }

    /// Checks that no object except the one in slot `own` has one of these unique keys.
    fn check_unique(&self, keys: &KeySet, own: Option<u32>) -> Result<(), Refusal<O>> {
        keys.iter()
            .try_for_each(|(index, key)| self.check_free(index, key, own))
    }

    pub(super) fn check_free(
        &self,
        index: usize,
        key: &[u8],
        own: Option<u32>,
    ) -> Result<(), Refusal<O>> {
        let def = &self.def.indexes[index];
        if def.unique
            && let Some(slot) = self.holder(index, key)
            && Some(slot) != own
        {
            return Err(Refusal::Conflict {
                index: def.name,
                holder: Arc::clone(self.row(slot)),
            });
        }
        Ok(())
    }

    /// Whether another object has one of this object's unique keys.
    #[inline(never)]
    pub(crate) fn holds_unique_key_of(&self, object: &O) -> bool {
        with_key_sets(|keys, _| {
            let filled: Result<(), Refusal<O>> = self.def.fill_keys(object, keys);
            let own = self.slot(keys.primary());
            filled.is_err() || self.check_unique(keys, own).is_err()
        })
    }

    /// Frees all memory that no version of the table uses. Without this call, every change frees some of it.
    pub fn collect(&self) {
        self.version.collect();
    }

    /// Returns the memory that the table uses.
    #[must_use]
    pub fn memory(&self) -> TableMemory {
        let names = std::iter::once("id").chain(self.def.indexes.iter().map(|index| index.name));
        let indexes = names.zip(self.version.trees());
        let usage = self.version.usage();
        let mut memory = TableMemory {
            objects: self.len(),
            slot_bytes: self.slots().bytes,
            indexes: indexes
                .map(|(name, tree)| IndexMemory {
                    name,
                    entries: tree.len,
                    bytes: tree.bytes,
                })
                .collect(),
            all_versions_bytes: usage.bytes + self.hints.bytes(),
            all_versions_pages: usage.pages,
            versions: usage.versions,
        };
        memory.indexes[PRIMARY].bytes += self.hints.bytes();
        memory
    }

    /// Checks the invariants of the table by reading all of it.
    ///
    /// # Panics
    /// If an invariant does not hold. The message names it.
    pub fn check_invariants(&self) {
        check::check_table(self);
    }
}

impl<O: Object> Objects for Table<O> {
    fn object(&self, slot: u32) -> &dyn Any {
        &**self.row(slot)
    }

    fn prefetch(&self, slots: &[u32]) {
        self.rows(slots, &mut [None; BATCH]);
    }

    fn visit_entries(&self, index: Option<usize>, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        self.full_keys(index).for_each_key(slot, visit);
    }
}

impl<O: Object> Default for Table<O> {
    fn default() -> Self {
        Self::new()
    }
}

impl<O: Object> Clone for Table<O> {
    fn clone(&self) -> Self {
        Self {
            def: Arc::clone(&self.def),
            version: self.version.fork(),
            hints: self.hints.clone(),
        }
    }
}

impl<O: Object> fmt::Debug for Table<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Table")
            .field("name", &O::TABLE)
            .field("objects", &self.len())
            .finish_non_exhaustive()
    }
}
