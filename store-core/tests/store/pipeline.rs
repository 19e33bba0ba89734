//! The commit pipeline: transactions build on the newest state, commit in order, and are aborted together with all later
//! ones. No result based on uncommitted data is ever returned.

use std::assert_matches;
use std::sync::Arc;
use std::sync::mpsc;
use std::task::{Context, Poll, Waker};
use std::thread;

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{
    AbortReason, Applied, DropOutcome, Faulty, Incarnation, Loopback, Peer, Plan, Proposal,
    ProposalId, Term,
};
use store_core::internal::payload;
use store_core::{CreateError, Event, Pending, Query, Read, Store, TransactionError, Version};

fn manual() -> (Store<Runner>, Manual) {
    let log = Manual::new();
    (Store::with_options(log.clone(), options()).unwrap(), log)
}

fn submit(store: &Store<Runner>, id: &str) -> Pending<(), CreateError> {
    store.submit(|tx| tx.create(job(id)).map(drop))
}

/// Whether a transaction has ended.
fn has_ended<T: Unpin, E: Unpin>(pending: &mut Pending<T, E>) -> bool {
    std::pin::Pin::new(pending)
        .poll(&mut Context::from_waker(Waker::noop()))
        .is_ready()
}

#[test]
fn many_transactions_can_be_in_flight() {
    let (store, log) = manual();
    let pending = ["a", "b", "c"].map(|id| submit(&store, id));
    assert_eq!(log.taken(), [1, 2, 3]);
    assert_eq!(
        (store.view().version(), store.view().len::<Job>()),
        (Version::ZERO, 0)
    );
    assert_eq!(store.stats().in_flight, 3);
    log.commit(2);
    assert_eq!(ids(store.view().find(Query::all())), ["a", "b"]);
    log.commit(1);
    for (number, pending) in (1..).zip(pending) {
        assert_eq!(pending.wait().unwrap().version, Version::new(number));
    }
    store.check_invariants();
}

#[test]
fn a_transaction_builds_on_those_in_flight() {
    let (store, log) = manual();
    let _first = submit(&store, "a");
    let second = store.submit(|tx| {
        let a = (**tx.get::<Job>(&"a".into()).expect("the tip contains it")).clone();
        tx.update(Job { priority: 7, ..a }).map(drop)
    });
    log.commit(2);
    assert_eq!(second.wait().unwrap().version, Version::new(2));
    assert_eq!(store.view().get::<Job>(&"a".into()).unwrap().priority, 7);
}

#[test]
fn an_aborted_transaction_aborts_all_later_ones() {
    let (store, log) = manual();
    let mut pending: Vec<_> = ["a", "b", "c", "d"]
        .into_iter()
        .map(|id| submit(&store, id))
        .collect();
    log.drop_after(2, false);
    let last = pending.pop().unwrap().wait();
    assert_matches!(
        last,
        Err(TransactionError::Aborted(AbortReason::Superseded))
    );
    let third = pending.pop().unwrap().wait();
    assert_matches!(
        third,
        Err(TransactionError::Aborted(AbortReason::NotLeader { .. }))
    );
    store.check_invariants();

    // The tip is now the last transaction that is still in flight. The next one reuses the aborted version, with a new
    // incarnation.
    let again = submit(&store, "c");
    assert_eq!(log.taken(), [1, 2, 3]);
    assert_eq!(log.proposals()[2].id.incarnation, Incarnation::new(1));
    log.commit(3);
    assert_eq!(again.wait().unwrap().version, Version::new(3));
    assert_eq!(ids(store.view().find(Query::all())), ["a", "b", "c"]);
    store.check_invariants();
}

#[test]
fn an_unknown_outcome_is_reported() {
    let (store, log) = manual();
    let pending = submit(&store, "a");
    log.drop_after(0, true);
    let error = pending.wait().unwrap_err();
    assert_matches!(error, TransactionError::Unknown { version, .. } if version == Version::new(1));
}

#[test]
fn a_rejected_proposal_has_no_effect() {
    let (store, log) = manual();
    let first = submit(&store, "a");
    log.refuse(Some(AbortReason::TooLarge { size: 9, max: 8 }));
    let refused = submit(&store, "b").wait().unwrap_err();
    assert_eq!(
        refused.to_string(),
        "the transaction was not committed: the transaction has 9 bytes, the log takes 8 at most; split it"
    );
    log.refuse(None);
    let third = submit(&store, "b");
    log.commit(2);
    assert_eq!(
        (first.wait().unwrap().version, third.wait().unwrap().version),
        (Version::new(1), Version::new(2))
    );
    store.check_invariants();
}

#[test]
fn a_rejection_based_on_uncommitted_data_waits() {
    let (store, log) = manual();
    let _first = submit(&store, "a");
    let mut rejected = submit(&store, "a");
    assert!(
        !has_ended(&mut rejected),
        "the conflicting object is not committed yet"
    );
    log.commit(1);
    assert_matches!(
        rejected.wait(),
        Err(TransactionError::Rejected(CreateError::Exists { .. }))
    );
}

#[test]
fn a_result_based_on_aborted_data_is_not_returned() {
    let (store, log) = manual();
    let _first = submit(&store, "a");
    let read = || store.submit(|tx| Ok::<_, CreateError>(tx.len::<Job>()));
    let (mut seen, other) = (read(), read());
    assert!(!has_ended(&mut seen));
    log.drop_after(0, false);
    assert_matches!(
        seen.wait(),
        Err(TransactionError::Aborted(_)),
        "the transaction that it read was aborted"
    );
    assert_matches!(other.wait(), Err(TransactionError::Aborted(_)));
    assert_eq!(read().wait().unwrap().value, 0);
}

#[test]
fn update_retries_if_an_earlier_transaction_is_aborted() {
    let (store, log) = manual();
    let (entered, inside) = mpsc::channel();
    let (go_on, wait) = mpsc::channel();
    let _first = submit(&store, "a");
    let shared = &store;
    thread::scope(|scope| {
        let second = scope.spawn(move || {
            let mut runs = 0;
            let done = shared.update_mut(|tx| {
                runs += 1;
                if runs == 1 {
                    entered.send(()).unwrap();
                    wait.recv().unwrap();
                }
                tx.create(job("b")).map(|_| runs)
            });
            done.unwrap()
        });
        inside.recv().unwrap();
        log.drop_after(0, false);
        go_on.send(()).unwrap();
        while log.taken().is_empty() {
            thread::yield_now();
        }
        log.commit(1);
        let done = second.join().unwrap();
        assert_eq!((done.value, done.version), (2, Version::new(1)));
    });
    assert_eq!(ids(store.view().find(Query::all())), ["b"]);
}

#[test]
fn a_transaction_of_another_leader_aborts_those_in_flight() {
    let (store, log) = manual();
    let mine = submit(&store, "mine");
    let id = ProposalId {
        term: Term::new(2),
        incarnation: Incarnation::ZERO,
        version: Version::new(1),
    };
    let foreign = Proposal {
        id,
        epoch: log.proposals()[0].epoch,
        payload: payload(vec![created("theirs")]),
    };
    assert_eq!(log.replica().apply(foreign.clone()), Applied::Accepted);
    assert_eq!(ids(store.view().find(Query::all())), ["theirs"]);
    assert_eq!(
        log.replica().apply(foreign),
        Applied::Skipped,
        "a duplicate is skipped"
    );
    // The log delivers the store's own transaction later. It does not continue the sequence, so every replica skips it.
    assert_eq!(
        log.replica().apply(log.proposals()[0].clone()),
        Applied::Skipped
    );
    assert_matches!(
        mine.wait(),
        Err(TransactionError::Aborted(AbortReason::Superseded))
    );
    store.check_invariants();
}

#[test]
fn a_transaction_of_an_earlier_leader_is_skipped() {
    let (store, log) = manual();
    let entry = |term, version, name| Proposal {
        id: ProposalId {
            term: Term::new(term),
            incarnation: Incarnation::ZERO,
            version: Version::new(version),
        },
        epoch: store.view().epoch(),
        payload: payload(vec![created(name)]),
    };
    assert_eq!(log.replica().apply(entry(5, 1, "a")), Applied::Accepted);
    assert_eq!(log.replica().apply(entry(4, 2, "b")), Applied::Skipped);
    assert_eq!(log.replica().apply(entry(5, 2, "c")), Applied::Accepted);
    // After a gap, every transaction of the same attempt is skipped, because it may depend on the missing one.
    assert_eq!(log.replica().apply(entry(5, 4, "d")), Applied::Skipped);
    assert_eq!(log.replica().apply(entry(5, 3, "e")), Applied::Skipped);
    assert_eq!(log.replica().apply(entry(6, 3, "f")), Applied::Accepted);
    assert_eq!(ids(store.view().find(Query::all())), ["a", "c", "f"]);
}

/// Regression: the log delivered two of the store's own proposals in reverse order. All replicas skipped the second one,
/// which barred the first. But the proposing store applied the first, because it did not check the sequence for its own
/// proposals.
#[test]
fn own_transactions_in_wrong_order_are_skipped_on_every_replica() {
    let (store, log) = manual();
    let (first, second) = (submit(&store, "a"), submit(&store, "b"));
    let [a, b] = log.proposals().try_into().expect("there are two proposals");
    let follower = manual();
    for entry in [b, a] {
        assert_eq!(
            follower.1.replica().apply(entry.clone()),
            Applied::Skipped,
            "on a follower"
        );
        assert_eq!(
            log.replica().apply(entry),
            Applied::Skipped,
            "on the leader"
        );
    }
    for ended in [first.wait(), second.wait()] {
        assert_matches!(
            ended,
            Err(TransactionError::Aborted(AbortReason::Superseded))
        );
    }
    store.check_invariants();
    let third = submit(&store, "c");
    let entry = log.proposals().pop().expect("there is a proposal");
    assert_eq!(follower.1.replica().apply(entry.clone()), Applied::Accepted);
    assert_eq!(log.replica().apply(entry), Applied::Accepted);
    assert_eq!(third.wait().unwrap().version, Version::new(1));
}

#[test]
fn a_transaction_that_a_table_rejects_means_divergence_and_changes_nothing() {
    let (store, log) = manual();
    let entry = Proposal {
        id: ProposalId {
            term: Term::new(1),
            incarnation: Incarnation::ZERO,
            version: Version::new(1),
        },
        epoch: store.view().epoch(),
        payload: payload(vec![created("a"), created("a")]),
    };
    let Applied::Diverged(what) = log.replica().apply(entry) else {
        panic!("it must be rejected")
    };
    assert!(what.starts_with("object already exists; job a"), "{what}");
    assert_eq!(
        (store.view().version(), store.view().len::<Job>()),
        (Version::ZERO, 0)
    );
}

#[test]
fn a_follower_rejects_writes_and_answers_reads() {
    let (store, log) = manual();
    log.replica().follow(Some(Peer::new("manager-2")));
    let error = submit(&store, "a").wait().unwrap_err();
    assert!(
        error
            .to_string()
            .ends_with("this replica is not the leader; the leader is manager-2"),
        "{error}"
    );
    assert_eq!(store.view().len::<Job>(), 0);
}

#[test]
fn transactions_in_flight_at_a_leadership_loss_may_still_be_applied() {
    let (store, log) = manual();
    let mine = submit(&store, "a");
    let proposal = log.proposals()[0].clone();
    log.replica().follow(None);
    assert_eq!(log.replica().apply(proposal), Applied::Accepted);
    assert_eq!(mine.wait().unwrap().version, Version::new(1));
    assert_eq!(ids(store.view().find(Query::all())), ["a"]);
}

#[test]
fn a_leader_and_a_follower_have_equal_digests() {
    let leader = store();
    let (follower, log) = manual();
    log.replica().follow(None);
    let mut events = leader.watch(store_core::Watch::everything());
    create(&leader, ["a", "b", "c"].map(job));
    leader.update(|tx| tx.delete::<Job>(&"b".into())).unwrap();
    let a = (**leader.view().get::<Job>(&"a".into()).unwrap()).clone();
    leader
        .update(|tx| {
            tx.update(Job {
                priority: 3,
                ..a.clone()
            })
        })
        .unwrap();
    for version in 1..=3 {
        let batch = events.recv().unwrap();
        let id = ProposalId {
            term: Term::new(1),
            incarnation: Incarnation::ZERO,
            version: Version::new(version),
        };
        let payload = payload(batch.events().to_vec());
        assert_eq!(
            log.replica().apply(Proposal {
                id,
                epoch: leader.view().epoch(),
                payload
            }),
            Applied::Accepted
        );
    }
    assert_eq!(follower.view().digest(), leader.view().digest());
}

#[test]
fn closing_the_store_ends_transactions_in_flight() {
    let (store, _log) = manual();
    let pending = submit(&store, "a");
    let wait = store.wait_for(Version::new(1));
    store.close();
    assert_matches!(pending.wait(), Err(TransactionError::Unknown { .. }));
    assert!(wait.wait().is_err());
    assert_matches!(
        submit(&store, "b").wait(),
        Err(TransactionError::Aborted(AbortReason::Stopped))
    );
}

#[test]
fn waiting_for_a_version() {
    let (store, log) = manual();
    assert!(store.wait_for(Version::ZERO).wait().is_ok());
    let _pending = ["a", "b"].map(|id| submit(&store, id));
    thread::scope(|scope| {
        let waiting = scope.spawn(|| store.wait_for(Version::new(2)).wait());
        log.commit(2);
        assert!(waiting.join().unwrap().is_ok());
    });
    let mut ready = store.wait_for(Version::new(2));
    assert_eq!(
        std::pin::Pin::new(&mut ready).poll(&mut Context::from_waker(Waker::noop())),
        Poll::Ready(Ok(()))
    );
}

#[test]
fn concurrent_writers_and_readers() {
    let store = store();
    thread::scope(|scope| {
        for thread in 0..4 {
            let store = &store;
            scope.spawn(move || {
                for number in 0..200 {
                    create(store, [job(&format!("{thread}-{number:03}"))]);
                }
            });
        }
        for _ in 0..2 {
            scope.spawn(|| {
                let mut last = Version::ZERO;
                while last < Version::new(800) {
                    let view = store.view();
                    assert!(view.version() >= last, "versions never decrease");
                    last = view.version();
                    assert_eq!(view.len::<Job>() as u64, last.get(), "one job per version");
                }
            });
        }
    });
    store.check_invariants();
}

fn created(id: &str) -> Event {
    Event::Created(AnyObject::Job(Arc::new(job(id))).into())
}

/// Regression: a closure that outlasted two elections was committed in the later term, although it had checked the earlier one.
#[test]
fn a_transaction_is_proposed_only_in_the_term_in_which_it_has_begun() {
    let log = Arc::new(Faulty::new(Loopback::new(), Plan::none()));
    let store = Store::<Runner>::with_options(Arc::clone(&log), options()).unwrap();
    let mut terms = Vec::new();
    let created = store.update_mut(|tx| {
        terms.push(store.leading_term().unwrap());
        if terms.len() == 1 {
            thread::scope(|scope| {
                scope.spawn(|| {
                    log.lose(DropOutcome::Aborted, None);
                    log.regain();
                });
            });
        }
        tx.create(job("a")).map(drop)
    });
    created.unwrap();
    assert_matches!(terms[..], [first, second] if first < second,
        "{terms:?}");
}
