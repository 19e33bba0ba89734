//! Recomputes complete keys from the objects, because the trees store only prefixes.

use store_btree::{Addition, FullKeys, HEAD, Slots, WriteGuard};

use crate::engine::table_view::PRIMARY_PREFIX_MIN;
use crate::object::Object;
use crate::object::index::IndexDef;
use crate::object::key::KeyBuf;
use crate::object::key::key_set::KeySet;

use super::def::TableDef;

/// The keys that objects have in one tree.
pub(super) struct ObjectKeys<'a, O: Object> {
    pub(super) slots: &'a Slots<O>,
    /// The index of the tree; `None` for the primary tree.
    pub(super) index: Option<&'a IndexDef<O>>,
    pub(super) pending: Option<PendingKey<'a>>,
}

/// A key that is being inserted. The tree does not contain the object's other new keys yet, if they are greater.
#[derive(Clone, Copy)]
pub(super) struct PendingKey<'a> {
    pub(super) index: usize,
    pub(super) slot: u32,
    pub(super) key: &'a [u8],
    /// The new keys of the object, among them `key`.
    pub(super) keys: &'a KeySet,
    /// The keys that the object had before.
    pub(super) old_keys: &'a KeySet,
}

impl<O: Object> FullKeys for ObjectKeys<'_, O> {
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        let object = self.slots.get(slot);
        let pending = self.pending.filter(|pending| pending.slot == slot);
        let mut visit = |key: &[u8]| {
            if pending.is_none_or(|pending| {
                key < pending.key || pending.old_keys.contains(pending.index, key)
            }) {
                visit(key);
            }
        };
        match self.index {
            None => visit(KeyBuf::of(object.key()).as_slice()),
            Some(index) if index.unique => index.keys(object, &mut visit),
            Some(index) => {
                let primary = KeyBuf::of(object.key());
                let mut key = Vec::new();
                index.keys(object, &mut |value| {
                    key.clear();
                    key.extend_from_slice(value);
                    key.extend_from_slice(primary.as_slice());
                    visit(&key);
                });
            }
        }
    }
}

/// Minimum number of bytes of a primary key that a leaf stores, in an index in which the object has many keys. IDs of up to 61 characters
/// fit, including their terminator.
const SUFFIX_MIN: usize = 64;

/// An object with more keys than this in one index has *many*. To recompute one of its keys is to recompute them all, so doing that for
/// each entry would take quadratic time. Unit tests use smaller objects.
pub(crate) const FEW_KEYS_MAX: usize = if cfg!(test) { 2 } else { 16 };

/// Returns the minimum number of key bytes that a tree must store. `len` is the length of the key; in a non-unique index,
/// the last `primary` bytes are the primary key. The object has `keys` keys in the index.
pub(super) const fn min_prefix_len<O>(
    index: Option<&IndexDef<O>>,
    len: usize,
    primary: usize,
    keys: usize,
) -> usize {
    match index {
        None => PRIMARY_PREFIX_MIN,
        // An insert next to this key then needs no object, unless the primary keys are long and begin alike.
        Some(index) if keys > FEW_KEYS_MAX && index.unique => len,
        Some(_) if keys > FEW_KEYS_MAX => len - primary + SUFFIX_MIN,
        Some(index) if index.unique => 0,
        // Keys with an equal value differ in the primary key, usually within its first bytes.
        Some(_) => len - primary + HEAD,
    }
}

/// Inserts a key of an object into the tree of its index.
pub(super) fn insert_entry<O: Object>(
    def: &TableDef<O>,
    guard: &mut WriteGuard<'_, O>,
    pending: PendingKey<'_>,
) {
    let index_def = Some(&*def.indexes[pending.index]);
    let PendingKey {
        index,
        key,
        slot,
        keys,
        ..
    } = pending;
    let (primary, count) = (keys.primary().len(), keys.count(index));
    let min_prefix_len = min_prefix_len(index_def, key.len(), primary, count);
    let new = Addition {
        key,
        slot,
        min_prefix_len,
    };
    guard.insert_key(1 + index, new, &|slots, slot, visit| {
        let full = ObjectKeys {
            slots,
            index: index_def,
            pending: Some(pending),
        };
        full.for_each_key(slot, visit);
    });
}

/// Notes in the trees that an object's keys have changed.
pub(super) fn count_repeats<O>(guard: &mut WriteGuard<'_, O>, old_keys: &KeySet, keys: &KeySet) {
    for index in old_keys.repeats() {
        *guard.repeats_mut(1 + index) -= 1;
    }
    for index in keys.repeats() {
        *guard.repeats_mut(1 + index) += 1;
    }
}
