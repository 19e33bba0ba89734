//! A lock for which threads and tasks wait in one queue. A task waits without blocking its thread.
//!
//! Waiters get the lock in order of arrival. A newcomer may overtake them for a short time after each waiter's turn, because handing
//! the lock over every time would cost a context switch per transaction. Even without one, it would move the pages, the pipeline and the
//! history to the cache of another processor, which takes longer than a small transaction. So a waiting thread leaves the lock to a thread
//! that takes it again at once, until the time for overtaking is over.
//!
//! The lock is never handed to a waiter: the first one is woken, and takes it. A woken task may not be polled for long, for example
//! because its own thread waits in this queue, too. So others pass a task that does not come in time. It keeps its place for later.
//!
//! Invariants:
//! 1. While [`CONTENDED`] is set, `state` changes only under the lock of the queue. It is set whenever the queue is not empty, unless
//!    newcomers may overtake and the first waiter is a thread that is awake. That thread sets it when it wants its turn.
//! 2. If the lock is free, the first waiter has been woken.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread;
use std::time::{Duration, Instant};

use crate::wait::panics::catch;
use crate::wait::sync::atomic::{AtomicU8, AtomicU32, Ordering};
use crate::wait::sync::{Mutex, MutexGuard, lock, spin_loop};
use crate::wait::ticket::{Ticket, Verdict};

const HELD: u8 = 1;
/// Turns the fast paths off.
const CONTENDED: u8 = 2;

/// How often the grace of a late task doubles at most.
const DOUBLINGS_MAX: u32 = 5;

pub(crate) struct FairLock {
    state: AtomicU8,
    /// How often the lock was taken. Only the holder writes it, and it only decides how others wait.
    turns: AtomicU32,
    queue: Mutex<WaitQueue>,
    patience: Patience,
}

/// The times of a [`FairLock`]. Loom's models choose them so that the clock decides nothing.
#[derive(Clone, Copy)]
pub(crate) struct Patience {
    /// How long newcomers may overtake the queue after a waiter has had its turn.
    pub(crate) overtaking: Duration,
    /// How long the others wait for a task that was woken. It doubles whenever that task is late, so that a slow executor gets its turn.
    pub(crate) grace: Duration,
    /// How long to watch the lock before sleeping.
    pub(crate) spin: Duration,
    /// How long a lock that is watched must stay free before it counts as given up.
    pub(crate) pause: Duration,
    /// How long the first waiter sleeps before it looks again whether it is still being overtaken.
    pub(crate) nap: Duration,
}

/// Releases the lock when dropped. That may run a waker, which is user code, so release other locks first.
pub(crate) struct FairGuard<'a> {
    lock: &'a FairLock,
    /// Not `Send`, so that no task can hold the lock while it waits.
    _thread: PhantomData<MutexGuard<'a, ()>>,
}

/// A thread or task that wants the lock. Dropping it leaves the queue.
pub(crate) struct Claim<'a> {
    lock: &'a FairLock,
    /// `None` until it has to wait.
    place: Option<u64>,
    /// How often it was passed, because it came too late.
    times_late: u32,
    /// The ticket that wakes it. With this reference, the waker in it is never dropped under the lock of the queue.
    ticket: Option<Arc<Ticket>>,
}

struct WaitQueue {
    /// By place.
    waiters: BTreeMap<u64, Waiter>,
    places: u64,
    /// Until when newcomers may overtake.
    open_until: Instant,
}

enum Waiter {
    /// Has a grace if it is a task.
    Asleep(Arc<Ticket>, Option<Duration>),
    /// Has a deadline if it is a task.
    Woken(Option<Instant>),
}

/// Why a claim does not get the lock now.
enum Obstacle {
    /// The holder, or a thread whose turn it is, will release the lock.
    Busy,
    /// It is the turn of a task that may never come, until this deadline.
    Task(Instant),
}

/// What a waiter has seen while it watched the lock.
#[derive(PartialEq)]
enum Seen {
    Free,
    Held,
    Retaken,
}

impl Patience {
    /// A millisecond amortizes a context switch. Ten are enough for a busy executor, and a small loss if the task does not come.
    /// Waking a thread takes longer than the spin, and moving the writer's data to another processor takes longer than the pause.
    pub(crate) const USUAL: Self = Self {
        overtaking: Duration::from_millis(1),
        grace: Duration::from_millis(10),
        spin: Duration::from_micros(20),
        pause: Duration::from_micros(4),
        nap: Duration::from_micros(200),
    };
}

impl FairLock {
    pub(crate) fn new(patience: Patience) -> Self {
        Self {
            state: AtomicU8::new(0),
            turns: AtomicU32::new(0),
            queue: Mutex::new(WaitQueue {
                waiters: BTreeMap::new(),
                places: 0,
                open_until: Instant::now(),
            }),
            patience,
        }
    }

    pub(crate) const fn claim(&self) -> Claim<'_> {
        Claim {
            lock: self,
            place: None,
            times_late: 0,
            ticket: None,
        }
    }

    /// Returns the number of threads and tasks in the queue.
    pub(crate) fn waiting(&self) -> usize {
        lock(&self.queue).waiters.len()
    }

    /// Takes the lock if nobody holds it or waits for it. Spins briefly, because most holders are done sooner than a waiter is woken.
    #[inline]
    fn try_take(&self) -> Option<FairGuard<'_>> {
        let try_once = || {
            self.state
                .compare_exchange(0, HELD, Ordering::Acquire, Ordering::Relaxed)
        };
        let is_taken = match try_once() {
            Ok(_) => true,
            Err(state) => state == HELD && self.watch() == Seen::Free && try_once().is_ok(),
        };
        is_taken.then(|| FairGuard::of(self))
    }

    /// Spins until the lock is given up or taken again, but only for a moment.
    fn watch(&self) -> Seen {
        let (turns, began) = (self.turns.load(Ordering::Relaxed), Instant::now());
        let mut last_held = began;
        loop {
            let now = Instant::now();
            if self.state.load(Ordering::Relaxed) & HELD != 0 {
                last_held = now;
            } else if now - last_held >= self.patience.pause {
                return Seen::Free;
            }
            if self.turns.load(Ordering::Relaxed) != turns {
                return Seen::Retaken;
            }
            if now - began >= self.patience.spin {
                return Seen::Held;
            }
            spin_loop();
        }
    }

    /// Lets the first waiter sleep while others take the lock without a pause, as long as they may overtake.
    fn let_overtake(&self) {
        let open_until = lock(&self.queue).open_until;
        while let Some(left) = open_until.checked_duration_since(Instant::now())
            && self.watch() == Seen::Retaken
        {
            thread::sleep(left.min(self.patience.nap));
        }
    }

    /// Lets `change` see and change the queue and whether the lock is held. Then restores the invariants.
    fn with_queue<T>(&self, change: impl FnOnce(&mut WaitQueue, &mut bool, Instant) -> T) -> T {
        let mut queue = lock(&self.queue);
        let now = Instant::now();
        // The partners of these orderings are the fast paths: `try_take`, and the drop of the guard.
        let mut is_held = self.state.fetch_or(CONTENDED, Ordering::Acquire) & HELD != 0;
        let result = change(&mut queue, &mut is_held, now);
        let woken = if is_held { None } else { queue.wake_first(now) };
        let contended = match queue.waiters.values().next() {
            None => 0,
            Some(Waiter::Woken(None)) if now < queue.open_until => 0,
            Some(_) => CONTENDED,
        };
        self.state.store(
            contended | if is_held { HELD } else { 0 },
            Ordering::Release,
        );
        drop(queue);
        if let Some(ticket) = woken {
            catch(move || ticket.complete(Verdict::Committed));
        }
        result
    }
}

impl<'a> Claim<'a> {
    /// Blocks until it has the lock.
    #[inline]
    pub(crate) fn wait(mut self) -> FairGuard<'a> {
        self.lock.try_take().unwrap_or_else(|| self.wait_in_queue())
    }

    /// Takes the lock, or arranges for the task to be woken.
    #[inline]
    pub(crate) fn poll(&mut self, context: &Context<'_>) -> Poll<FairGuard<'a>> {
        if self.place.is_none()
            && let Some(guard) = self.lock.try_take()
        {
            return Poll::Ready(guard);
        }
        self.poll_in_queue(context)
    }

    fn wait_in_queue(&mut self) -> FairGuard<'a> {
        let mut was_woken = false;
        loop {
            let ticket = Arc::new(Ticket::default());
            let deadline = match self.attempt(&ticket, None) {
                Ok(guard) => return guard,
                Err(Obstacle::Task(deadline)) => deadline,
                // The release may wake a task that does not come, and then nobody wakes this thread.
                Err(Obstacle::Busy) => Instant::now() + 10 * self.lock.patience.grace,
            };
            // It is this thread's turn. If it slept now, the lock would stay free until it is awake again.
            if std::mem::take(&mut was_woken) && self.lock.watch() == Seen::Free {
                continue;
            }
            was_woken = ticket.wait_until(Some(deadline)).is_some();
            if was_woken {
                self.lock.let_overtake();
            }
        }
    }

    fn poll_in_queue(&mut self, context: &Context<'_>) -> Poll<FairGuard<'a>> {
        let ticket = Arc::new(Ticket::default());
        // Before the attempt, so that the release finds the waker.
        let _pending = ticket.poll(context);
        match self.attempt(&ticket, Some(self.lock.patience.grace)) {
            Ok(guard) => return Poll::Ready(guard),
            // A task has no timer. It yields, which also lets the other task run.
            Err(Obstacle::Task(_)) => context.waker().wake_by_ref(),
            Err(Obstacle::Busy) => {}
        }
        Poll::Pending
    }

    /// Takes the lock, or leaves a ticket in the queue. A task has a `grace`.
    fn attempt(
        &mut self,
        ticket: &Arc<Ticket>,
        grace: Option<Duration>,
    ) -> Result<FairGuard<'a>, Obstacle> {
        let lock = self.lock;
        let _previous = self.ticket.replace(Arc::clone(ticket));
        let obstacle = lock.with_queue(|queue, is_held, now| {
            if self
                .place
                .is_some_and(|place| queue.waiters.remove(&place).is_none())
            {
                self.times_late = DOUBLINGS_MAX.min(self.times_late + 1);
            }
            let obstacle = if *is_held {
                Some(Obstacle::Busy)
            } else {
                queue.ahead_of(self.place, now)
            };
            match obstacle {
                None => {
                    *is_held = true;
                    if self.place.take().is_some() {
                        queue.open_until = now + lock.patience.overtaking;
                    }
                }
                // A newcomer that yields stays outside, and may overtake after this turn. In the queue, it would yield at every turn.
                Some(Obstacle::Task(_)) if grace.is_some() && self.place.is_none() => {}
                Some(_) => {
                    queue.places += 1;
                    let place = *self.place.get_or_insert(queue.places);
                    let grace = grace.map(|grace| grace * (1 << self.times_late));
                    queue
                        .waiters
                        .insert(place, Waiter::Asleep(Arc::clone(ticket), grace));
                }
            }
            obstacle
        });
        obstacle.map_or_else(|| Ok(FairGuard::of(lock)), Err)
    }
}

impl Drop for Claim<'_> {
    #[inline]
    fn drop(&mut self) {
        if let Some(place) = self.place {
            self.lock
                .with_queue(|queue, _, _| drop(queue.waiters.remove(&place)));
        }
    }
}

impl WaitQueue {
    /// Returns the first waiter that is not late. Removes the late ones before it.
    fn first(&mut self, now: Instant) -> Option<(&u64, &mut Waiter)> {
        while let Some(first) = self.waiters.first_entry()
            && matches!(first.get(), Waiter::Woken(Some(deadline)) if *deadline <= now)
        {
            first.remove();
        }
        self.waiters.iter_mut().next()
    }

    /// Returns who takes the free lock before a claim with this place.
    fn ahead_of(&mut self, place: Option<u64>, now: Instant) -> Option<Obstacle> {
        if place.is_none() && now < self.open_until {
            return None;
        }
        match self.first(now)? {
            (first, _) if place.is_some_and(|place| place < *first) => None,
            (_, Waiter::Woken(None) | Waiter::Asleep(_, None)) => Some(Obstacle::Busy),
            (_, Waiter::Woken(Some(deadline))) => Some(Obstacle::Task(*deadline)),
            (_, Waiter::Asleep(_, Some(grace))) => Some(Obstacle::Task(now + *grace)),
        }
    }

    /// Returns the ticket of the first waiter, unless that waiter has been woken already.
    fn wake_first(&mut self, now: Instant) -> Option<Arc<Ticket>> {
        let (_, first) = self.first(now)?;
        let Waiter::Asleep(ticket, grace) = first else {
            return None;
        };
        let ticket = Arc::clone(ticket);
        *first = Waiter::Woken(grace.map(|grace| now + grace));
        Some(ticket)
    }
}

impl<'a> FairGuard<'a> {
    #[inline]
    fn of(lock: &'a FairLock) -> Self {
        let turns = lock.turns.load(Ordering::Relaxed);
        lock.turns.store(turns.wrapping_add(1), Ordering::Relaxed);
        Self {
            lock,
            _thread: PhantomData,
        }
    }
}

impl Drop for FairGuard<'_> {
    #[inline]
    fn drop(&mut self) {
        let state = &self.lock.state;
        if state
            .compare_exchange(HELD, 0, Ordering::Release, Ordering::Relaxed)
            .is_err()
        {
            self.lock.with_queue(|_, is_held, _| *is_held = false);
        }
    }
}
