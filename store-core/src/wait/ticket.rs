//! Tickets: a caller waits on one for the outcome of its transaction.
//!
//! A ticket is completed once. Threads and async tasks can wait for it.
//!
//! When many tickets complete together, their tasks help to wake each other. If the log thread woke them one by one, each
//! task would usually take over the CPU, run its next transaction and wait again before the next one is woken: two
//! context switches per task. Instead, the first woken task finds the remaining wakers and wakes those tasks from within
//! their executor, without a switch.
//!
//! Blocked writers wake each other, too: see [`Relay`].

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, Waker};
use std::time::Instant;
use std::{fmt, thread};

use proposer::AbortReason;
use smallvec::SmallVec;

use crate::wait::panics::catch;
use crate::wait::sync::{Condvar, Mutex, MutexGuard, lock, thread_local, wait, wait_timeout};

/// The outcome of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Committed,
    Aborted(AbortReason),
    Unknown(AbortReason),
}

#[derive(Debug, Default)]
pub(crate) struct Ticket {
    state: Mutex<State>,
    done: Condvar,
    observer: Option<Observer>,
}

/// Gets the verdict before any waiter does, also if nobody waits.
pub(crate) struct Observer(pub(crate) Box<dyn Fn(&Verdict) + Send + Sync>);

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Observer")
    }
}

#[derive(Debug, Default)]
struct State {
    verdict: Option<Verdict>,
    waker: Option<Waker>,
    /// The tasks of tickets that completed together with this one.
    wake_list: Option<Arc<WakeList>>,
    /// Whether a thread waits. If not, completing the ticket skips the system call that wakes it.
    has_waiting_threads: bool,
    /// Whether that thread has no deadline, so that it leaves only with the verdict.
    is_blocked: bool,
    /// The relay that has completed the ticket, and that its thread continues.
    relay: Option<Arc<Relay>>,
}

/// Tasks that still have to be woken.
#[derive(Debug, Default)]
struct WakeList(Mutex<VecDeque<Waker>>);

thread_local! {
    /// Whether this thread is waking tasks.
    #[expect(
        clippy::missing_const_for_thread_local,
        reason = "loom's macro supports no other form"
    )]
    static IS_WAKING: Cell<bool> = Cell::new(false);
}

impl WakeList {
    /// Wakes the remaining tasks. Several threads may do this at once; each task is woken once.
    fn wake(&self) {
        let before = IS_WAKING.with(|wakes| wakes.replace(true));
        let next = || lock(&self.0).pop_front();
        while let Some(waker) = next() {
            catch(|| waker.wake());
        }
        IS_WAKING.with(|wakes| wakes.set(before));
    }

    /// Helps to wake the remaining tasks, unless this thread is already doing so. Otherwise, an executor that runs tasks
    /// inside `wake` would recurse once per task.
    fn help(&self) {
        if !IS_WAKING.with(Cell::get) {
            self.wake();
        }
    }
}

/// Completes many tickets, in order. A panicking waker does not affect the others.
pub(crate) fn complete_all(ended: impl IntoIterator<Item = (Arc<Ticket>, Verdict)>) {
    let mut ended = ended.into_iter();
    let Some((first, verdict)) = ended.next() else {
        return;
    };
    let Some(second) = ended.next() else {
        return catch(|| first.complete(verdict));
    };
    let wake_list = Arc::default();
    for (ticket, verdict) in [(first, verdict), second].into_iter().chain(ended) {
        if let Some(waker) = ticket.end(verdict, Some(&wake_list)) {
            lock(&wake_list.0).push_back(waker);
        }
    }
    wake_list.wake();
}

/// Wakes the blocked writers of a store a few at a time: each one wakes the next before it returns. If a whole group woke at once, its
/// threads would preempt the holder of the writer lock, and then sleep a second time for that lock.
///
/// Invariant: while tickets are queued, a thread is waking. It has no deadline and runs no user code, so it cannot fail to continue.
#[derive(Debug, Default)]
pub(crate) struct Relay(Mutex<RelayState>);

#[derive(Debug, Default)]
struct RelayState {
    queued: VecDeque<(Arc<Ticket>, Verdict)>,
    /// The number of threads that have their verdict, and have not run yet.
    waking: usize,
}

/// The number of threads that a relay keeps waking. As many again are running.
static WAKING: LazyLock<usize> = LazyLock::new(|| match thread::available_parallelism() {
    Ok(processors) if !cfg!(loom) => processors.get().div_ceil(2),
    _ => 1,
});

impl Relay {
    /// Like [`complete_all`], for tickets that have one waiter, and that nobody else completes.
    pub(crate) fn complete_all(
        self: &Arc<Self>,
        ended: &mut dyn ExactSizeIterator<Item = (Arc<Ticket>, Verdict)>,
    ) {
        if ended.len() < 2 {
            return complete_all(ended);
        }
        let (blocked, others): (Vec<_>, Vec<_>) =
            ended.partition(|(ticket, _)| lock(&ticket.state).is_blocked);
        if !blocked.is_empty() {
            let mut state = lock(&self.0);
            state.queued.extend(blocked);
            // At least one, so that a thread that gets no processor does not hold up all others.
            self.wake(state, 1);
        }
        complete_all(others);
    }

    fn pass_on(self: &Arc<Self>) {
        let mut state = lock(&self.0);
        state.waking -= 1;
        self.wake(state, 0);
    }

    fn wake(self: &Arc<Self>, mut state: MutexGuard<'_, RelayState>, at_least: usize) {
        let count = WAKING
            .saturating_sub(state.waking)
            .max(at_least)
            .min(state.queued.len());
        state.waking += count;
        let next: SmallVec<_, 1> = state.queued.drain(..count).collect();
        drop(state);
        for (ticket, verdict) in next {
            lock(&ticket.state).relay = Some(Arc::clone(self));
            ticket.complete(verdict);
        }
    }
}

impl Ticket {
    pub(crate) fn observed_by(observer: Option<Observer>) -> Self {
        Self {
            observer,
            ..Self::default()
        }
    }

    /// Completes the ticket. A second verdict is ignored.
    pub(crate) fn complete(&self, verdict: Verdict) {
        if let Some(waker) = self.end(verdict, None) {
            waker.wake();
        }
    }

    /// Completes the ticket, wakes waiting threads, and returns the task to wake.
    fn end(&self, verdict: Verdict, wake_list: Option<&Arc<WakeList>>) -> Option<Waker> {
        if let Some(Observer(observe)) = &self.observer {
            catch(|| observe(&verdict));
        }
        let mut state = lock(&self.state);
        state.verdict.get_or_insert(verdict);
        let (waker, has_waiting_threads) = (state.waker.take(), state.has_waiting_threads);
        if waker.is_some() {
            state.wake_list = wake_list.cloned();
        }
        drop(state);
        if has_waiting_threads {
            self.done.notify_all();
        }
        waker
    }

    /// Blocks until the ticket is completed.
    pub(crate) fn wait(&self) -> Verdict {
        self.wait_until(None)
            .expect("a verdict, because there is no deadline")
    }

    /// Blocks until the ticket is completed, or the deadline has passed. Then returns `None`.
    pub(crate) fn wait_until(&self, deadline: Option<Instant>) -> Option<Verdict> {
        let mut state = lock(&self.state);
        loop {
            if let Some(verdict) = state.verdict.clone() {
                let relay = state.relay.take();
                drop(state);
                if let Some(relay) = relay {
                    relay.pass_on();
                }
                return Some(verdict);
            }
            state.has_waiting_threads = true;
            // A ticket that was polled before has a waker, which is user code.
            state.is_blocked = deadline.is_none() && state.waker.is_none();
            state = match deadline {
                None => wait(&self.done, state),
                Some(deadline) => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    if left.is_zero() {
                        return None;
                    }
                    wait_timeout(&self.done, state, left)
                }
            };
        }
    }

    /// Returns the verdict, or registers the task to be woken when there is one.
    pub(crate) fn poll(&self, context: &Context<'_>) -> Poll<Verdict> {
        let mut state = lock(&self.state);
        if let Some(verdict) = state.verdict.clone() {
            let wake_list = state.wake_list.take();
            drop(state);
            if let Some(wake_list) = wake_list {
                wake_list.help();
            }
            return Poll::Ready(verdict);
        }
        match &mut state.waker {
            Some(waker) => waker.clone_from(context.waker()),
            none => *none = Some(context.waker().clone()),
        }
        Poll::Pending
    }
}
