//! Frees what this replica's own commits have replaced: old states, and changes that no longer fit into the history.
//!
//! The threads that make the next transactions free this memory, outside all locks. They also allocated it. If the log
//! thread freed it, it would compete with them for their allocator arenas while they wait for it.
//!
//! Each transaction frees what one earlier transaction replaced, oldest first, and then reuses that memory. If it freed a
//! whole group at once, most of the memory would exceed the allocator's thread cache.
//!
//! If the log drops this replica's transactions in flight, everything is freed at once, because there may be no next
//! transaction.
//!
//! Dropping replaced states drops objects, which runs user code. So never do it while holding a lock.

use std::collections::VecDeque;
use std::sync::Arc;

use smallvec::SmallVec;

use crate::schema::changes::Changes;
use crate::view::snapshot::Root;

/// A list that usually has at most one item, which needs no allocation.
pub(crate) type SmallList<T> = SmallVec<T, 1>;

/// What one commit has replaced.
#[expect(dead_code, reason = "only kept to be dropped")]
pub(crate) struct Replaced {
    pub(crate) root: Option<Arc<Root>>,
    pub(crate) forgotten: SmallList<Changes>,
}

/// The replaced states that one transaction frees.
pub(crate) type Retired = [Option<Replaced>; 2];

/// From this backlog on, each transaction frees two entries, so that the backlog shrinks again after a burst.
const BACKLOG_HIGH: usize = 64;

/// Replaced states that wait for a transaction to free them.
pub(crate) struct Backlog(VecDeque<Replaced>);

impl Backlog {
    pub(crate) const fn new() -> Self {
        Self(VecDeque::new())
    }

    pub(crate) fn add(&mut self, replaced: Replaced) {
        self.0.push_back(replaced);
    }

    /// Removes what one transaction should free.
    pub(crate) fn take_next(&mut self) -> Retired {
        let first = self.0.pop_front();
        let is_high = self.0.len() >= BACKLOG_HIGH;
        [first, self.0.pop_front_if(|_| is_high)]
    }

    /// Moves everything to `free`.
    pub(crate) fn take_all(&mut self, free: &mut Vec<Replaced>) {
        while let Some(replaced) = self.0.pop_front() {
            free.push(replaced);
        }
    }
}
