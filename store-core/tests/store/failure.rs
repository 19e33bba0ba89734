//! What writers, watchers and readers hear when the log fails.

use std::assert_matches;
use std::time::{Duration, Instant};

use crate::support::manual::Manual;
use crate::support::{Job, Runner, create, job, options};
use proposer::AbortReason;
use store_core::plumbing::{Closed, WaitTimeoutError};
use store_core::{NoBatch, Read as _, Store, TransactionError, Version, Watch, WatchEnd};

/// Writers heard that the replica was not the leader, watchers and those who waited for a version heard nothing.
#[test]
fn everybody_hears_why_the_log_has_failed() {
    let log = Manual::new();
    let store = Store::<Runner>::with_options(log.clone(), options()).unwrap();
    let mut events = store.watch(Watch::everything());
    let waiting = store.wait_for(Version::new(7));
    let in_flight = store.submit(|tx| tx.create(job("a")));
    assert_eq!(store.failure(), None);

    let reason = AbortReason::Failed("no disk".to_owned());
    log.replica().end(reason.clone());
    assert_eq!(store.failure(), Some(reason.clone()));
    let end = in_flight.wait().unwrap_err();
    assert_matches!(&end, TransactionError::Unknown { reason: why, .. } if *why == reason);
    let later = store.update(|tx| tx.create(job("b"))).unwrap_err();
    assert_matches!(&later, TransactionError::Aborted(why) if *why == reason);
    let closed = Closed {
        reason: reason.clone(),
    };
    assert_eq!(waiting.wait(), Err(closed.clone()));
    assert_eq!(store.wait_for(Version::new(7)).wait(), Err(closed));
    let end = WatchEnd::Failed(reason.clone());
    assert_eq!(events.recv().unwrap_err(), end);
    let late = store.watch(Watch::everything()).try_recv();
    assert_eq!(late.unwrap_err(), NoBatch::Ended(end));

    store.close();
    assert_eq!(store.failure(), Some(reason), "the first reason stays");
    assert_eq!(store.view().len::<Job>(), 0);
}

#[test]
fn a_wait_for_a_version_can_have_a_time_limit() {
    let store = crate::support::store();
    let wait = |version, limit| store.wait_for(Version::new(version)).wait_timeout(limit);
    let begin = Instant::now();
    let short = Duration::from_millis(20);
    assert_eq!(wait(1, short), Err(WaitTimeoutError::Timeout));
    assert!(begin.elapsed() >= short);

    std::thread::scope(|scope| {
        // Beyond the range of the clock: no limit.
        let waiting = scope.spawn(|| wait(1, Duration::MAX));
        create(&store, [job("a")]);
        assert_eq!(waiting.join().unwrap(), Ok(()));
    });
    assert_eq!(wait(1, Duration::ZERO), Ok(()));
    store.close();
    let closed = wait(2, Duration::MAX).unwrap_err();
    assert_matches!(closed, WaitTimeoutError::Closed(_));
}

#[test]
fn a_store_that_is_closed_has_not_failed() {
    let store = crate::support::store();
    create(&store, [job("a")]);
    let mut events = store.watch(Watch::everything());
    store.close();
    assert_eq!(store.failure(), None);
    assert_eq!(events.recv().unwrap_err(), WatchEnd::Closed);
}

/// A log on a full disk refuses what grows the state; an update may still add a little.
#[test]
fn a_creation_grows_the_state_and_a_deletion_does_not() {
    let log = Manual::new();
    let store = Store::<Runner>::with_options(log.clone(), options()).unwrap();
    let id = "a".to_owned();
    let grows = || {
        let grows = log.proposals()[0].payload.grows();
        log.commit(1);
        grows
    };
    drop(store.submit(|tx| tx.create(job("a"))));
    assert!(grows(), "a creation");
    for (len, expected) in [(500, true), (520, false), (10, false)] {
        drop(store.submit(|tx| {
            let mut job = Job::clone(tx.get::<Job>(&id).unwrap());
            job.name = "x".repeat(len);
            tx.update(job)
        }));
        assert_eq!(grows(), expected, "an update to {len} bytes");
    }
    drop(store.submit(|tx| tx.delete::<Job>(&id)));
    assert!(!grows(), "a deletion");
}
