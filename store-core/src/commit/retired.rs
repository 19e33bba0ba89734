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

use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::view::snapshot::Root;

/// What one commit has replaced.
#[expect(dead_code, reason = "only kept to be dropped")]
pub(crate) struct Replaced<S: Schema> {
    pub(crate) root: Option<Arc<Root<S>>>,
    pub(crate) forgotten: SmallList<Changes<S>>,
}

/// Replaced states that are about to be freed.
pub(crate) type Retired<S> = SmallList<Replaced<S>>;

/// From this backlog on, each transaction frees two entries, so that the backlog shrinks again after a burst.
const BACKLOG_HIGH: usize = 64;

/// Replaced states that wait for a transaction to free them.
pub(crate) struct Backlog<S: Schema>(VecDeque<Replaced<S>>);

impl<S: Schema> Backlog<S> {
    pub(crate) const fn new() -> Self {
        Self(VecDeque::new())
    }

    pub(crate) fn add(&mut self, replaced: Replaced<S>) {
        self.0.push_back(replaced);
    }

    /// Removes what one transaction should free.
    pub(crate) fn take_next(&mut self) -> Retired<S> {
        let mut next = Retired {
            first: self.0.pop_front(),
            others: Vec::new(),
        };
        if self.0.len() >= BACKLOG_HIGH {
            next.others.extend(self.0.pop_front());
        }
        next
    }

    /// Removes everything.
    pub(crate) fn take_all(&mut self) -> impl Iterator<Item = Replaced<S>> {
        self.0.drain(..)
    }
}

/// A list that usually has at most one item. The first one needs no allocation.
#[must_use = "drop it only when no lock is held"]
pub(crate) struct SmallList<T> {
    first: Option<T>,
    others: Vec<T>,
}

impl<T> SmallList<T> {
    pub(crate) const fn new() -> Self {
        Self {
            first: None,
            others: Vec::new(),
        }
    }

    pub(crate) const fn one(first: T) -> Self {
        Self {
            first: Some(first),
            others: Vec::new(),
        }
    }

    #[inline]
    pub(crate) fn add(&mut self, other: T) {
        if self.first.is_none() {
            self.first = Some(other);
        } else {
            self.others.push(other);
        }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// Removes all items, and visits them in order.
    #[inline]
    pub(crate) fn drain(&mut self, mut visit: impl FnMut(T)) {
        let Some(first) = self.first.take() else {
            return;
        };
        if self.others.is_empty() {
            return visit(first);
        }
        let others = self.others.drain(..);
        std::iter::once(first).chain(others).for_each(visit);
    }

    /// Removes and returns all items.
    pub(crate) fn take(&mut self) -> Self {
        std::mem::replace(self, Self::new())
    }
}

impl<T> IntoIterator for SmallList<T> {
    type Item = T;
    type IntoIter = std::iter::Chain<std::option::IntoIter<T>, std::vec::IntoIter<T>>;

    fn into_iter(self) -> Self::IntoIter {
        self.first.into_iter().chain(self.others)
    }
}

impl<T> Extend<T> for SmallList<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, others: I) {
        others.into_iter().for_each(|other| self.add(other));
    }
}
