//! Groups of a replica's own transactions: each is applied separately, but waiters are notified together.

use std::assert_matches;
use std::future::Future;
use std::iter;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, ThreadId};

use crate::support::manual::Manual;
use crate::support::*;
use proposer::{AbortReason, Applied, Proposal};
use store_core::{Committed, CreateError, Pending, Store, TransactionError, Version, Watch};

type Log = Manual;

fn manual() -> (Store<Runner>, Log) {
    let log = Log::new();
    let store = Store::with_options(log.clone(), options()).unwrap();
    (store, log)
}

fn submit(store: &Store<Runner>, id: &str) -> Pending<(), CreateError> {
    store.submit(|tx| tx.create(job(id)).map(drop))
}

fn version(done: Result<Committed<()>, TransactionError<CreateError>>) -> Option<u64> {
    done.ok().map(|done| done.version.get())
}

#[test]
fn a_group_has_the_same_effect_as_single_transactions() {
    let (store, log) = manual();
    let mut events = store.watch(Watch::table::<Job>());
    let pending: Vec<_> = (0..200).map(|n| submit(&store, &n.to_string())).collect();
    let other = manual();
    for proposal in log.proposals() {
        assert_eq!(other.1.replica().apply(proposal), Applied::Accepted);
    }
    let proposals = log.proposals();
    let applied = log.replica().apply_group(&mut proposals.into_iter());
    assert_eq!(applied, Applied::Accepted);
    for (version_due, pending) in (1..).zip(pending) {
        assert_eq!(version(pending.wait()), Some(version_due));
        assert_eq!(events.recv().unwrap().version().get(), version_due);
    }
    assert_eq!(store.view().digest(), other.0.view().digest());
    store.check_invariants();
}

/// The remaining transactions stay in the group; the log decides what happens to them.
#[test]
fn a_group_stops_after_a_rejected_transaction() {
    let (store, log) = manual();
    let [first, second, third] = ["a", "b", "c"].map(|id| submit(&store, id));
    let [a, b, c] = log.proposals().try_into().unwrap();
    let mut group = [a, c.clone(), b, c].into_iter();
    let applied = log.replica().apply_group(&mut group);
    assert_eq!((applied, group.len()), (Applied::Skipped, 2));
    assert_eq!(version(first.wait()), Some(1));
    assert_matches!(
        third.wait(),
        Err(TransactionError::Aborted(AbortReason::Superseded))
    );
    // It belongs to the same leadership attempt as the skipped one.
    assert_eq!(log.replica().apply_group(&mut group), Applied::Skipped);
    assert!(second.wait().is_err());
    assert_eq!(store.view().version(), Version::new(1));
}

#[test]
fn waiters_are_notified_even_if_the_log_panics_within_a_group() {
    let (store, log) = manual();
    let [first, _second] = ["a", "b"].map(|id| submit(&store, id));
    let mut proposals = log.proposals().into_iter();
    let mut group = iter::from_fn(|| {
        let next = proposals.next();
        let is_first = |next: &Proposal| next.id.version == Version::new(1);
        assert!(next.as_ref().is_some_and(is_first), "simulated log failure");
        next
    });
    let panicked = catch_unwind(AssertUnwindSafe(|| log.replica().apply_group(&mut group)));
    assert!(panicked.is_err());
    assert_eq!(version(first.wait()), Some(1));
}

/// A waker that calls a function.
struct Call<F>(F);

impl<F: Fn() + Send + Sync + 'static> Wake for Call<F> {
    fn wake(self: Arc<Self>) {
        (self.0)();
    }
}

fn calls(call: impl Fn() + Send + Sync + 'static) -> Waker {
    Arc::new(Call(call)).into()
}

/// Otherwise, applying the rest of the group could wait for a reader that has not been woken yet.
#[cfg(feature = "stream")]
#[test]
fn watchers_are_woken_between_the_transactions_of_a_group() {
    let (store, log) = manual();
    for id in ["a", "b"] {
        drop(submit(&store, id));
    }
    let mut events = store.watch(Watch::everything()).into_stream();
    let woken = Arc::new(Mutex::new(0));
    let waker = calls({
        let woken = Arc::clone(&woken);
        move || *woken.lock().unwrap() += 1
    });
    let waits = futures_core::Stream::poll_next(
        std::pin::Pin::new(&mut events),
        &mut Context::from_waker(&waker),
    );
    assert!(waits.is_pending());
    let mut seen = Vec::new();
    let mut proposals = log.proposals().into_iter();
    let mut group = iter::from_fn(|| {
        seen.push(*woken.lock().unwrap());
        proposals.next()
    });
    assert_eq!(log.replica().apply_group(&mut group), Applied::Accepted);
    assert_eq!(seen, [0, 1, 1]);
}

/// The first woken task wakes the others from within its executor, which saves a context switch for each.
#[test]
fn a_woken_task_wakes_the_others_of_its_group() {
    let (store, log) = manual();
    let pending: Vec<_> = (0..4).map(|n| submit(&store, &n.to_string())).collect();
    let mut pending = pending.into_iter();
    let (to_executor, tasks) = mpsc::channel::<()>();
    let (to_log, polled) = mpsc::channel::<()>();
    let polled = Mutex::new(polled);
    let mut first = Box::pin(pending.next().unwrap());
    // Block the log thread after it has woken the first task, until that task has run.
    let waker = calls(move || {
        to_executor.send(()).unwrap();
        polled.lock().unwrap().recv().unwrap();
    });
    assert!(
        first
            .as_mut()
            .poll(&mut Context::from_waker(&waker))
            .is_pending()
    );
    let woken_on = Arc::new(Mutex::new(Vec::<ThreadId>::new()));
    let others: Vec<_> = pending
        .map(|pending| {
            let woken_on = Arc::clone(&woken_on);
            let waker = calls(move || woken_on.lock().unwrap().push(thread::current().id()));
            let mut pending = Box::pin(pending);
            assert!(
                pending
                    .as_mut()
                    .poll(&mut Context::from_waker(&waker))
                    .is_pending()
            );
            pending
        })
        .collect();
    let executor = thread::spawn(move || {
        tasks.recv().unwrap();
        let Poll::Ready(done) = first.as_mut().poll(&mut Context::from_waker(Waker::noop())) else {
            panic!("the transaction is committed");
        };
        to_log.send(()).unwrap();
        done.unwrap().version
    });
    let id = executor.thread().id();
    assert_eq!(
        log.replica().apply_group(&mut log.proposals().into_iter()),
        Applied::Accepted
    );
    assert_eq!(executor.join().unwrap(), Version::new(1));
    assert_eq!(*woken_on.lock().unwrap(), vec![id; 3]);
    for mut other in others {
        assert!(
            other
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()))
                .is_ready()
        );
    }
}

/// Regression: with an executor that runs tasks inside `wake`, each task ran inside the previous one.
#[test]
fn tasks_that_run_inside_wake_do_not_nest() {
    const TASKS: usize = 20_000;
    let (store, log) = manual();
    drop(submit(&store, "a"));
    let ready = Arc::new(Mutex::new(0));
    for _ in 0..TASKS {
        let task = Arc::new(Mutex::new(Box::pin(store.wait_for(Version::new(1)))));
        let (runs, ready) = (Arc::clone(&task), Arc::clone(&ready));
        let waker = calls(move || {
            let polled = runs
                .lock()
                .unwrap()
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()));
            assert!(polled.is_ready());
            *ready.lock().unwrap() += 1;
        });
        let polled = task
            .lock()
            .unwrap()
            .as_mut()
            .poll(&mut Context::from_waker(&waker));
        assert!(polled.is_pending());
    }
    let small = proposer::internal::threads::builder("small").stack_size(128 << 10);
    small.spawn(move || log.commit(1)).unwrap().join().unwrap();
    assert_eq!(*ready.lock().unwrap(), TASKS);
}
