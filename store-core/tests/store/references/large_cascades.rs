//! Deleting a cascade in portions: its cost, other writers in between, and logs that fail.

use std::sync::Arc;

use proposer::testing::Minimal;
use proposer::{Fault, Faulty, Plan};
use store_core::{Read as _, Store, WriteError};

use super::tables::*;

const SMALL: Limits = Limits {
    changes: 10,
    portion: 5,
    bytes: None,
};

/// Returns a store in which each machine needs the previous one. Machine 0 is on the host `a`, and the others are on `b`.
fn chain(length: u64) -> Store<Monitored> {
    let link = |id| machine(id, "b").needing(&[id - 1]);
    let machines = (1..length).map(link).chain([machine(0, "a")]).map(any);
    SMALL.store_of(machines.chain([host("a"), host("b")].map(any)))
}

fn portion(store: &Store<Monitored>) -> String {
    outcome(store, |tx| tx.delete_cascade_portion::<Host>("a"))
}

#[test]
fn all_portions_together_take_linear_work_while_others_write() {
    let (store, mut id) = (chain(500), 1_000);
    outcome(&store, |tx| tx.upsert(machine(0, "a").needing(&[1])));
    let before = CHECKS.get();
    let delete = |tx: &mut Tx<'_>| tx.delete_cascade_portion::<Host>("a");
    while store.update(delete).unwrap().value.more {
        id += 1;
        // An update on a cycle and a creation within the cascade, and a creation and a cascade outside of it.
        let written = store.update(|tx| {
            if tx.get::<Machine>(&1).is_some() {
                tx.modify::<Machine>(&1, |_| ())?;
            }
            tx.upsert(machine(id, "a"))?;
            tx.upsert(host("c"))?;
            tx.upsert(machine(499, "c"))?;
            Ok::<_, WriteError>(tx.delete::<Host>("c")?)
        });
        written.unwrap();
    }
    assert_eq!(contents(&store.view()), "host b");
    let checks = CHECKS.get() - before;
    assert!(checks < 5 * 500, "{checks}");
}

#[test]
fn an_object_that_leaves_the_cascade_between_portions_stays_with_its_own_cascade() {
    let store = chain(20);
    portion(&store);
    outcome(&store, |tx| tx.upsert(machine(2, "b")));
    assert_eq!(portion(&store), "-machine 1, -machine 0, -host a");
    assert_eq!(store.view().len::<Machine>(), 13);
}

#[test]
fn a_refusal_that_arises_between_portions_stops_the_next_one() {
    type Write<'a> = &'a dyn Fn(&mut Tx<'_>) -> Result<(), WriteError>;
    let cases: [(Write<'_>, _); 3] = [
        (
            &|tx| tx.upsert(machine(0, "a").locked()).map(drop),
            "machine 0 is locked",
        ),
        (
            &|tx| tx.upsert(machine(50, "a").locked()).map(drop),
            "machine 50 is locked",
        ),
        (
            &|tx| tx.upsert(host("b").with_spare("a")).map(drop),
            "in use: host b (spares) -> host a",
        ),
    ];
    for (write, refusal) in cases {
        let store = chain(20);
        portion(&store);
        run(&store, write).unwrap();
        assert_eq!(portion(&store), refusal);
    }
}

#[test]
fn a_cycle_that_exceeds_a_transaction_is_refused_until_it_is_opened() {
    let store = chain(20);
    outcome(&store, |tx| tx.upsert(machine(0, "a").needing(&[10])));
    assert_eq!(portion(&store), "cycle of 11: machine 10");
    outcome(&store, |tx| tx.upsert(machine(0, "a").needing(&[9])));
    assert_eq!(store.delete_cascade::<Host>("a").unwrap().count, 21);
}

#[test]
fn a_repeated_call_finishes_on_a_log_that_hides_its_limit_and_loses_portions() {
    let faults = [Fault::Abort, Fault::None, Fault::Unknown];
    let plan = Plan::script(std::iter::repeat_n(Fault::None, 103).chain(faults));
    let store = Store::<Monitored>::new(Arc::new(Faulty::new(Minimal::new(1_000), plan))).unwrap();
    outcome(&store, |tx| tx.create(host("a")));
    for id in 0..100 {
        store.update(|tx| tx.create(machine(id, "a"))).unwrap();
    }
    let failures = (0..3).take_while(|_| store.delete_cascade::<Host>("a").is_err());
    assert!((1..3).contains(&failures.count()));
    assert_eq!(contents(&store.view()), "");
    assert_eq!(store.delete_cascade::<Host>("a").unwrap().count, 0);
}

/// Regression: the objects kept the order that they had as a cycle, so a target could go before its referrer.
#[test]
fn a_cycle_that_is_opened_between_two_portions_is_deleted_from_its_referrer() {
    for (target, referrer) in [(0, 1), (1, 0)] {
        let store = chain(20);
        outcome(&store, |tx| tx.upsert(machine(0, "a").needing(&[1])));
        outcome(&store, |tx| tx.upsert(machine(1, "a").needing(&[0])));
        portion(&store);
        outcome(&store, |tx| tx.upsert(machine(target, "a")));
        let changes: Vec<_> = (0..4).map(|_| portion(&store)).collect();
        let expected = format!("-machine {referrer}, -machine {target}");
        assert!(changes.join(", ").contains(&expected), "{changes:?}");
    }
}
