//! Decides which key runs when. It has no clock and no tasks.
//!
//! A key is idle, waiting for a time of the store's clock, scheduled or running, never two of them. Only a full pass visits all keys;
//! everything else is O(log n).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::Term;
use store_core::{KeyBuf, Object, Version};
use tokio::time::Instant;

use super::item::{Item, Next};
use super::status::ReconcilerStats;

/// Longer delays are cut to this, because an `Instant` could overflow.
const DELAY_MAX: Duration = Duration::from_hours(30 * 365 * 24);

/// An encoded primary key.
pub(super) type Key = Arc<[u8]>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    pub(super) first: Duration,
    pub(super) max: Duration,
}

impl Backoff {
    /// Returns the delay after some failures. The jitter keeps keys that failed together from retrying together.
    fn after(self, failures: u32) -> Duration {
        let full = self
            .first
            .saturating_mul(2_u32.saturating_pow(failures - 1));
        full.min(self.max)
            .min(DELAY_MAX)
            .mul_f64(1.0 - fastrand::f64() / 2.0)
    }
}

pub(super) struct Schedule<O> {
    entries: BTreeMap<Key, Entry<O>>,
    /// Scheduled keys. Those with equal times run in order of arrival.
    queue: BTreeMap<Turn, Key>,
    /// Keys that wait for the store's clock. It can jump, so its times cannot be converted to those of the queue.
    alarms: BTreeSet<(SystemTime, Key)>,
    arrivals: u64,
    /// The `unreconciled` of all entries.
    unreconciled: BTreeSet<(Version, Key)>,
    failing: usize,
    backoff: Backoff,
}

type Turn = (Instant, u64);

struct Entry<O> {
    object: Arc<O>,
    is_gone: bool,
    changed_at: Instant,
    failures: u32,
    /// The oldest change without a successful run. Zero in a full pass.
    unreconciled: Option<Version>,
    state: State,
}

#[derive(Clone, Copy)]
enum State {
    Idle,
    Waiting(SystemTime),
    Scheduled(Turn),
    /// With the oldest change since the run began.
    Running(Option<Version>),
}

impl<O: Object> Schedule<O> {
    pub(super) const fn new(backoff: Backoff) -> Self {
        Self {
            entries: BTreeMap::new(),
            queue: BTreeMap::new(),
            alarms: BTreeSet::new(),
            arrivals: 0,
            unreconciled: BTreeSet::new(),
            failing: 0,
            backoff,
        }
    }

    /// Schedules all objects, and the known ones that are no longer among them. Failing keys keep their backoff unless they have changed.
    pub(super) fn pass<'a>(&mut self, objects: impl Iterator<Item = &'a Arc<O>>, now: Instant) {
        let mut missing: BTreeSet<_> = self.entries.keys().cloned().collect();
        for object in objects {
            missing.remove(KeyBuf::of(object.key()).as_slice());
            self.change(object, false, Version::ZERO, now);
        }
        for key in missing {
            let object = Arc::clone(&self.entries[&key].object);
            self.change(&object, true, Version::ZERO, now);
        }
    }

    /// Records the state that an object has since `version`.
    pub(super) fn change(
        &mut self,
        object: &Arc<O>,
        is_gone: bool,
        version: Version,
        now: Instant,
    ) {
        let key = Key::from(KeyBuf::of(object.key()).as_slice());
        let entry = self
            .entries
            .entry(Arc::clone(&key))
            .or_insert_with(|| Entry {
                object: Arc::clone(object),
                is_gone,
                changed_at: now,
                failures: 0,
                unreconciled: None,
                state: State::Idle,
            });
        if entry.is_gone != is_gone || !Arc::ptr_eq(&entry.object, object) {
            (entry.object, entry.is_gone, entry.changed_at) = (Arc::clone(object), is_gone, now);
        } else if entry.failures > 0 {
            return;
        }
        if entry.unreconciled.is_none() {
            entry.unreconciled = Some(version);
            self.unreconciled.insert((version, Arc::clone(&key)));
        }
        match &mut entry.state {
            State::Running(changed) => _ = changed.get_or_insert(version),
            // It keeps its place, so that frequent changes do not starve it.
            State::Scheduled((due, _)) if *due <= now => {}
            State::Scheduled(turn) => {
                self.queue.remove(turn);
                self.enqueue(key, now);
            }
            State::Waiting(time) => {
                self.alarms.remove(&(*time, Arc::clone(&key)));
                self.enqueue(key, now);
            }
            State::Idle => self.enqueue(key, now),
        }
    }

    /// Returns when the next key is due.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.queue.first_key_value().map(|((due, _), _)| *due)
    }

    /// Returns the first time for which a key waits.
    pub(super) fn next_alarm(&self) -> Option<SystemTime> {
        self.alarms.first().map(|(time, _)| *time)
    }

    /// Schedules the keys that wait for `time` or an earlier one.
    pub(super) fn ring(&mut self, time: SystemTime, now: Instant) {
        while self.next_alarm().is_some_and(|alarm| alarm <= time)
            && let Some((_, key)) = self.alarms.pop_first()
        {
            self.enqueue(key, now);
        }
    }

    /// Begins the run of a key that is due.
    pub(super) fn begin(&mut self, now: Instant, term: Option<Term>) -> Option<(Key, Item<O>)> {
        let key = self
            .queue
            .first_entry()
            .filter(|first| first.key().0 <= now)?
            .remove();
        let entry = self
            .entries
            .get_mut(&key)
            .expect("a scheduled key has an entry");
        entry.state = State::Running(None);
        let item = Item {
            object: Arc::clone(&entry.object),
            is_gone: entry.is_gone,
            failures: entry.failures,
            unchanged_for: now - entry.changed_at,
            term,
        };
        Some((key, item))
    }

    /// Ends a run. `next` is `None` if it has failed.
    pub(super) fn end(&mut self, key: Key, next: Option<Next>, now: Instant) {
        let entry = self
            .entries
            .get_mut(&key)
            .expect("a running key has an entry");
        let State::Running(changed) = entry.state else {
            unreachable!("only `end` changes the state of a running key");
        };
        let Some(next) = next else {
            self.failing += usize::from(entry.failures == 0);
            entry.failures = entry.failures.saturating_add(1);
            // Even after a change: a function that stores its error in the object would otherwise spin.
            let delay = self.backoff.after(entry.failures);
            return self.enqueue(key, now + delay);
        };
        self.failing -= usize::from(entry.failures > 0);
        entry.failures = 0;
        if let Some(version) = std::mem::replace(&mut entry.unreconciled, changed) {
            self.unreconciled.remove(&(version, Arc::clone(&key)));
        }
        match (changed, next) {
            (Some(version), _) => {
                self.unreconciled.insert((version, Arc::clone(&key)));
                self.enqueue(key, now);
            }
            (None, Next::After(delay)) => self.enqueue(key, now + delay.min(DELAY_MAX)),
            (None, Next::At(time)) => {
                entry.state = State::Waiting(time);
                self.alarms.insert((time, key));
            }
            (None, Next::Done) if entry.is_gone => drop(self.entries.remove(&key)),
            (None, Next::Done) => entry.state = State::Idle,
        }
    }

    /// Updates statistics. The schedule has got all changes up to `seen`.
    pub(super) fn report(&self, seen: Option<Version>, stats: &mut ReconcilerStats) {
        (stats.keys, stats.scheduled, stats.failing) = (
            self.entries.len(),
            self.queue.len() + self.alarms.len(),
            self.failing,
        );
        let reconciled = match self.unreconciled.first() {
            Some((oldest, _)) => oldest.get().checked_sub(1).map(Version::new),
            None => seen,
        };
        stats.reconciled = stats.reconciled.max(reconciled);
    }

    fn enqueue(&mut self, key: Key, due: Instant) {
        self.arrivals += 1;
        let turn = (due, self.arrivals);
        self.entries
            .get_mut(&key)
            .expect("only known keys are scheduled")
            .state = State::Scheduled(turn);
        self.queue.insert(turn, key);
    }
}
