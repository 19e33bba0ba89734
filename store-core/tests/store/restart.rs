//! Restarts: a store with a journal is closed and opened again, and watches resume, as far back as the log reaches.

use std::assert_matches;
use std::path::Path;
use std::sync::Arc;

use crate::support::*;
use proposer::HistoryError;
use proposer_journal::{Journal, JournalOptions};
use store_core::DynObject;
use store_core::{Event, NoBatch, Position, Read as _, Store, Subscription, Version, Watch};

type Log = Arc<Journal>;

/// Opens a store whose history holds one transaction, with a journal that keeps one in memory. Older ones are read from
/// disk.
fn open(dir: &Path) -> (Store<Runner>, Log) {
    let of_log = JournalOptions {
        memory_entries_max: 1,
        history_entries_kept: 0,
        file_entries_max: 2,
        ..JournalOptions::default()
    };
    let log = Arc::new(Journal::open_or_create(dir, of_log).unwrap());
    let mut of_store = options();
    of_store.history_changes_max = 1;
    let store = Store::with_options(Arc::clone(&log), of_store).unwrap();
    (store, log)
}

fn create(store: &Store<Runner>, id: &str) {
    store.update(|tx| tx.create(job(id)).map(drop)).unwrap();
}

/// Changes `a`, deletes `b`, creates `c`.
fn go_on(store: &Store<Runner>) {
    store
        .update(|tx| {
            let mut a = (**tx.get::<Job>(&"a".into()).expect("the job exists")).clone();
            a.priority = 7;
            tx.update(a).map(drop)
        })
        .unwrap();
    store
        .update(|tx| tx.delete::<Job>(&"b".into()).map(drop))
        .unwrap();
    create(store, "c");
}

fn priority(object: &DynObject) -> (&str, i64) {
    let job = object.of::<Job>().expect("the test has no workers");
    (&job.id, job.priority)
}

/// Returns a description of each event that has arrived.
fn drain(events: &mut Subscription<Runner>) -> Vec<String> {
    let mut reported = Vec::new();
    let end = loop {
        match events.try_recv() {
            Err(end) => break end,
            Ok(batch) => reported.extend(batch.iter().map(|event| {
                let what = match event {
                    Event::Created(new) => format!("+{}", priority(new).0),
                    Event::Deleted(old) => format!("-{}", priority(old).0),
                    Event::Updated { old, new } => {
                        let old = old.as_ref().map(|old| priority(old).1);
                        format!("{} from {old:?} to {}", priority(new).0, priority(new).1)
                    }
                };
                format!("{}: {what}", batch.version())
            })),
        }
    };
    assert_eq!(end, NoBatch::Empty);
    reported
}

/// Lets a watcher receive two transactions and returns its position. Then commits three more and closes the store.
fn watched_and_closed(dir: &Path) -> Position {
    let (store, _log) = open(dir);
    let (_, mut events) = store.view_and_watch(Watch::everything());
    create(&store, "a");
    create(&store, "b");
    let _first = events.recv().unwrap();
    let position = events.recv().unwrap().position();
    go_on(&store);
    position
}

#[test]
fn after_a_restart_a_watch_resumes_without_gap_or_repetition() {
    let dir = tempfile::tempdir().unwrap();
    let position = watched_and_closed(dir.path());
    let (store, log) = open(dir.path());
    assert_eq!(
        log.stats().replayed,
        5,
        "everything is replayed from the log"
    );
    let mut events = store
        .watch_from(position, Watch::everything().with_old_objects())
        .unwrap();
    assert_eq!(
        drain(&mut events),
        ["3: a from Some(0) to 7", "4: -b", "5: +c"]
    );
    create(&store, "d");
    assert_eq!(drain(&mut events), ["6: +d"]);
    let epoch = store.view().epoch();
    assert_eq!(position.epoch, epoch, "a restart keeps the epoch");
}

#[test]
fn after_a_restart_a_watch_from_a_compacted_version_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let position = watched_and_closed(dir.path());
    let (store, log) = open(dir.path());
    assert_eq!(log.compact_now().unwrap().version, Version::new(5));
    create(&store, "d");
    drop((store, log));

    let (store, _log) = open(dir.path());
    let gone = store
        .watch_from(position, Watch::everything())
        .expect_err("the log no longer contains what follows");
    let HistoryError::Compacted {
        asked,
        asked_epoch,
        oldest,
        current,
        epoch,
    } = gone
    else {
        panic!("{gone}")
    };
    assert_eq!((asked, current.get()), (position.version, 6));
    assert_eq!((asked_epoch, epoch), (position.epoch, position.epoch));
    assert!(
        asked < oldest && oldest <= Version::new(5),
        "it can resume from {oldest}"
    );
    let all = ["3: a from None to 7", "4: -b", "5: +c", "6: +d"];
    let version = oldest;
    let mut events = store
        .watch_from(Position { epoch, version }, Watch::everything())
        .unwrap();
    let after = usize::try_from(oldest.get() - 2).unwrap();
    assert_eq!(drain(&mut events), all[after..]);
}

/// If the store was opened from a checkpoint, only the log knows to which epoch an earlier version belongs.
#[test]
fn after_a_restart_a_version_from_before_a_restore_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let of_log = JournalOptions {
            memory_entries_max: 1,
            ..JournalOptions::default()
        };
        let log = Arc::new(Journal::open_or_create(dir.path(), of_log).unwrap());
        let store = Store::with_options(Arc::clone(&log), options()).unwrap();
        (store, log)
    };
    let (store, log) = open();
    let mut saved = Vec::new();
    create(&store, "a");
    store.save(&mut saved).unwrap();
    create(&store, "b");
    store.restore(&saved[..]).unwrap();
    create(&store, "c");
    log.compact_now().unwrap();
    drop((store, log));

    let (store, log) = open();
    assert_eq!(
        log.stats().replayed,
        0,
        "the store opens from the checkpoint"
    );
    let within = |version| {
        store
            .position_of(Version::new(version))
            .and_then(|at| store.watch_from(at, Watch::everything()))
    };
    let gone = within(1).expect_err("it belongs to the previous epoch");
    assert_matches!(gone, HistoryError::Compacted { asked, epoch, .. }
            if (asked.get(), epoch) == (1, store.view().epoch()));
    assert_eq!(drain(&mut within(2).unwrap()), ["3: -b", "4: +c"]);
    let mut through_it = store
        .watch_from(Version::new(1), Watch::everything())
        .unwrap();
    assert_eq!(drain(&mut through_it), ["2: +b", "3: -b", "4: +c"]);
}

/// Regression: the directory stayed locked until the last handle was dropped.
#[test]
fn the_directory_of_a_closed_store_opens_again_while_its_handles_exist() {
    let dir = tempfile::tempdir().unwrap();
    let (old, _log) = open(dir.path());
    create(&old, "a");
    old.close();
    create(&open(dir.path()).0, "b");
    assert_eq!(open(dir.path()).0.view().len::<Job>(), 2);
    assert_eq!(old.view().len::<Job>(), 1);
}
