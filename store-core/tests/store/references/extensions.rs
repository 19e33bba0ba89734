//! Code that was written for a base keeps the references of tables that it does not know.

use std::assert_matches;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use store_core::internal::payload;
use store_core::{BaseOf, DeleteError, Query, Read as _, WriteError, WriteTx};

use super::tables::*;

#[test]
fn a_reference_of_an_extension_prevents_a_deletion_in_each_base() {
    let store = store_of![host("a"), machine(1, "a"), alarm(1, None, Some(1))];
    let delete = |tx: &mut WriteTx<'_, Hardware>| tx.delete::<Host>("a");
    for refused in [
        outcome(&store, |tx| Cloud::write(tx, |tx| tx.delete::<Machine>(&1))),
        outcome(&store, |tx| Hardware::write(tx, delete)),
        outcome(&store, |tx| {
            Cloud::write(tx, |tx| Hardware::write(tx, delete))
        }),
    ] {
        assert_eq!(refused, "in use: alarm 1 (machine) -> machine 1");
    }
}

#[test]
fn a_cascade_reaches_all_extensions_and_its_changes_keep_their_order() {
    for is_nested in [false, true] {
        let store = store_of![host("a"), machine(1, "a"), alarm(1, Some("a"), Some(1))];
        let write = |tx: &mut WriteTx<'_, Hardware>| {
            tx.create(host("b")).unwrap();
            tx.delete::<Host>("a").unwrap();
            // The code for the base also sees the deletions in other tables.
            assert_eq!(tx.changes().len(), 4);
            assert_eq!(tx.bytes(), payload(tx.changes().to_vec()).encoded_len());
            tx.create(host("a"))
        };
        let done = outcome(&store, |tx| {
            if is_nested {
                Cloud::write(tx, |tx| Hardware::write(tx, write))
            } else {
                Hardware::write(tx, write)
            }
        });
        assert_eq!(done, "+host b, -alarm 1, -machine 1, -host a, +host a");
    }
}

#[test]
fn a_rule_of_an_extension_undoes_a_cascade_from_the_base() {
    let store = store_of![host("a"), machine(1, "a").locked(), disk(1)];
    let refused = outcome(&store, |tx| {
        Hardware::write(tx, |tx| tx.delete::<Host>("a"))
    });
    assert_eq!(refused, "machine 1 is locked");
}

#[test]
fn a_step_of_the_base_undoes_deletions_in_the_extensions_and_a_panic_alone_keeps_them() {
    let store = store_of![host("a"), machine(1, "a"), host("b"), machine(2, "b")];
    let panics = |tx: &mut WriteTx<'_, Hardware>, name: &str| -> Result<(), ()> {
        tx.delete::<Host>(name).unwrap();
        resume_unwind(Box::new(()))
    };
    let done = run(&store, &|tx| {
        let write = |tx: &mut WriteTx<'_, Hardware>| {
            let undone = tx.step(|tx| Err::<(), _>(tx.delete::<Host>("a")));
            assert!(undone.unwrap_err().is_ok());
            assert!(catch_unwind(AssertUnwindSafe(|| tx.step(|tx| panics(tx, "a")))).is_err());
            assert_eq!((tx.len::<Host>(), tx.bytes()), (2, 0));
            panics(tx, "b")
        };
        let nested = || Cloud::write(tx, |tx| Hardware::write(tx, write));
        assert!(catch_unwind(AssertUnwindSafe(nested)).is_err());
        Ok(())
    });
    assert_eq!(done.unwrap(), "-machine 2, -host b");
    assert_eq!(contents(&store.view()), "host a, machine 1");
}

#[test]
fn a_portion_of_the_base_counts_the_deletions_in_the_extensions() {
    let limits = Limits {
        portion: 5,
        ..Limits::WIDE
    };
    let hosts = [(1, "a"), (2, "b"), (3, "c")];
    let objects = hosts.map(|(id, name)| [any(host(name)), any(machine(id, name))]);
    let deleted = outcome(&limits.store_of(objects.concat()), |tx| {
        Hardware::write(tx, |tx| tx.delete_portion(Query::<Host>::all()))
    });
    assert_eq!(deleted, "-machine 1, -host a, -machine 2, -host b");
}

/// Regression: the portion took the transaction of the base for an empty one, so the whole transaction became too large.
#[test]
fn a_portion_of_the_base_counts_the_earlier_changes() {
    let limits = Limits {
        changes: 2,
        ..Limits::WIDE
    };
    let store = limits.store_of([any(host("a")), any(machine(1, "a"))]);
    let full = run(&store, &|tx| {
        tx.create(alarm(1, None, None))?;
        Ok(Hardware::write(tx, |tx| tx.delete_portion(Query::<Host>::all())).map(drop)?)
    });
    assert_matches!(
        full,
        Err(WriteError::Delete(DeleteError::TransactionFull { .. }))
    );
}

#[test]
fn a_rule_of_an_extension_that_panics_leaves_the_transaction_as_it_was() {
    let store = store_of![host("a"), machine(PANICS, "a"), disk(PANICS)];
    let done = outcome(&store, |tx| {
        Hardware::write(tx, |tx| {
            assert!(catch_unwind(AssertUnwindSafe(|| tx.delete::<Host>("a"))).is_err());
            tx.create(host("b").below("a"))
        })
    });
    assert_eq!(done, "+host b");
    assert_eq!(
        contents(&store.view()),
        "host a, host b, machine 9999, disk 9999"
    );
}
