//! Memory of replaced states: the next transaction frees it, or `collect`.

use std::sync::{Arc, Weak, mpsc};
use std::thread;

use crate::support::manual::Manual;
use crate::support::{Job, LocalStore, Runner, create, job, options};
use proposer::Loopback;
use store_core::{Read as _, Store};

fn store() -> LocalStore {
    let mut options = options();
    options.history_changes_max = 1;
    let log = proposer::LoopbackOptions {
        history_entries_max: 1,
        ..proposer::LoopbackOptions::default()
    };
    Store::with_options(Loopback::with(log), options).unwrap()
}

fn change(store: &LocalStore, name: &str) -> Weak<Job> {
    let id = "a".to_owned();
    let before = Arc::downgrade(store.view().get::<Job>(&id).unwrap());
    store
        .update(|tx| {
            let mut job = Job::clone(tx.get::<Job>(&id).unwrap());
            name.clone_into(&mut job.name);
            tx.update(job).map(drop)
        })
        .unwrap();
    before
}

#[test]
fn later_transactions_free_what_one_has_replaced() {
    let store = store();
    create(&store, [job("a")]);
    let replaced: Vec<_> = (0..10)
        .map(|number| change(&store, &number.to_string()))
        .collect();
    let alive = replaced
        .iter()
        .filter(|old| old.upgrade().is_some())
        .count();
    assert!((1..=4).contains(&alive), "{alive} of 10 are there");
}

/// Nobody reads during the transactions, so only the commits can release the state that the store has cached for the reader.
#[test]
fn an_idle_thread_keeps_no_replaced_state_alive() {
    let store = &store();
    create(store, [job("a")]);
    let id = &"a".to_owned();
    let ((has_read, read), (end, may_end)) = (mpsc::channel(), mpsc::channel::<()>());
    thread::scope(move |scope| {
        scope.spawn(move || {
            let first = Arc::downgrade(store.view().get::<Job>(id).unwrap());
            has_read.send(first).unwrap();
            may_end.recv().unwrap_err();
        });
        let first = read.recv().unwrap();
        for _ in 0..5 {
            let changed = store.update(|tx| tx.modify::<Job>(id, |job| job.priority += 1));
            changed.unwrap();
        }
        assert!(first.upgrade().is_none());
        drop(end);
    });
}

/// Each transaction frees what one earlier transaction replaced. After a burst, the backlog shrinks with each further one.
#[test]
fn a_backlog_of_replaced_states_shrinks_with_later_transactions() {
    const MANY: usize = 300;
    let (manual, mut options) = (Manual::new(), options());
    options.history_changes_max = 1;
    let store = Store::<Runner>::with_options(manual.clone(), options).unwrap();
    let id = "a".to_owned();
    let rename = |number: usize| {
        store.submit(|tx| {
            let mut job = Job::clone(tx.get::<Job>(&id).unwrap());
            job.name = number.to_string();
            tx.update(job).map(|job| Arc::downgrade(&job))
        })
    };
    let created = store.submit(|tx| tx.create(job("a")).map(drop));
    manual.commit(1);
    created.wait().unwrap();
    let pending: Vec<_> = (0..MANY).map(rename).collect();
    manual.commit(MANY);
    let made: Vec<_> = pending
        .into_iter()
        .map(|one| one.wait().unwrap().value)
        .collect();
    let alive = || made.iter().filter(|job| job.upgrade().is_some()).count();
    assert!(alive() > MANY - 10, "nothing has been freed yet");
    let mut before = alive();
    for number in 0..MANY {
        let one = rename(number);
        manual.commit(1);
        one.wait().unwrap();
        let now = alive();
        assert!(
            before - now <= 2,
            "{before} to {now}: one transaction freed too many"
        );
        before = now;
    }
    assert_eq!(alive(), 0);
}

#[test]
fn collect_frees_what_the_last_transactions_replaced() {
    let store = store();
    create(&store, [job("a")]);
    let first = change(&store, "one");
    let second = change(&store, "two");
    store.collect();
    // The history has room for one change, which refers to the object that the last update replaced.
    assert!(first.upgrade().is_none());
    assert!(second.upgrade().is_some());
}
