//! Sorts the keys of all objects, to build the trees of a table at once.

use std::sync::Arc;

use store_btree::{HEAD, SortedKeys};

use crate::engine::read_ahead::{Part, of_object};
use crate::object::error::CreateError;
use crate::object::index::IndexDef;
use crate::object::key::key_set::KeySet;
use crate::object::key::{KEY_BYTES_MAX, Key as _, KeyBuf};
use crate::object::{Object, key_text};

use super::full_keys::{FEW_KEYS_MAX, min_prefix_len};
use super::refusal::Refusal;

/// The keys of a tree, or why an object cannot be in it.
pub(super) type Sorted = Result<SortedKeys, CreateError>;

/// Returns the sorted primary keys of objects that are given with their slots.
///
/// # Errors
/// If a key is too long, or two objects have the same key.
pub(super) fn sort_primary_keys<O: Object>(objects: &[(u32, &Arc<O>)]) -> Sorted {
    let mut keys = SortedKeys::with_capacity(objects.len());
    let mut key = KeyBuf::new();
    for (at, (slot, object)) in objects.iter().enumerate() {
        read_ahead(objects, at);
        key.clear();
        object.key().encode(&mut key);
        push::<O>(&mut keys, None, key.as_slice(), &[], *slot, 1)?;
    }
    match keys.sort() {
        Ok(()) => Ok(keys),
        Err(duplicate) => Err(Refusal::Exists.on_create(&**in_slot(objects, duplicate.slot))),
    }
}

/// Returns the sorted keys of objects in one index. `objects` have their slots, and are in the order of `primary`, their primary keys.
///
/// # Errors
/// If a key is too long, or the index is unique and two objects have the same key.
pub(super) fn sort_index_keys<O: Object>(
    index: &IndexDef<O>,
    objects: &[(u32, &Arc<O>)],
    primary: &SortedKeys,
) -> Sorted {
    let mut keys = SortedKeys::with_capacity(objects.len());
    let (mut set, mut shared_after) = (KeySet::default(), 0);
    for (at, (slot, object)) in objects.iter().enumerate() {
        read_ahead(objects, at);
        index.fill_keys(object, &mut set);
        let count = set.count(0);
        let primary = if index.unique {
            &[]
        } else {
            // A leaf stores only the bytes that tell a primary key from all others, and at most a head more.
            let shared_before = std::mem::replace(&mut shared_after, primary.shared_before(at + 1));
            let whole = primary.get(at).bytes;
            let needed = whole.get(..shared_before.max(shared_after) + HEAD);
            needed.filter(|_| count <= FEW_KEYS_MAX).unwrap_or(whole)
        };
        for (_, key) in set.iter() {
            push(&mut keys, Some(index), key, primary, *slot, count)?;
        }
    }
    match keys.sort() {
        Ok(()) => Ok(keys),
        Err(duplicate) => Err(CreateError::Conflict {
            table: O::TABLE,
            index: index.name,
            holder: key_text(in_slot(objects, duplicate.holder).key()),
        }),
    }
}

fn read_ahead<O: Object>(objects: &[(u32, &Arc<O>)], at: usize) {
    if let Some((_, far)) = objects.get(at + 16) {
        of_object::<O>(far, Part::Struct);
        of_object::<O>(objects[at + 8].1, Part::Strings);
    }
}

fn in_slot<'a, O>(objects: &[(u32, &'a Arc<O>)], slot: u32) -> &'a Arc<O> {
    let found = objects.iter().find(|(other, _)| *other == slot);
    found.expect("the key belongs to one of the objects").1
}

/// Adds one of the `count` keys that the object in `slot` has in a tree.
fn push<O: Object>(
    keys: &mut SortedKeys,
    index: Option<&IndexDef<O>>,
    key: &[u8],
    primary: &[u8],
    slot: u32,
    count: usize,
) -> Result<(), CreateError> {
    let bytes = key.len();
    if bytes > KEY_BYTES_MAX {
        let index = index.map_or("id", |index| index.name);
        return Err(CreateError::KeyTooLong {
            table: O::TABLE,
            index,
            bytes,
        });
    }
    let min_prefix_len = min_prefix_len(index, bytes + primary.len(), primary.len(), count);
    keys.push([key, primary], slot, min_prefix_len);
    Ok(())
}
