//! Waits until the store has committed a version.

use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use proposer::{AbortReason, Version};

use crate::wait::block::block_on;
use crate::wait::predicate;
use crate::wait::sync::atomic::{AtomicUsize, Ordering, fence};
use crate::wait::sync::{Mutex, lock};
use crate::wait::ticket::{Ticket, Verdict, complete_all};

/// The waiters for each version.
#[derive(Default)]
pub(crate) struct Versions {
    waiting: Mutex<Tickets>,
    /// Number of waiters, so that a commit without waiters takes no lock. A waiter increments the count, then reads the committed
    /// version. A commit publishes its version, then reads the count. Both have a fence between the two steps, so at least one of
    /// them sees the other.
    count: AtomicUsize,
    /// Number of waiters so far. It only makes their keys unique, so loom need not explore it.
    arrivals: std::sync::atomic::AtomicU64,
    /// Why the store stopped committing, if it has.
    ended: Mutex<Option<AbortReason>>,
}

/// The tickets by version, and then in the order of their arrival.
type Tickets = BTreeMap<(Version, u64), Arc<Ticket>>;

impl Versions {
    /// Returns a handle to wait until `committed` returns at least `version`.
    pub(crate) fn wait_for(
        this: &Arc<Self>,
        version: Version,
        committed: impl Fn() -> Version,
    ) -> WaitFor {
        let ticket = Arc::new(Ticket::default());
        this.count.fetch_add(1, Ordering::SeqCst);
        fence(Ordering::SeqCst);
        let arrival = this.arrivals.fetch_add(1, Ordering::Relaxed);
        lock(&this.waiting).insert((version, arrival), Arc::clone(&ticket));
        // Check again after registering: the version may have been committed, or the log may have ended, meanwhile.
        if committed() >= version {
            this.reached(committed());
        }
        let ended = lock(&this.ended).clone();
        if let Some(reason) = ended {
            this.end(&reason);
        }
        WaitFor {
            ticket,
            version,
            arrival,
            versions: Arc::clone(this),
            state: None,
        }
    }

    /// Removes a waiter that has given up.
    fn remove(&self, version: Version, arrival: u64) {
        // The caller still has the ticket, so no waker is dropped under the lock.
        if lock(&self.waiting).remove(&(version, arrival)).is_some() {
            self.count.fetch_sub(1, Ordering::SeqCst);
        }
    }

    pub(crate) fn reached(&self, version: Version) {
        fence(Ordering::SeqCst);
        if self.count.load(Ordering::SeqCst) == 0 {
            return;
        }
        let mut waiting = lock(&self.waiting);
        if waiting
            .keys()
            .next()
            .is_none_or(|(first, _)| *first > version)
        {
            return;
        }
        let later = waiting.split_off(&(version.next(), 0));
        let reached = std::mem::replace(&mut *waiting, later);
        drop(waiting);
        self.complete(reached, &Verdict::Committed);
    }

    /// Ends all current and future waits with `reason`. If called again, keeps the first reason.
    pub(crate) fn end(&self, reason: &AbortReason) {
        let reason = lock(&self.ended)
            .get_or_insert_with(|| reason.clone())
            .clone();
        let all = std::mem::take(&mut *lock(&self.waiting));
        self.complete(all, &Verdict::Unknown(reason));
    }

    /// Returns why the log has failed, if it has. Closing the store is not a failure.
    pub(crate) fn failure(&self) -> Option<AbortReason> {
        let ended = lock(&self.ended).clone();
        ended.filter(|reason| *reason != AbortReason::Stopped)
    }

    fn complete(&self, tickets: Tickets, verdict: &Verdict) {
        complete_all(tickets.into_values().map(|ticket| {
            self.count.fetch_sub(1, Ordering::SeqCst);
            (ticket, verdict.clone())
        }));
    }
}

/// A handle to wait for a version, with [`WaitFor::wait`] or `.await`.
///
/// Dropping it cancels the wait.
#[must_use = "does nothing until you wait for it"]
pub struct WaitFor {
    ticket: Arc<Ticket>,
    version: Version,
    arrival: u64,
    versions: Arc<Versions>,
    /// Set until a member without a state has one. The mutex is never locked; it keeps the handle `Sync`.
    state: Option<std::sync::Mutex<StateArrival>>,
}

/// Completes when a member has its first state, or its store has ended.
pub(crate) type StateArrival = Pin<Box<dyn Future<Output = Result<(), Closed>> + Send>>;

/// The store was closed, or its log failed, before the version was committed here.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the version was not committed here: {reason}")]
pub struct Closed {
    /// Why the store stopped committing.
    pub reason: AbortReason,
}

/// Why [`WaitFor::wait_timeout`] has not seen the version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WaitTimeoutError {
    /// The version was not committed in time.
    #[error("the version was not committed here in time")]
    Timeout,
    /// The store was closed, or its log failed.
    #[error(transparent)]
    Closed(#[from] Closed),
}

impl WaitFor {
    /// Also waits for a state.
    pub(crate) fn after(mut self, state: StateArrival) -> Self {
        self.state = Some(state.into());
        self
    }

    fn poll_state(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Closed>> {
        let Some(state) = &mut self.state else {
            return Poll::Ready(Ok(()));
        };
        let state = state.get_mut().unwrap_or_else(PoisonError::into_inner);
        ready!(state.as_mut().poll(context))?;
        self.state = None;
        Poll::Ready(Ok(()))
    }

    /// Returns `None` after the deadline.
    fn wait_for_state(&mut self, deadline: Option<Instant>) -> Option<Result<(), Closed>> {
        if self.state.is_none() {
            return Some(Ok(()));
        }
        block_on(deadline, |context| self.poll_state(context))
    }

    /// Waits until the store has committed the version.
    ///
    /// # Errors
    /// If the store is closed or its log fails first.
    ///
    /// # Blocking
    /// Blocks without a time limit. A member of a cluster that is cut off waits until it is back, so prefer
    /// [`WaitFor::wait_timeout`] there.
    ///
    /// # Panics
    /// If called in the predicate of a watch of the same store, because that would be a deadlock.
    pub fn wait(mut self) -> Result<(), Closed> {
        predicate::refuse(&*self.versions, "waited for");
        self.wait_for_state(None).transpose()?;
        outcome(self.ticket.wait())
    }

    /// Waits until the store has committed the version, at most `timeout`.
    ///
    /// # Errors
    /// If the store does not commit the version in time, is closed or its log fails first.
    ///
    /// # Panics
    /// Like [`WaitFor::wait`].
    pub fn wait_timeout(mut self, timeout: Duration) -> Result<(), WaitTimeoutError> {
        predicate::refuse(&*self.versions, "waited for");
        // `None`, beyond the range of the clock, means no deadline.
        let deadline = Instant::now().checked_add(timeout);
        self.wait_for_state(deadline)
            .ok_or(WaitTimeoutError::Timeout)??;
        let verdict = self.ticket.wait_until(deadline);
        Ok(outcome(verdict.ok_or(WaitTimeoutError::Timeout)?)?)
    }
}

impl Future for WaitFor {
    type Output = Result<(), Closed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        ready!(self.poll_state(context))?;
        Poll::Ready(outcome(ready!(self.ticket.poll(context))))
    }
}

impl Drop for WaitFor {
    fn drop(&mut self) {
        self.versions.remove(self.version, self.arrival);
    }
}

impl fmt::Debug for WaitFor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WaitFor")
            .field("version", &self.version.get())
            .finish_non_exhaustive()
    }
}

fn outcome(verdict: Verdict) -> Result<(), Closed> {
    match verdict {
        Verdict::Committed => Ok(()),
        Verdict::Aborted(reason) | Verdict::Unknown(reason) => Err(Closed { reason }),
    }
}

// Loom's locks work only inside a model.
#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    /// A cancelled wait stayed in the list until its version was committed, which may never happen if a client invented the
    /// version.
    #[test]
    fn a_dropped_wait_is_removed_from_the_list() {
        let versions = Arc::new(Versions::default());
        for number in 0..1_000 {
            drop(Versions::wait_for(
                &versions,
                Version::new(1_000_000 + number),
                || Version::ZERO,
            ));
        }
        assert_eq!(
            (
                lock(&versions.waiting).len(),
                versions.count.load(Ordering::SeqCst)
            ),
            (0, 0)
        );
    }
}
