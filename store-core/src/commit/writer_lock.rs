//! The writer lock: held while a transaction is open. It knows who holds it, and since when.

use std::time::{Duration, Instant};

use crate::wait::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use crate::wait::sync::{Mutex, MutexGuard, lock};

thread_local! {
    /// Its address identifies the thread.
    static THREAD: u8 = const { 0 };
}

pub(crate) struct WriterLock {
    mutex: Mutex<()>,
    /// The thread that holds the lock, as the address of its `THREAD`; 0 if it is free.
    holder: AtomicUsize,
    opened: Instant,
    /// When the lock was taken, in nanoseconds after `opened`; 0 if it is free.
    since: AtomicU64,
    wedge_timeout: Duration,
}

/// Releases the writer lock when dropped.
pub(crate) struct WriterGuard<'a> {
    lock: &'a WriterLock,
    _guard: MutexGuard<'a, ()>,
}

impl WriterLock {
    pub(crate) fn new(wedge_timeout: Duration) -> Self {
        Self {
            mutex: Mutex::new(()),
            holder: AtomicUsize::new(0),
            opened: Instant::now(),
            since: AtomicU64::new(0),
            wedge_timeout,
        }
    }

    /// Takes the lock.
    ///
    /// # Panics
    /// If this thread already holds it. A transaction inside a transaction would deadlock.
    pub(crate) fn take(&self) -> WriterGuard<'_> {
        let this = THREAD.with(|thread| std::ptr::from_ref(thread).addr());
        // Relaxed is enough: only this thread ever writes its own address.
        assert_ne!(
            self.holder.load(Ordering::Relaxed),
            this,
            "a transaction was begun inside a transaction of the same store"
        );
        let guard = lock(&self.mutex);
        self.holder.store(this, Ordering::Relaxed);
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

impl Drop for WriterGuard<'_> {
    fn drop(&mut self) {
        self.lock.holder.store(0, Ordering::Relaxed);
        self.lock.since.store(0, Ordering::Relaxed);
    }
}
