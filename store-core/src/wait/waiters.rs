//! The waiters of a transaction in flight.

use std::iter;
use std::sync::Arc;

use proposer::AbortReason;

use crate::wait::ticket::{Ticket, Verdict};

/// The waiters of a transaction: its author, and readers of its result.
#[derive(Default)]
pub(crate) struct Waiters {
    author: Option<Arc<Ticket>>,
    readers: Vec<Arc<Ticket>>,
}

impl Waiters {
    pub(crate) fn of(author: &Arc<Ticket>) -> Self {
        Self {
            author: Some(Arc::clone(author)),
            readers: Vec::new(),
        }
    }

    /// Adds a reader. Removes readers that no longer wait before the list grows. So even if the log stalls for a long time, the
    /// list holds at most twice as many readers as ever waited at the same time.
    pub(crate) fn add_reader(&mut self, reader: &Arc<Ticket>, abandoned: &mut Vec<Arc<Ticket>>) {
        let readers = &mut self.readers;
        if readers.len() == readers.capacity() {
            abandoned.extend(readers.extract_if(.., |reader| Arc::strong_count(reader) == 1));
            // Double the capacity, so that the cost of the cleanup is O(1) per reader.
            readers.reserve(readers.len() + 1);
        }
        readers.push(Arc::clone(reader));
    }

    /// Returns all tickets with their verdicts.
    pub(crate) fn with(self, verdict: Verdict) -> impl Iterator<Item = (Arc<Ticket>, Verdict)> {
        // A reader has nothing in the log. So its outcome is never unknown, even if that of the author is.
        let of_readers = match &verdict {
            Verdict::Committed => Verdict::Committed,
            Verdict::Aborted(AbortReason::Stopped) | Verdict::Unknown(AbortReason::Stopped) => {
                Verdict::Aborted(AbortReason::Stopped)
            }
            Verdict::Aborted(_) | Verdict::Unknown(_) => Verdict::Aborted(AbortReason::Superseded),
        };
        let author = self.author.zip(Some(verdict));
        let readers = iter::zip(self.readers, iter::repeat(of_readers));
        author.into_iter().chain(readers)
    }
}
