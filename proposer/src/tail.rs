//! The newest committed transactions, in memory. Limited in number and size; adding a transaction evicts the oldest ones. It
//! never reads from disk: its owner handles requests that reach further back.
//!
//! Invariants: the versions are consecutive and end with `current`; `bytes` is the sum of the sizes.

use std::collections::VecDeque;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::{Change, Epoch, HistoryError, LogPosition, Version};

/// Recent transactions, in memory, for implementations of [`Proposer::history`](crate::Proposer::history).
///
/// Adding a transaction evicts the oldest ones, so that number and size stay within the limits.
pub struct Tail {
    changes: VecDeque<(Change, usize)>,
    bytes: usize,
    entries_max: usize,
    bytes_max: usize,
    current: Version,
    epoch: Epoch,
}

/// Evicted transactions. Usually there is only one, which needs no allocation.
///
/// Dropping a payload runs user code, which may call the log. Panics are caught here, because they must not affect the commit.
#[must_use = "drop it while no lock is held"]
pub struct Evicted {
    first: Option<Change>,
    others: Vec<Change>,
}

impl fmt::Debug for Evicted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let len = usize::from(self.first.is_some()) + self.others.len();
        f.debug_struct("Evicted").field("len", &len).finish()
    }
}

impl Drop for Evicted {
    #[inline]
    fn drop(&mut self) {
        let free = |change| drop(catch_unwind(AssertUnwindSafe(|| drop(change))));
        if let Some(first) = self.first.take() {
            free(first);
        }
        if !self.others.is_empty() {
            self.others.drain(..).for_each(free);
        }
    }
}

impl fmt::Debug for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tail")
            .field("len", &self.changes.len())
            .field("current", &self.current)
            .finish_non_exhaustive()
    }
}

impl Tail {
    /// Returns an empty tail of a history that has reached `position`.
    #[must_use]
    pub fn new(position: LogPosition, entries_max: usize, bytes_max: usize) -> Self {
        Self {
            changes: VecDeque::new(),
            bytes: 0,
            entries_max,
            bytes_max,
            current: position.version,
            epoch: position.epoch,
        }
    }

    /// Adds a transaction with its encoded size in bytes, and returns those that it evicts. A leap evicts all others.
    ///
    /// # Panics
    /// If its version does not [follow](Version::follows) the newest one.
    #[inline]
    pub fn push(&mut self, change: Change, size: usize) -> Evicted {
        let (version, current) = (change.version, self.current);
        assert!(
            version.follows(current),
            "version {version} cannot follow {current} in a history"
        );
        let mut evicted = Evicted {
            first: None,
            others: Vec::new(),
        };
        if version != current.next() {
            while let Some((change, _)) = self.changes.pop_front() {
                evicted.others.push(change);
            }
            self.bytes = 0;
        }
        self.current = version;
        self.epoch = change.epoch;
        self.bytes += size;
        self.changes.push_back((change, size));
        if self.changes.len() > self.entries_max {
            // Each entry then takes the place of the one that was just evicted, which is in the processor's cache.
            self.changes.shrink_to_fit();
        }
        while (self.changes.len() > self.entries_max || self.bytes > self.bytes_max)
            && let Some((change, size)) = self.changes.pop_front()
        {
            self.bytes -= size;
            match &mut evicted.first {
                None => evicted.first = Some(change),
                Some(_) => evicted.others.push(change),
            }
        }
        evicted
    }

    #[doc(hidden)]
    #[must_use]
    #[expect(
        clippy::len_without_is_empty,
        reason = "only for the statistics of a log"
    )]
    pub fn len(&self) -> usize {
        self.changes.len()
    }

    /// Returns the version of the newest transaction.
    #[doc(hidden)]
    #[must_use]
    pub const fn current(&self) -> Version {
        self.current
    }

    /// Returns the smallest version after which no transaction is missing.
    #[doc(hidden)]
    #[must_use]
    pub fn oldest(&self) -> Version {
        self.changes.front().map_or(self.current, |(change, _)| {
            change
                .version
                .previous()
                .expect("a transaction has version 1 or greater because 0 is the empty store")
        })
    }

    /// Returns the transactions with `after < version <= through`.
    ///
    /// # Errors
    /// If the tail does not contain all of them, or the versions are out of order.
    #[expect(
        clippy::missing_panics_doc,
        reason = "the tail contains every index that it computes"
    )]
    #[inline]
    pub fn between(&self, after: Version, through: Version) -> Result<Vec<Change>, HistoryError> {
        let Self { current, epoch, .. } = *self;
        if after > through || through > current {
            return Err(HistoryError::OutOfOrder {
                after,
                through,
                current,
            });
        }
        let oldest = self.oldest();
        if after == through {
            return Ok(Vec::new());
        }
        if after < oldest {
            return Err(HistoryError::Compacted {
                asked: after,
                asked_epoch: Epoch::ZERO,
                oldest,
                current,
                epoch,
            });
        }
        let index = |version: Version| {
            usize::try_from(version.get() - oldest.get())
                .expect("a place in memory because the version is in the tail")
        };
        let places = index(after)..index(through);
        let mut changes = Vec::with_capacity(places.len());
        for place in places {
            changes.push(self.changes[place].0.clone());
        }
        Ok(changes)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::sync::Arc;

    use super::*;

    fn tail(entries_max: usize, bytes_max: usize, count: u64) -> Tail {
        let mut tail = Tail::new(LogPosition::default(), entries_max, bytes_max);
        for number in 1..=count {
            let change = Change {
                version: Version::new(number),
                epoch: Epoch::new(7),
                payload: Arc::new(vec![u8::try_from(number * 10).unwrap()]) as _,
            };
            drop(tail.push(change, 100));
        }
        tail
    }

    fn between(tail: &Tail, after: u64, through: u64) -> Result<Vec<u8>, HistoryError> {
        let changes = tail.between(Version::new(after), Version::new(through))?;
        Ok(changes
            .into_iter()
            .flat_map(|change| change.payload.to_vec())
            .collect())
    }

    #[test]
    fn returns_exactly_the_requested_range() {
        let tail = tail(10, 10_000, 5);
        assert_eq!(between(&tail, 0, 5).unwrap(), [10, 20, 30, 40, 50]);
        assert_eq!(between(&tail, 1, 3).unwrap(), [20, 30]);
        assert!(between(&tail, 5, 5).unwrap().is_empty());
    }

    #[test]
    fn an_error_says_how_far_back_the_tail_reaches() {
        for tail in [tail(3, 10_000, 5), tail(10, 399, 5)] {
            assert_eq!(between(&tail, 2, 5).unwrap(), [30, 40, 50]);
            let error = between(&tail, 1, 5).unwrap_err();
            assert_matches!(error, HistoryError::Compacted { asked, oldest, current, epoch, .. }
                    if (asked.get(), oldest.get(), current.get(), epoch.get()) == (1, 2, 5, 7));
        }
    }

    #[test]
    fn keeps_nothing_if_nothing_fits() {
        for tail in [tail(0, 10_000, 2), tail(10, 99, 2)] {
            assert_eq!(
                (tail.len(), tail.oldest(), tail.current()),
                (0, Version::new(2), Version::new(2))
            );
            assert_matches!(between(&tail, 1, 2), Err(HistoryError::Compacted { .. }));
        }
    }

    #[test]
    fn rejects_a_range_out_of_order() {
        let tail = tail(10, 10_000, 5);
        assert_matches!(between(&tail, 3, 2), Err(HistoryError::OutOfOrder { .. }));
        assert_matches!(between(&tail, 3, 6), Err(HistoryError::OutOfOrder { .. }));
    }
}
