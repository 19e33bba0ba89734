//! The buffers that each thread keeps for encoding keys have a bounded size.

use std::sync::Arc;

use crate::engine::Table;
use crate::object::key::key_set::{CACHED_BYTES_MAX, with_key_sets};

use super::table::{Thing, thing};

/// Returns the size of the buffers that this thread has kept, in bytes.
fn kept() -> usize {
    with_key_sets(|keys, others| keys.allocated() + others.allocated())
}

/// Regression: every thread kept its buffers at the largest size they had ever reached.
#[test]
fn a_thread_frees_the_buffers_of_many_long_keys() {
    let alive = Arc::default();
    let mut table = Table::<Thing>::new();
    table.create(thing("few", "short", &[1], &alive)).unwrap();
    let usual = kept();
    assert!((1..=CACHED_BYTES_MAX).contains(&usual), "{usual} bytes");

    // Each key of a group ends with the id. An update uses both sets.
    let (id, groups) = ("i".repeat(60_000), (0..100).collect::<Vec<u8>>());
    table.create(thing(&id, "many", &groups, &alive)).unwrap();
    assert!(
        kept() <= CACHED_BYTES_MAX,
        "{} bytes after a create",
        kept()
    );
    table.update(thing(&id, "more", &groups, &alive)).unwrap();
    assert!(
        kept() <= CACHED_BYTES_MAX,
        "{} bytes after an update",
        kept()
    );
    table.delete(&id).unwrap();
    assert!(
        kept() <= CACHED_BYTES_MAX,
        "{} bytes after a delete",
        kept()
    );

    // With short keys, the list of entries is larger than the bytes.
    let short = [1; 4_000];
    table
        .create(thing("s", "short keys", &short, &alive))
        .unwrap();
    assert!(kept() < 1_000, "{} bytes after short keys", kept());
    table.check_invariants();
}
