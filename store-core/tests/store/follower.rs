//! A store on `proposer::Follower`, whose transport loses, repeats and reorders what it carries.

use std::assert_matches;
use std::collections::HashMap;
use std::sync::Arc;
use std::task::{Context, Wake};

use proposer::testing::{Random, for_each_seed};
use proposer::{Change, FollowError, Follower, Loopback, Proposer as _, Received, RestoreError};
use proposer_journal::{Journal, JournalOptions};
use store_core::internal::payload;
use store_core::{HistoryError, Read as _, Store, Version, Watch};

use crate::support::*;

type Encoded = Change<Vec<u8>>;

fn follower() -> (LocalStore, Arc<Follower>) {
    let log = Arc::new(Follower::new());
    (Store::new(Arc::clone(&log)).unwrap(), log)
}

fn saved(store: &LocalStore) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.save(&mut bytes).unwrap();
    bytes
}

/// Creates a job, and returns the transaction.
fn commit(store: &LocalStore, id: &str) -> Encoded {
    let mut changes = store.watch(Watch::everything());
    create(store, [job(id)]);
    let batch = changes.recv().unwrap();
    let change = Change {
        version: batch.version(),
        epoch: batch.position().epoch,
        payload: payload(batch.events().to_vec()),
    };
    change.encoded()
}

/// Regression: after one gap, the follower of an example skipped even the right transactions.
#[test]
fn the_missing_transactions_close_a_gap() {
    let (original, (copy, log)) = (store(), follower());
    let [a, b, c] = ["a", "b", "c"].map(|id| commit(&original, id));
    assert_eq!(log.apply(&a).unwrap(), Received::Applied);
    assert_eq!(
        log.apply(&c).unwrap_err().to_string(),
        "version 3 does not follow version 1; apply the transactions in between, or restore a checkpoint of the original"
    );
    let received = [&a, &b, &c, &b].map(|change| log.apply(change).unwrap());
    let (applied, repeated) = (Received::Applied, Received::Repeated);
    assert_eq!(received, [repeated, applied, applied, repeated]);
    assert_eq!(copy.view().digest(), original.view().digest());
}

#[test]
fn a_refusal_changes_nothing() {
    let (original, (copy, log)) = (store(), follower());
    let (empty, [a, b]) = (saved(&original), ["a", "b"].map(|id| commit(&original, id)));
    log.apply(&a).unwrap();
    let with_payload = |payload| Change { payload, ..b };
    let damaged = log.apply(&with_payload(vec![0xff; 9])).unwrap_err();
    assert_matches!(damaged, FollowError::Decode(_));
    assert!(!damaged.needs_checkpoint());
    let diverged = log.apply(&with_payload(a.payload)).unwrap_err();
    assert_matches!(diverged, FollowError::Diverged(_));
    let older = log.restore(&*empty).unwrap_err();
    assert_matches!(older, FollowError::Restore(RestoreError::Older { .. }));
    // The next version, but of a store that has begun again.
    let other = LocalStore::new(Loopback::new()).unwrap();
    commit(&other, "x");
    let foreign = log.apply(&commit(&other, "y")).unwrap_err();
    assert_matches!(foreign, FollowError::OtherEpoch { .. });

    assert_eq!(log.apply(&b).unwrap(), Received::Applied);
    assert_eq!(copy.view().digest(), original.view().digest());
}

#[test]
fn a_watch_from_before_the_checkpoint_is_compacted() {
    let (original, (copy, log)) = (store(), follower());
    let first = create(&original, [job("a")]);
    create(&original, [job("b")]);
    log.restore(&*saved(&original)).unwrap();
    let error = copy.watch_from(first, Watch::everything()).unwrap_err();
    assert_matches!(error, HistoryError::Compacted { .. });
}

#[test]
fn a_waker_may_close_the_store() {
    struct Closes(LocalStore);
    impl Wake for Closes {
        fn wake(self: Arc<Self>) {
            self.0.close();
        }
    }
    let (original, (copy, log)) = (store(), follower());
    let waker = Arc::new(Closes(copy.clone())).into();
    let mut next = Box::pin(copy.wait_for(Version::new(1)));
    assert!(
        next.as_mut()
            .poll(&mut Context::from_waker(&waker))
            .is_pending()
    );
    log.apply(&commit(&original, "a")).unwrap();
    let closed = log.apply(&commit(&original, "b")).unwrap_err();
    assert_matches!(closed, FollowError::Closed);
}

/// The original is reopened, and restores its own and foreign states. The follower may only ever show states of the original, in order.
fn simulate(seed: u64) {
    let (mut random, directory) = (Random::new(seed), tempfile::tempdir().unwrap());
    let open = || {
        let log = Arc::new(Journal::open_or_create(&directory, JournalOptions::default()).unwrap());
        (LocalStore::new(Arc::clone(&log)).unwrap(), log)
    };
    let ((mut original, mut journal), (copy, log)) = (open(), follower());
    let (mut sent, mut backups) = (Vec::new(), vec![saved(&original)]);
    let mut digests = HashMap::from([(original.view().position(), original.view().digest())]);
    for step in 0..30 {
        let before = original.view().version();
        match random.below(12) {
            0 => {
                drop((original, journal));
                (original, journal) = open();
            }
            1 => backups.push(saved(&original)),
            2 => {
                let backup = &backups[random.below(backups.len())];
                original.restore(&**backup).unwrap();
            }
            3 => {
                let foreign = store();
                create(&foreign, [job("foreign")]);
                original.restore(&*saved(&foreign)).unwrap();
            }
            _ => {
                let mut job = job(&random.below(5).to_string());
                job.priority = step;
                let deletes = random.one_in(3) && original.view().get::<Job>(&job.id).is_some();
                let done = original.update(|tx| {
                    if deletes {
                        tx.delete::<Job>(&job.id).map(drop).map_err(drop)
                    } else {
                        tx.upsert(job.clone()).map(drop).map_err(drop)
                    }
                });
                done.unwrap();
            }
        }
        let view = original.view();
        digests.insert(view.position(), view.digest());
        if let Some(previous) = view
            .version()
            .previous()
            .filter(|_| view.version() > before)
        {
            sent.push(
                journal
                    .history(previous, view.version(), usize::MAX)
                    .unwrap()[0]
                    .encoded(),
            );
        }
        // None, one or two arrive: usually the newest, and sometimes any earlier one.
        for _ in 0..random.below(3).min(sent.len()) {
            let back = if random.one_in(3) {
                random.below(sent.len())
            } else {
                0
            };
            let (change, had) = (&sent[sent.len() - 1 - back], copy.view().position());
            let is_next = change.version == had.version.next()
                && (change.epoch == had.epoch || had.version == Version::ZERO);
            let expected = match log.apply(change) {
                Ok(Received::Applied) if is_next => change.version,
                Ok(Received::Repeated) if change.version <= had.version => had.version,
                Err(FollowError::Gap { .. } | FollowError::OtherEpoch { .. }) if !is_next => {
                    assert!(change.epoch != had.epoch || change.version > had.version);
                    assert_eq!(copy.view().position(), had);
                    log.restore(&*saved(&original)).unwrap();
                    view.version()
                }
                other => panic!("version {} after {had}: {other:?}", change.version),
            };
            let shown = copy.view();
            assert_eq!(shown.version(), expected);
            assert_eq!(Some(&shown.digest()), digests.get(&shown.position()));
        }
    }
    log.restore(&*saved(&original)).unwrap();
    assert_eq!(
        log.apply(&commit(&original, "last")).unwrap(),
        Received::Applied
    );
    assert_eq!(copy.view().digest(), original.view().digest());
    copy.check_invariants();
}

#[test]
fn a_follower_shows_only_states_of_the_original_and_always_recovers() {
    for_each_seed("cargo test --workspace --test store follower", 10, simulate);
}
