//! Sorts the keys of all objects, to build the trees of a table at once.

use std::sync::Arc;

use crate::engine::btree::sorted_keys::SortedKeys;
use crate::object::Object;
use crate::object::index::IndexDef;
use crate::object::key::{KEY_BYTES_MAX, Key as _, KeyBuf};
use crate::object::key_set::KeySet;

use super::full_keys::min_prefix_len;
use super::refusal::Refusal;

/// Why the keys cannot form a tree: the object in `slot` is invalid.
pub(super) struct InvalidObject<O> {
    pub(super) slot: u32,
    pub(super) refusal: Refusal<O>,
}

/// Returns the sorted primary keys of objects that are given with their slots.
///
/// # Errors
/// If a key is too long, or two objects have the same key.
pub(super) fn sort_primary_keys<O: Object>(
    objects: &[(u32, &Arc<O>)],
) -> Result<SortedKeys, InvalidObject<O>> {
    let mut keys = SortedKeys::with_capacity(objects.len());
    let mut key = KeyBuf::new();
    for (slot, object) in objects {
        key.clear();
        object.key().encode(&mut key);
        push(&mut keys, None, key.as_slice(), &[], *slot, 1)?;
    }
    let sorted = keys.sort();
    sorted.map_err(|duplicate| InvalidObject {
        slot: duplicate.slot,
        refusal: Refusal::Exists,
    })?;
    Ok(keys)
}

/// Returns the sorted keys of objects in one index. `objects` have their slots, and are in the order of `primary`, their primary keys.
///
/// # Errors
/// If a key is too long, or the index is unique and two objects have the same key.
pub(super) fn sort_index_keys<O: Object>(
    index: &IndexDef<O>,
    objects: &[(u32, &Arc<O>)],
    primary: &SortedKeys,
) -> Result<SortedKeys, InvalidObject<O>> {
    let mut keys = SortedKeys::with_capacity(objects.len());
    let mut set = KeySet::default();
    for (at, (slot, object)) in objects.iter().enumerate() {
        let primary = if index.unique {
            &[]
        } else {
            primary.get(at).bytes
        };
        index.fill_keys(object, &mut set);
        let count = set.count(0);
        for (_, key) in set.iter() {
            push(&mut keys, Some(index), key, primary, *slot, count)?;
        }
    }
    keys.sort().map_err(|duplicate| {
        let mut holders = objects.iter().filter(|(slot, _)| *slot == duplicate.holder);
        let (_, holder) = holders
            .next()
            .expect("the key belongs to one of the objects");
        InvalidObject {
            slot: duplicate.slot,
            refusal: Refusal::Conflict {
                index: index.name,
                holder: Arc::clone(holder),
            },
        }
    })?;
    Ok(keys)
}

/// Adds one of the `count` keys that the object in `slot` has in a tree.
fn push<O>(
    keys: &mut SortedKeys,
    index: Option<&IndexDef<O>>,
    key: &[u8],
    primary: &[u8],
    slot: u32,
    count: usize,
) -> Result<(), InvalidObject<O>> {
    let bytes = key.len();
    if bytes > KEY_BYTES_MAX {
        let index = index.map_or("id", |index| index.name);
        let refusal = Refusal::KeyTooLong { index, bytes };
        return Err(InvalidObject { slot, refusal });
    }
    let min_prefix_len = min_prefix_len(index, bytes + primary.len(), primary.len(), count);
    keys.push([key, primary], slot, min_prefix_len);
    Ok(())
}
