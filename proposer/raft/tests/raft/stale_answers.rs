//! Neither a follower nor a leader that is cut off answers from old state.

use std::task::{Context, Waker};

use proposer_raft::{Leadership, RaftOptions};
use store_core::{AbortReason, Read as _, TransactionError};

use crate::support::*;

/// "Delete the lock if it exists" succeeded on a follower, and left the lock.
#[test]
fn only_the_leader_answers_transactions_without_changes() {
    let cluster = Cluster::start(3, RaftOptions::default());
    let (mut answered, mut sent_on) = (0, 0);
    for jobs in 1..=100 {
        cluster.create(&jobs.to_string());
        for node in &cluster.nodes {
            match node.store.update(|tx| Err::<(), _>(tx.len::<Job>())) {
                Err(TransactionError::Rejected(seen)) => {
                    assert_eq!(seen, jobs);
                    answered += 1;
                }
                Err(TransactionError::Aborted(AbortReason::NotLeader { .. })) => sent_on += 1,
                _ => {}
            }
        }
    }
    assert!(answered > 0 && sent_on > answered, "{answered}, {sent_on}");
}

/// It reported `Leads` beside its successor, and its transactions without changes succeeded.
#[test]
fn a_leader_that_is_cut_off_gives_up_its_role() {
    let cluster = Cluster::start(3, RaftOptions::default());
    cluster.create("before");
    let old = cluster.leader_besides("");
    let term = until("a term", || old.raft.leading_term());
    cluster.network.isolate(&old.address);
    let unchanged = old.store.submit(|_| Ok::<_, ()>(()));
    // More than the store has room for. They block no thread, and do not keep the role either.
    let writes = (0..1_100).map(|number| {
        let mut write = Box::pin(
            old.store
                .update_async(move |tx| tx.create(Job::new(format!("{number}")))),
        );
        let _ = write.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        write
    });
    let _writes: Vec<_> = writes.collect();
    let error = unchanged.wait().unwrap_err();
    assert!(
        matches!(
            error,
            TransactionError::Aborted(AbortReason::NoQuorum { .. })
        ),
        "{error:?}"
    );
    let next = until("a later term", || {
        cluster.leader_besides(&old.address).raft.leading_term()
    });
    assert!(next > term);
    until("the end of its role", || {
        (*old.raft.leadership().borrow() == Leadership::Follows(None)).then_some(())
    });
    assert_eq!((old.raft.leading_term(), old.leads()), (None, false));
    cluster.network.reconnect(&old.address);
}
