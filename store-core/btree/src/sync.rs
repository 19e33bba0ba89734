//! The mutex of a table's memory: that of `std`, or that of loom for the models among the unit tests of `store-core`.

#[cfg(not(all(loom, feature = "testing")))]
pub(crate) use std::sync::{Mutex, MutexGuard};

#[cfg(all(loom, feature = "testing"))]
pub(crate) use loom::sync::{Mutex, MutexGuard};

/// Locks a mutex and ignores poisoning. Only for data that stays valid if a thread panics while holding the lock.
#[cfg(not(tsan))]
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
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
