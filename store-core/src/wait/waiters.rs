//! The waiters of a transaction in flight.

use std::sync::Arc;

use proposer::AbortReason;

use crate::wait::ticket::{Ticket, Verdict};

/// The waiters of a transaction: its author, and readers of its result.
pub(crate) struct Waiters {
    author: Arc<Ticket>,
    readers: Vec<Arc<Ticket>>,
}

impl Waiters {
    #[inline]
    pub(crate) fn of(author: &Arc<Ticket>) -> Self {
        Self {
            author: Arc::clone(author),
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

    /// Visits all tickets with their verdicts.
    #[inline]
    pub(crate) fn for_each(self, verdict: Verdict, mut visit: impl FnMut(Arc<Ticket>, Verdict)) {
        // A reader has nothing in the log. So its outcome is never unknown, even if that of the author is.
        let of_readers = match &verdict {
            Verdict::Committed => Verdict::Committed,
            Verdict::Aborted(AbortReason::Stopped) | Verdict::Unknown(AbortReason::Stopped) => {
                Verdict::Aborted(AbortReason::Stopped)
            }
            Verdict::Aborted(_) | Verdict::Unknown(_) => Verdict::Aborted(AbortReason::Superseded),
        };
        visit(self.author, verdict);
        for reader in self.readers {
            visit(reader, of_readers.clone());
        }
    }
}
