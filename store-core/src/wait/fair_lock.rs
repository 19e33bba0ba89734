//! A lock for which threads and tasks wait in one queue. A task waits without blocking its thread.
//!
//! Waiters get the lock in order of arrival. A newcomer may overtake them for a short time after each waiter's turn, because handing
//! the lock over every time would cost a context switch per transaction. Even without one, it would move the pages, the pipeline and the
//! history to the cache of another processor, which takes longer than a small transaction. So a waiting thread leaves the lock to a thread
//! that takes it again at once, until the time for overtaking is over. That time shrinks as the queue grows, and as its oldest waiter
//! nears the limit for its whole wait ([`Patience::overtaking`]). Newcomers check the clock themselves, because the waiter may get a
//! processor only when they sleep.
//!
//! The lock is never handed to a waiter: the first one is woken, and takes it. A woken task may not be polled for long, for example
//! because its own thread waits in this queue, too. So others pass a task that does not come in time. It keeps its place for later.
//!
//! Invariants:
//! 1. While [`CONTENDED`] is set, `state` changes only under the lock of the queue. It is set whenever the queue is not empty, unless
//!    newcomers may overtake and the first waiter has been woken. That waiter sets it when it wants its turn.
//! 2. If the lock is free, the first waiter has been woken.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread;
use std::time::{Duration, Instant};

use crate::wait::panics::catch;
use crate::wait::sync::atomic::{AtomicU8, AtomicU32, AtomicU64, Ordering};
use crate::wait::sync::{Mutex, MutexGuard, lock, spin_loop};
use crate::wait::ticket::{Ticket, Verdict};

const HELD: u8 = 1;
/// Turns the fast paths off.
const CONTENDED: u8 = 2;

/// How often the grace of a late task doubles at most.
const DOUBLINGS_MAX: u32 = 5;

/// Newcomers may overtake for this multiple of the time that a handover has blocked them. Slow handovers then take a fifth of the time.
const OVERTAKING_PER_STALL: u32 = 4;

/// The value of [`FairLock::open_nanos`] while the queue is empty.
const NOBODY_WAITS: u64 = u64::MAX;

pub(crate) struct FairLock {
    state: AtomicU8,
    /// How often the lock was taken. Only the holder writes it, and it only decides how others wait.
    turns: AtomicU32,
    /// [`WaitQueue::open_until`] for the fast path, in nanoseconds after `created`. An outdated value only changes who goes first.
    open_nanos: AtomicU64,
    created: Instant,
    queue: Mutex<WaitQueue>,
    patience: Patience,
}

/// The times of a [`FairLock`]. Loom's models choose them so that the clock decides nothing.
#[derive(Clone, Copy)]
pub(crate) struct Patience {
    /// How long a waiter should wait in all. Once the oldest has waited so long, newcomers overtake only for `overtaking_min`.
    pub(crate) wait_max: Duration,
    /// How long newcomers may overtake the queue after a waiter has had its turn, at least.
    pub(crate) overtaking_min: Duration,
    /// The same, at most.
    pub(crate) overtaking_max: Duration,
    /// How long the others wait for a task that was woken. It doubles whenever that task is late, so that a slow executor gets its turn.
    pub(crate) grace: Duration,
    /// How long to watch the lock before sleeping.
    pub(crate) spin: Duration,
    /// How long a lock that is watched must stay free before it counts as given up.
    pub(crate) pause: Duration,
    /// How long the first waiter sleeps before it looks again whether it is still being overtaken.
    pub(crate) nap: Duration,
    /// How much longer than requested a sleep may last. The first waiter spins for this time before its turn.
    pub(crate) oversleep: Duration,
    /// How long a spinning waiter needs to take the free lock.
    pub(crate) handover: Duration,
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
    place: Option<Place>,
    /// How often it was passed, because it came too late.
    times_late: u32,
    /// The ticket that wakes it. With this reference, the waker in it is never dropped under the lock of the queue.
    ticket: Option<Arc<Ticket>>,
}

struct WaitQueue {
    waiters: BTreeMap<Place, Waiter>,
    places: u64,
    /// Until when newcomers may overtake.
    open_until: Instant,
    /// Since when a claim has been blocked although the lock is free, because the first waiter has not come yet.
    stalled_since: Option<Instant>,
}

/// A place in the queue. Places are ordered by arrival.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    number: u64,
    since: Instant,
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
    /// - Changing the writer costs several small transactions. `overtaking_min` is a little more, and `wait_max` leaves each of 64 writers
    ///   twice as much. A millisecond amortizes even a slow context switch.
    /// - The grace is enough for a busy executor, and a small loss if the task does not come.
    /// - Waking a thread takes longer than the spin, and moving the writer's data to another processor takes longer than the pause.
    /// - Linux lets a timer expire 50 microseconds late, and must then wake the thread.
    pub(crate) const USUAL: Self = Self {
        wait_max: Duration::from_micros(3_500),
        overtaking_min: Duration::from_micros(25),
        overtaking_max: Duration::from_millis(1),
        grace: Duration::from_millis(10),
        spin: Duration::from_micros(20),
        pause: Duration::from_micros(4),
        nap: Duration::from_micros(200),
        oversleep: Duration::from_micros(100),
        handover: Duration::from_micros(2),
    };

    /// Returns how long newcomers may overtake after a turn. Each of the `waiters` gets an equal share of `wait_max`, but no more than the
    /// oldest has left. `stall` is how long the handover has blocked others.
    fn overtaking(&self, waiters: usize, oldest_wait: Duration, stall: Duration) -> Duration {
        let share = self.wait_max / u32::try_from(waiters.max(1)).unwrap_or(u32::MAX);
        share
            .min(self.wait_max.saturating_sub(oldest_wait))
            .max(stall * OVERTAKING_PER_STALL)
            .clamp(self.overtaking_min, self.overtaking_max)
    }
}

impl FairLock {
    pub(crate) fn new(patience: Patience) -> Self {
        let created = Instant::now();
        Self {
            state: AtomicU8::new(0),
            turns: AtomicU32::new(0),
            open_nanos: AtomicU64::new(NOBODY_WAITS),
            created,
            queue: Mutex::new(WaitQueue {
                waiters: BTreeMap::new(),
                places: 0,
                open_until: created,
                stalled_since: None,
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

    /// Takes the lock if nobody holds it, and nobody waits or the waiters may be overtaken. Spins briefly, because most holders are done
    /// sooner than a waiter is woken.
    #[inline]
    fn try_take(&self) -> Option<FairGuard<'_>> {
        if self.is_closed() {
            return None;
        }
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

    /// Whether there are waiters, and the time for overtaking them is over. Reads the clock only if there are waiters.
    #[inline]
    fn is_closed(&self) -> bool {
        let open_nanos = self.open_nanos.load(Ordering::Relaxed);
        open_nanos != NOBODY_WAITS && self.nanos(Instant::now()) >= open_nanos
    }

    fn nanos(&self, time: Instant) -> u64 {
        u64::try_from((time - self.created).as_nanos()).unwrap_or(u64::MAX)
    }

    fn turns(&self) -> u32 {
        self.turns.load(Ordering::Relaxed)
    }

    /// Spins until the lock is given up or taken again, but only for a moment.
    fn watch(&self) -> Seen {
        self.watch_from(self.turns(), self.patience.pause)
    }

    /// Spins until the lock has been free for `pause`, or was taken more often than `turns`, but only for a moment.
    fn watch_from(&self, turns: u32, pause: Duration) -> Seen {
        let began = Instant::now();
        let mut last_held = began;
        loop {
            let now = Instant::now();
            if self.state.load(Ordering::Relaxed) & HELD != 0 {
                last_held = now;
            } else if now - last_held >= pause {
                return Seen::Free;
            }
            if self.turns() != turns {
                return Seen::Retaken;
            }
            if now - began >= self.patience.spin {
                return Seen::Held;
            }
            spin_loop();
        }
    }

    /// Lets the first waiter wait while others take the lock without a pause, as long as they may overtake.
    fn let_overtake(&self) {
        let open_until = lock(&self.queue).open_until;
        while let Some(left) = open_until.checked_duration_since(Instant::now())
            && self.watch() == Seen::Retaken
        {
            // The lock would stay free while this thread oversleeps its turn.
            if let Some(left) = left.checked_sub(self.patience.oversleep) {
                thread::sleep(left.min(self.patience.nap));
            } else {
                while Instant::now() <= open_until {
                    spin_loop();
                }
            }
        }
        if Instant::now() >= open_until {
            // The transaction under way is the last one that overtakes.
            self.watch_from(self.turns(), Duration::ZERO);
        }
    }

    /// Wakes the next thread, if a waiter takes the lock at once. The thread that has made way for that waiter calls this before it sleeps.
    /// So the new holder saves a system call, and the next thread finds a processor that is not idle yet.
    fn wake_next_thread(&self, turns: u32) {
        if self.watch_from(turns, self.patience.handover) != Seen::Retaken {
            return;
        }
        let woken = self.with_queue(|queue, _, now| match queue.first(now)? {
            (_, Waiter::Asleep(_, None)) => queue.wake_first(now),
            _ => None,
        });
        if let Some(ticket) = woken {
            ticket.complete(Verdict::Committed);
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
        let (contended, open_nanos) = match queue.waiters.values().next() {
            None => {
                queue.stalled_since = None;
                (0, NOBODY_WAITS)
            }
            Some(Waiter::Woken(_)) if now < queue.open_until => (0, self.nanos(queue.open_until)),
            Some(_) => (CONTENDED, self.nanos(queue.open_until)),
        };
        self.open_nanos.store(open_nanos, Ordering::Relaxed);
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
        let (mut was_woken, mut makes_way) = (false, self.lock.is_closed());
        loop {
            let ticket = Arc::new(Ticket::default());
            let turns = self.lock.turns();
            let deadline = match self.attempt(&ticket, None) {
                Ok(guard) => return guard,
                Err(Obstacle::Task(deadline)) => deadline,
                // The release may wake a task that does not come, and then nobody wakes this thread.
                Err(Obstacle::Busy) => Instant::now() + 10 * self.lock.patience.grace,
            };
            if std::mem::take(&mut makes_way) {
                self.lock.wake_next_thread(turns);
            }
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
            if obstacle.is_some() && !*is_held {
                queue.stalled_since.get_or_insert(now);
            }
            match obstacle {
                None => {
                    *is_held = true;
                    if self.place.take().is_some() {
                        queue.begin_turn(&lock.patience, now);
                    }
                }
                // A newcomer that yields stays outside, and may overtake after this turn. In the queue, it would yield at every turn.
                Some(Obstacle::Task(_)) if grace.is_some() && self.place.is_none() => {}
                Some(_) => {
                    let place = *self.place.get_or_insert_with(|| queue.next_place(now));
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
    const fn next_place(&mut self, now: Instant) -> Place {
        self.places += 1;
        Place {
            number: self.places,
            since: now,
        }
    }

    /// Lets newcomers overtake again, because a waiter has left the queue with the lock.
    fn begin_turn(&mut self, patience: &Patience, now: Instant) {
        let until_now = |since: Option<Instant>| since.map_or(Duration::ZERO, |since| now - since);
        let oldest_wait = until_now(self.waiters.keys().next().map(|oldest| oldest.since));
        let stall = until_now(self.stalled_since.take());
        self.open_until = now + patience.overtaking(self.waiters.len(), oldest_wait, stall);
    }

    /// Returns the first waiter that is not late. Removes the late ones before it.
    fn first(&mut self, now: Instant) -> Option<(&Place, &mut Waiter)> {
        while let Some(first) = self.waiters.first_entry()
            && matches!(first.get(), Waiter::Woken(Some(deadline)) if *deadline <= now)
        {
            first.remove();
        }
        self.waiters.iter_mut().next()
    }

    /// Returns who takes the free lock before a claim with this place.
    fn ahead_of(&mut self, place: Option<Place>, now: Instant) -> Option<Obstacle> {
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
        lock.turns
            .store(lock.turns().wrapping_add(1), Ordering::Relaxed);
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
        // After the time for overtaking, the first waiter may be a late task. Then the next waiter must be woken.
        if self.lock.is_closed()
            || state
                .compare_exchange(HELD, 0, Ordering::Release, Ordering::Relaxed)
                .is_err()
        {
            self.lock.with_queue(|_, is_held, _| *is_held = false);
        }
    }
}

// Loom's locks work only inside a model.
#[cfg(all(test, not(loom)))]
mod tests;
