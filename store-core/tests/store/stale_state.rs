//! A transaction without changes does not answer from a state that may be old.

use std::assert_matches;

use proposer::AbortReason;
use store_core::{Read as _, Store, TransactionError};

use crate::support::manual::Manual;
use crate::support::*;

/// On a follower, "delete the lock if it exists" succeeded and left the lock.
#[test]
fn a_follower_returns_no_outcome_of_a_closure() {
    let log = Manual::new();
    let store = Store::<Runner>::new(log.clone()).unwrap();
    log.replica().follow(None);
    for result in [Ok(()), Err(())] {
        let batch = store.batch(|batch| batch.step(|_| result));
        for error in [
            store.update(|_| result).unwrap_err(),
            store.submit(|_| result).wait().unwrap_err(),
            store.update_in_new_epoch(|_| result).unwrap_err(),
            batch.unwrap_err().cause,
        ] {
            assert_matches!(
                error,
                TransactionError::Aborted(AbortReason::NotLeader { .. })
            );
        }
    }
}

#[test]
fn a_single_store_still_answers_after_it_is_closed() {
    let store = store();
    create(&store, [job("a")]);
    store.close();
    let jobs = store.update(|tx| Ok::<_, ()>(tx.len::<Job>()));
    assert_eq!(jobs.unwrap().value, 1);
}
