//! Decides which key runs when. It has no clock and no tasks.
//!
//! A key is idle, waiting for a time of the store's clock, scheduled or running, never two of them. Each operation is O(log n) for each key
//! that it concerns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::SystemTime;

use proposer::Term;
use store_core::{Object, Version};
use tokio::time::Instant;

use super::item::{Item, Next};
use super::pace::{Activity, Pace};
use super::queue::{Key, Lane, Queue, Turn};
use super::status::Report;
use super::succession::{Origin, Sequel, Succession};
use super::time::{Backoff, Now};
use super::warning::Warning;

/// Number of runs in a row that may ask for a past time without a warning.
const OVERDUE_RUNS_MAX: u8 = 100;

pub(super) struct Schedule<O> {
    entries: BTreeMap<Key, Entry<O>>,
    queue: Queue,
    /// Keys that wait for the store's clock. It can jump, so its times cannot be converted to those of the queue.
    alarms: BTreeSet<(SystemTime, Key)>,
    /// The start of each run in progress.
    running: BTreeSet<(Instant, Key)>,
    /// The `unreconciled` of all entries.
    unreconciled: BTreeSet<(Version, Key)>,
    /// The `paused` of all entries.
    paused: BTreeSet<(Version, Key)>,
    failing: usize,
    backoff: Backoff,
    looping: Warning,
    lingering: Warning,
    abandoned: Warning,
    overdue: Warning,
}

struct Entry<O> {
    objects: Succession<O>,
    pace: Pace,
    failures: u32,
    /// Runs in a row that have asked for a past time.
    overdue_runs: u8,
    /// The oldest change without a successful run. Zero in a full pass.
    unreconciled: Option<Version>,
    /// The oldest change that waits for the end of a pause.
    paused: Option<Version>,
    lane: Lane,
    state: State,
}

#[derive(Clone, Copy)]
enum State {
    Idle,
    Waiting(SystemTime),
    Scheduled(Turn),
    Running(Run),
}

#[derive(Clone, Copy)]
struct Run {
    began: Instant,
    /// The store's version at the start.
    committed: Version,
    /// What has requested another run since then, and the oldest such change.
    again: Option<Lane>,
    unreconciled: Option<Version>,
}

impl<O: Object> Schedule<O> {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self {
            entries: BTreeMap::new(),
            queue: Queue::default(),
            alarms: BTreeSet::new(),
            running: BTreeSet::new(),
            unreconciled: BTreeSet::new(),
            paused: BTreeSet::new(),
            failing: 0,
            backoff,
            looping: Warning::default(),
            lingering: Warning::default(),
            abandoned: Warning::default(),
            overdue: Warning::default(),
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
        now: Now,
    ) -> Option<Arc<O>> {
        let entry = self.entries.entry(Arc::clone(key));
        let entry = entry.or_insert_with(|| Entry {
            objects: Succession::new(),
            pace: Pace::default(),
            failures: 0,
            overdue_runs: 0,
            unreconciled: None,
            paused: None,
            lane: Lane::Pass,
            state: State::Idle,
        });
        entry.objects.enter(object, origin, now.instant)
    }

    /// Like [`Succession::leave`]. It requests no run.
    pub(super) fn leave(&mut self, key: &Key, is_deleted: bool, now: Now) -> bool {
        let entry = self.entries.get_mut(key);
        entry.is_some_and(|entry| entry.objects.leave(is_deleted, now.instant))
    }

    /// Requests a run for a pass. A failing key keeps its backoff.
    pub(super) fn visit(&mut self, key: &Key, now: Now) {
        self.owe(key, Some(Version::ZERO));
        let entry = known(&mut self.entries, key);
        match &mut entry.state {
            State::Running(run) => _ = run.again.get_or_insert(Lane::Pass),
            State::Scheduled(turn) if entry.failures > 0 || turn.due <= now.instant => {}
            _ => {
                entry.lane = Lane::Pass;
                self.enqueue(key, now.instant);
            }
        }
    }

    /// Requests a run for a change, if the key is known. A trigger has no version.
    pub(super) fn wake(
        &mut self,
        key: &Key,
        version: Option<Version>,
        is_touch: &dyn Fn() -> bool,
        now: Now,
    ) {
        let Some(entry) = self.entries.get_mut(key) else {
            return;
        };
        let change = entry.pace.classify(is_touch);
        let planned = match &mut entry.state {
            State::Running(run) => {
                if entry.pace.change_during_run(change) {
                    run.again = Some(Lane::Change);
                    self.owe(key, version);
                }
                return;
            }
            // It keeps its place, so that frequent changes do not starve it.
            State::Scheduled(turn) if turn.lane == Lane::Change && turn.due <= now.instant => {
                return self.owe(key, version);
            }
            State::Scheduled(turn) => Some(turn.due.max(now.instant)),
            State::Waiting(time) => now.due(Next::At(*time)),
            State::Idle => None,
        };
        let pace = &mut entry.pace;
        if let Some(due) = pace.change_between_runs(change, version, self.backoff, now.instant) {
            self.owe(key, version);
            self.enqueue_changed(key, version, due, planned, now.instant);
        }
    }

    /// Ends the pauses that keep a caller from seeing `awaited` reconciled. Those changes have a waiter, so they are not part of a loop.
    pub(super) fn hurry(&mut self, awaited: Version, now: Now) {
        while (self.paused.first()).is_some_and(|(version, _)| *version <= awaited)
            && let Some((_, key)) = self.paused.pop_first()
        {
            let entry = known(&mut self.entries, &key);
            entry.paused = None;
            entry.pace.set_woken(false);
            if matches!(entry.state, State::Scheduled(turn) if turn.due > now.instant) {
                self.enqueue(&key, now.instant);
            }
        }
    }

    /// Returns when the next key is due.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.queue.next_due()
    }

    /// Returns the first time for which a key waits.
    pub(super) fn next_alarm(&self) -> Option<SystemTime> {
        self.alarms.first().map(|(time, _)| *time)
    }

    /// Schedules the keys whose time has come.
    pub(super) fn ring(&mut self, now: Now) {
        while self.next_alarm().is_some_and(|alarm| alarm <= now.time)
            && let Some((_, key)) = self.alarms.pop_first()
        {
            self.enqueue(&key, now.instant);
        }
    }

    /// Begins the run of a key that is due.
    pub(super) fn begin(
        &mut self,
        term: Option<Term>,
        committed: Version,
        now: Now,
    ) -> Option<(Key, Item<O>)> {
        let key = self.queue.pop(now.instant)?;
        let entry = known(&mut self.entries, &key);
        entry.state = State::Running(Run {
            began: now.instant,
            committed,
            again: None,
            unreconciled: None,
        });
        entry.pace.begin();
        if let Some(version) = entry.paused.take() {
            self.paused.remove(&(version, Arc::clone(&key)));
        }
        self.running.insert((now.instant, Arc::clone(&key)));
        let item = entry.objects.begin(entry.failures, term, now.instant);
        Some((key, item))
    }

    /// Ends a run. `next` is `None` if it has failed.
    pub(super) fn end(&mut self, key: &Key, next: Option<Next>, committed: Version, now: Now) {
        let entry = known(&mut self.entries, key);
        let State::Running(run) = std::mem::replace(&mut entry.state, State::Idle) else {
            unreachable!("only `end` changes the state of a running key");
        };
        self.running.remove(&(run.began, Arc::clone(key)));
        let activity = match next {
            None => Activity::Failure,
            Some(_) if committed > run.committed => Activity::Commit,
            Some(_) => Activity::None,
        };
        let paced = entry.pace.end(activity, self.backoff, now.instant);
        if run.again == Some(Lane::Change) {
            entry.lane = Lane::Change;
        }
        let Some(next) = next else {
            self.failing += usize::from(entry.failures == 0);
            entry.failures = entry.failures.saturating_add(1);
            // Even after a change: a function that stores its error in the object would otherwise spin.
            let delay = self.backoff.after(entry.failures);
            return self.enqueue(key, now.instant + delay);
        };
        self.failing -= usize::from(entry.failures > 0);
        entry.failures = 0;
        match entry.objects.succeed(next, now) {
            Sequel::AsAsked => self.follow_up(key, run, next, paced, now),
            Sequel::Unfinished(due) => self.enqueue(key, due),
            Sequel::Abandoned => {
                if self.abandoned.is_due(now.instant) {
                    tracing::warn!(
                        table = O::TABLE, key = ?entry.objects.key(),
                        "a cleanup still asks for runs, but a new object has its key and waits no longer; \
                         if `is_gone`, return `Next::Done`, or an error to make the new object wait"
                    );
                }
                self.enqueue(key, now.instant);
            }
            Sequel::Nothing => {
                self.set_unreconciled(key, None);
                self.entries.remove(key);
            }
        }
    }

    /// Schedules the keys again whose runs were cancelled.
    pub(super) fn repeat_runs(&mut self, now: Instant) {
        for (_, key) in std::mem::take(&mut self.running) {
            self.enqueue(&key, now);
        }
    }

    /// Updates statistics. The schedule has got all changes up to `seen`.
    pub(super) fn report(&self, seen: Option<Version>, report: &mut Report) {
        report.oldest_run_began = self.running.first().map(|(began, _)| *began);
        let stats = &mut report.stats;
        (stats.keys, stats.running) = (self.entries.len(), self.running.len());
        (stats.scheduled, stats.failing) = (self.queue.len() + self.alarms.len(), self.failing);
        let reconciled = match self.unreconciled.first() {
            Some((oldest, _)) => oldest.get().checked_sub(1).map(Version::new),
            None => seen,
        };
        stats.reconciled = stats.reconciled.max(reconciled);
    }

    /// Plans the next run after a success. The changes during the run may have theirs at `paced`.
    fn follow_up(&mut self, key: &Key, run: Run, next: Next, paced: Instant, now: Now) {
        self.set_unreconciled(key, run.unreconciled);
        let entry = known(&mut self.entries, key);
        if next != Next::Done
            && entry.objects.is_lingering(now.instant)
            && self.lingering.is_due(now.instant)
        {
            tracing::warn!(
                table = O::TABLE, key = ?entry.objects.key(),
                "the function still asks for runs of an object that is gone; if `is_gone`, return `Next::Done` to end them"
            );
        }
        entry.overdue_runs = match next {
            Next::At(time) if time <= now.time => entry.overdue_runs.saturating_add(1),
            _ => 0,
        };
        if entry.overdue_runs > OVERDUE_RUNS_MAX && self.overdue.is_due(now.instant) {
            tracing::warn!(
                table = O::TABLE, key = ?entry.objects.key(),
                "the function keeps asking for a run at a past time, so it never rests; return a later time, or `Next::Done`"
            );
        }
        match (run.again, next, now.due(next)) {
            (Some(Lane::Change), _, planned) => {
                self.enqueue_changed(key, run.unreconciled, paced, planned, now.instant);
            }
            (Some(Lane::Pass), ..) => self.visit(key, now),
            (None, Next::At(time), _) => {
                entry.state = State::Waiting(time);
                self.alarms.insert((time, Arc::clone(key)));
            }
            (None, _, Some(due)) => self.enqueue(key, due),
            (None, _, None) => {}
        }
    }

    /// Schedules the run for a change at `due`, or at the time of a `planned` run if that is earlier.
    fn enqueue_changed(
        &mut self,
        key: &Key,
        version: Option<Version>,
        due: Instant,
        planned: Option<Instant>,
        now: Instant,
    ) {
        let entry = known(&mut self.entries, key);
        entry.lane = Lane::Change;
        let planned = planned.filter(|planned| *planned <= due);
        if planned.is_none() {
            entry.pace.set_woken(true);
        }
        let due = planned.unwrap_or(due);
        if let (None, Some(version)) = (entry.paused, version.filter(|_| due > now)) {
            entry.paused = Some(version);
            self.paused.insert((version, Arc::clone(key)));
        }
        if entry.pace.is_looping() && self.looping.is_due(now) {
            tracing::warn!(
                table = O::TABLE, key = ?entry.objects.key(),
                "the runs of this key seem to cause each other; write with `modify_if_changed`, and ignore counters, times and \
                 errors in the status with `Reconciler::only_if`"
            );
        }
        self.enqueue(key, due);
    }

    /// Records that a change needs a run which begins after it.
    fn owe(&mut self, key: &Key, version: Option<Version>) {
        let entry = known(&mut self.entries, key);
        if let State::Running(run) = &mut entry.state {
            run.unreconciled = run.unreconciled.or(version);
        }
        if entry.unreconciled.is_none() {
            self.set_unreconciled(key, version);
        }
    }

    fn set_unreconciled(&mut self, key: &Key, version: Option<Version>) {
        let entry = known(&mut self.entries, key);
        if let Some(old) = std::mem::replace(&mut entry.unreconciled, version) {
            self.unreconciled.remove(&(old, Arc::clone(key)));
        }
        (self.unreconciled).extend(version.map(|version| (version, Arc::clone(key))));
    }

    /// Replaces the planned run of a key that is not running.
    fn enqueue(&mut self, key: &Key, due: Instant) {
        let entry = known(&mut self.entries, key);
        match entry.state {
            State::Scheduled(turn) => self.queue.remove(turn),
            State::Waiting(time) => _ = self.alarms.remove(&(time, Arc::clone(key))),
            State::Idle | State::Running(_) => {}
        }
        entry.state = State::Scheduled(self.queue.insert(Arc::clone(key), entry.lane, due));
    }
}

fn known<'a, O>(entries: &'a mut BTreeMap<Key, Entry<O>>, key: &Key) -> &'a mut Entry<O> {
    let entry = entries.get_mut(key);
    entry.expect("a key is forgotten only at the end of its last run")
}
