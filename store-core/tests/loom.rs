//! Loom models of the synchronization between threads. Loom runs them with every possible interleaving. Run them with `cargo
//! xtask verify loom`.
//!
//! This file includes the modules under test, which then use loom's locks and atomics (`src/wait/sync.rs`). So the models can use
//! private items, and the crate itself does not depend on loom. Loom has no clock: in the models of the writer lock, no
//! deadline passes.

#![cfg(loom)]
#![allow(
    dead_code,
    unreachable_pub,
    reason = "the models use only a part of the included modules"
)]

#[path = "../src/wait"]
mod wait {
    pub(crate) mod block;
    pub(crate) mod fair_lock;
    pub(crate) mod panics;
    pub(crate) mod predicate;
    pub(crate) mod published;
    pub(crate) mod sync;
    pub(crate) mod ticket;
    pub(crate) mod wait_for;
}

use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use loom::sync::atomic::{AtomicU64, Ordering};
use loom::thread;
use proposer::{AbortReason, Version};

use wait::fair_lock::{FairGuard, FairLock, Patience};
use wait::published::Published;
use wait::ticket::{Relay, Ticket, Verdict, complete_all};
use wait::wait_for::{Closed, Versions};

/// The committed version of a store. Uses relaxed ordering, so that the model relies only on the fences in [`Versions`].
#[derive(Clone)]
struct Committed(Arc<AtomicU64>);

impl Committed {
    fn none() -> Self {
        Self(Arc::new(AtomicU64::new(0)))
    }

    fn publish(&self, version: u64) {
        self.0.store(version, Ordering::Relaxed);
    }

    fn version(&self) -> Version {
        Version::new(self.0.load(Ordering::Relaxed))
    }
}

/// A commit takes no lock if it sees no waiter. If it missed one, loom would report a deadlock.
#[test]
fn a_commit_never_misses_a_concurrent_waiter() {
    loom::model(|| {
        let (versions, committed) = (Arc::new(Versions::default()), Committed::none());
        let commit = {
            let (versions, committed) = (Arc::clone(&versions), committed.clone());
            thread::spawn(move || {
                committed.publish(1);
                versions.reached(Version::new(1));
            })
        };
        let waiting = Versions::wait_for(&versions, Version::new(1), || committed.version());
        assert_eq!(waiting.wait(), Ok(()));
        commit.join().unwrap();
    });
}

#[test]
fn closing_ends_concurrent_waits() {
    loom::model(|| {
        let versions = Arc::new(Versions::default());
        let close = {
            let versions = Arc::clone(&versions);
            thread::spawn(move || versions.end(&AbortReason::Stopped))
        };
        let waiting = Versions::wait_for(&versions, Version::new(1), || Version::ZERO);
        let reason = AbortReason::Stopped;
        assert_eq!(waiting.wait(), Err(Closed { reason }));
        close.join().unwrap();
    });
}

/// Either the waiter or the commit removes the entry and decrements the count, never both. Otherwise the next waiter would be
/// missed.
#[test]
fn a_wait_cancelled_during_a_commit_is_removed_once() {
    loom::model(|| {
        let (versions, committed) = (Arc::new(Versions::default()), Committed::none());
        let waiting = Versions::wait_for(&versions, Version::new(1), || committed.version());
        let commit = {
            let (versions, committed) = (Arc::clone(&versions), committed.clone());
            thread::spawn(move || {
                committed.publish(1);
                versions.reached(Version::new(1));
            })
        };
        drop(waiting);
        commit.join().unwrap();

        let waiting = Versions::wait_for(&versions, Version::new(2), || committed.version());
        committed.publish(2);
        versions.reached(Version::new(2));
        assert_eq!(waiting.wait(), Ok(()));
    });
}

/// A task polls a ticket and drops it while another thread completes it. The task is woken if it was pending, and later callers
/// see the verdict.
#[test]
fn a_ticket_is_completed_while_its_task_gives_up() {
    loom::model(|| {
        let ticket = Arc::new(Ticket::default());
        let complete = {
            let ticket = Arc::clone(&ticket);
            thread::spawn(move || ticket.complete(Verdict::Committed))
        };
        let woken = Arc::new(Woken(AtomicU64::new(0)));
        let waker = Waker::from(Arc::clone(&woken));
        let first = ticket.poll(&Context::from_waker(&waker));
        let other = Arc::clone(&ticket);
        // The task drops its ticket; the other handle remains.
        drop(ticket);
        complete.join().unwrap();
        let told = woken.0.load(Ordering::Relaxed);
        assert_eq!(
            told,
            u64::from(first.is_pending()),
            "woken if and only if it was pending"
        );
        assert_eq!(other.wait(), Verdict::Committed);
    });
}

/// The completing thread and the woken tasks share the work of waking the others. Each pending task is woken exactly once.
#[test]
fn tasks_of_tickets_that_complete_together_are_woken_once() {
    loom::model(|| {
        let tickets = [(); 3].map(|()| Arc::new(Ticket::default()));
        let tasks = [(); 3].map(|()| Arc::new(Woken(AtomicU64::new(0))));
        let poll = |at: usize| {
            let waker = Waker::from(Arc::clone(&tasks[at]));
            tickets[at].poll(&Context::from_waker(&waker)).is_pending()
        };
        assert!(poll(0) && poll(1));
        let complete = {
            let ended = tickets.clone().map(|ticket| (ticket, Verdict::Committed));
            thread::spawn(move || complete_all(ended))
        };
        let third = poll(2);
        // Poll again, like a task that was woken.
        poll(0);
        complete.join().unwrap();
        let woken = tasks.each_ref().map(|task| task.0.load(Ordering::Relaxed));
        assert_eq!(woken, [1, 1, u64::from(third)]);
    });
}

/// Two groups end while their threads begin to wait, and wake each other. If one were left out, loom would report a deadlock. The other
/// waiter of the second group has given up.
#[test]
fn a_relay_wakes_every_blocked_thread_with_its_own_verdict() {
    loom::model(|| {
        let verdicts = [
            Verdict::Committed,
            Verdict::Unknown(AbortReason::Stopped),
            Verdict::Aborted(AbortReason::Superseded),
        ];
        let ended = verdicts.map(|verdict| (Arc::new(Ticket::default()), verdict));
        let waiters = ended
            .clone()
            .map(|(ticket, verdict)| thread::spawn(move || assert_eq!(ticket.wait(), verdict)));
        thread::yield_now();
        let (relay, [first, second, third]) = (Arc::new(Relay::default()), ended);
        relay.complete_all(&mut [first, second].into_iter());
        relay.complete_all(&mut [(Arc::default(), Verdict::Committed), third].into_iter());
        for waiter in waiters {
            waiter.join().unwrap();
        }
    });
}

/// If the log commits a transaction while the store is being closed, all waiters see the same outcome.
#[test]
fn a_ticket_completed_twice_keeps_its_first_verdict() {
    loom::model(|| {
        let ticket = Arc::new(Ticket::default());
        let ends = [Verdict::Committed, Verdict::Unknown(AbortReason::Stopped)].map(|verdict| {
            let ticket = Arc::clone(&ticket);
            thread::spawn(move || ticket.complete(verdict))
        });
        let first = ticket.wait();
        for end in ends {
            end.join().unwrap();
        }
        assert_eq!(ticket.wait(), first);
    });
}

/// The third value reuses the slot of the first. A reader that took it from there too early would see the second value afterwards.
#[test]
fn published_values_ascend_and_replaced_ones_are_released() {
    loom::model(|| {
        let values = [0, 1, 2].map(Arc::new);
        let published = Arc::new(Published::new(Arc::clone(&values[0])));
        let committed = Arc::new(AtomicU64::new(0));
        let reader = {
            let (published, committed) = (Arc::clone(&published), Arc::clone(&committed));
            thread::spawn(move || {
                let first = *published.load_shared();
                let known = committed.load(Ordering::Acquire);
                assert!(*published.load() >= first.max(known));
            })
        };
        drop(published.load());
        for value in &values[1..] {
            published.store(Arc::clone(value));
            committed.store(**value, Ordering::Release);
            published.release_replaced();
        }
        reader.join().unwrap();
        published.release_replaced();
        assert_eq!([&values[0], &values[1]].map(Arc::strong_count), [1, 1]);
        assert_eq!(*published.load(), 2);
    });
}

/// A time that never passes in a model.
const FOREVER: Duration = Duration::from_hours(24);

/// Runs a model of the writer lock with and without overtaking. It begins with a lock that is held. Waiters watch it for `spin`.
///
/// Only a model with two threads can spin, because loom lets two spinning threads yield to each other without end.
fn with_writer_lock(spin: Duration, model: fn(&Arc<Guarded>, FairGuard<'_>)) {
    for overtaking in [Duration::ZERO, FOREVER] {
        loom::model(move || {
            let guarded = Arc::new(Guarded {
                lock: FairLock::new(Patience {
                    wait_max: overtaking,
                    overtaking_min: overtaking,
                    overtaking_max: overtaking,
                    grace: FOREVER,
                    spin,
                    pause: Duration::ZERO,
                    nap: Duration::ZERO,
                    oversleep: Duration::ZERO,
                    handover: Duration::ZERO,
                }),
                turns: AtomicU64::new(0),
            });
            model(&guarded, guarded.lock.claim().wait());
            assert_eq!(guarded.lock.waiting(), 0);
        });
    }
}

/// A counter that loses an increment unless the lock excludes the others and orders their accesses.
struct Guarded {
    lock: FairLock,
    turns: AtomicU64,
}

impl Guarded {
    fn count(&self, _guard: FairGuard<'_>) {
        let turns = self.turns.load(Ordering::Relaxed);
        self.turns.store(turns + 1, Ordering::Relaxed);
    }

    fn count_as_thread(self: Arc<Self>) {
        self.count(self.lock.claim().wait());
    }

    /// Polls only after a wake-up. So if one is lost, loom reports a deadlock.
    fn count_as_task(self: Arc<Self>) {
        let mut claim = self.lock.claim();
        loop {
            let task = Arc::new(Task(Ticket::default()));
            let waker = Waker::from(Arc::clone(&task));
            if let Poll::Ready(guard) = claim.poll(&Context::from_waker(&waker)) {
                return self.count(guard);
            }
            task.0.wait();
            // The task may have woken itself.
            thread::yield_now();
        }
    }
}

/// A task that sleeps until it is woken.
struct Task(Ticket);

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.0.complete(Verdict::Committed);
    }
}

#[test]
fn the_writer_lock_serves_a_thread_and_a_task() {
    with_writer_lock(Duration::ZERO, |guarded, guard| {
        let writers = [Guarded::count_as_thread, Guarded::count_as_task].map(|count| {
            let guarded = Arc::clone(guarded);
            thread::spawn(move || count(guarded))
        });
        guarded.count(guard);
        for writer in writers {
            writer.join().unwrap();
        }
        assert_eq!(guarded.turns.load(Ordering::Relaxed), 3);
    });
}

/// While the first waiter is awake, others take and release the lock without looking at the queue.
#[test]
fn the_writer_lock_serves_a_thread_that_is_overtaken() {
    overtake_a_thread(Duration::ZERO);
}

/// The waiter spins until it sees the lock free or taken again.
#[test]
fn the_writer_lock_serves_a_thread_that_spins() {
    overtake_a_thread(FOREVER);
}

fn overtake_a_thread(spin: Duration) {
    with_writer_lock(spin, |guarded, guard| {
        let waiter = Arc::clone(guarded);
        let waiter = thread::spawn(move || waiter.count_as_thread());
        guarded.count(guard);
        for _ in 0..2 {
            guarded.count(guarded.lock.claim().wait());
        }
        waiter.join().unwrap();
        assert_eq!(guarded.turns.load(Ordering::Relaxed), 4);
    });
}

/// The first task in the line is dropped before, while or after the release wakes it. The next task gets the lock in each case.
#[test]
fn the_writer_lock_passes_on_the_turn_of_a_cancelled_task() {
    with_writer_lock(Duration::ZERO, |guarded, guard| {
        let is_in_line = Arc::new(Ticket::default());
        let cancelled = {
            let (guarded, is_in_line) = (Arc::clone(guarded), Arc::clone(&is_in_line));
            thread::spawn(move || {
                let mut claim = guarded.lock.claim();
                assert!(claim.poll(&Context::from_waker(Waker::noop())).is_pending());
                is_in_line.complete(Verdict::Committed);
            })
        };
        is_in_line.wait();
        let next = Arc::clone(guarded);
        let next = thread::spawn(move || next.count_as_task());
        guarded.count(guard);
        cancelled.join().unwrap();
        next.join().unwrap();
        assert_eq!(guarded.turns.load(Ordering::Relaxed), 2);
    });
}

/// Counts how often a task is woken.
struct Woken(AtomicU64);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}
