//! Wrong arguments to the public interface cause a panic, and leave all versions valid. The sanitizers run these tests, too.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use crate::{SortedKeys, VersionHandle};

fn panics<T>(f: impl FnOnce() -> T) -> bool {
    catch_unwind(AssertUnwindSafe(f)).is_err()
}

#[test]
fn a_slot_that_is_not_in_use_is_refused() {
    const FREE: u32 = 1;
    // One leaf of slots, and several under an inner page.
    for end in [3, 70] {
        let mut parent = VersionHandle::new(0);
        for number in 0..end {
            parent.write().insert_object(Arc::new(number));
        }
        parent.write().remove_object(FREE);
        let mut version = parent.fork();
        // Slots with more bits than the array has must not wrap around to slot 0.
        for slot in [FREE, end, end + 1, 1 << 11, u32::MAX] {
            assert!(version.slots().find(slot).is_none());
            assert!(panics(|| version.slots().get(slot)));
            assert!(panics(|| version.slots().get_all(&[slot], &mut [None])));
            assert!(panics(|| version.write().remove_object(slot)));
            assert!(panics(|| version.write().replace_object(slot, Arc::new(0))));
        }
        drop(parent);
        for slot in [FREE, end] {
            assert_eq!(version.write().insert_object(Arc::new(slot)), Some(slot));
        }
        for slot in 0..=end {
            assert_eq!(**version.slots().get(slot), slot);
        }
    }
}

#[test]
fn a_missing_key_or_tree_is_refused() {
    let mut keys = SortedKeys::with_capacity(1);
    keys.push([b"key", b""], 0, 0);
    keys.sort().unwrap();
    let mut parent = VersionHandle::<()>::new(1);
    parent.write().build_tree(0, &keys);
    let mut version = parent.fork();
    assert!(panics(|| version.write().remove_key(0, b"other", 0)));
    assert!(panics(|| version.write().remove_key(0, b"key", 1)));
    assert!(panics(|| version.write().build_tree(1, &keys)));
    assert!(panics(|| version.write().remove_tree(1)));
    drop(parent);
    version.write().remove_key(0, b"key", 0);
    version.collect();
    assert_eq!(version.usage().pages, 0);
}
