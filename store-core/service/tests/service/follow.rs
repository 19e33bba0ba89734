//! `Store::follow`, on which reconcilers and the page are built.

use std::sync::Arc;
use std::time::SystemTime;

use futures_util::{FutureExt as _, StreamExt as _};
use proposer::{Loopback, LoopbackOptions};
use store_core::{Follow, Followed, Position, Store, StoreOptions, Watch, WatchEnd};

use crate::support::*;

/// Returns a store that remembers five transactions. All such stores have the same epoch.
fn forgetful() -> Store<Tables> {
    let log = Loopback::with(LoopbackOptions {
        history_entries_max: 5,
        ..LoopbackOptions::default()
    });
    let options = StoreOptions {
        history_changes_max: 2,
        clock: Arc::new(|| SystemTime::UNIX_EPOCH),
        ..StoreOptions::default()
    };
    Store::with_options(log, options).unwrap()
}

/// Commits some transactions. Returns the versions that arrive, those of snapshots in brackets.
fn receive(store: &Store<Tables>, follow: &mut Follow<Tables>, commits: u32) -> String {
    for value in 0..commits {
        set(store, 0, value);
    }
    let mut items = Vec::new();
    loop {
        let next = follow.recv().unwrap();
        let version = next.position().version;
        items.push(if matches!(next, Followed::Snapshot(_)) {
            format!("[{version}]")
        } else {
            version.to_string()
        });
        if version == store.view().version() {
            return items.join(" ");
        }
    }
}

#[test]
fn a_slow_receiver_resumes_or_gets_a_snapshot() {
    let (store, watch) = (forgetful(), Watch::everything().with_capacity(1));
    let mut follow = store.follow(watch.clone());
    assert_eq!(receive(&store, &mut follow, 1), "[1]");
    assert_eq!(receive(&store, &mut follow, 5), "2 3 4 5 6");
    assert_eq!(receive(&store, &mut follow, 20), "7 [26]");
    let mut follow = store
        .follow(watch)
        .after("1@7".parse::<Position>().unwrap())
        .skipping_ahead();
    assert_eq!(receive(&store, &mut follow, 0), "[26]");
    assert_eq!(receive(&store, &mut follow, 3), "27 [29]");
    drop(store);
    assert_eq!(follow.recv().unwrap_err(), WatchEnd::Closed);
}

#[test]
fn a_replica_that_is_behind_returns_nothing_old() {
    let store = forgetful();
    let mut follow = store
        .follow(Watch::everything())
        .after("2@1".parse::<Position>().unwrap());
    for value in 0..2 {
        assert!(follow.next().now_or_never().is_none());
        set(&store, 0, value);
    }
    assert_eq!(receive(&store, &mut follow, 1), "3");
}

#[tokio::test]
async fn a_stream_ends_after_its_error() {
    let store = store();
    let mut follow = store.follow(Watch::everything().filter(|_| panic!("as ordered")));
    follow.next().await.unwrap().unwrap();
    let version = set(&store, 0, 0);
    assert_eq!(
        follow.next().await.unwrap().unwrap_err(),
        WatchEnd::Panicked { version }
    );
    assert!(follow.next().await.is_none());
}
