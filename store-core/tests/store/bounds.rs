//! Limits on transactions in flight: writers wait at them without blocking anybody else.

use std::assert_matches;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{HistoryError, Loopback, LoopbackOptions};
use serde::{Deserialize, Serialize};
use store_core::{
    AbortReason, CreateError, Meta, Object, Pending, Store, StoreOptions, TransactionError,
    Version, Watch, WriteTx, schema,
};

#[derive(Debug, Serialize, Deserialize, Object)]
struct Counter {
    #[key]
    id: u64,
    meta: Meta,
}

schema! { struct Counters { Counter } }

fn submit(store: &Store<Runner>, id: &str) -> Pending<(), CreateError> {
    store.submit(|tx| tx.create(job(id)).map(drop))
}

#[test]
fn writers_that_wait_for_room_do_not_hold_the_writer_lock() {
    let log = Manual::new();
    let mut options = options();
    options.in_flight_max = 2;
    let store: Store<Runner> = Store::with_options(log.clone(), options).unwrap();
    let _pending = ["a", "b"].map(|id| submit(&store, id));
    thread::scope(|scope| {
        let later = ["c", "d", "e"].map(|id| scope.spawn(|| submit(&store, id).wait().unwrap()));
        while store.stats().waiting_writers < 3 {
            thread::yield_now();
        }
        assert!(store.writer_held_for().is_zero(), "the writer lock is free");
        assert_eq!(log.taken(), [1, 2], "no transaction exceeds the limit");
        while store.view().version() < Version::new(5) {
            assert!(store.stats().in_flight <= 2);
            if !log.taken().is_empty() {
                log.commit(1);
            }
            thread::yield_now();
        }
        for later in later {
            later.join().unwrap();
        }
    });
    let stats = store.stats();
    assert_eq!((stats.in_flight, stats.waiting_writers), (0, 0));
}

#[test]
fn closing_the_store_releases_writers_that_wait_for_room() {
    let log = Manual::new();
    let mut options = options();
    options.in_flight_bytes_max = 1;
    let store: Store<Runner> = Store::with_options(log, options).unwrap();
    let _pending = submit(&store, "a");
    thread::scope(|scope| {
        let waiting = ["b", "c"].map(|id| scope.spawn(|| submit(&store, id).wait()));
        while store.stats().waiting_writers < 2 {
            thread::yield_now();
        }
        store.close();
        for waiting in waiting {
            let end = waiting.join().unwrap();
            assert_matches!(end, Err(TransactionError::Aborted(AbortReason::Stopped)));
        }
    });
}

/// With large objects, a limit on the number of changes does not limit memory.
#[test]
fn the_history_in_memory_is_also_limited_in_bytes() {
    let mut options = options();
    options.history_bytes_max = 10_000;
    let log = LoopbackOptions {
        history_entries_max: 1,
        ..LoopbackOptions::default()
    };
    let store: LocalStore = Store::with_options(Loopback::with(log), options).unwrap();
    for number in 1..=20 {
        let mut large = job(&number.to_string());
        large.name = "x".repeat(2_000) + &large.name;
        create(&store, [large]);
        assert!(store.stats().history_bytes <= 10_000);
    }
    let stats = store.stats();
    assert_eq!(stats.history_changes, 4);
    assert!(stats.history_bytes > 8_000);
    let oldest = Version::new(16);
    assert!(store.watch_from(oldest, Watch::everything()).is_ok());
    let gone = store.watch_from(Version::new(15), Watch::everything());
    assert_matches!(gone, Err(HistoryError::Compacted { .. }));
    // A transaction that is larger than the limit is not kept.
    let mut larger = job("larger");
    larger.name = "x".repeat(20_000);
    create(&store, [larger]);
    let stats = store.stats();
    assert_eq!((stats.history_changes, stats.history_bytes), (0, 0));
}

/// Regression: a store with 60 objects kept 65 536 changes, and grew to 141 MiB.
#[test]
fn the_history_follows_the_size_of_the_state_unless_it_has_a_number() {
    for (history_changes_max, expected) in [
        (StoreOptions::HISTORY_BY_STATE, [11_000, 10_000]),
        (12_000, [11_000, 12_000]),
    ] {
        let options = StoreOptions {
            history_changes_max,
            ..options()
        };
        let store = Store::<Counters>::with_options(Loopback::new(), options).unwrap();
        let after = |write: &dyn Fn(&mut WriteTx<'_, Counters>, u64)| {
            for first in (0..11_000).step_by(20) {
                let written = store.update(|tx| {
                    (first..first + 20).for_each(|id| write(tx, id));
                    Ok::<_, CreateError>(())
                });
                written.unwrap();
            }
            store.stats().history_changes
        };
        let meta = Meta::default();
        let full = after(&|tx, id| drop(tx.create(Counter { id, meta }).unwrap()));
        let empty = after(&|tx, id| drop(tx.delete::<Counter>(&id).unwrap()));
        assert_eq!([full, empty], expected);
    }
}

/// Regression: a small store kept only fifty large transactions, so a watch could not resume from its newest bookmark.
#[test]
fn the_history_of_a_small_store_reaches_back_to_the_newest_bookmark() {
    const CHANGES: u64 = 50;
    let forgetful = Loopback::with(LoopbackOptions {
        history_entries_max: 0,
        ..LoopbackOptions::default()
    });
    let store = Store::<Counters>::new(forgetful).unwrap();
    let (every, meta) = (
        u64::from(Watch::<Counters>::BOOKMARKS_EVERY),
        Meta::default(),
    );
    for _ in 0..every + 10 {
        let written = store
            .update(|tx| (0..CHANGES).try_for_each(|id| tx.upsert(Counter { id, meta }).map(drop)));
        written.unwrap();
    }
    assert_eq!(store.stats().history_changes as u64, every * CHANGES);
    let resumed = store.watch_from(
        store.position_of(Version::new(10)).unwrap(),
        Watch::table::<Counter>(),
    );
    assert_eq!(resumed.unwrap().recv().unwrap().version(), Version::new(11));
}

/// Regression: with a limit of 0 bytes in flight, every writer waited for ever, although nothing was in flight.
#[test]
fn one_transaction_can_always_be_in_flight() {
    for (transactions, bytes) in [(0, 0), (0, usize::MAX), (usize::MAX, 0)] {
        let mut options = options();
        options.in_flight_max = transactions;
        options.in_flight_bytes_max = bytes;
        let store: Store<Runner> = Store::with_options(Manual::new(), options).unwrap();
        let (tell, reported) = mpsc::channel();
        thread::spawn(move || {
            let _pending = submit(&store, "a");
            tell.send(store.stats().in_flight)
        });
        assert_eq!(reported.recv_timeout(Duration::from_mins(1)), Ok(1));
    }
}
