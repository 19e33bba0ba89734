//! Bulk loading of tables.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::engine::{IndexMemory, Table};
use crate::object::error::CreateError;
use crate::object::key::KEY_BYTES_MAX;
use crate::object::query::Query;

use super::table::{BY_GROUP, BY_NAME, Thing, thing};

/// Enough objects for more than two levels of pages, in random order.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn a_bulk_loaded_table_equals_one_created_object_by_object() {
    let [few, many] = compare_with_single_creations::<40_009>();
    assert!(
        few.iter()
            .zip(many)
            .all(|(few, many)| few.bytes <= many.bytes + many.bytes / 8)
    );
}

#[test]
fn indexes_that_other_threads_have_sorted_are_the_same() {
    compare_with_single_creations::<1_009>();
}

/// Returns the memory of the loaded table, and of the other.
fn compare_with_single_creations<const OBJECTS: u32>() -> [Vec<IndexMemory>; 2] {
    let alive = Arc::new(AtomicUsize::new(0));
    let object = |number: u32| {
        let number = number.wrapping_mul(7_919) % OBJECTS;
        let groups = [(number % 5).to_le_bytes()[0], (number % 3).to_le_bytes()[0]];
        thing(
            &format!("thing-{number}"),
            &format!("n{}", number ^ 0x55),
            &groups,
            &alive,
        )
    };
    let mut filled = Table::from_objects((0..OBJECTS).map(object)).unwrap();
    filled.check_invariants();
    let mut created = Table::new();
    (0..OBJECTS).for_each(|number| created.create(object(number)).unwrap());
    let queries = [
        Query::all,
        || BY_NAME.all(),
        || BY_GROUP.all(),
        || BY_GROUP.eq(&[2]),
    ];
    for query in queries {
        let [one, other] =
            [&filled, &created].map(|table| table.find(query()).map(|thing| &thing.id));
        assert!(one.eq(other));
    }
    let memory = [&filled, &created].map(|table| table.memory().indexes);

    for number in (0..OBJECTS).step_by(3) {
        filled.delete(&object(number).id).unwrap();
    }
    for number in (0..OBJECTS).step_by(6) {
        filled.create(object(number)).unwrap();
    }
    filled.check_invariants();
    drop((filled, created));
    assert_eq!(alive.load(Ordering::Relaxed), 0);
    memory
}

#[test]
fn keys_may_have_any_length_or_be_empty() {
    let alive = Arc::new(AtomicUsize::new(0));
    let long = |number: u32| format!("{}{number:02}", "x".repeat(60_000));
    let objects = (0..40).map(|number| match number {
        0 => thing("", "", &[], &alive),
        1 => thing("\0", "\0\0", &[], &alive),
        2..20 => thing(&long(number), &long(number), &[], &alive),
        _ => thing(
            &"y".repeat(number as usize),
            &"y".repeat(number as usize),
            &[0, 0, 1],
            &alive,
        ),
    });
    let mut table = Table::from_objects(objects).unwrap();
    table.check_invariants();
    assert_eq!((table.len(), table.count(BY_GROUP.all())), (40, 20));
    for number in 2..20 {
        assert!(table.delete(&long(number)).is_ok());
        table.check_invariants();
    }
    assert!(Table::<Thing>::from_objects([]).unwrap().is_empty());
}

#[test]
fn keys_may_have_the_maximum_length() {
    let alive = Arc::new(AtomicUsize::new(0));
    let longest = |first: char| format!("{first}{}", "x".repeat(KEY_BYTES_MAX - 3));
    let objects = ['a', 'b'].map(|first| thing(&longest(first), &longest(first), &[1], &alive));
    let table = Table::from_objects(objects).unwrap();
    table.check_invariants();
    assert_eq!(table.find(BY_GROUP.eq(&[1])).count(), 2);
    assert_eq!(table.find(BY_NAME.eq(&longest('b'))).count(), 1);
}

#[test]
fn bulk_loading_rejects_conflicting_objects() {
    let alive = Arc::new(AtomicUsize::new(0));
    let others = || {
        (0..20_000).map(|number| thing(&format!("{number}"), &format!("n{number}"), &[1], &alive))
    };
    let with = |one: Arc<Thing>| Table::from_objects(others().chain([one])).unwrap_err();
    assert_matches!(with(thing("77", "other", &[], &alive)),
        CreateError::Exists { key, .. } if key == "77");
    assert_matches!(with(thing("other", "n9", &[], &alive)),
        CreateError::Conflict { index: "name", holder, .. } if holder == "9");
    assert_matches!(
        with(thing("other", &"n".repeat(70_000), &[], &alive)),
        CreateError::KeyTooLong {
            index: "name",
            bytes: 70_002,
            ..
        }
    );
    assert_matches!(
        with(thing(&"i".repeat(70_000), "other", &[], &alive)),
        CreateError::KeyTooLong { index: "id", .. }
    );
    assert_eq!(alive.load(Ordering::Relaxed), 0);
}
