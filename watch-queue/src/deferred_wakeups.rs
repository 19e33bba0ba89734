//! A delivered publication whose wake-ups and drops are still to run.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;

use crate::batch::Audience;
use crate::publication::Publication;
use crate::{Position, Topics};

/// The deferred part of [`Queue::deliver`](crate::Queue::deliver). Dropping it wakes the waiting tasks and drops the
/// events that nobody wants.
///
/// Both run user code, which may block, publish or panic: release your own locks first.
#[must_use = "tasks are woken when it is dropped"]
pub struct DeferredWakeups<E: Topics> {
    /// The events, unless the publication has them.
    events: Option<Arc<[E]>>,
    /// Only a queue with subscribers needs it. The box keeps this value cheap to move.
    publication: Option<Box<Publication<E>>>,
}

impl<E: Topics> DeferredWakeups<E> {
    pub(crate) const fn of(events: Arc<[E]>) -> Self {
        Self {
            events: Some(events),
            publication: None,
        }
    }

    /// Empties the buffer of each [sheddable](crate::Options::sheddable) subscription that has lagged in this publication. It then
    /// resumes from the last batch that it has received.
    pub fn shed_lagged(&mut self) {
        self.shed_lagged_if(|_| true);
    }

    /// Like [`shed_lagged`](Self::shed_lagged), for the buffers that `sheds` chooses. It gets the ascending positions of the unread batches
    /// in each, and runs while that buffer is locked, so it must not use the queue.
    pub fn shed_lagged_if(&mut self, mut sheds: impl FnMut(&[Position]) -> bool) {
        if let Some(publication) = &mut self.publication {
            publication.shed_lagged_if(&mut sheds);
        }
    }

    /// Begins to publish the events.
    pub(crate) fn publication(&mut self, audience: Audience) -> &mut Publication<E> {
        let events = self
            .events
            .take()
            .expect("events because they are published once");
        self.publication
            .insert(Box::new(Publication::new(events, audience)))
    }
}

impl<E: Topics> Drop for DeferredWakeups<E> {
    fn drop(&mut self) {
        let mut finish = || match self.publication.take() {
            Some(publication) => publication.finish(),
            None => self.events = None,
        };
        if thread::panicking() {
            // A second panic would abort the process.
            let _second = catch_unwind(AssertUnwindSafe(finish));
        } else {
            finish();
        }
    }
}

impl<E: Topics> fmt::Debug for DeferredWakeups<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DeferredWakeups").finish_non_exhaustive()
    }
}
