//! A packed history frees its objects, and gives watches the same events.

use std::assert_matches;
use std::iter::from_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::support::*;
use proposer::{HistoryError, Loopback, LoopbackOptions};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Store, StoreOptions, Stowed, Version, Watch, schema};

/// Returns a store whose log keeps nothing, after a job was created, updated and deleted a hundred times.
fn busy(history_changes_max: usize) -> (Store<Runner>, std::sync::Weak<Job>) {
    let log = Loopback::with(LoopbackOptions {
        history_entries_max: 0,
        ..LoopbackOptions::default()
    });
    let options = StoreOptions {
        history_changes_max,
        ..StoreOptions::default()
    };
    let (store, id) = (Store::with_options(log, options).unwrap(), "a".to_owned());
    let mut first = None;
    for round in 0..100 {
        store.update(|tx| tx.create(job(&id))).unwrap();
        first.get_or_insert(Arc::downgrade(store.view().get::<Job>(&id).unwrap()));
        // Large enough for several parts.
        let name = round.to_string().repeat(2_000);
        store
            .update(|tx| tx.modify::<Job>(&id, |job| job.name.clone_from(&name)))
            .unwrap();
        store.update(|tx| tx.delete::<Job>(&id)).unwrap();
    }
    (store, first.unwrap())
}

fn past(store: &Store<Runner>, after: u64) -> Result<Vec<String>, HistoryError> {
    let mut watch = store.watch_from(Version::new(after), Watch::everything())?;
    let batches = from_fn(|| watch.try_recv().ok());
    Ok(batches
        .map(|batch| format!("{} {:?}", batch.version(), batch.events()))
        .collect())
}

#[test]
fn watches_get_the_same_events_and_the_objects_are_freed() {
    let (store, first) = busy(1_000);
    let (expected, stats) = (past(&store, 0).unwrap(), store.stats());
    assert_eq!((expected.len(), first.strong_count() > 0), (300, true));
    for through in [250, 300] {
        store.pack_history(Version::new(through));
        assert_eq!((first.strong_count(), store.stats()), (0, stats));
        for after in [0, 1, 249, 250, 251, 300] {
            assert_eq!(past(&store, after as u64).unwrap(), expected[after..]);
        }
    }
}

#[test]
fn packed_transactions_are_evicted_and_followed_by_live_ones() {
    let (store, _) = busy(10);
    store.pack_history(Version::new(300));
    let mut watch = store
        .watch_from(Version::new(298), Watch::everything())
        .unwrap();
    store.update(|tx| tx.create(job("b"))).unwrap();
    let versions = [(); 3].map(|()| watch.recv().unwrap().version().get());
    assert_eq!(versions, [299, 300, 301]);
    assert_eq!(past(&store, 291).unwrap().len(), 10);
    assert_matches!(past(&store, 290), Err(HistoryError::Compacted { .. }));
}

/// The limit counts encoded bytes, and a struct may take ten times as many.
#[test]
fn the_older_large_objects_are_packed_without_a_call() {
    let log = Loopback::with(LoopbackOptions {
        history_entries_max: 0,
        ..LoopbackOptions::default()
    });
    let options = StoreOptions {
        history_bytes_max: 1 << 20,
        ..StoreOptions::default()
    };
    let store = Store::<Runner>::with_options(log, options).unwrap();
    store.set_quota(Some(u64::MAX));
    let mut watch = store.watch(Watch::everything());
    let (mut written, mut expected) = (Vec::new(), Vec::new());
    for round in 0..200 {
        let mut job = job("a");
        job.tags.push(format!("{round:2000}"));
        let stored = store.update(|tx| tx.upsert(job.clone())).unwrap().value;
        written.push(Arc::downgrade(&stored));
        let batch = watch.recv().unwrap();
        expected.push(format!("{} {:?}", batch.version(), batch.events()));
    }
    let alive = written.iter().filter(|it| it.strong_count() > 0).count();
    assert!(
        alive <= 70,
        "{alive} objects of 2 kB are in an eighth of 1 MiB"
    );
    assert_eq!(past(&store, 0).unwrap(), expected);
}

/// It stored each object twice, also those that the state or a snapshot still had.
#[test]
fn an_object_is_encoded_once_and_only_if_that_frees_it() {
    static ENCODED: AtomicUsize = AtomicUsize::new(0);

    fn count<S: serde::Serializer>(text: &str, out: S) -> Result<S::Ok, S::Error> {
        ENCODED.fetch_add(1, Relaxed);
        text.serialize(out)
    }

    #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
    struct Note {
        #[key]
        id: u64,
        meta: Meta,
        #[serde(serialize_with = "count")]
        text: String,
        stowed: Option<Stowed<String>>,
    }
    schema! { struct Notes { Note } }

    let store = Store::<Notes>::new(Loopback::with(LoopbackOptions {
        history_entries_max: 0,
        ..LoopbackOptions::default()
    }))
    .unwrap();
    let write = |stowed: Option<Stowed<String>>| {
        let note = Note {
            stowed,
            ..Note::default()
        };
        Arc::downgrade(&store.update(|tx| tx.upsert(note.clone())).unwrap().value)
    };
    let pack = || {
        let before = ENCODED.load(Relaxed);
        store.pack_history(store.view().version());
        ENCODED.load(Relaxed) - before
    };
    let written = [write(None), write(None), write(None)];
    let alive = || written.each_ref().map(|it| it.strong_count() > 0);
    assert_eq!((pack(), alive()), (2, [false, false, true]));

    let view = store.view();
    let stowed = write(Some(Stowed::default()));
    assert_eq!((pack(), alive()), (0, [false, false, true]));
    drop(view);
    assert_eq!((pack(), alive()), (1, [false; 3]));

    write(None);
    pack();
    assert_eq!((stowed.strong_count(), pack()), (1, 0));
}
