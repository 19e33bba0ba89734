//! What a deletion takes with it, in which order, and when it changes nothing.

use std::assert_matches;

use store_core::{AbortReason, BaseOf as _, Read as _, TransactionError, Watch};

use super::tables::*;

#[test]
fn a_cascade_deletes_referring_objects_first_and_returns_its_target() {
    let store = store_of![
        host("a"),
        host("ab"),
        machine(1, "a"),
        machine(2, "ab"),
        disk(1),
        disk(2)
    ];
    let deleted = run(&store, &|tx| {
        assert_eq!(tx.delete::<Host>("a")?.name, "a");
        Ok(())
    });
    assert_eq!(deleted.unwrap(), "-disk 1, -machine 1, -host a");
    assert_eq!(contents(&store.view()), "host ab, machine 2, disk 2");
    assert_eq!(outcome(&store, |tx| tx.delete::<Disk>(&2)), "-disk 2");
}

#[test]
fn any_target_of_a_list_takes_the_object_with_it() {
    let both = machine(3, "a").needing(&[1, 2]);
    let store = store_of![host("a"), machine(1, "a"), machine(2, "a"), both];
    assert_eq!(delete_machine(&store, 2), "-machine 3, -machine 2");
}

#[test]
fn an_object_that_two_paths_reach_is_deleted_once_and_before_both() {
    let store = store_of![
        host("a"),
        machine(1, "a"),
        machine(2, "a").needing(&[1, 3]),
        machine(3, "a").needing(&[1]),
    ];
    assert_eq!(
        delete_host(&store, "a"),
        "-machine 2, -machine 3, -machine 1, -host a"
    );
}

#[test]
fn a_cycle_is_deleted_if_it_cascades_and_must_be_opened_otherwise() {
    let store = store_of![
        host("a").below("c"),
        host("b").below("a"),
        host("c").below("b"),
        host("x").with_spare("y"),
        host("y").with_spare("x"),
    ];
    assert_eq!(delete_host(&store, "a"), "-host c, -host b, -host a");
    assert_eq!(
        delete_host(&store, "x"),
        "in use: host y (spares) -> host x"
    );
    assert_eq!(outcome(&store, |tx| tx.upsert(host("y"))), "~host y");
    assert_eq!(delete_host(&store, "x"), "-host x");
}

#[test]
fn only_a_reference_from_outside_prevents_a_cascade() {
    let store = store_of![
        host("a"),
        host("b"),
        machine(1, "a"),
        disk(1),
        machine(2, "a").mounting(&[1]),
        machine(3, "b").mounting(&[1]),
    ];
    assert_eq!(
        delete_host(&store, "a"),
        "in use: machine 3 (mounts) -> disk 1"
    );
    assert_eq!(delete_machine(&store, 3), "-machine 3");
    assert_eq!(
        delete_host(&store, "a"),
        "-machine 2, -disk 1, -machine 1, -host a"
    );
}

#[test]
fn a_rule_of_any_object_undoes_the_whole_cascade() {
    let locked = machine(2, "a").locked();
    let store = store_of![host("a"), machine(1, "a"), locked, machine(3, "a"), disk(2)];
    assert_eq!(delete_host(&store, "a"), "machine 2 is locked");
    assert_eq!(delete_machine(&store, 2), "machine 2 is locked");
}

#[test]
fn a_rule_sees_the_earlier_deletions_of_its_cascade() {
    const ID: u64 = UNLOCKED_BY_ITS_DISK;
    let store = || store_of![host("a"), machine(ID, "a"), disk(ID)];
    assert_eq!(delete_host(&store(), "a"), "-disk 99, -machine 99, -host a");
    assert_eq!(delete_machine(&store(), ID), "-disk 99, -machine 99");
}

/// The stack has fewer than 50 bytes for each link.
#[test]
fn a_long_chain_and_a_long_cycle_need_no_stack() {
    const LINKS: u64 = 2_000;
    for first_needs in [0, LINKS - 1] {
        let link = |id: u64| machine(id, "a").needing(&[id.checked_sub(1).unwrap_or(first_needs)]);
        let store = Limits::WIDE.store_of((0..LINKS).map(link).map(any));
        let delete = move || {
            store.update(|tx| tx.delete::<Machine>(&0)).unwrap();
            store
        };
        let thread = proposer::internal::threads::builder("small")
            .stack_size(96 << 10)
            .spawn(delete);
        assert!(thread.unwrap().join().unwrap().view().is_empty::<Machine>());
    }
}

#[test]
fn watchers_get_each_deletion_in_one_batch() {
    let store = store_of![host("a"), machine(1, "a"), machine(2, "a"), disk(2)];
    let watches = [
        (Watch::everything(), 4),
        (Watch::table::<Disk>(), 1),
        (Watch::object::<Machine>(&2), 1),
        (Watch::query(Machine::BY_HOST.eq("a")), 2),
    ];
    let watches = watches.map(|(watch, events)| (store.watch(watch), events));
    let deleted = delete_host(&store, "a");
    for (mut watch, events) in watches {
        let batch = watch.try_recv().unwrap();
        assert_eq!(batch.events().len(), events);
        for event in batch.events().chunks(1) {
            assert!(deleted.contains(&describe(event)));
        }
    }
}

fn host_with_machines(limits: Limits, count: u64) -> store_core::Store<Monitored> {
    let machines = (0..count).map(|id| any(machine(id, "a")));
    limits.store_of(machines.chain([any(host("a"))]))
}

#[test]
fn a_cascade_may_fill_a_transaction_but_not_exceed_it() {
    let all = host_with_machines(Limits::WIDE, 9);
    let bytes = all.update(|tx| tx.delete::<Host>("a").map(|_| tx.bytes()));
    let bytes = bytes.unwrap().value;
    for (changes, bytes, fits) in [
        (10, None, true),
        (9, None, false),
        (10, Some(bytes), true),
        (10, Some(bytes - 1), false),
    ] {
        let limits = Limits {
            changes,
            bytes,
            ..Limits::WIDE
        };
        let store = host_with_machines(limits, 9);
        let outcome = delete_host(&store, "a");
        assert_eq!(store.view().is_empty::<Host>(), fits, "{limits:?}");
        assert!(fits || outcome.starts_with("too large: machine "));
        assert!(fits || outcome.ends_with(" (host) -> host a"));
    }
}

#[test]
fn the_advice_for_a_cascade_that_is_too_large_works() {
    for (changes, bytes) in [(10, None), (1_000, Some(1_000))] {
        let limits = Limits {
            changes,
            bytes,
            ..Limits::WIDE
        };
        let store = host_with_machines(limits, 50);
        let error = store.update(|tx| tx.delete::<Host>("a")).unwrap_err();
        assert!(error.to_string().contains("`Store::delete_cascade`"));
        assert_eq!(store.delete_cascade::<Host>("a").unwrap().count, 51);
        assert_eq!(contents(&store.view()), "");
    }
}

#[test]
fn a_cascade_that_fits_only_alone_fails_its_transaction_but_not_a_batch() {
    let limits = Limits {
        changes: 10,
        ..Limits::WIDE
    };
    let store = host_with_machines(limits, 9);
    let error = store.update(|tx| {
        tx.create(host("b")).unwrap();
        tx.delete::<Host>("a")
    });
    assert_matches!(
        error,
        Err(TransactionError::Aborted(
            AbortReason::TooManyChanges { .. }
        ))
    );
    let report = store.batch(|batch| {
        batch.step(|tx| tx.create(host("b"))).unwrap();
        batch.step(|tx| tx.delete::<Host>("a")).map(drop)
    });
    assert_eq!(report.unwrap().transactions, 2);
    assert_eq!(contents(&store.view()), "host b");
}

/// Regression: the size hid the rule, and the advice for it deleted the objects of a target that had to stay.
#[test]
fn a_rule_refuses_before_the_size_and_before_the_first_portion() {
    for (changes, bytes) in [(10, None), (1_000, Some(1_000))] {
        for locked in [0, 25, 49] {
            let store = host_with_machines(
                Limits {
                    changes,
                    bytes,
                    portion: 5,
                },
                50,
            );
            outcome(&store, |tx| tx.upsert(machine(locked, "a").locked()));
            let refusal = format!("machine {locked} is locked");
            assert_eq!(delete_host(&store, "a"), refusal);
            assert_eq!(
                outcome(&store, |tx| tx.delete_cascade_portion::<Host>("a")),
                refusal
            );
            let error = store.delete_cascade::<Host>("a").unwrap_err();
            assert_eq!(error.cause.to_string(), refusal);
            assert_eq!(store.view().len::<Machine>(), 50);
        }
    }
}

/// Regression: it skipped the item like one that has failed.
#[test]
fn batch_each_returns_an_item_whose_cascade_is_too_large() {
    let store = host_with_machines(
        Limits {
            changes: 10,
            ..Limits::WIDE
        },
        50,
    );
    let delete =
        |tx: &mut Tx<'_>, name: &&str| Hardware::write(tx, |tx| tx.delete::<Host>(name).map(drop));
    let failed = crate::support::failures(store.batch_each(&["a", "b"], delete));
    assert_matches!(
        failed[..],
        [
            (0, store_core::ItemError::TooLarge),
            (
                1,
                store_core::ItemError::Rejected(store_core::DeleteError::NotFound { .. })
            )
        ]
    );
}
