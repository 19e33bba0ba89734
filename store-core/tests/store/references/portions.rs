//! Deleting by query: an object and its cascade are one unit, and only the object counts.

use std::assert_matches;

use store_core::{DeleteError, Query, Store, TransactionError, WriteError};

use super::tables::*;

/// Returns a store with the machines 0 to 4 and their disks. A portion has five changes.
fn machines_with_disks(changes: usize) -> Store<Monitored> {
    let limits = Limits {
        changes,
        portion: 5,
        bytes: None,
    };
    let objects = (0..5).flat_map(|id| [any(machine(id, "a")), any(disk(id))]);
    limits.store_of(objects.chain([any(host("a"))]))
}

#[test]
fn a_portion_ends_before_a_cascade_that_does_not_fit() {
    let deleted = run(&machines_with_disks(100), &|tx| {
        let deleted = tx.delete_portion(Query::<Machine>::all())?;
        assert_eq!((deleted.count, deleted.more), (2, true));
        Ok(())
    });
    assert_eq!(deleted.unwrap(), "-disk 0, -machine 0, -disk 1, -machine 1");
}

#[test]
fn the_first_cascade_may_exceed_the_portion_but_not_the_transaction() {
    let store = machines_with_disks(11);
    let after_a_change = run(&store, &|tx| {
        tx.create(alarm(1, None, None))?;
        Ok(tx.delete_portion(Query::<Host>::all()).map(drop)?)
    });
    assert_matches!(
        after_a_change,
        Err(WriteError::Delete(DeleteError::TransactionFull { .. }))
    );
    assert_eq!(store.delete_where(Query::<Host>::all()).unwrap().count, 1);
    assert_eq!(contents(&store.view()), "");

    let store = machines_with_disks(10);
    let too_large = outcome(&store, |tx| tx.delete_portion(Query::<Host>::all()));
    assert!(too_large.starts_with("too large: "), "{too_large}");
}

#[test]
fn the_limit_of_a_query_counts_only_its_own_objects() {
    let store = machines_with_disks(100);
    let deleted = store.delete_where(Query::<Machine>::all().limit(4));
    assert_eq!(deleted.unwrap().count, 4);
    assert_eq!(contents(&store.view()), "host a, machine 4, disk 4");
}

#[test]
fn a_query_skips_the_objects_that_an_earlier_cascade_has_deleted() {
    let store = store_of![
        host("a"),
        host("b").below("a"),
        host("c"),
        host("d").below("c")
    ];
    let deleted = store.delete_where(Query::<Host>::all()).unwrap();
    assert_eq!((deleted.count, deleted.more), (2, false));
    assert_eq!(contents(&store.view()), "");
}

#[test]
fn an_object_in_use_ends_the_deletion_and_undoes_its_portion() {
    let store = machines_with_disks(100);
    outcome(&store, |tx| tx.create(alarm(1, None, Some(3))));
    let error = store.delete_where(Query::<Machine>::all()).unwrap_err();
    let TransactionError::Rejected(cause) = error.cause else {
        panic!("{error}");
    };
    assert_eq!(
        violation(&cause.into()),
        "in use: alarm 1 (machine) -> machine 3"
    );
    assert_eq!(error.committed.steps, 2);
    assert!(contents(&store.view()).starts_with("host a, machine 2, machine 3"));
}
