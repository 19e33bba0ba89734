//! Runs a function for each object of a query, whenever the object changes, until the function succeeds.

pub(crate) mod item;
mod observer;
mod pace;
mod queue;
mod schedule;
pub(crate) mod status;
mod succession;
mod time;
mod touch;
pub(crate) mod trigger;
mod warning;

use std::borrow::Borrow;
use std::fmt;
use std::marker::PhantomData;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use proposer::Term;
use store_core::{Followed, Kind, Object, Query, Schema, Snapshot, Store, WatchEnd};
use tokio::sync::watch;
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep_until, timeout};

use crate::clock;
use crate::failure::{Failure, panic_text};

use item::{Item, Next};
use observer::{Interest, Observer};
use schedule::Schedule;
use status::{ReconcilerStatus, Report};
use time::{Backoff, DELAY_MAX, Now};
use trigger::{Inbox, Trigger};

/// Runs a function for each object of a query: at the start, after each change, and again after a failure.
///
/// - A key has one run at a time. Changes during a run cause one more, with the newest state.
/// - An error or a panic delays only that key, by its [backoff](Reconciler::backoff). A change during the delay ends it.
/// - An object that is deleted, or leaves the query, gets a run with [`Item::is_gone`]: its [cleanup](#cleanups).
/// - After a start, and after the watch fell behind, all objects get a run. So the function must be idempotent. Changes go before such a
///   pass, which still gets at least a quarter of the runs.
/// - A key whose runs cause each other without progress is [slowed down](#loops).
///
/// All runs share the task that awaits [`Reconciler::run`], so they must not block. Delays follow tokio's clock, which tests can pause.
/// [`Next::At`] follows the store's clock, which tests control with a [`TestClock`](crate::TestClock).
///
/// # Cleanups
/// If a key is used again, the new object gets its first run after the cleanup of the old one has succeeded. An object that comes and goes
/// in the meantime gets no run. An object that returns to the query, or is restored, needs no cleanup any more.
///
/// After a restore, or a lag that the store's history does not cover, the reconciler has only two states of a key. It takes them for
/// different objects if one was created after the other was last written.
///
/// A new leader does not know what was deleted before it began. If a cleanup must not be missed, mark the object instead, and let the
/// function delete it.
///
/// # Loops
/// A function that writes its object in every run causes its own next run, and several such functions wake each other. To avoid that, write
/// with [`modify_if_changed`](store_core::WriteTx::modify_if_changed), and ignore counters and times with [`Reconciler::only_if`].
///
/// **After a success, a real change always gets its run at once**, because it may be a step of the function's work. So a status with a
/// counter or a time needs `only_if`; without it, the function never rests, and the reconciler only logs a warning.
///
/// The reconciler slows down two kinds of loops: runs that fail, and writes that change nothing. After eight such runs in a row, changes
/// wait for a pause that doubles from 250 ms to 30 s, or up to the longest backoff after a failure. At the longest pause, a write that
/// changes nothing gets no run if it comes during a run or within 10 s after it. So an unchanged status comes to rest, and reconcilers
/// that store their errors slow down to a few runs a minute.
///
/// Other writers are hardly delayed: an occasional change ends the pause, many changes shorten it, and [`ReconcilerStatus::wait_for`] skips
/// it. A run that the function asks for with [`Next`] is never delayed. Two functions that take more than 250 ms, and each write only the
/// other's object, look like clients and are not slowed down.
#[must_use = "a reconciler does nothing until it is run"]
pub struct Reconciler<S: Schema, O> {
    store: Store<S>,
    interest: Interest<S, O>,
    concurrency: usize,
    backoff: Backoff,
    timeout: Option<Duration>,
    report: watch::Sender<Report>,
    inbox: Arc<Inbox>,
}

impl<S: Schema, O: Kind<S>> Reconciler<S, O> {
    /// Returns a reconciler for all objects that match a query. Like a watch, it ignores the query's limit.
    pub fn new(store: &Store<S>, query: Query<O>) -> Self {
        Self {
            store: store.clone(),
            interest: Interest::new(query),
            concurrency: 16,
            backoff: Backoff {
                first: Duration::from_millis(100),
                max: Duration::from_mins(1),
            },
            timeout: None,
            report: watch::Sender::default(),
            inbox: Arc::default(),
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
            backoff: Backoff {
                first,
                max: max.min(DELAY_MAX),
            },
            ..self
        }
    }

    /// Sets a time limit for each run. A run that exceeds it is cancelled, and counts as a failure. By default there is no limit, so runs
    /// that hang can use up the [concurrency](Reconciler::concurrency) and stop all keys.
    ///
    /// Cancelling drops the run's future. A request or a write that it has already sent may still take effect. The rest of the function
    /// does not run, so a stored status keeps its old value. To store the failure, put `tokio::time::timeout` around the request itself.
    ///
    /// # Panics
    /// If it is zero.
    pub fn timeout(self, limit: Duration) -> Self {
        assert!(!limit.is_zero(), "the time limit must be above zero");
        Self {
            timeout: Some(limit),
            ..self
        }
    }

    /// Says which updates deserve a run, given the old and the new object. For example, `|old, new| old.spec != new.spec` ignores the
    /// status. After several calls, an update must meet all conditions.
    ///
    /// An ignored update does not end a backoff, and counts as reconciled. The next run still gets the newest state. An object that enters
    /// or leaves the query always gets a run. If the condition panics, the reconciler logs an error, and the update gets a run.
    pub fn only_if(
        mut self,
        deserves_run: impl Fn(&O, &O) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.interest.conditions.push(Box::new(deserves_run));
        self
    }

    /// Also runs keys when an object of another query changes. `keys` returns the keys that depend on such an object. Each call adds a
    /// query, of any table.
    ///
    /// `keys` is called for the old and for the new object, if they match the query. So when an object moves to another owner, both owners
    /// get a run. For the keys, that is like a change of their own objects. Keys that the reconciler does not know are ignored.
    ///
    /// The snapshot is at least as new as the change, and may be newer. If `keys` reads a third table from it, watch that table, too.
    /// `keys` runs on the reconciler's task, so it must not block. If it panics, the reconciler logs an error, and all keys get a run.
    ///
    /// # Panics
    /// Like [`Watch::query`](store_core::Watch::query).
    ///
    /// # Examples
    /// ```
    /// # use serde::{Deserialize, Serialize};
    /// # use store_core::{Meta, Object, Query, Read, Store, schema};
    /// # use store_service::Reconciler;
    /// # #[derive(Debug, Serialize, Deserialize, Object)]
    /// # struct Host { #[key] name: String, meta: Meta }
    /// # #[derive(Debug, Serialize, Deserialize, Object)]
    /// # struct Machine { #[key] name: String, meta: Meta, #[index] host: String }
    /// # #[derive(Debug, Serialize, Deserialize, Object)]
    /// # struct Volume { #[key] name: String, meta: Meta, machine: Option<String> }
    /// # schema! { struct Tables { Host, Machine, Volume } }
    /// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
    /// let machines = Reconciler::new(&store, Query::<Machine>::all())
    ///     .watches(Query::<Volume>::all(), |volume, _| volume.machine.clone())
    ///     .watches(Query::<Host>::all(), |host, view| {
    ///         let machines = view.find(Machine::BY_HOST.eq(&host.name));
    ///         machines.map(|machine| machine.name.clone()).collect::<Vec<_>>()
    ///     });
    /// # Ok::<(), store_service::Failure>(())
    /// ```
    pub fn watches<R: Kind<S>, K: IntoIterator<Item: Borrow<O::Key>>>(
        mut self,
        query: Query<R>,
        keys: impl Fn(&R, &Snapshot<S>) -> K + Send + Sync + 'static,
    ) -> Self {
        self.interest.relate(query, keys);
        self
    }

    /// Returns a handle that requests runs from outside the store.
    #[must_use]
    pub fn trigger(&self) -> Trigger<O> {
        Trigger {
            inbox: Arc::clone(&self.inbox),
            table: PhantomData,
        }
    }

    /// Returns a handle for statistics, and to wait until a version is reconciled.
    #[must_use]
    pub fn status(&self) -> ReconcilerStatus {
        ReconcilerStatus {
            report: self.report.subscribe(),
            inbox: Arc::clone(&self.inbox),
        }
    }

    /// Reconciles [while this member leads](crate::while_leading), and cancels all runs when it no longer does. Returns when the store is
    /// closed, its log has failed, or the filter of a query has panicked in a commit.
    ///
    /// The future of `work` cannot borrow from the closure, so `async move |item| …` does not compile if it captures a store. Give each
    /// run its own clones: `move |item| reconcile(store.clone(), item)`, where `reconcile` is an `async fn`.
    pub async fn run<W>(self, work: impl Fn(Item<O>) -> W) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        let mut schedule = Schedule::new(self.backoff);
        loop {
            let (term, epoch) = (self.store.leading_term(), self.store.view().epoch());
            let next = tokio::select! {
                biased;
                next = self.store.wait_for_other_term(term) => next,
                end = self.reconcile(&work, term, &mut schedule), if term.is_some() => return end,
            };
            match next {
                // A restore has raised the term. The objects that it has removed still need their cleanups.
                Ok(Some(_)) if self.store.view().epoch() != epoch => {
                    schedule.repeat_runs(Instant::now());
                }
                Ok(_) => schedule = Schedule::new(self.backoff),
                Err(_) => return self.store.closed().await,
            }
        }
    }

    /// Like [`Reconciler::run`], but on this member whoever leads. Use it for what each machine has of its own, such as files. On a
    /// member that has no state yet, it begins when the state has arrived.
    pub async fn run_here<W>(self, work: impl Fn(Item<O>) -> W) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        self.reconcile(&work, None, &mut Schedule::new(self.backoff))
            .await
    }

    async fn reconcile<W>(
        &self,
        work: &impl Fn(Item<O>) -> W,
        term: Option<Term>,
        schedule: &mut Schedule<O>,
    ) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        let _active = Active(&self.report, &self.inbox);
        let mut changes = self.store.follow(self.interest.watch()).skipping_ahead();
        let mut running = FuturesUnordered::new();
        let (mut observer, mut awaited) = (Observer::new(&self.store, &self.interest), None);
        loop {
            let due = schedule
                .next_due()
                .filter(|_| running.len() < self.concurrency);
            let (alarm, mut ended, mut received) = (schedule.next_alarm(), None, None);
            tokio::select! {
                biased;
                Some(run) = running.next() => ended = Some(run),
                next = changes.recv_async() => received = Some(next),
                () = self.inbox.posted.notified() => {}
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
                () = clock::reaches(&self.store, alarm.unwrap_or(SystemTime::UNIX_EPOCH)), if alarm.is_some() => {}
            }
            // Before a run ends, so that its own writes count as changes during the run.
            let (requests, committed) = (self.inbox.take(), self.store.view().version());
            let mut passes = 0;
            while let Some(next) = received.take().or_else(|| {
                let is_behind = observer.seen() < Some(committed);
                is_behind.then(|| changes.recv_async().now_or_never())?
            }) {
                let next = match next {
                    Ok(next) => next,
                    Err(end) => return end,
                };
                passes += u64::from(matches!(next, Followed::Snapshot(_)));
                observer.observe(&next, schedule);
            }
            observer.advance(changes.progress());
            let now = Now::of(&self.store);
            for key in if requests.all_keys {
                schedule.keys()
            } else {
                requests.keys
            } {
                schedule.wake(&key, None, &|| false, now);
            }
            let outcome = ended.map(|(key, next)| {
                schedule.end(&key, next, committed, now);
                next
            });
            // A waiter for a future version must not end the pauses of a loop.
            awaited = awaited.max(requests.awaited.filter(|version| *version <= committed));
            if let Some(awaited) = awaited {
                schedule.hurry(awaited, now);
            }
            schedule.ring(now);
            while running.len() < self.concurrency
                && let Some((key, item)) = schedule.begin(term, committed, now)
            {
                running.push(async move { (key, run_once(work, item, self.timeout).await) });
            }
            self.report.send_modify(|report| {
                report.stats.is_active = true;
                report.stats.passes += passes;
                report.stats.runs += u64::from(outcome.is_some());
                report.stats.failures += u64::from(outcome == Some(None));
                schedule.report(observer.seen(), report);
            });
            // Runs that never wait must not keep the task from noticing a new leader.
            consume_budget().await;
        }
    }
}

impl<S: Schema, O> fmt::Debug for Reconciler<S, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reconciler")
            .field("query", &self.interest.query)
            .finish_non_exhaustive()
    }
}

/// Clears the requests, and the statistics that describe current work, when the work ends or is cancelled.
struct Active<'a>(&'a watch::Sender<Report>, &'a Inbox);

impl Drop for Active<'_> {
    fn drop(&mut self) {
        self.1.close();
        self.0.send_modify(|report| {
            let stats = &mut report.stats;
            (stats.is_active, report.oldest_run_began) = (false, None);
            (stats.keys, stats.scheduled, stats.running, stats.failing) = (0, 0, 0, 0);
        });
    }
}

/// Returns `None` after a failure.
async fn run_once<O: Object, W>(
    work: &impl Fn(Item<O>) -> W,
    item: Item<O>,
    limit: Option<Duration>,
) -> Option<Next>
where
    W: Future<Output = Result<Next, Failure>>,
{
    let (object, failures) = (Arc::clone(&item.object), item.failures.saturating_add(1));
    let run = async {
        let Some(limit) = limit else {
            return work(item).await;
        };
        let ended = timeout(limit, work(item)).await;
        ended.unwrap_or_else(|_| Err(format!("cancelled at the time limit of {limit:?}").into()))
    };
    let error = match AssertUnwindSafe(run).catch_unwind().await {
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
