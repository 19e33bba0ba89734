//! Locks and atomics of the commit pipeline: those of `std`, or those of loom in `tests/loom.rs`.
//!
//! That test includes the source files that it checks. So only the test uses loom; the library is the same with and
//! without `--cfg loom`.

#[cfg(not(all(loom, test)))]
pub(crate) use std::sync::{Condvar, Mutex, MutexGuard, RwLock, RwLockWriteGuard, atomic};
#[cfg(not(all(loom, test)))]
pub(crate) use std::{hint::spin_loop, thread_local};

#[cfg(all(loom, test))]
pub(crate) use loom::sync::{Condvar, Mutex, MutexGuard, RwLock, RwLockWriteGuard, atomic};
#[cfg(all(loom, test))]
pub(crate) use loom::{hint::spin_loop, thread_local};

use std::sync::PoisonError;
use std::time::Duration;

/// Locks a mutex and ignores poisoning. Only for data that stays valid if a thread panics while holding the lock.
#[cfg(not(tsan))]
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Locks a mutex by spinning. The standard library is built without the thread sanitizer, which therefore does not see
/// the synchronization in a contended `Mutex::lock`, and would report a data race.
#[cfg(tsan)]
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    use std::sync::TryLockError;
    loop {
        match mutex.try_lock() {
            Ok(guard) => return guard,
            Err(TryLockError::Poisoned(poisoned)) => return poisoned.into_inner(),
            Err(TryLockError::WouldBlock) => std::thread::yield_now(),
        }
    }
}

/// Locks for writing and ignores poisoning, like [`lock`].
#[cfg(not(tsan))]
pub(crate) fn write<T>(lock: &RwLock<T>) -> RwLockWriteGuard<'_, T> {
    lock.write().unwrap_or_else(PoisonError::into_inner)
}

/// Locks for writing by spinning, for the same reason as [`lock`].
#[cfg(tsan)]
pub(crate) fn write<T>(lock: &RwLock<T>) -> RwLockWriteGuard<'_, T> {
    use std::sync::TryLockError;
    loop {
        match lock.try_write() {
            Ok(guard) => return guard,
            Err(TryLockError::Poisoned(poisoned)) => return poisoned.into_inner(),
            Err(TryLockError::WouldBlock) => std::thread::yield_now(),
        }
    }
}

/// Waits for a notification. Releases the mutex while it waits.
pub(crate) fn wait<'a, T>(condvar: &Condvar, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
    condvar.wait(guard).unwrap_or_else(PoisonError::into_inner)
}

/// Waits for a notification, at most `timeout`. Releases the mutex while it waits.
pub(crate) fn wait_timeout<'a, T>(
    condvar: &Condvar,
    guard: MutexGuard<'a, T>,
    timeout: Duration,
) -> MutexGuard<'a, T> {
    let waited = condvar.wait_timeout(guard, timeout);
    waited.unwrap_or_else(PoisonError::into_inner).0
}
