//! A store on a proposer that offers as little as the contract allows. It still knows its role, its term, its limit and whether it has a state.

use std::assert_matches;
use std::fs::File;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, SystemTime};

use proposer::testing::{Minimal, Random, duties, for_each_seed};
use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, DropOutcome, Faulty, HistoryError, Key, Limits,
    LogHealth, Plan, Proposal, Proposer, Rejected, Replica, StartError, Term, Version,
};
use proposer_journal::{Journal, JournalOptions};
use store_core::{
    BackupError, Query, Read as _, Store, StoreOptions, TransactionError, Watch, check_backup,
};

use crate::support::*;

const LIMIT: usize = 10_000;

/// A follower as a user would write it.
struct Mirror {
    replica: Mutex<Option<Arc<dyn Replica>>>,
}

impl Proposer for Mirror {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        replica.follow(None);
        *self.replica.lock().unwrap() = Some(replica);
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        let reason = AbortReason::NotLeader { leader: None };
        Err(Rejected { proposal, reason })
    }

    fn history(&self, _: Version, _: Version, _: usize) -> Result<Vec<Change>, HistoryError> {
        Err(HistoryError::Failed("a replica keeps no log".into()))
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: None,
            encodes_payloads: true,
            is_read_replica: false,
            process: None,
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth::default()
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    fn stop(&self) {
        self.replica.lock().unwrap().take();
    }
}

fn mirror() -> (LocalStore, Arc<dyn Replica>) {
    let replica = Mutex::default();
    let log = Arc::new(Mirror { replica });
    let store = Store::new(Arc::clone(&log)).unwrap();
    let replica = log.replica.lock().unwrap().clone().unwrap();
    (store, replica)
}

fn saved(store: &LocalStore) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.save(&mut bytes).unwrap();
    bytes
}

fn large(id: usize, bytes: usize) -> Job {
    Job {
        name: format!("{id}"),
        tags: vec!["x".repeat(100); bytes / 100],
        ..job(&id.to_string())
    }
}

fn poll<F: Future + Unpin>(future: &mut F) -> Poll<F::Output> {
    pin!(future).poll(&mut Context::from_waker(Waker::noop()))
}

/// Regression: such a follower served empty tables as the truth, and replaced a good backup by an empty one.
#[test]
fn a_follower_that_has_received_nothing_has_no_state() {
    let (directory, original) = (tempfile::tempdir().unwrap(), store());
    let file = directory.path().join("backup");
    create(&original, [job("a")]);
    original.backup().to_file(&file).wait().unwrap();
    let (copy, _) = mirror();
    assert!(!copy.view().has_state());
    let stale = copy.backup().allow_stale().to_file(&file).wait();
    assert_matches!(stale, Err(BackupError::NoState));
    let kept = check_backup::<Runner>(File::open(&file).unwrap(), None);
    assert_eq!(kept.unwrap().objects(), 1);
    let error = copy
        .watch_from(Version::ZERO, Watch::everything())
        .unwrap_err();
    assert_matches!(error, HistoryError::NoState);

    // A closed leader still answers a transaction without changes, but a follower's state was never the newest.
    copy.close();
    let read = copy.update(|tx| Ok::<_, ()>(tx.len::<Job>())).unwrap_err();
    assert_matches!(read, TransactionError::Aborted(AbortReason::Stopped));
    assert!(copy.wait_for(Version::ZERO).wait().is_err());
}

#[test]
fn a_leadership_and_an_empty_checkpoint_each_give_a_state() {
    for way in 0..2 {
        let (copy, replica) = mirror();
        let mut state = copy.wait_for(Version::ZERO);
        assert!(poll(&mut state).is_pending());
        match way {
            0 => replica.lead(Term::new(1)),
            _ => _ = replica.restore(&mut &*saved(&store())).unwrap(),
        }
        replica.follow(None);
        assert_eq!(poll(&mut state), Poll::Ready(Ok(())), "way {way}");
        assert!(copy.view().has_state());
    }
}

#[test]
fn the_term_follows_the_calls_of_the_proposer() {
    let (copy, replica) = mirror();
    let term = Term::new(7);
    let mut elected = Box::pin(copy.wait_for_other_term(None));
    replica.follow(None);
    assert!(poll(&mut elected).is_pending());
    replica.lead(term);
    assert_eq!(poll(&mut elected), Poll::Ready(Ok(Some(term))));
    let mut deposed = Box::pin(copy.wait_for_other_term(Some(term)));
    assert!(poll(&mut deposed).is_pending());
    replica.follow(None);
    assert_eq!(poll(&mut deposed), Poll::Ready(Ok(None)));
    let mut closed = Box::pin(copy.wait_for_other_term(None));
    assert!(poll(&mut closed).is_pending());
    copy.close();
    assert_matches!(poll(&mut closed), Poll::Ready(Err(_)));
}

/// Elects, restores, and moves to a new store from a backup, with a clock that stands still.
#[test]
fn fencing_tokens_grow_without_a_cluster() {
    for_each_seed("cargo test --workspace --test store fencing", 20, |seed| {
        let open = || {
            let log = Arc::new(Faulty::new(Minimal::new(LIMIT), Plan::none()));
            let clock = Arc::new(move || SystemTime::UNIX_EPOCH + Duration::from_secs(seed));
            let options = StoreOptions {
                clock,
                ..StoreOptions::default()
            };
            (
                LocalStore::with_options(Arc::clone(&log), options).unwrap(),
                log,
            )
        };
        let (mut random, (mut store, mut log)) = (Random::new(seed), open());
        create(&store, [job("first")]);
        let mut seen = store.leading_term();
        for step in 0..20 {
            let backup = saved(&store);
            create(&store, [job(&step.to_string())]);
            assert_eq!(store.leading_term(), seen, "a write changes no token");
            for _ in 0..random.below(3) {
                log.lose(DropOutcome::Aborted, None);
                assert_eq!(store.leading_term(), None);
                log.regain();
                assert!(store.leading_term() > seen, "an election");
                seen = store.leading_term();
            }
            if random.one_in(2) {
                store.restore(&*backup).unwrap();
                assert_eq!(store.leading_term(), seen, "an own restore loses no token");
            } else {
                (store, log) = open();
                store.restore(&*backup).unwrap();
                assert!(store.leading_term() > seen, "a restore into a new store");
                seen = store.leading_term();
            }
        }
    });
}

/// Regression: a batch filled its transactions up to the store's option, although the log took less.
#[test]
fn batches_and_deletions_fit_a_limit_that_is_declared_or_only_enforced() {
    let directory = tempfile::tempdir().unwrap();
    let declared = |name: &str| {
        let options = JournalOptions {
            payload_bytes_max: LIMIT,
            ..JournalOptions::default()
        };
        LocalStore::new(Journal::open_or_create(directory.path().join(name), options).unwrap())
    };
    let enforced = |_: &str| LocalStore::new(Minimal::new(LIMIT));
    let jobs: Vec<_> = (0..30)
        .map(|id| large(id, if id == 9 { LIMIT } else { 1_000 }))
        .collect();
    for open in [&declared as &dyn Fn(&str) -> _, &enforced] {
        let store = open("batch").unwrap();
        let ended = store.batch_each(&jobs, |tx, job| tx.create(job.clone()).map(drop));
        assert_matches!(failures(ended)[..], [(9, store_core::ItemError::TooLarge)]);
        assert_eq!(store.view().len::<Job>(), 29);
        let limit = store.update(|tx| Ok::<_, ()>(tx.bytes_max()));
        assert_eq!(limit.unwrap().value, Some(LIMIT));

        let store = open("deletion").unwrap();
        for five in jobs[10..].chunks(5) {
            create(&store, five.to_vec());
        }
        assert_eq!(store.delete_where(Query::<Job>::all()).unwrap().count, 20);
    }
}

#[test]
fn a_batch_keeps_to_the_number_of_changes_that_a_transaction_may_have() {
    let options = StoreOptions {
        transaction_changes_max: 4,
        ..StoreOptions::default()
    };
    let store = LocalStore::with_options(Minimal::new(LIMIT), options).unwrap();
    let jobs: Vec<_> = (0..10).map(|id| large(id, 0)).collect();
    store
        .batch_each(&jobs, |tx, job| tx.create(job.clone()).map(drop))
        .unwrap();
    assert_eq!(
        (store.view().len::<Job>(), store.stats().transactions),
        (10, 3)
    );
}

/// Regression: the first write counted as a restore, so it could store an object that was too large to delete.
#[test]
fn the_first_write_has_the_usual_limit_but_a_first_restore_has_not() {
    let (directory, original) = (tempfile::tempdir().unwrap(), store());
    let options = JournalOptions {
        payload_bytes_max: LIMIT,
        ..JournalOptions::default()
    };
    let store = LocalStore::new(Journal::open_or_create(&directory, options).unwrap()).unwrap();
    let error = store.update(|tx| tx.create(large(1, LIMIT))).unwrap_err();
    assert_matches!(
        error,
        TransactionError::Aborted(AbortReason::TooLarge { .. })
    );
    create(&original, [large(1, LIMIT)]);
    store.restore(&*saved(&original)).unwrap();
}

/// Regression: a loop on a removed member retried for ever.
#[test]
fn a_removal_ends_writes() {
    let (copy, replica) = mirror();
    replica.end(AbortReason::Removed);
    assert!(
        copy.update(|tx| tx.create(job("a")))
            .unwrap_err()
            .ends_writes()
    );
}

#[test]
fn the_guide_lists_the_duties_that_the_suite_checks() {
    let guide = include_str!("../../../docs/library/own-log.md");
    let listed = guide.lines().filter_map(|line| {
        let (number, rest) = line.split_once(". **")?;
        number.parse::<u8>().ok()?;
        Some(rest.split_once(".**")?.0)
    });
    assert_eq!(listed.collect::<Vec<_>>(), duties());
}
