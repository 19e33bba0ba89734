//! Counts the requests of a connection that were cancelled, and that the leader may not have read yet.
//!
//! The leader reads the requests of a connection in order. So an answer shows that it has read every request that was cancelled before the
//! answered one was sent.

use std::sync::atomic::{AtomicUsize, Ordering};

#[derive(Default)]
pub(super) struct Cancellations {
    all: AtomicUsize,
    /// How many of them the leader has certainly read.
    read: AtomicUsize,
}

/// A request without an answer. Dropping it counts as a cancellation.
pub(super) struct Unanswered<'a> {
    cancellations: &'a Cancellations,
    cancelled_before: usize,
}

impl Cancellations {
    pub(super) fn unread(&self) -> usize {
        let read = self.read.load(Ordering::SeqCst);
        self.all.load(Ordering::SeqCst) - read
    }

    /// Call it before a request is sent.
    pub(super) fn begin(&self) -> Unanswered<'_> {
        Unanswered {
            cancellations: self,
            cancelled_before: self.all.load(Ordering::SeqCst),
        }
    }
}

impl Unanswered<'_> {
    pub(super) fn answered(self) {
        let read = &self.cancellations.read;
        read.fetch_max(self.cancelled_before, Ordering::SeqCst);
        std::mem::forget(self);
    }
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        self.cancellations.all.fetch_add(1, Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_answer_to_a_later_request_shows_that_cancelled_ones_were_read() {
        let cancellations = Cancellations::default();
        let early = cancellations.begin();
        drop([cancellations.begin(), cancellations.begin()]);
        let late = cancellations.begin();
        drop(cancellations.begin());
        early.answered();
        assert_eq!(cancellations.unread(), 3);
        late.answered();
        assert_eq!(cancellations.unread(), 1);
    }
}
