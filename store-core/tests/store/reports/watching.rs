//! Watches of what happens now.

use std::assert_matches;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use proposer_journal::{Journal, JournalOptions};
use store_core::{Change, Event, NoBatch, Query, Read as _, Store, Watch, WatchEnd};

use crate::reports::row::{BY_GROUP, Row, Rows, create, delete, row, store};

/// cilium/cilium#42953: a watch of a prefix missed that everything below it was deleted at once.
#[test]
fn a_watched_prefix_hears_that_all_of_it_is_gone() {
    let store = store();
    let keys = ["", "ns1/a", "ns1/b", "ns2/a"];
    create(
        &store,
        (0..).zip(keys).map(|(number, key)| row(key, "p", number)),
    );
    let mut below = store.watch(Watch::query(Query::<Row>::key_prefix("ns1/")));
    let mut empty_key = store.watch(Watch::object::<Row>(""));
    let mut everything = store.watch(Watch::query(Query::<Row>::key_prefix("")));
    let deleted = store.update(|tx| {
        for key in ["", "ns1/a", "ns1/b"] {
            tx.delete::<Row>(key)?;
        }
        Ok::<_, store_core::DeleteError>(())
    });
    deleted.unwrap();
    for (watch, events) in [(&mut below, 2), (&mut empty_key, 1), (&mut everything, 3)] {
        assert_eq!(watch.try_recv().unwrap().events().len(), events);
    }
}

/// kubernetes/kubernetes#63356: the event of a deletion carried the version before it, so that a resumed watch heard it twice.
#[test]
fn a_deletion_has_its_own_version() {
    let store = store();
    create(&store, [row("a", "x", 1)]);
    create(&store, [row("b", "x", 2)]);
    let mut watch = store.watch(Watch::object::<Row>("a"));
    delete(&store, "a");
    let batch = watch.try_recv().unwrap();
    assert_eq!(batch.version().get(), 3);
    let Some(Change::Deleted(_)) = batch.events()[0].of::<Row>() else {
        panic!("{batch:?}")
    };
    let mut resumed = store.watch_from(batch.position(), Watch::everything());
    assert_eq!(
        resumed.as_mut().unwrap().try_recv().unwrap_err(),
        NoBatch::Empty
    );
}

/// hashicorp/consul#6530, #3890: blocking queries woke up for every change of the table.
#[test]
fn unrelated_changes_wake_nobody() {
    let store = store();
    let mut mine = store.watch(Watch::query(BY_GROUP.eq("mine")));
    let mut missing = store.watch(Watch::object::<Row>("not there"));
    for number in 0..500 {
        create(&store, [row(&number.to_string(), "other", number)]);
    }
    for watch in [&mut mine, &mut missing] {
        assert_eq!(watch.try_recv().unwrap_err(), NoBatch::Empty);
        assert_eq!(watch.progress().unwrap().version.get(), 500);
    }
    create(&store, [row("not there", "mine", 1_000)]);
    assert_eq!(mine.try_recv().unwrap().version().get(), 501);
    assert_eq!(missing.try_recv().unwrap().version().get(), 501);
}

/// kubernetes/kubernetes#116122: a watcher missed what a restore changed.
#[test]
fn a_restore_tells_watchers_the_difference() {
    let source = store();
    create(
        &source,
        (0..3).map(|number| row(&number.to_string(), "x", number)),
    );
    let mut saved = Vec::new();
    source.save(&mut saved).unwrap();

    let target = store();
    create(&target, [row("2", "y", 7), row("gone", "y", 8)]);
    let (before, mut watch) = target.view_and_watch(Watch::table::<Row>());
    target.restore(saved.as_slice()).unwrap();
    let batch = watch.try_recv().unwrap();
    let told = batch.iter().map(|event| {
        let id = event.of::<Row>().unwrap().object().id.as_str();
        let what = match event {
            Event::Created(_) => "created",
            Event::Updated { .. } => "updated",
            Event::Deleted(_) => "deleted",
        };
        (what, id)
    });
    let told: Vec<_> = told.collect();
    let expected = [
        ("deleted", "gone"),
        ("updated", "2"),
        ("created", "0"),
        ("created", "1"),
    ];
    assert_eq!(told, expected);
    let resumed = target.watch_from(before.position(), Watch::everything());
    assert!(
        resumed.is_err(),
        "versions of before the restore mean another history"
    );
}

/// kubernetes/kubernetes#139526: many watchers that began at once held up every write.
#[test]
fn watchers_begin_while_others_write() {
    let store = store();
    create(
        &store,
        (0..5_000).map(|number| row(&number.to_string(), "x", number)),
    );
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let mut last = 0;
                while !done.load(Ordering::Relaxed) {
                    let (view, mut watch) = store.view_and_watch(Watch::query(BY_GROUP.eq("new")));
                    let seen = view.count(BY_GROUP.eq("new"));
                    assert!(seen >= last, "a later list shows no less");
                    last = seen;
                    // What the list does not show, the watch tells.
                    if seen < 200 {
                        let next = watch.recv().unwrap();
                        assert_eq!(next.version().get(), view.version().get() + 1);
                    }
                }
            });
        }
        for number in 0..200 {
            create(
                &store,
                [row(&format!("new {number}"), "new", 10_000 + number)],
            );
        }
        done.store(true, Ordering::Relaxed);
    });
}

/// A transaction inside the predicate of a watch waited for the thread that it ran on, and the store stood still.
#[test]
fn a_predicate_that_changes_the_store_ends_its_watch_alone() {
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
    check_predicates(&Store::new(journal).unwrap());
    check_predicates(&store());
}

fn check_predicates(store: &Store<Rows>) {
    type Act = fn(&Store<Rows>);
    let acts: [Act; 4] = [
        |store| delete(store, "first"),
        |store| drop(store.submit(|tx| tx.create(row("nested", "x", 9)))),
        |store| {
            store
                .wait_for(store.view().version().next())
                .wait()
                .unwrap();
        },
        Store::close,
    ];
    create(store, [row("first", "x", 0)]);
    for (number, act) in (1..).zip(acts) {
        let own = store.clone();
        let mut careless = store.watch(Watch::everything().filter(move |_| {
            act(&own);
            true
        }));
        let mut other = store.watch(Watch::everything());
        create(store, [row(&number.to_string(), "x", number)]);
        let end = careless.recv().unwrap_err();
        assert_matches!(end, WatchEnd::Panicked { .. });
        assert_eq!(other.recv().unwrap().events().len(), 1);
    }
    assert_eq!(store.view().len::<Row>(), 5);
}
