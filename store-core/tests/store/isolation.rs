//! Isolation: one test for each anomaly that must not occur, named after it.
//!
//! The names come from Berenson et al., "A Critique of ANSI SQL Isolation Levels" (1995), and from the lists of go-memdb
//! and Adya. Transactions are serial and readers see a single version, so none of the anomalies is possible.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crate::support::*;
use store_core::{Query, Read, Snapshot, UpdateError};

fn priorities(state: &impl Read<Schema = Runner>) -> Vec<i64> {
    state
        .find(Query::<Job>::all())
        .map(|job| job.priority)
        .collect()
}

fn set(store: &LocalStore, id: &str, priority: i64) {
    let done = store.update(|tx| {
        let mut job = (**tx.get::<Job>(&id.to_owned()).expect("the job exists")).clone();
        job.priority = priority;
        tx.update(job).map(drop)
    });
    done.expect("there is no other writer");
}

fn two_jobs() -> LocalStore {
    let store = store();
    create(&store, [job("a"), job("b")]);
    store
}

/// Anomaly: a reader sees a write before it is committed.
#[test]
fn no_dirty_read() {
    let store = two_jobs();
    let aborted = store.update(|tx| {
        let mut job = (**tx.get::<Job>(&"a".to_owned()).expect("the job exists")).clone();
        job.priority = 7;
        tx.update(job).expect("the job exists");
        assert_eq!(
            priorities(&store.view()),
            [0, 0],
            "uncommitted writes are invisible"
        );
        Err::<(), &str>("no")
    });
    assert!(aborted.is_err());
    assert_eq!(priorities(&store.view()), [0, 0], "aborted writes too");
}

/// Anomaly: two transactions write the same objects, and a reader sees a mixture of both.
#[test]
fn no_dirty_write() {
    let store = two_jobs();
    thread::scope(|scope| {
        for number in 1..=2 {
            let store = &store;
            scope.spawn(move || {
                for _ in 0..200 {
                    let done = store.update(|tx| {
                        for id in ["a", "b"] {
                            let mut job =
                                (**tx.get::<Job>(&id.to_owned()).expect("it is there")).clone();
                            job.priority = number;
                            tx.update(job)?;
                        }
                        Ok::<_, UpdateError>(())
                    });
                    done.expect("transactions are serial");
                    let seen = priorities(&store.view());
                    assert_eq!(seen[0], seen[1], "both objects come from one transaction");
                }
            });
        }
    });
}

/// Anomaly: a reader reads an object twice and gets different results.
#[test]
fn no_non_repeatable_read() {
    let store = two_jobs();
    let view = store.view();
    let before = priorities(&view);
    set(&store, "a", 7);
    assert_eq!(priorities(&view), before);
}

/// Anomaly: a reader repeats a query and finds different objects.
#[test]
fn no_phantom() {
    let store = two_jobs();
    let view = store.view();
    let found = |view: &Snapshot<Runner>| ids(view.find(BY_PRIORITY.range(&0..&10))).join(",");
    let before = found(&view);
    create(&store, [job("c")]);
    set(&store, "a", 70);
    assert_eq!(found(&view), before);
    assert_eq!(found(&store.view()), "b,c");
}

/// Anomaly: two transactions read an object and both update it, and one of the updates is lost.
#[test]
fn no_lost_update() {
    let store = two_jobs();
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for _ in 0..100 {
                    let done = store.update(|tx| {
                        let mut job =
                            (**tx.get::<Job>(&"a".to_owned()).expect("it is there")).clone();
                        job.priority += 1;
                        tx.update(job).map(drop)
                    });
                    done.expect("transactions are serial");
                }
            });
        }
    });
    assert_eq!(priorities(&store.view()), [400, 0]);

    // Across transactions, the version check detects it.
    let stale = (**store
        .view()
        .get::<Job>(&"a".to_owned())
        .expect("the job exists"))
    .clone();
    set(&store, "a", 500);
    let lost = store.update(|tx| tx.update(stale.clone()).map(drop));
    assert!(
        lost.is_err(),
        "an update based on an old version is rejected"
    );
}

/// Anomaly: a reader sees one object before, and another object after, a transaction that changed both.
#[test]
fn no_read_skew() {
    let store = two_jobs();
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            for number in 1..=500 {
                let done = store.update(|tx| {
                    for (id, priority) in [("a", number), ("b", -number)] {
                        let mut job =
                            (**tx.get::<Job>(&id.to_owned()).expect("it is there")).clone();
                        job.priority = priority;
                        tx.update(job)?;
                    }
                    Ok::<_, UpdateError>(())
                });
                done.expect("there is no other writer");
            }
            stop.store(true, Ordering::Release);
        });
        while !stop.load(Ordering::Acquire) {
            assert_eq!(priorities(&store.view()).iter().sum::<i64>(), 0);
        }
    });
}

/// Anomaly: two transactions each check what the other one changes, and together violate a rule that both of them observed.
#[test]
fn no_write_skew() {
    let store = two_jobs();
    set(&store, "a", 1);
    set(&store, "b", 1);
    thread::scope(|scope| {
        for id in ["a", "b"] {
            let store = &store;
            scope.spawn(move || {
                // The rule: at least one of the two priorities stays 1.
                let _ = store.update(|tx| {
                    if priorities(tx).iter().sum::<i64>() < 2 {
                        return Err(());
                    }
                    let mut job = (**tx.get::<Job>(&id.to_owned()).expect("it is there")).clone();
                    job.priority = 0;
                    tx.update(job).map(drop).map_err(drop)
                });
            });
        }
    });
    assert_eq!(priorities(&store.view()).iter().sum::<i64>(), 1);
}

/// Anomaly: a transaction does not see its own writes.
#[test]
fn reads_its_own_writes() {
    let store = two_jobs();
    let done = store.update(|tx| {
        tx.create(job("c")).expect("the job is new");
        tx.delete::<Job>(&"a".to_owned()).expect("the job exists");
        assert_eq!(ids(tx.find(Query::<Job>::all())), ["b", "c"]);
        assert_eq!(ids(tx.find(BY_NAME.eq("name-c"))), ["c"]);
        Ok::<_, ()>(())
    });
    done.expect("the closure returns no error");
}

/// Anomaly: an open iterator sees later writes. Within a transaction the compiler prevents them, and a snapshot never
/// changes.
#[test]
fn an_iterator_is_stable() {
    let store = two_jobs();
    let view = store.view();
    let mut rows = view.find(Query::<Job>::all());
    assert_eq!(rows.next().map(|job| job.id.as_str()), Some("a"));
    store
        .update(|tx| tx.delete::<Job>(&"b".to_owned()).map(drop))
        .expect("the job exists");
    assert_eq!(rows.next().map(|job| job.id.as_str()), Some("b"));
    assert!(rows.next().is_none());
}

/// Anomaly: a later snapshot shows an older state.
#[test]
fn versions_only_rise() {
    let store = two_jobs();
    thread::scope(|scope| {
        let writer = scope.spawn(|| (0..500).for_each(|number| set(&store, "a", number)));
        let mut last = (store.view().version(), i64::MIN);
        while !writer.is_finished() {
            let view = store.view();
            let now = (view.version(), priorities(&view)[0]);
            assert!(now.0 >= last.0 && (now.0 > last.0 || now.1 == last.1 || last.1 == i64::MIN));
            last = now;
        }
    });
}
