//! Detects calls back into the log from the thread that is calling the replica.
//!
//! User code that runs inside such a call may stop the log. Waiting for the call to return would then be a deadlock.

use std::sync::atomic::{AtomicUsize, Ordering};

thread_local! {
    /// Its address identifies this thread.
    static THREAD: u8 = const { 0 };
}

/// Remembers which thread is calling the replica, so that [`Proposer::stop`](crate::Proposer::stop) does not wait for its own caller.
#[derive(Debug, Default)]
pub struct CallingThread(
    /// The address of that thread's `THREAD`; 0 if there is none.
    AtomicUsize,
);

/// Marks a call of the replica until it is dropped.
#[derive(Debug)]
pub struct CallGuard<'a>(&'a CallingThread);

impl CallingThread {
    /// Marks the start of a call. Calls must not overlap.
    #[must_use = "the call ends when the guard is dropped"]
    pub fn call(&self) -> CallGuard<'_> {
        self.0.store(this_thread(), Ordering::Relaxed);
        CallGuard(self)
    }

    /// Whether this thread is inside a call.
    #[must_use]
    pub fn is_this_thread(&self) -> bool {
        // Relaxed is enough: only this thread stores its own address.
        self.0.load(Ordering::Relaxed) == this_thread()
    }
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        self.0.0.store(0, Ordering::Relaxed);
    }
}

fn this_thread() -> usize {
    THREAD.with(|thread| std::ptr::from_ref(thread).addr())
}
