//! Decides which key runs when. It has no clock and no tasks.
//!
//! A key collects requests until its next run begins, and [`Entry::due`] alone turns them into a time. A key that is not running is in the
//! queue if it has a request. Each operation is O(log n) for each key that it concerns.
//!
//! A *touch* is a write that changes only `meta`. Every other change is *real*.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::Term;
use store_core::{Object, Version};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::backoff::{Backoff, DELAY_MAX};
use super::item::{Item, Next};
use super::queue::{Key, Lane, Queue, Turn};
use super::status::{KeyFailure, Report};
use super::succession::{Origin, Sequel, Succession};
use super::trigger::Requests;
use super::warning::{ABANDONED, LINGERING, RESTLESS, TOUCHED, Warnings};
use crate::streak::PROBLEM_AFTER;

/// Each failing key keeps this much of its last error, which may quote a whole answer.
const ERROR_BYTES_MAX: usize = 1_000;
/// A run without a time limit is a problem after this time.
const HANGS_AFTER: Duration = Duration::from_mins(10);

/// How long a real change waits after a failure. Without it, a function that stores a new error in each run would spin.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(1);

/// The number of failing keys that the statistics name.
const NAMED_FAILURES_MAX: usize = 5;

// The thresholds of the warnings. They decide no run.
const TOUCHED_RUNS: u32 = 10;
const RESTLESS_RUNS: u32 = 250;
const LINGERING_TIME: Duration = Duration::from_mins(1);

pub(super) struct Schedule<O> {
    entries: BTreeMap<Key, Entry<O>>,
    queue: Queue,
    /// Keys that wait for the store's clock. It can jump, so its times cannot be converted to those of the queue.
    alarms: BTreeSet<(SystemTime, Key)>,
    /// The start of each run in progress.
    running: BTreeSet<(Instant, Key)>,
    /// The `unreconciled` of all entries.
    unreconciled: BTreeSet<(Version, Key)>,
    /// The `touch` of all entries.
    touched: BTreeSet<(Version, Key)>,
    /// The keys whose last run has failed, by their first failure in a row.
    failing: BTreeMap<(Instant, Key), KeyFailure>,
    /// After a stop: the keys whose cleanups still get a run. No other run begins.
    last_cleanups: Option<BTreeSet<Key>>,
    /// The number of entries with a `cleanup`.
    cleaning: usize,
    backoff: Backoff,
    debounce: Duration,
    warnings: Warnings,
}

struct Entry<O> {
    objects: Succession<O>,
    state: State,
    lane: Lane,
    pending: Pending,
    /// The oldest change without a successful run.
    unreconciled: Option<Version>,
    /// The oldest change whose cleanup has succeeded, but has asked for another run.
    cleanup: Option<Version>,
    /// The callers that wait until a version is reconciled for this key.
    waiters: Vec<(Version, oneshot::Sender<()>)>,
    /// The end of the last run, and of the backoff after it.
    ended: Instant,
    backoff_ends: Instant,
    failing_since: Option<Instant>,
    /// Runs in a row that have failed, that have followed a touch, and that have succeeded without a rest after them.
    failures: u32,
    touches: u32,
    restless: u32,
}

#[derive(Clone, Copy)]
enum State {
    Idle,
    Scheduled(Turn),
    Running { began: Instant },
}

/// The requests for a key since its last run began.
#[derive(Default)]
struct Pending {
    /// The version of the oldest change of any kind.
    version: Option<Version>,
    /// The time of the first pass, or the end of the debounce after the first real change or trigger.
    change: Option<Instant>,
    /// The version of the first touch, and the end of its debounce.
    touch: Option<(Version, Instant)>,
    /// The time of a retry, or of the run that the function has asked for.
    planned: Option<Instant>,
    alarm: Option<SystemTime>,
}

impl<O> Entry<O> {
    /// Returns when the next run is due: as soon as one request allows it.
    fn due(&self) -> Option<Instant> {
        let pause_ends = self.ended + PAUSE_AFTER_FAILURE * u32::from(self.failures > 0);
        let change = self.pending.change.map(|time| time.max(pause_ends));
        let touch = self.pending.touch.map(|(_, at)| at.max(self.backoff_ends));
        let times = [change, touch, self.pending.planned];
        times.into_iter().flatten().min()
    }

    /// Puts the key in the queue, or moves it forward. It never loses its place in a lane, so frequent changes do not starve it.
    fn enqueue(&mut self, key: &Key, queue: &mut Queue, now: Instant) {
        let Some(due) = self.due().map(|due| due.max(now)) else {
            return;
        };
        match self.state {
            State::Running { .. } => return,
            State::Scheduled(turn) if turn.lane == self.lane && turn.due <= due => return,
            State::Scheduled(turn) => queue.remove(turn),
            State::Idle => {}
        }
        self.state = State::Scheduled(queue.insert(Arc::clone(key), self.lane, due));
    }

    /// Records that a change needs a run which begins after it.
    fn owe(&mut self, key: &Key, version: Version, unreconciled: &mut BTreeSet<(Version, Key)>) {
        self.pending.version.get_or_insert(version);
        if self.unreconciled.is_none() {
            self.unreconciled = Some(version);
            unreconciled.insert((version, Arc::clone(key)));
        }
    }

    /// Answers the waiters whose versions are reconciled, and forgets those that have given up.
    fn answer(&mut self) {
        let oldest = self.cleanup.or(self.unreconciled);
        let done = self.waiters.extract_if(.., |(version, answer)| {
            answer.is_closed() || oldest.is_none_or(|oldest| oldest > *version)
        });
        done.for_each(|(_, answer)| _ = answer.send(()));
    }
}

impl<O: Object> Schedule<O> {
    pub(super) fn new(backoff: Backoff, debounce: Duration) -> Self {
        Self {
            entries: BTreeMap::new(),
            queue: Queue::default(),
            alarms: BTreeSet::new(),
            running: BTreeSet::new(),
            unreconciled: BTreeSet::new(),
            touched: BTreeSet::new(),
            failing: BTreeMap::new(),
            last_cleanups: None,
            cleaning: 0,
            backoff,
            debounce,
            warnings: Warnings::default(),
        }
    }

    pub(super) fn keys(&self) -> BTreeSet<Key> {
        self.entries.keys().cloned().collect()
    }

    /// Like [`Succession::enter`]. It requests no run.
    pub(super) fn enter(
        &mut self,
        key: &Key,
        object: &Arc<O>,
        origin: Origin,
        now: Instant,
    ) -> Option<Arc<O>> {
        let entry = self.entries.entry(Arc::clone(key));
        let entry = entry.or_insert_with(|| Entry {
            objects: Succession::new(),
            state: State::Idle,
            lane: Lane::Routine,
            pending: Pending::default(),
            unreconciled: None,
            cleanup: None,
            waiters: Vec::new(),
            ended: now,
            backoff_ends: now,
            failing_since: None,
            failures: 0,
            touches: 0,
            restless: 0,
        });
        entry.objects.enter(object, origin, now)
    }

    /// Like [`Succession::leave`]. It requests no run.
    pub(super) fn leave(&mut self, key: &Key, is_deleted: bool, now: Instant) -> bool {
        let entry = self.entries.get_mut(key);
        entry.is_some_and(|entry| entry.objects.leave(is_deleted, now))
    }

    /// Requests a run for a pass. Any change from `version` on may have concerned the key, so this ends its backoff like a real change.
    pub(super) fn visit(&mut self, key: &Key, version: Version, now: Instant) {
        let entry = known(&mut self.entries, key);
        entry.owe(key, version, &mut self.unreconciled);
        if entry.pending.change.is_none() {
            (entry.pending.change, entry.lane) = (Some(now), Lane::Routine);
        }
        entry.enqueue(key, &mut self.queue, now);
    }

    /// Requests a run for a change, if the key is known. A trigger has no version. `is_touch` is expensive, and called only if it matters.
    pub(super) fn wake(
        &mut self,
        key: &Key,
        version: Option<Version>,
        is_touch: &dyn Fn() -> bool,
        now: Instant,
    ) {
        let Some(entry) = self.entries.get_mut(key) else {
            return;
        };
        if let Some(version) = version {
            entry.owe(key, version, &mut self.unreconciled);
        }
        if entry.pending.change.is_some() && entry.lane == Lane::Change {
            return;
        }
        if !is_touch() {
            entry.pending.change.get_or_insert(now + self.debounce);
            entry.lane = Lane::Change;
        } else if let (None, Some(version)) = (entry.pending.touch, version) {
            entry.pending.touch = Some((version, now + self.debounce));
            self.touched.insert((version, Arc::clone(key)));
        }
        entry.enqueue(key, &mut self.queue, now);
    }

    /// Takes the requests of other tasks. The schedule has got all changes up to `seen`.
    pub(super) fn serve(&mut self, mut requests: Requests, seen: Option<Version>, now: Instant) {
        if requests.all_keys {
            requests.keys = self.keys();
        }
        for key in &requests.keys {
            self.wake(key, None, &|| false, now);
        }
        // A waiter for a future version would keep ending the backoff of a loop.
        if let Some(awaited) = seen.and_then(|seen| requests.awaited.range(..=seen).next_back()) {
            self.hurry(*awaited, now);
        }
        for (key, version, answer) in requests.waiters {
            if Some(version) <= seen {
                self.add_waiter(&key, version, answer, now);
            }
        }
    }

    /// Treats the touches up to a version as real changes, because a caller waits for their runs.
    fn hurry(&mut self, awaited: Version, now: Instant) {
        while (self.touched.first()).is_some_and(|(version, _)| *version <= awaited)
            && let Some((_, key)) = self.touched.pop_first()
        {
            self.wake(&key, None, &|| false, now);
        }
    }

    /// Answers when the changes of a key up to a version are reconciled. The schedule must have got them all.
    fn add_waiter(
        &mut self,
        key: &Key,
        version: Version,
        answer: oneshot::Sender<()>,
        now: Instant,
    ) {
        let Some(entry) = self.entries.get_mut(key) else {
            _ = answer.send(());
            return;
        };
        entry.waiters.push((version, answer));
        entry.answer();
        // A touch or a pass would keep the caller waiting.
        if entry.pending.version.is_some_and(|first| first <= version) {
            self.wake(key, None, &|| false, now);
        }
    }

    /// Returns when the next key is due.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.queue.next_due().filter(|_| !self.is_stopping())
    }

    pub(super) const fn is_stopping(&self) -> bool {
        self.last_cleanups.is_some()
    }

    /// From now on, only the cleanups that wait get a run, because no later leader knows of them. They do not wait for their backoff.
    pub(super) fn stop(&mut self) {
        let waits = |entry: &Entry<O>| {
            let is_retry = entry.failures > 0 && !matches!(entry.state, State::Running { .. });
            entry.objects.gone_since().is_some() && (!entry.objects.has_begun_cleanup() || is_retry)
        };
        let waiting = self.entries.iter().filter(|(_, entry)| waits(entry));
        self.last_cleanups = Some(waiting.map(|(key, _)| Arc::clone(key)).collect());
    }

    /// Takes the key of the next run from the queue.
    fn pop(&mut self, now: Instant) -> Option<Key> {
        let Some(cleanups) = &mut self.last_cleanups else {
            return self.queue.pop(now);
        };
        let turn = |key: &Key| {
            let entry = self.entries.get(key)?;
            match entry.state {
                State::Scheduled(turn) => entry.objects.gone_since().map(|_| turn),
                State::Idle | State::Running { .. } => None,
            }
        };
        let (key, turn) = cleanups
            .iter()
            .find_map(|key| Some((Arc::clone(key), turn(key)?)))?;
        cleanups.remove(&key);
        self.queue.remove(turn);
        Some(key)
    }

    /// Returns when the oldest run in progress counts as hanging.
    pub(super) fn hangs_at(&self) -> Option<Instant> {
        self.running.first().map(|(began, _)| *began + HANGS_AFTER)
    }

    /// Describes the oldest run in progress, if it hangs.
    pub(super) fn hang(&self, name: &str, now: Instant) -> Option<String> {
        self.hangs_at().filter(|at| *at <= now)?;
        let key = self.entries.get(&self.running.first()?.1)?.objects.key();
        let minutes = HANGS_AFTER.as_secs() / 60;
        Some(format!(
            "a run of the reconciler `{name}` on the key {key:?} has not ended within {minutes} min, and it has no `Reconciler::timeout`"
        ))
    }

    /// Describes the key that has failed for the longest time, if that is a problem.
    pub(super) fn problem(&self, name: &str, now: Instant) -> Option<String> {
        let ((since, _), KeyFailure { key, error }) = self.failing.first_key_value()?;
        (now - *since >= PROBLEM_AFTER).then(|| {
            let others = match self.failing.len() - 1 {
                0 => String::new(),
                count => format!(", and fails on {count} more"),
            };
            let seconds = (now - *since).as_secs();
            format!("the reconciler `{name}` has failed on the key {key} for {seconds} s{others}: {error}")
        })
    }

    /// Returns the first time for which a key waits.
    pub(super) fn next_alarm(&self) -> Option<SystemTime> {
        self.alarms.first().map(|(time, _)| *time)
    }

    /// Schedules the keys whose time has come. `clock` is the store's time.
    pub(super) fn ring(&mut self, clock: SystemTime, now: Instant) {
        while self.next_alarm().is_some_and(|alarm| alarm <= clock)
            && let Some((_, key)) = self.alarms.pop_first()
        {
            let entry = known(&mut self.entries, &key);
            entry.pending.planned = Some(now);
            entry.enqueue(&key, &mut self.queue, now);
        }
    }

    /// Begins the run of a key that is due.
    pub(super) fn begin(&mut self, term: Option<Term>, now: Instant) -> Option<(Key, Item<O>)> {
        let key = self.pop(now)?;
        let entry = known(&mut self.entries, &key);
        let Pending { touch, alarm, .. } = std::mem::take(&mut entry.pending);
        if let Some(time) = alarm {
            self.alarms.remove(&(time, Arc::clone(&key)));
        }
        if let Some((version, _)) = touch {
            self.touched.remove(&(version, Arc::clone(&key)));
        }
        entry.touches = in_a_row(entry.touches, touch.is_some());
        (entry.state, entry.lane) = (State::Running { began: now }, Lane::Routine);
        self.running.insert((now, Arc::clone(&key)));
        let item = entry.objects.begin(entry.failures, term, now);
        Some((key, item))
    }

    /// Ends a run.
    pub(super) fn end(
        &mut self,
        key: &Key,
        outcome: &Result<Next, String>,
        clock: SystemTime,
        now: Instant,
    ) {
        let entry = known(&mut self.entries, key);
        let State::Running { began } = std::mem::replace(&mut entry.state, State::Idle) else {
            unreachable!("only `end` changes the state of a running key");
        };
        self.running.remove(&(began, Arc::clone(key)));
        entry.failures = in_a_row(entry.failures, outcome.is_err());
        entry.ended = now;
        match outcome {
            Ok(next) => {
                if let Some(since) = entry.failing_since.take() {
                    self.failing.remove(&(since, Arc::clone(key)));
                }
                entry.backoff_ends = now + self.backoff.after(entry.touches.saturating_add(1));
                self.follow_up(key, *next, clock, now);
            }
            Err(error) => self.retry(key, error, now),
        }
    }

    /// Plans the next run after a failure.
    fn retry(&mut self, key: &Key, error: &str, now: Instant) {
        let entry = known(&mut self.entries, key);
        entry.backoff_ends = now + self.backoff.after(entry.failures);
        entry.pending.planned = Some(entry.backoff_ends);
        entry.enqueue(key, &mut self.queue, now);

        let (shown, failures) = (entry.objects.key(), entry.failures);
        if failures.is_power_of_two() && self.warnings.failures.admits(now) {
            tracing::warn!(table = O::TABLE, key = ?shown, failures, "cannot reconcile, retrying: {error}");
        }
        let failure = KeyFailure {
            key: format!("{shown:?}"),
            error: error[..error.floor_char_boundary(ERROR_BYTES_MAX)].to_owned(),
        };
        let since = *entry.failing_since.get_or_insert(now);
        self.failing.insert((since, Arc::clone(key)), failure);
    }

    /// Forgets the runs in progress, which were cancelled. A pass must follow.
    pub(super) fn cancel_runs(&mut self) {
        for (_, key) in std::mem::take(&mut self.running) {
            known(&mut self.entries, &key).state = State::Idle;
        }
    }

    /// Updates statistics. The schedule has got all changes up to `seen`.
    pub(super) fn report(&self, seen: Option<Version>, report: &mut Report) {
        report.oldest_run_began = self.running.first().map(|(began, _)| *began);
        report.next_due = self.next_due();
        report.is_cleaning = self.cleaning > 0;
        let stats = &mut report.stats;
        (stats.keys, stats.running) = (self.entries.len(), self.running.len());
        (stats.scheduled, stats.failing) = (self.queue.len(), self.failing.len());
        stats.oldest_failures = self
            .failing
            .values()
            .take(NAMED_FAILURES_MAX)
            .cloned()
            .collect();
        let reconciled = match self.unreconciled.first() {
            Some((oldest, _)) => oldest.previous(),
            None => seen,
        };
        stats.reconciled = stats.reconciled.max(reconciled);
    }

    /// Plans the next run after a success.
    fn follow_up(&mut self, key: &Key, next: Next, clock: SystemTime, now: Instant) {
        let entry = known(&mut self.entries, key);
        let sequel = entry.objects.succeed(next, now);
        let oldest = entry.cleanup.or(entry.unreconciled);
        self.cleaning -= usize::from(entry.cleanup.is_some());
        entry.cleanup = oldest.filter(|_| entry.objects.has_begun_cleanup());
        self.cleaning += usize::from(entry.cleanup.is_some());
        if matches!(sequel, Sequel::AsAsked | Sequel::Nothing) {
            if let Some(version) = entry.unreconciled.take() {
                self.unreconciled.remove(&(version, Arc::clone(key)));
            }
            if let (Sequel::AsAsked, Some(version)) = (&sequel, entry.pending.version) {
                entry.owe(key, version, &mut self.unreconciled);
            }
        }
        entry.answer();
        if matches!(sequel, Sequel::Nothing) {
            if let Some((version, _)) = entry.pending.touch {
                self.touched.remove(&(version, Arc::clone(key)));
            }
            self.entries.remove(key);
            return;
        }
        let asked = match next {
            Next::Done => None,
            Next::After(delay) => Some(now + delay.min(DELAY_MAX)),
            Next::At(time) => {
                entry.pending.alarm = Some(time);
                self.alarms.insert((time, Arc::clone(key)));
                // The alarm moves the key forward in the queue.
                Some(now + DELAY_MAX)
            }
        };
        entry.pending.planned = match sequel {
            Sequel::Unfinished(latest) => Some(asked.unwrap_or(latest).min(latest)),
            Sequel::Abandoned => Some(now),
            Sequel::AsAsked | Sequel::Nothing => asked,
        };
        entry.enqueue(key, &mut self.queue, now);

        let is_overdue = matches!(next, Next::At(time) if time <= clock);
        entry.restless = in_a_row(entry.restless, is_overdue || entry.pending.change.is_some());
        let gone_for = entry.objects.gone_since().map(|since| now - since);
        let lingers = next != Next::Done && gone_for >= Some(LINGERING_TIME);
        for (applies, message) in [
            (entry.touches >= TOUCHED_RUNS, TOUCHED),
            (entry.restless >= RESTLESS_RUNS, RESTLESS),
            (lingers, LINGERING),
            (matches!(sequel, Sequel::Abandoned), ABANDONED),
        ] {
            if applies && self.warnings.is_due(message, now) {
                tracing::warn!(table = O::TABLE, key = ?entry.objects.key(), "{message}");
            }
        }
    }
}

/// Counts how often a condition has held in a row.
const fn in_a_row(count: u32, holds: bool) -> u32 {
    if holds { count.saturating_add(1) } else { 0 }
}

fn known<'a, O>(entries: &'a mut BTreeMap<Key, Entry<O>>, key: &Key) -> &'a mut Entry<O> {
    let entry = entries.get_mut(key);
    entry.expect("a key is forgotten only at the end of its last run")
}
