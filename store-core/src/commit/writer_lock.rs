//! The writer lock: held while a transaction is open. It knows who holds it, and since when.

use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use crate::wait::fair_lock::{Claim, FairGuard, FairLock, Patience};
use crate::wait::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

thread_local! {
    /// Its address identifies the thread.
    static THREAD: u8 = const { 0 };
}

pub(crate) struct WriterLock {
    fair: FairLock,
    /// The thread that holds the lock, as the address of its `THREAD`; 0 if it is free.
    holder: AtomicUsize,
    opened: Instant,
    /// When the lock was taken, in nanoseconds after `opened`; 0 if it is free.
    since: AtomicU64,
    wedge_timeout: Duration,
}

/// Releases the writer lock when dropped. That may wake a task, so release the other locks first.
pub(crate) struct WriterGuard<'a> {
    lock: &'a WriterLock,
    _guard: FairGuard<'a>,
}

impl WriterLock {
    pub(crate) fn new(wedge_timeout: Duration) -> Self {
        Self {
            fair: FairLock::new(Patience::USUAL),
            holder: AtomicUsize::new(0),
            opened: Instant::now(),
            since: AtomicU64::new(0),
            wedge_timeout,
        }
    }

    /// Blocks until it has the lock.
    ///
    /// # Panics
    /// If this thread already holds it. A transaction inside a transaction would deadlock.
    #[inline]
    pub(crate) fn take(&self) -> WriterGuard<'_> {
        let this = self.refuse_nesting();
        self.held_by(this, self.claim().wait())
    }

    /// Returns the claim with which a task waits in [`WriterLock::poll_take`].
    pub(crate) const fn claim(&self) -> Claim<'_> {
        self.fair.claim()
    }

    /// Like [`WriterLock::take`], but does not block.
    pub(crate) fn poll_take<'a>(
        &'a self,
        claim: &mut Claim<'a>,
        context: &Context<'_>,
    ) -> Poll<WriterGuard<'a>> {
        let this = self.refuse_nesting();
        claim.poll(context).map(|guard| self.held_by(this, guard))
    }

    /// Returns the number of threads and tasks that wait for the lock.
    pub(crate) fn waiting(&self) -> usize {
        self.fair.waiting()
    }

    /// Whether this thread holds the lock.
    #[inline]
    pub(crate) fn is_held_here(&self) -> bool {
        // Relaxed is enough: only this thread ever writes its own address.
        self.holder.load(Ordering::Relaxed) == this_thread()
    }

    /// Panics if this thread holds the lock. Otherwise returns the thread.
    fn refuse_nesting(&self) -> usize {
        assert!(
            !self.is_held_here(),
            "a transaction was begun inside a transaction of the same store"
        );
        this_thread()
    }

    fn held_by<'a>(&'a self, thread: usize, guard: FairGuard<'a>) -> WriterGuard<'a> {
        self.holder.store(thread, Ordering::Relaxed);
        self.since.store(self.now(), Ordering::Relaxed);
        WriterGuard {
            lock: self,
            _guard: guard,
        }
    }

    /// Returns how long the lock has been held; zero if it is free.
    pub(crate) fn held_for(&self) -> Duration {
        match self.since.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            since => Duration::from_nanos(self.now().saturating_sub(since)),
        }
    }

    pub(crate) fn is_wedged(&self) -> bool {
        self.held_for() > self.wedge_timeout
    }

    fn now(&self) -> u64 {
        u64::try_from(self.opened.elapsed().as_nanos())
            .unwrap_or(u64::MAX)
            .max(1)
    }
}

#[inline]
fn this_thread() -> usize {
    THREAD.with(|thread| std::ptr::from_ref(thread).addr())
}

impl Drop for WriterGuard<'_> {
    #[inline]
    fn drop(&mut self) {
        self.lock.holder.store(0, Ordering::Relaxed);
        self.lock.since.store(0, Ordering::Relaxed);
    }
}
