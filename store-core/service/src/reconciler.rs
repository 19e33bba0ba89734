//! Runs a function for each object of a query, whenever the object changes, until the function succeeds.

pub(crate) mod item;
mod schedule;
pub(crate) mod status;

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use proposer::Term;
use store_core::{
    Followed, Kind, Object, Query, Read as _, ResultChange, Schema, Store, Version, Watch, WatchEnd,
};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep_until};

use crate::clock;
use crate::failure::{Failure, panic_text};
use crate::leading::while_leading;
use item::{Item, Next};
use schedule::{Backoff, Schedule};
use status::{ReconcilerStats, ReconcilerStatus};

/// Runs a function for each object of a query: at the start, after each change, and again after a failure.
///
/// - A key has one run at a time. Changes during a run cause one more, with the newest state.
/// - An error or a panic delays only that key, by its [backoff](Reconciler::backoff). A change during the delay ends it.
/// - An object that is deleted, or leaves the query, gets a run with [`Item::is_gone`].
/// - After a start, and after the watch fell behind, all objects get a run. So the function must be idempotent.
///
/// A new leader does not know what was deleted before it began. If a cleanup must not be missed, mark the object instead, and let the
/// function delete it.
///
/// All runs share the task that awaits [`Reconciler::run`], so they must not block. Delays follow tokio's clock, which tests can pause.
/// [`Next::At`] follows the store's clock, which tests control with a [`TestClock`](crate::TestClock).
#[must_use = "a reconciler does nothing until it is run"]
pub struct Reconciler<S: Schema, O> {
    store: Store<S>,
    query: Query<O>,
    concurrency: usize,
    backoff: Backoff,
    stats: watch::Sender<ReconcilerStats>,
    asked: Arc<Notify>,
}

impl<S: Schema, O: Kind<S>> Reconciler<S, O> {
    /// Returns a reconciler for all objects that match a query. Like a watch, it ignores the query's limit.
    pub fn new(store: &Store<S>, query: Query<O>) -> Self {
        Self {
            store: store.clone(),
            query: query.unlimited(),
            concurrency: 16,
            backoff: Backoff {
                first: Duration::from_millis(100),
                max: Duration::from_mins(1),
            },
            stats: watch::Sender::default(),
            asked: Arc::default(),
        }
    }

    /// Sets the maximum number of runs at a time. Default: 16.
    ///
    /// # Panics
    /// If it is 0.
    pub fn concurrency(self, runs: usize) -> Self {
        assert!(runs > 0, "the concurrency must be at least 1");
        Self {
            concurrency: runs,
            ..self
        }
    }

    /// Sets the delay after the first failure of a key, which doubles with each further one up to `max`. A random part of up to half is
    /// taken off each delay. Default: 100 ms to 1 min.
    ///
    /// # Panics
    /// If `first` is zero, or greater than `max`.
    pub fn backoff(self, first: Duration, max: Duration) -> Self {
        assert!(
            !first.is_zero() && first <= max,
            "the first delay must be above zero, and at most the maximum"
        );
        Self {
            backoff: Backoff { first, max },
            ..self
        }
    }

    /// Returns a handle for statistics, and to wait until a version is reconciled.
    #[must_use]
    pub fn status(&self) -> ReconcilerStatus {
        ReconcilerStatus {
            stats: self.stats.subscribe(),
            asked: Arc::clone(&self.asked),
        }
    }

    /// Reconciles [while this member leads](while_leading), and cancels all runs when it no longer does. Returns when the store is
    /// closed, its log has failed, or the query's filter has panicked in a commit.
    pub async fn run<W>(self, work: impl Fn(Item<O>) -> W) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        let (sender, mut ended) = mpsc::channel(1);
        let (this, work, sender) = (&self, &work, &sender);
        let lead =
            |term| async move { drop(sender.try_send(this.reconcile(work, Some(term)).await)) };
        tokio::select! {
            biased;
            Some(end) = ended.recv() => end,
            end = while_leading(&self.store, lead) => end,
        }
    }

    /// Like [`Reconciler::run`], but on this member whoever leads. Use it for what each machine has of its own, such as files. On a
    /// member that has no state yet, it begins when the state has arrived.
    pub async fn run_here<W>(self, work: impl Fn(Item<O>) -> W) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        self.reconcile(&work, None).await
    }

    async fn reconcile<W>(&self, work: &impl Fn(Item<O>) -> W, term: Option<Term>) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        let _active = Active(&self.stats);
        let mut changes = self
            .store
            .follow(Watch::query(self.query.clone()))
            .skipping_ahead();
        let (mut schedule, mut running) = (Schedule::new(self.backoff), FuturesUnordered::new());
        let mut seen = None;
        loop {
            let due = schedule
                .next_due()
                .filter(|_| running.len() < self.concurrency);
            let (alarm, mut ended) = (schedule.next_alarm(), None);
            tokio::select! {
                biased;
                Some(run) = running.next() => ended = Some(run),
                next = changes.recv_async() => match next {
                    Ok(next) => seen = Some(self.observe(&next, &mut schedule)),
                    Err(end) => return end,
                },
                () = self.asked.notified() => {}
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
                () = clock::reaches(&self.store, alarm.unwrap_or(SystemTime::UNIX_EPOCH)), if alarm.is_some() => {}
            }
            // Before a run ends, so that its own writes count as changes during the run.
            let committed = Some(self.store.view().version());
            while seen < committed
                && let Some(next) = changes.recv_async().now_or_never()
            {
                match next {
                    Ok(next) => seen = Some(self.observe(&next, &mut schedule)),
                    Err(end) => return end,
                }
            }
            seen = seen.max(changes.progress().map(|position| position.version));
            let now = Instant::now();
            let outcome = ended.map(|(key, next)| {
                schedule.end(key, next, now);
                next
            });
            schedule.ring(self.store.now(), now);
            while running.len() < self.concurrency
                && let Some((key, item)) = schedule.begin(now, term)
            {
                running.push(async move { (key, run_once(work, item).await) });
            }
            self.stats.send_modify(|stats| {
                (stats.is_active, stats.running) = (true, running.len());
                stats.runs += u64::from(outcome.is_some());
                stats.failures += u64::from(outcome == Some(None));
                schedule.report(seen, stats);
            });
            // Runs that never wait must not keep the task from noticing a new leader.
            consume_budget().await;
        }
    }

    /// Passes an item of the watch to the schedule, and returns its version.
    fn observe(&self, next: &Followed<S>, schedule: &mut Schedule<O>) -> Version {
        let (version, now) = (next.position().version, Instant::now());
        match next {
            Followed::Snapshot(view) => {
                schedule.pass(view.find(self.query.clone()), now);
                self.stats.send_modify(|stats| stats.passes += 1);
            }
            Followed::Changes(batch) => {
                for change in batch.results(&self.query) {
                    let (object, is_gone) = match change {
                        ResultChange::Entered(new) | ResultChange::Changed { new, .. } => {
                            (Some(new), false)
                        }
                        ResultChange::Left { old, new } => (old.or(new), true),
                    };
                    if let Some(object) = object {
                        schedule.change(object, is_gone, version, now);
                    }
                }
            }
        }
        version
    }
}

impl<S: Schema, O> fmt::Debug for Reconciler<S, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reconciler")
            .field("query", &self.query)
            .finish_non_exhaustive()
    }
}

/// Clears the statistics that describe current work when the work ends or is cancelled.
struct Active<'a>(&'a watch::Sender<ReconcilerStats>);

impl Drop for Active<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|stats| {
            stats.is_active = false;
            (stats.keys, stats.scheduled, stats.running, stats.failing) = (0, 0, 0, 0);
        });
    }
}

/// Returns `None` after a failure.
async fn run_once<O: Object, W>(work: &impl Fn(Item<O>) -> W, item: Item<O>) -> Option<Next>
where
    W: Future<Output = Result<Next, Failure>>,
{
    let (object, failures) = (Arc::clone(&item.object), item.failures.saturating_add(1));
    let error = match AssertUnwindSafe(async { work(item).await })
        .catch_unwind()
        .await
    {
        Ok(Ok(next)) => return Some(next),
        Ok(Err(error)) => error,
        Err(panic) => format!("panicked: {}", panic_text(&*panic)).into(),
    };
    // Ever more rarely, so that a long outage does not flood the log.
    if failures.is_power_of_two() {
        tracing::warn!(table = O::TABLE, key = ?object.key(), failures, "cannot reconcile, retrying: {error}");
    }
    None
}
