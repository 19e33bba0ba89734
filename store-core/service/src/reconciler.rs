//! Runs a function for each object of a query, whenever the object changes, until the function succeeds.
//!
//! ```text
//! watch ──> Observer ── states and requests ──> Schedule ── due keys ──> runs ──> Report ──> ReconcilerStatus
//!           Inbox ───── triggers and waiters ───┘      └──── outcomes ────┘
//! ```
//!
//! One task owns all of this. Each step of its loop reads the watch up to the store's version, ends the finished runs, and begins due ones.

mod backoff;
pub(crate) mod item;
mod observer;
mod queue;
mod schedule;
pub(crate) mod status;
mod succession;
mod touch;
pub(crate) mod trigger;
mod warning;

use std::borrow::Borrow;
use std::fmt;
use std::future::pending;
use std::iter;
use std::marker::PhantomData;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::{BoxFuture, Shared, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use proposer::Term;
use store_core::internal::COMMITS;
use store_core::{Kind, Object, ProblemKind, Query, Schema, Snapshot, Store, WatchEnd};
use tokio::sync::watch;
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::Instrument as _;

use crate::failure::{Failure, panic_text};
use crate::{clock, histogram};

use backoff::{Backoff, DELAY_MAX};
use item::{Item, Next};
use observer::{Interest, Observer};
use schedule::Schedule;
use status::{ReconcilerStatus, Report};
use trigger::{Inbox, Trigger};

/// Runs a function for each object of a query: at the start, after each change, and again after a failure.
///
/// # Rules
/// 1. **A key has one run at a time**, with the newest state. Changes during a run cause one more.
/// 2. **No change is dropped.** Each change that [deserves a run](Reconciler::only_if) is followed by a run that sees it. A change by a
///    restore always deserves one.
/// 3. **A failure delays only its key.** After an error or a panic, the key waits for its [backoff](Reconciler::backoff). A key that
///    fails for two minutes is the [problem](Store::health) `work_failing`.
/// 4. **A real change gets its run at once after a success, and at most a second after a failure**, if the
///    [concurrency](Reconciler::concurrency) and the [debounce](Reconciler::debounce) allow. So a function that stores a counter or a time
///    runs in a hot loop, unless `only_if` ignores it.
/// 5. **A write that changes only `meta` waits for the backoff**, like a retry. So a function that stores an unchanged status ends at about
///    one run a minute, with a warning. With [`modify_if_changed`](store_core::WriteTx::modify_if_changed), it stays idle.
/// 6. **An object that is deleted, or leaves the query, gets a [cleanup](#cleanups)**: a run with [`Item::is_gone`].
/// 7. **All objects get a run after a start**, so the function must be idempotent. Changed objects take priority over such a resync, or
///    *pass*, and over retries and planned runs. Together, those still get a quarter of the runs.
/// 8. **Runs go on under any rate of writes.** A reconciler that falls behind catches up from the store's
///    [history in memory](store_core::StoreOptions::history_changes_max). If that is too short, it logs a warning and makes another pass.
///    Reading the objects for passes takes at most half of its time, and changes wait for the next pass.
///
/// All runs share the task that awaits [`Reconciler::run`], so they must not block. The reconciler never reads the disk. Delays follow
/// tokio's clock, which tests can pause. [`Next::At`] follows the store's clock, which a [`TestClock`](crate::TestClock) controls.
///
/// # Cleanups
/// A cleanup ends when it returns [`Next::Done`], whatever has changed during that run. If the key is used again, the new object gets its
/// first run after that. An object that comes and goes in the meantime gets no run. An object that returns to the query, or is restored,
/// needs no cleanup any more.
///
/// After a restore, and in a pass, the reconciler has only two states of a key. It takes them for different objects if one was created
/// after the other was last written.
///
/// A new leader does not know what was deleted before it began. If a cleanup must not be missed, mark the object instead, and let the
/// function delete it.
#[must_use = "a reconciler does nothing until it is run"]
pub struct Reconciler<S: Schema, O> {
    store: Store<S>,
    interest: Interest<S, O>,
    concurrency: usize,
    backoff: Backoff,
    debounce: Duration,
    timeout: Option<Duration>,
    stop: Shared<BoxFuture<'static, ()>>,
    report: watch::Sender<Report>,
    inbox: Arc<Inbox>,
}

impl<S: Schema, O: Kind<S>> Reconciler<S, O> {
    /// Returns a reconciler for all objects that match a query.
    pub fn new(store: &Store<S>, query: Query<O>) -> Self {
        Self {
            store: store.clone(),
            interest: Interest::new(query),
            concurrency: 16,
            backoff: Backoff {
                first: Duration::from_millis(100),
                max: Duration::from_mins(1),
            },
            debounce: Duration::ZERO,
            timeout: None,
            stop: pending().boxed().shared(),
            report: watch::Sender::new(Report::new()),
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
    /// taken off each delay. Writes that change only `meta` get the same delays. Default: 100 ms to 1 min.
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

    /// Delays the run after a change or a trigger, so that a burst causes one run. Default: no delay.
    ///
    /// The delay counts from the first change that no run has seen. Later changes do not extend it, so a steady writer cannot hold a key
    /// back. It does not delay a pass, a retry, or a run that the function has asked for.
    pub fn debounce(mut self, delay: Duration) -> Self {
        self.debounce = delay.min(DELAY_MAX);
        self
    }

    /// Stops the reconciler when `signal` completes: the runs in progress finish, and each [cleanup](Reconciler#cleanups) that waits gets
    /// one run. No other run begins. Then [`Reconciler::run`] and [`Reconciler::run_here`] return [`WatchEnd::Stopped`]. Close the store
    /// only after that. A later call replaces the signal.
    ///
    /// The [time limit](Reconciler::timeout) and a loss of the leadership still cancel runs. To finish all runs that are due, call
    /// [`ReconcilerStatus::wait_for`] first.
    pub fn stop_on(mut self, signal: impl Future<Output = ()> + Send + 'static) -> Self {
        self.stop = signal.boxed().shared();
        self
    }

    /// Sets a time limit for each run. A run that exceeds it is cancelled, and counts as a failure. By default there is no limit, so runs
    /// that hang can use up the [concurrency](Reconciler::concurrency) and stop all keys. Without a limit, a run that takes ten minutes is
    /// the [problem](Store::health) `work_failing`.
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
    /// or leaves the query, or that a restore changes, always gets a run. If the condition panics, the reconciler logs an error, and the
    /// update gets a run.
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
        self,
        query: Query<R>,
        keys: impl Fn(&R, &Snapshot<S>) -> K + Send + Sync + 'static,
    ) -> Self {
        self.watches_if(query, keys, |_, _| true)
    }

    /// Like [`Reconciler::watches`], with a condition that says which updates deserve a run, as [`Reconciler::only_if`] does for the
    /// reconciler's own table. An object that enters or leaves the query, or that a restore changes, always causes runs.
    ///
    /// `keys` is not called for an ignored update, so let the condition compare the fields that `keys` reads. If the condition panics, the
    /// reconciler logs an error, and all keys get a run.
    ///
    /// # Panics
    /// Like [`Watch::query`](store_core::Watch::query).
    pub fn watches_if<R: Kind<S>, K: IntoIterator<Item: Borrow<O::Key>>>(
        mut self,
        query: Query<R>,
        keys: impl Fn(&R, &Snapshot<S>) -> K + Send + Sync + 'static,
        deserves_run: impl Fn(&R, &R) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.interest.relate(query, keys, deserves_run);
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

    /// Returns a handle for statistics, and to wait until a version is reconciled, for all keys or for one.
    #[must_use]
    pub fn status(&self) -> ReconcilerStatus {
        ReconcilerStatus {
            table: O::TABLE,
            report: self.report.subscribe(),
            inbox: Arc::clone(&self.inbox),
        }
    }

    /// Reconciles [while this member leads](crate::while_leading), and cancels all runs when it no longer does. Returns when the store is
    /// closed, its log has failed, or the filter of a query has panicked in a commit, and after a [stop](Reconciler::stop_on).
    ///
    /// The future of `work` cannot borrow from the closure, so `async move |item| …` does not compile if it captures a store. Give each
    /// run its own clones: `move |item| reconcile(store.clone(), item)`, where `reconcile` is an `async fn`.
    pub async fn run<W>(self, work: impl Fn(Item<O>) -> W) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        let mut schedule = self.schedule();
        loop {
            let (term, epoch) = (self.store.leading_term(), self.store.view().epoch());
            let next = tokio::select! {
                biased;
                next = self.store.wait_for_other_term(term) => next,
                end = self.reconcile(&work, term, &mut schedule), if term.is_some() => return end,
                () = self.stop.clone(), if term.is_none() => return WatchEnd::Stopped,
            };
            match next {
                // A restore has raised the term. The objects that it has removed still need their cleanups.
                Ok(Some(_)) if self.store.view().epoch() != epoch => {
                    schedule.cancel_runs();
                }
                Ok(_) => schedule = self.schedule(),
                Err(_) => return self.store.closed().await,
            }
        }
    }

    /// Like [`Reconciler::run`], but also runs while this member follows. Use it for a machine's own resources, such as files. On a
    /// member that has no state yet, it begins when the state has arrived.
    pub async fn run_here<W>(self, work: impl Fn(Item<O>) -> W) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        self.reconcile(&work, None, &mut self.schedule()).await
    }

    fn name(&self) -> &'static str {
        self.inbox.name.get().unwrap_or(&O::TABLE)
    }

    fn schedule(&self) -> Schedule<O> {
        Schedule::new(self.backoff, self.debounce)
    }

    /// Like [`Reconciler::stop_on`], but keeps the earlier signal.
    pub(crate) fn also_stop_on(self, signal: impl Future<Output = ()> + Send + 'static) -> Self {
        let earlier = self.stop.clone();
        self.stop_on(select(earlier, signal.boxed()).map(drop))
    }

    /// Runs the loop in a span of the highest level, so that each line in the log has the name.
    async fn reconcile<W>(
        &self,
        work: &impl Fn(Item<O>) -> W,
        term: Option<Term>,
        schedule: &mut Schedule<O>,
    ) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        let span = tracing::error_span!(target: COMMITS, "reconciler", name = self.name());
        self.take_steps(work, term, schedule).instrument(span).await
    }

    async fn take_steps<W>(
        &self,
        work: &impl Fn(Item<O>) -> W,
        term: Option<Term>,
        schedule: &mut Schedule<O>,
    ) -> WatchEnd
    where
        W: Future<Output = Result<Next, Failure>>,
    {
        let _active = Active(&self.report, &self.inbox);
        // A restore may have cancelled the last call while it stopped.
        if schedule.is_stopping() {
            return WatchEnd::Stopped;
        }
        let mut observer = Observer::new(&self.store, &self.interest);
        let (mut running, slots) = (FuturesUnordered::new(), self.concurrency);
        let (reporter, mut has_problem) = (self.store.reporter_of(ProblemKind::WorkFailing), false);
        let mut hangs = false;
        loop {
            let due = schedule.next_due().filter(|_| running.len() < slots);
            let (alarm, mut ended, mut received) = (schedule.next_alarm(), Vec::new(), None);
            let hangs_at = schedule
                .hangs_at()
                .filter(|_| self.timeout.is_none() && !hangs);
            tokio::select! {
                biased;
                Some(run) = running.next() => ended.push(run),
                next = observer.recv() => received = Some(next),
                () = self.stop.clone(), if !schedule.is_stopping() => {}
                () = self.inbox.posted.notified() => {}
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
                () = sleep_until(hangs_at.unwrap_or_else(Instant::now)), if hangs_at.is_some() => {}
                () = clock::reaches(&self.store, alarm.unwrap_or(SystemTime::UNIX_EPOCH)), if alarm.is_some() => {}
            }
            // Under many writes a step is long, so it ends all runs that have finished.
            ended.extend(iter::from_fn(|| running.next().now_or_never().flatten()));
            // Before the runs end, so that their own writes count as changes during them.
            let (requests, committed) = (self.inbox.take(), self.store.view().version());
            let has_passed = match observer.catch_up(received, committed, schedule) {
                Ok(has_passed) => has_passed,
                Err(end) => return end,
            };
            let (clock, now) = (self.store.now(), Instant::now());
            schedule.serve(requests, observer.seen(), now);
            for (key, outcome, _) in &ended {
                schedule.end(key, outcome, clock, now);
            }
            let hang = schedule
                .hang(self.name(), now)
                .filter(|_| self.timeout.is_none());
            hangs = hang.is_some();
            let problems = hang.into_iter().chain(schedule.problem(self.name(), now));
            let problem = problems.reduce(|hang, failure| format!("{hang}; {failure}"));
            match (
                std::mem::replace(&mut has_problem, problem.is_some()),
                problem,
            ) {
                (_, Some(details)) => reporter.report(details),
                (true, None) => reporter.clear(),
                (false, None) => {}
            }
            schedule.ring(clock, now);
            if !schedule.is_stopping() && self.stop.clone().now_or_never().is_some() {
                schedule.stop();
            }
            while running.len() < slots
                && let Some((key, item)) = schedule.begin(term, now)
            {
                let span = tracing::debug_span!(target: COMMITS, "run", key = ?item.object.key());
                running.push(async move {
                    let began = Instant::now();
                    let outcome = run_once(work, item, self.timeout).instrument(span).await;
                    (key, outcome, began.elapsed())
                });
            }
            self.report.send_modify(|report| {
                report.stats.is_active = true;
                report.stats.passes += u64::from(has_passed);
                report.stats.runs += ended.len() as u64;
                report.stats.failures += ended.iter().filter(|run| run.1.is_err()).count() as u64;
                for (_, _, duration) in &ended {
                    histogram::add(
                        &mut report.stats.durations,
                        &mut report.stats.duration_sum,
                        *duration,
                    );
                }
                schedule.report(observer.seen(), report);
            });
            if schedule.is_stopping() && running.is_empty() {
                return WatchEnd::Stopped;
            }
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
            (stats.is_active, report.oldest_run_began, report.next_due) = (false, None, None);
            stats.oldest_failures.clear();
            (stats.keys, stats.scheduled, stats.running, stats.failing) = (0, 0, 0, 0);
        });
    }
}

async fn run_once<O: Object, W>(
    work: &impl Fn(Item<O>) -> W,
    item: Item<O>,
    limit: Option<Duration>,
) -> Result<Next, String>
where
    W: Future<Output = Result<Next, Failure>>,
{
    let run = async {
        let Some(limit) = limit else {
            return work(item).await;
        };
        let ended = timeout(limit, work(item)).await;
        ended.unwrap_or_else(|_| Err(format!("cancelled at the time limit of {limit:?}").into()))
    };
    match AssertUnwindSafe(run).catch_unwind().await {
        Ok(outcome) => outcome.map_err(|error| error.to_string()),
        Err(panic) => Err(format!("panicked: {}", panic_text(&*panic))),
    }
}
