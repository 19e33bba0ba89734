//! Neither a follower nor a leader that is cut off answers from old state.

use std::assert_matches;
use std::task::{Context, Waker};
use std::time::Duration;

use proposer_raft::{Leadership, RaftOptions};
use store_core::{AbortReason, BackupError, Read as _, Store, TransactionError};

use crate::support::*;

/// "Delete the lock if it exists" succeeded on a follower, and left the lock.
#[test]
fn only_the_leader_answers_transactions_without_changes() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let (mut answered, mut sent_on) = (0, 0);
    for jobs in 1..=100 {
        cluster.create(&jobs.to_string());
        for node in cluster.members() {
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
    let cluster = Cluster::start(Store::<Jobs>::new);
    cluster.create("before");
    let old = cluster.leader();
    let term = until("a term", || old.raft.leading_term());
    cluster.cut_off(old.id);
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
    assert_matches!(
        error,
        TransactionError::Aborted(AbortReason::NoQuorum { .. })
    );
    let next = until("a later term", || cluster.leader().raft.leading_term());
    assert!(next > term);
    until("the end of its role", || {
        (*old.raft.leadership().borrow() == Leadership::Follows(None)).then_some(())
    });
    assert_eq!(old.raft.leading_term(), None);
    assert!(old.raft.members().iter().all(|member| !member.is_leader));
    cluster.reconnect(old.id);
}

#[tokio::test]
async fn a_member_that_is_cut_off_fails_a_linearizable_read_and_a_backup() {
    let options = RaftOptions {
        commit_timeout: Duration::from_secs(1),
        ..RaftOptions::default()
    };
    let cluster = in_memory(5, options);
    let cut_off = [cluster.leader(), cluster.follower()];
    let mut reads = Vec::new();
    for member in &cut_off {
        cluster.cut_off(member.id);
        // The leader's lease has not ended yet.
        reads.push((
            member.store.view_latest(),
            member.store.backup().to_writer(Vec::new()),
        ));
    }
    for (read, backup) in reads {
        let error = read.await.unwrap_err();
        assert_matches!(error.reason, AbortReason::NotCaughtUp(_), "{error}");
        assert_matches!(backup.await, Err(BackupError::View(_)));
    }
    let version = cluster.create("missed");
    for member in &cut_off {
        let (_, stale) = member
            .store
            .backup()
            .allow_stale()
            .to_writer(Vec::new())
            .await
            .unwrap();
        assert_eq!(stale.objects(), 0);
        cluster.reconnect(member.id);
        let view = until("a read", || member.store.view_latest().wait().ok());
        assert_eq!(view.version(), version);
    }
    let stopped = cluster.member(ONE);
    cluster.stop(ONE);
    assert_eq!(
        stopped.store.view_latest().await.unwrap_err().reason,
        AbortReason::Stopped
    );
}
