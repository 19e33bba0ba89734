//! Async transactions: retried like those of threads, with the same limit, and safe to cancel.

use std::assert_matches;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{AbortReason, Applied, Incarnation, Proposal, ProposalId, Term};
use store_core::internal::payload;
use store_core::{Event, Query, Read, Store, TransactionError, UpdateError, Version, WriteTx};

fn manual() -> (Store<Runner>, Manual) {
    let (log, mut options) = (Manual::new(), options());
    options.attempts_max = 3;
    (Store::with_options(log.clone(), options).unwrap(), log)
}

/// A waker that counts its calls.
#[derive(Default)]
struct CountingWaker(AtomicUsize);

impl Wake for CountingWaker {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn counting_waker() -> (Arc<CountingWaker>, Waker) {
    let counter = Arc::new(CountingWaker::default());
    (Arc::clone(&counter), Waker::from(counter))
}

#[test]
fn an_async_update_retries_if_an_earlier_transaction_is_aborted() {
    let (store, log) = manual();
    let mut first = Some(store.submit(|tx| tx.create(job("a")).map(drop)));
    let mut runs = 0;
    let mut update = Box::pin(store.update_mut_async(|tx| {
        runs += 1;
        if first.take().is_some() {
            log.drop_after(0, false);
        }
        tx.create(job("b")).map(drop)
    }));
    let (counter, waker) = counting_waker();
    let mut context = Context::from_waker(&waker);
    assert!(update.as_mut().poll(&mut context).is_pending());
    log.commit(1);
    assert_eq!(
        counter.0.load(Ordering::Relaxed),
        1,
        "the commit counter the task"
    );
    let Poll::Ready(done) = update.as_mut().poll(&mut context) else {
        panic!("the transaction is committed");
    };
    drop(update);
    assert_eq!((done.unwrap().version, runs), (Version::new(1), 2));
}

#[test]
fn an_async_update_stops_after_the_maximum_number_of_attempts() {
    let (store, log) = manual();
    let mut runs = 0;
    let foreign = |number: u64| {
        let version = Version::new(number);
        let other = Worker {
            meta: store_core::Meta {
                version,
                ..store_core::Meta::default()
            },
            ..worker(&number.to_string())
        };
        Proposal {
            id: ProposalId {
                term: Term::new(1 + number),
                incarnation: Incarnation::ZERO,
                version,
            },
            epoch: store.view().epoch(),
            payload: payload(vec![Event::Created(
                AnyObject::Worker(Arc::new(other)).into(),
            )]),
        }
    };
    let end = {
        let update = pin!(store.update_mut_async(|tx| {
            runs += 1;
            // Another leader commits while the closure runs, so the closure has read an old state.
            assert_eq!(log.replica().apply(foreign(runs)), Applied::Accepted);
            tx.create(job("a")).map(drop)
        }));
        let (_, waker) = counting_waker();
        update.poll(&mut Context::from_waker(&waker))
    };
    assert_matches!(
        end,
        Poll::Ready(Err(TransactionError::Aborted(AbortReason::Superseded)))
    );
    assert_eq!((runs, store.view().len::<Job>()), (3, 0));
}

#[test]
fn dropping_the_future_does_not_cancel_the_transaction() {
    let (store, log) = manual();
    let (counter, waker) = counting_waker();
    {
        let update = pin!(store.update_async(|tx| tx.create(job("a")).map(drop)));
        assert!(update.poll(&mut Context::from_waker(&waker)).is_pending());
    }
    log.commit(1);
    assert_eq!(store.view().len::<Job>(), 1);
    assert_eq!(
        counter.0.load(Ordering::Relaxed),
        1,
        "calling a stale waker is harmless"
    );
    store.check_invariants();
}

/// At the limit, `update_async` blocked the thread of its executor.
#[test]
fn tasks_wait_for_room_in_order_and_can_be_cancelled() {
    let (log, mut options) = (Manual::new(), options());
    options.in_flight_max = 1;
    let store = Store::<Runner>::with_options(log.clone(), options).unwrap();
    let [mut first, waiting, woken, mut rejected, mut last] = ["a", "b", "c", "a", "e"].map(|id| {
        let (count, waker) = counting_waker();
        let mut update = Box::pin(store.update_async(move |tx| tx.create(job(id))));
        let mut poll = move || update.as_mut().poll(&mut Context::from_waker(&waker));
        assert!(poll().is_pending());
        (poll, move || count.0.load(Ordering::Relaxed))
    });
    assert_eq!((log.taken(), store.stats().waiting_writers), (vec![1], 4));
    drop(waiting);
    log.commit(1);
    assert_matches!(first.0(), Poll::Ready(Ok(_)));
    assert_eq!((woken.1(), rejected.1()), (1, 0));
    // Neither a cancelled task nor one without changes uses the room, so each wakes the next.
    drop(woken);
    assert_eq!((rejected.1(), last.1()), (1, 0));
    assert_matches!(
        rejected.0(),
        Poll::Ready(Err(TransactionError::Rejected(_)))
    );
    assert_eq!(last.1(), 1);
    assert!(last.0().is_pending());
    log.commit(1);
    assert_eq!(
        (store.view().len::<Job>(), store.stats().waiting_writers),
        (2, 0)
    );
}

/// A change of indexes held the writer lock while it waited for the log.
#[test]
fn a_task_does_not_block_while_a_change_of_indexes_waits() {
    let (store, log) = manual();
    let _first = store.submit(|tx| tx.create(job("a")));
    let (count, waker) = counting_waker();
    let mut context = Context::from_waker(&waker);
    let mut update = pin!(store.update_async(|tx| tx.create(job("b"))));
    thread::scope(|scope| {
        scope.spawn(|| assert!(store.drop_index::<Job>("tag")));
        while store.stats().waiting_writers == 0 {
            thread::yield_now();
        }
        assert!(update.as_mut().poll(&mut context).is_pending());
        log.commit(1);
    });
    assert_eq!((count.0.load(Ordering::Relaxed), log.taken()), (1, vec![]));
    assert!(update.as_mut().poll(&mut context).is_pending());
    assert_eq!(log.taken(), [2]);
}

/// Runs `meanwhile` while a transaction on another thread holds the writer lock. That thread then runs `afterwards` at once.
fn during_a_transaction<T>(
    store: &LocalStore,
    meanwhile: impl FnOnce() -> T,
    afterwards: impl FnOnce() + Send,
) -> T {
    let (has_begun, begun) = mpsc::channel();
    let (end, may_end) = mpsc::channel::<()>();
    thread::scope(|scope| {
        scope.spawn(move || {
            let ended = store.update(|_| has_begun.send(()).map(|()| may_end.recv()));
            ended.unwrap().value.unwrap_err();
            afterwards();
        });
        begun.recv().unwrap();
        let result = meanwhile();
        drop(end);
        result
    })
}

/// Returns a function that polls a task which creates a job, and the counter of its wake-ups. The task has been polled once, and waits.
fn waiting_task<'a>(
    store: &'a LocalStore,
    id: &'a str,
) -> (impl FnMut() -> bool + 'a, Arc<CountingWaker>) {
    let (count, waker) = counting_waker();
    let mut update = Box::pin(store.update_async(move |tx| tx.create(job(id))));
    let mut is_done = move || {
        let polled = update.as_mut().poll(&mut Context::from_waker(&waker));
        polled.map(Result::unwrap).is_ready()
    };
    assert!(!is_done());
    (is_done, count)
}

/// Returns the jobs in the order of their creation.
fn created(store: &LocalStore) -> Vec<String> {
    let mut jobs: Vec<_> = store.view().find(Query::<Job>::all()).cloned().collect();
    jobs.sort_by_key(|job| job.meta.version);
    jobs.iter().map(|job| job.id.clone()).collect()
}

/// Each task that waited for the writer lock blocked a thread of its executor.
#[test]
fn tasks_wait_for_the_writer_lock_in_order_and_can_be_cancelled() {
    let store = store();
    let in_line = || {
        let [waiting, rest @ ..] = ["a", "b", "c", "d"].map(|id| waiting_task(&store, id));
        drop(waiting);
        assert_eq!(store.stats().waiting_for_lock, 3);
        rest
    };
    let [woken, mut third, mut last] = during_a_transaction(&store, in_line, || ());
    let wakes = |count: &CountingWaker| count.0.load(Ordering::Relaxed);
    assert_eq!([wakes(&woken.1), wakes(&third.1)], [1, 0]);
    drop(woken);
    assert_eq!([wakes(&third.1), wakes(&last.1)], [1, 0]);
    assert!(third.0());
    assert_eq!(wakes(&last.1), 1);
    assert!(last.0());
    assert_eq!(created(&store), ["c", "d"]);
    assert_eq!(store.stats().waiting_for_lock, 0);
}

/// A thread that holds the lock nearly all the time, as in a batch, lets a waiting thread go first.
#[test]
fn a_writer_that_returns_at_once_waits_behind_the_line() {
    let store = store();
    thread::scope(|scope| {
        let in_line = || {
            scope.spawn(|| create(&store, [job("waits")]));
            while store.stats().waiting_for_lock == 0 {
                thread::yield_now();
            }
        };
        during_a_transaction(&store, in_line, || {
            create(&store, [job("returns")]);
        });
    });
    assert_eq!(created(&store), ["waits", "returns"]);
}

/// The executor's only thread may itself wait in a blocking call, or the task may await another update first.
#[test]
fn a_task_that_is_not_polled_stops_no_other_writer() {
    let store = store();
    let (mut idle, _) = during_a_transaction(&store, || waiting_task(&store, "idle"), || ());
    create(&store, [job("thread")]);
    assert!(idle());

    let in_line = || ["idle again", "task"].map(|id| waiting_task(&store, id).0);
    let [mut idle, mut task] = during_a_transaction(&store, in_line, || ());
    while !task() {
        thread::yield_now();
    }
    assert!(idle());
    assert_eq!(created(&store), ["thread", "idle", "task", "idle again"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_get_their_turns_beside_a_thread_that_never_pauses() {
    let (store, is_done) = (store(), Arc::new(AtomicBool::new(false)));
    create(&store, [job("count")]);
    let busy = {
        let (store, is_done) = (store.clone(), Arc::clone(&is_done));
        thread::spawn(move || {
            let mut turns = 0;
            while !is_done.load(Ordering::Relaxed) {
                store.update(increment).unwrap();
                turns += 1;
            }
            turns
        })
    };
    let tasks = [(); 8].map(|()| {
        let store = store.clone();
        tokio::spawn(async move {
            for _ in 0..20 {
                store.update_async(increment).await.unwrap();
            }
        })
    });
    for task in tasks {
        task.await.unwrap();
    }
    is_done.store(true, Ordering::Relaxed);
    let turns = busy.join().unwrap() + 8 * 20;
    assert_eq!(
        store.view().get::<Job>(&"count".into()).unwrap().priority,
        turns
    );
}

fn increment(tx: &mut WriteTx<'_, Runner>) -> Result<Arc<Job>, UpdateError> {
    tx.modify::<Job>(&"count".into(), |job| job.priority += 1)
}
