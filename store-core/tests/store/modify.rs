//! `Store::modify` has the result of the same change in a transaction, also if the object changes while its closure runs.

use std::assert_matches;
use std::cell::Cell;
use std::sync::Arc;
use std::thread;

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{
    AbortReason, Meta, Object, Read as _, Store, TransactionError, UpdateError, schema,
};

use crate::support::options;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Counter {
    #[key]
    id: u64,
    meta: Meta,
    #[unique]
    name: String,
    count: u64,
}

schema! { struct Tables { Counter } }

/// Returns a store with the counters 0 and 1.
fn store() -> Store<Tables> {
    let store = Store::with_options(Loopback::new(), options()).unwrap();
    store.set_quota(Some(10_000));
    for id in 0..2 {
        let counter = Counter {
            id,
            name: id.to_string(),
            ..Counter::default()
        };
        store.update(|tx| tx.create(counter.clone())).unwrap();
    }
    store
}

fn count(store: &Store<Tables>, id: u64) {
    store.modify::<Counter>(&id, |it| it.count += 1).unwrap();
}

#[test]
fn the_closure_runs_again_only_if_its_object_has_changed() {
    for (changed, expected) in [(0, (2, 2)), (1, (1, 1))] {
        let (store, runs) = (store(), Cell::new(0));
        let done = store.modify::<Counter>(&0, |counter| {
            if runs.replace(runs.get() + 1) == 0 {
                // Under the lock, this would fail.
                count(&store, changed);
            }
            counter.count += 1;
        });
        let (done, view) = (done.unwrap(), store.view());
        assert_eq!((runs.get(), done.value.count), expected);
        assert_eq!([done.version, done.value.meta.version], [view.version(); 2]);
        assert!(Arc::ptr_eq(&done.value, view.get::<Counter>(&0).unwrap()));
    }
}

#[test]
fn a_contended_key_loses_no_update() {
    let store = store();
    thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| (0..200).for_each(|_| count(&store, 0)));
        }
    });
    assert_eq!(store.view().get::<Counter>(&0).unwrap().count, 1_600);
}

/// The closure guesses a version, whose encoding may be shorter than that of the real one.
#[test]
fn the_size_of_the_state_is_exact_at_each_version() {
    let store = store();
    for _ in 0..150 {
        let other = Cell::new(Some(1));
        let change = |_: &mut Counter| other.take().into_iter().for_each(|id| count(&store, id));
        store.modify(&0, change).unwrap();
        let (mut saved, fresh) = (Vec::new(), Arc::new(proposer::Follower::new()));
        store.save(&mut saved).unwrap();
        let copy = Store::<Tables>::new(Arc::clone(&fresh)).unwrap();
        fresh.restore(&mut &*saved).unwrap();
        copy.set_quota(Some(10_000));
        assert_eq!(store.stats().state_bytes, copy.stats().state_bytes);
        // So that both calls meet each boundary.
        count(&store, 1);
    }
}

#[test]
fn each_refusal_is_that_of_a_transaction() {
    let store = store();
    let before = store.view().version();
    let rename = |id, name: &str| {
        let change = |counter: &mut Counter| name.clone_into(&mut counter.name);
        let expected = store.update(|tx| tx.modify(&id, change)).unwrap_err();
        let error = store.modify(&id, change).unwrap_err();
        assert_eq!(error.to_string(), expected.to_string());
        error
    };
    assert_matches!(rename(7, "missing"), TransactionError::Rejected(_));
    assert_matches!(rename(0, "1"), TransactionError::Rejected(_));
    assert_matches!(
        rename(0, &"x".repeat(20_000)),
        TransactionError::Aborted(AbortReason::OverQuota { .. })
    );
    let failed = store.try_modify::<Counter, (), Option<UpdateError>>(&0, |_| Err(None));
    assert_matches!(failed, Err(TransactionError::Rejected(None)));
    assert_eq!(store.view().version(), before);
}

#[test]
fn a_changed_key_is_an_error() {
    let store = store();
    let renamed = store.modify::<Counter>(&0, |counter| counter.id = 7);
    assert_matches!(
        renamed,
        Err(TransactionError::Rejected(UpdateError::KeyChanged { .. }))
    );
    assert!(store.view().get::<Counter>(&7).is_none());
}

#[test]
fn the_value_is_that_of_the_run_that_is_committed() {
    for (changed, is_claimed) in [(0, false), (1, true)] {
        let store = store();
        let rival = Cell::new(Some(changed));
        let done = store.try_modify(&0, |counter: &mut Counter| {
            rival.take().into_iter().for_each(|id| count(&store, id));
            let is_free = counter.count == 0;
            counter.count += u64::from(is_free);
            Ok::<_, UpdateError>(is_free)
        });
        let (counter, value) = done.unwrap().value;
        assert_eq!((counter.count, value), (1, is_claimed));
    }
}

/// Each copy of an object within one transaction, after each number of later writes.
#[test]
fn a_stale_copy_undoes_no_write_of_its_own_transaction() {
    for (earlier, later) in (0..3).flat_map(|it| [(it, 0), (it, 1), (it, 2)]) {
        let store = store();
        let done = store.update(|tx| {
            let add = |tx: &mut store_core::WriteTx<'_, Tables>| {
                tx.modify::<Counter>(&0, |it| it.count += 1).map(drop)
            };
            (0..earlier).try_for_each(|_| add(tx))?;
            let copy = Counter::clone(tx.get::<Counter>(&0).unwrap());
            (0..later).try_for_each(|_| add(tx))?;
            tx.update(copy)
        });
        assert_eq!(done.is_ok(), later == 0, "{earlier} and {later}: {done:?}");
    }
}
