//! Snapshots in the hands of clients' tasks, which the store takes back when they keep too much.
//!
//! A snapshot keeps the objects that it has and that later commits remove. Such an object counts once, for the newest loan: if any loan
//! has it, that one does.

use std::fmt;
use std::mem::replace;
use std::sync::{Arc, Weak};

use proposer::Version;

use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::wait::sync::{Mutex, lock};

/// For `store-inspect`: holds a value until the limit for watchers revokes it.
#[doc(hidden)]
pub struct Loan<T>(Arc<Mutex<State<T>>>);

enum State<T> {
    Held(T),
    Taken,
    Revoked,
}

/// A loan of any value.
trait Revoke: Send + Sync {
    /// Returns the value. Dropping it runs user code.
    fn revoke(&self) -> Box<dyn Send>;
}

impl<T: Send + 'static> Revoke for Mutex<State<T>> {
    fn revoke(&self) -> Box<dyn Send> {
        Box::new(replace(&mut *lock(self), State::Revoked))
    }
}

impl<T> Loan<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Arc::new(Mutex::new(State::Held(value))))
    }

    /// Works on the value. Returns `None` if it was revoked. The store does not wait for `work`.
    pub fn with<R>(&mut self, work: impl FnOnce(&mut T) -> R) -> Option<R> {
        let State::Held(mut value) = replace(&mut *lock(&self.0), State::Taken) else {
            return None;
        };
        let result = work(&mut value);
        let mut state = lock(&self.0);
        if matches!(*state, State::Taken) {
            *state = State::Held(value);
        }
        Some(result)
    }
}

impl<T> fmt::Debug for Loan<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loan").finish_non_exhaustive()
    }
}

/// The loans of a store, oldest first.
#[derive(Default)]
pub(crate) struct Loans(Vec<Lent>);

struct Lent {
    loan: Weak<dyn Revoke>,
    /// At least the version of its snapshot, and that of the loan before it.
    version: Version,
    /// The size of the objects that were removed before the next loan began.
    bytes: usize,
}

impl Loans {
    pub(crate) fn add<T: Send + 'static>(&mut self, loan: &Loan<T>, version: Version) {
        self.forget_ended();
        let loan: Weak<Mutex<State<T>>> = Arc::downgrade(&loan.0);
        let version = self.0.last().map_or(version, |it| it.version.max(version));
        let bytes = 0;
        self.0.push(Lent {
            loan,
            version,
            bytes,
        });
    }

    /// Returns the size of the removed objects that the loans keep.
    pub(crate) fn bytes(&mut self) -> usize {
        self.forget_ended();
        self.0.iter().map(|it| it.bytes).sum()
    }

    /// Counts a commit, and revokes the oldest loans until the others keep at most `bytes_max`. Moves their values to `revoked`.
    pub(crate) fn note(
        &mut self,
        events: &[Event],
        bytes_max: usize,
        revoked: &mut Vec<Box<dyn Send>>,
    ) {
        let mut bytes = self.bytes();
        for removed in events.iter().filter_map(Event::removed) {
            let Some(newest) = self.0.last_mut() else {
                return;
            };
            if removed.meta().version <= newest.version {
                let size = Growth::of(removed).len();
                newest.bytes += size;
                bytes += size;
            }
            while bytes > bytes_max {
                let oldest = self.0.remove(0);
                bytes -= oldest.bytes;
                revoked.extend(oldest.loan.upgrade().map(|loan| loan.revoke()));
            }
        }
    }

    /// The loan before an ended one may keep the same objects, so it inherits their size.
    fn forget_ended(&mut self) {
        while let Some(at) = self.0.iter().position(|it| it.loan.strong_count() == 0) {
            let ended = self.0.remove(at);
            if let Some(older) = self.0[..at].last_mut() {
                older.bytes += ended.bytes;
            }
        }
    }
}
