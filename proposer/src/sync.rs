//! Locking that ignores poisoning.
//!
//! The values behind the mutexes of this crate are consistent between any two statements. So a panic of user code (a replica or a
//! payload) cannot leave them half changed.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, even if a thread panicked while holding it.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
