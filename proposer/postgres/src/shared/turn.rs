//! Who carries out the state's actions: the driver's thread, or, while that sleeps, a caller that commits its own proposal.

use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Instant;

use super::lock;

#[derive(Default)]
pub(crate) struct Turn {
    place: Mutex<Place>,
    is_free: Condvar,
}

#[derive(Default)]
struct Place {
    holder: Holder,
    /// Whether the thread has work. No caller gets the turn then.
    is_due: bool,
}

#[derive(Default, PartialEq)]
enum Holder {
    #[default]
    Thread,
    Nobody,
    Caller,
}

/// Dropping it gives the turn back.
pub(crate) struct Loan<'a>(&'a Turn);

impl Turn {
    pub(crate) fn wake_thread(&self) {
        let mut place = lock(&self.place);
        let wakes = !place.is_due && place.holder == Holder::Nobody;
        place.is_due = true;
        drop(place);
        if wakes {
            self.is_free.notify_one();
        }
    }

    /// Gives the thread's turn up until this time, or until the thread is woken.
    pub(crate) fn sleep_until(&self, end: Instant) {
        let mut place = lock(&self.place);
        place.holder = Holder::Nobody;
        let pause = end.saturating_duration_since(Instant::now());
        let waited = self
            .is_free
            .wait_timeout_while(place, pause, |it| !it.is_due || it.holder == Holder::Caller);
        let (mut place, _) = waited.unwrap_or_else(PoisonError::into_inner);
        place.is_due = true;
        let waited = self
            .is_free
            .wait_while(place, |it| it.holder == Holder::Caller);
        *waited.unwrap_or_else(PoisonError::into_inner) = Place::default();
    }

    /// Returns `None` unless the thread sleeps, and has no work.
    pub(crate) fn borrow(&self) -> Option<Loan<'_>> {
        let mut place = lock(&self.place);
        (place.holder == Holder::Nobody && !place.is_due).then(|| {
            place.holder = Holder::Caller;
            Loan(self)
        })
    }
}

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        let mut place = lock(&self.0.place);
        place.holder = Holder::Nobody;
        let wakes = place.is_due;
        drop(place);
        if wakes {
            self.0.is_free.notify_one();
        }
    }
}
