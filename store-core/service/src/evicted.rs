//! The leader's memory of the IDs whose receipts it has evicted within the retry window.
//!
//! An ID without a version and without a receipt is either new, or a retry whose receipt is gone. The table alone tells them apart only if
//! its oldest receipt is older than the window. With this memory, such commands also run while other clients evict receipts sooner.
//!
//! Invariant: each receipt that is newer than `complete_since` is in the table, or the hash of its ID is here. Nothing here is stored, so a
//! new leader knows only its table.

use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasher as _, RandomState};
use std::time::{Duration, SystemTime};

use proposer::Term;
use store_core::Epoch;

/// The number of hashes that fills a table of 1.2 MB. Growing a larger one would stall the writers.
const GENERATION_IDS_MAX: usize = 7 << 14;
/// With this many, 38 MB hold the IDs of 60 000 commands a second for a minute.
const GENERATIONS_MAX: usize = 32;

/// The term and the epoch. After either has changed, an offset may belong to another receipt.
pub(crate) type Leadership = (Option<Term>, Epoch);

pub(crate) struct Evicted {
    window: Duration,
    leadership: Option<Leadership>,
    /// The offset after the last receipt that is known to be evicted.
    end: u64,
    /// `None` if no receipt is unknown.
    complete_since: Option<SystemTime>,
    /// The oldest first.
    generations: VecDeque<Generation>,
    generation_ids_max: usize,
    hasher: RandomState,
}

struct Generation {
    hashes: HashSet<u64>,
    /// The time of the newest receipt.
    newest: SystemTime,
}

/// The ID of a receipt.
#[derive(Clone, Copy, Hash)]
pub(crate) struct Id<'a> {
    pub(crate) text: &'a str,
    /// Whether no retry with a caller can be meant for it.
    pub(crate) is_private: bool,
}

/// What is known about an ID that has no receipt.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Past {
    /// No command has had it within the window.
    Unused,
    Used,
    Unknown,
}

impl Evicted {
    pub(crate) fn new(window: Duration) -> Self {
        Self {
            window,
            leadership: None,
            end: 0,
            complete_since: None,
            generations: VecDeque::new(),
            generation_ids_max: GENERATION_IDS_MAX,
            hasher: RandomState::new(),
        }
    }

    /// Starts again from the table if another writer has evicted receipts. Takes the offset and the time of the oldest receipt.
    pub(crate) fn catch_up(
        &mut self,
        leadership: Leadership,
        (offset, time): (u64, SystemTime),
        now: SystemTime,
    ) {
        if self.leadership != Some(leadership) || offset > self.end {
            self.leadership = Some(leadership);
            self.end = offset;
            self.complete_since = (offset > 0).then_some(time);
            self.generations.clear();
        }
        // A clock that was set back must not prolong the refusals.
        self.complete_since = self.complete_since.min(Some(now));
        while self
            .generations
            .front()
            .is_some_and(|oldest| self.is_outside(oldest.newest, now))
        {
            self.generations.pop_front();
        }
    }

    /// Notes the eviction of the receipt that ends at this offset. A transaction that runs again may note it twice.
    pub(crate) fn add(&mut self, id: Id<'_>, end: u64, time: SystemTime, now: SystemTime) {
        self.end = self.end.max(end);
        if self.is_outside(time, now) {
            return;
        }
        if self
            .generations
            .back()
            .is_none_or(|last| last.hashes.len() >= self.generation_ids_max)
        {
            if self.generations.len() == GENERATIONS_MAX {
                let dropped = self.generations.pop_front().map(|oldest| oldest.newest);
                self.complete_since = self.complete_since.max(dropped);
            }
            self.generations.push_back(Generation {
                hashes: HashSet::new(),
                newest: time,
            });
        }
        let last = self
            .generations
            .back_mut()
            .expect("a generation because one was just added");
        last.hashes.insert(self.hasher.hash_one(id));
        last.newest = last.newest.max(time);
    }

    /// A private ID also finds the shared receipt with its text, but a shared ID finds no private receipt.
    pub(crate) fn past_of(&self, id: Id<'_>, now: SystemTime) -> Past {
        let hashes = [
            id,
            Id {
                is_private: false,
                ..id
            },
        ]
        .map(|it| self.hasher.hash_one(it));
        let has_id =
            |generation: &Generation| hashes.iter().any(|it| generation.hashes.contains(it));
        if self.generations.iter().any(has_id) {
            Past::Used
        } else if self
            .complete_since
            .is_none_or(|since| self.is_outside(since, now))
        {
            Past::Unused
        } else {
            Past::Unknown
        }
    }

    fn is_outside(&self, time: SystemTime, now: SystemTime) -> bool {
        now.duration_since(time).unwrap_or_default() >= self.window
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADERSHIP: Leadership = (None, Epoch::ZERO);

    const fn shared(text: &str) -> Id<'_> {
        Id {
            text,
            is_private: false,
        }
    }

    fn at(second: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(second)
    }

    #[test]
    fn a_full_memory_stays_bounded_and_vouches_for_nothing_until_the_window_has_passed() {
        let mut evicted = Evicted {
            generation_ids_max: 2,
            ..Evicted::new(Duration::from_mins(1))
        };
        evicted.catch_up(LEADERSHIP, (0, at(0)), at(0));
        for id in 0..=64 {
            assert_eq!(evicted.past_of(shared("new"), at(1)), Past::Unused);
            evicted.add(shared(&id.to_string()), id + 1, at(1), at(1));
        }
        assert_eq!(evicted.generations.len(), GENERATIONS_MAX);
        let pasts = ["0", "2", "new"].map(|id| evicted.past_of(shared(id), at(60)));
        assert_eq!(pasts, [Past::Unknown, Past::Used, Past::Unknown]);

        evicted.catch_up(LEADERSHIP, (65, at(1)), at(61));
        assert!(evicted.generations.is_empty());
        assert_eq!(evicted.past_of(shared("new"), at(61)), Past::Unused);
    }

    #[test]
    fn a_clock_that_was_set_back_costs_one_window() {
        let mut evicted = Evicted::new(Duration::from_mins(1));
        for (now, past) in [(5, Past::Unknown), (64, Past::Unknown), (65, Past::Unused)] {
            evicted.catch_up(LEADERSHIP, (7, at(9_000)), at(now));
            assert_eq!(evicted.past_of(shared("new"), at(now)), past);
        }
    }
}
