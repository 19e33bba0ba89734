//! The order of scheduled keys: changed keys go before all others, and neither kind starves.

use std::collections::BTreeMap;
use std::sync::Arc;

use store_core::{KeyBuf, Object};
use tokio::time::Instant;

/// Number of changed keys that overtake another due key. So the others get at least a quarter of the runs.
const OVERTAKING_MAX: u8 = 3;

/// An encoded primary key.
pub(super) type Key = Arc<[u8]>;

/// What has requested the next run of a key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Change,
    /// A pass, a retry, a touch, or the function itself.
    Routine,
}

/// A place in the queue.
#[derive(Clone, Copy)]
pub(super) struct Turn {
    pub(super) lane: Lane,
    pub(super) due: Instant,
    arrival: u64,
}

#[derive(Default)]
pub(super) struct Queue {
    /// Keys with equal times run in order of arrival.
    lanes: [BTreeMap<(Instant, u64), Key>; 2],
    arrivals: u64,
    overtaken: u8,
}

impl Queue {
    pub(super) fn insert(&mut self, key: Key, lane: Lane, due: Instant) -> Turn {
        self.arrivals += 1;
        let arrival = self.arrivals;
        self.lanes[lane as usize].insert((due, arrival), key);
        Turn { lane, due, arrival }
    }

    pub(super) fn remove(&mut self, turn: Turn) {
        self.lanes[turn.lane as usize].remove(&(turn.due, turn.arrival));
    }

    /// Removes the next key that is due.
    pub(super) fn pop(&mut self, now: Instant) -> Option<Key> {
        let is_due = |lane| self.first_due(lane).is_some_and(|due| due <= now);
        let lane = match (is_due(Lane::Change), is_due(Lane::Routine)) {
            (false, false) => return None,
            (true, false) => Lane::Change,
            (true, true) if self.overtaken < OVERTAKING_MAX => {
                self.overtaken += 1;
                Lane::Change
            }
            (_, true) => {
                self.overtaken = 0;
                Lane::Routine
            }
        };
        self.lanes[lane as usize].pop_first().map(|(_, key)| key)
    }

    /// Returns when the next key is due.
    pub(super) fn next_due(&self) -> Option<Instant> {
        let firsts = [Lane::Change, Lane::Routine].map(|lane| self.first_due(lane));
        firsts.into_iter().flatten().min()
    }

    pub(super) fn len(&self) -> usize {
        self.lanes.iter().map(BTreeMap::len).sum()
    }

    fn first_due(&self, lane: Lane) -> Option<Instant> {
        let first = self.lanes[lane as usize].first_key_value();
        first.map(|((due, _), _)| *due)
    }
}

pub(super) fn encoded<O: Object>(key: &O::Key) -> Key {
    Key::from(KeyBuf::of(key).as_slice())
}
