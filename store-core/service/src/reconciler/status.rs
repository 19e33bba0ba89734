//! What others can see of a reconciler.

use std::sync::Arc;
use std::time::Duration;

use store_core::{Object, Version};
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep};

use super::queue::encoded;
use super::trigger::Inbox;
use crate::histogram;

/// Interval at which a waiter asks for the position of the watch. Commits that do not match the query wake nobody.
const ASK_EVERY: Duration = Duration::from_millis(20);

/// Statistics of a reconciler. The totals continue across leaderships.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReconcilerStats {
    /// The table of its keys.
    pub table: &'static str,
    /// Whether it works on this member now.
    pub is_active: bool,
    /// Number of keys that it knows.
    pub keys: usize,
    /// Number of keys whose next run is due or planned.
    pub scheduled: usize,
    /// Number of runs in progress.
    pub running: usize,
    /// Age of the oldest run in progress. If it keeps growing, a run hangs: see [`Reconciler::timeout`](crate::Reconciler::timeout).
    pub oldest_run: Option<Duration>,
    /// Number of keys whose last run has failed.
    pub failing: usize,
    /// The five of them that have failed for the longest time.
    pub oldest_failures: Vec<KeyFailure>,
    /// How long the first key that is due has waited for its run. If it keeps growing, the concurrency is too low for the work.
    pub overdue: Option<Duration>,
    /// Total number of runs that have ended.
    pub runs: u64,
    /// Total number of runs that have failed.
    pub failures: u64,
    /// Total number of passes over all objects: one after each start, and one after each lag that the history in memory does not cover.
    pub passes: u64,
    /// All changes up to this version are reconciled. `None` until a pass has succeeded.
    pub reconciled: Option<Version>,
    /// A histogram of the durations of the runs that have ended, like [`CommandStats::durations`](crate::CommandStats::durations).
    pub durations: Vec<(Duration, u64)>,
    /// The sum of these durations.
    pub duration_sum: Duration,
}

/// A key whose last run has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyFailure {
    /// The key, as `Debug` shows it.
    pub key: String,
    /// The error of that run, up to 1 000 bytes.
    pub error: String,
}

/// What the reconciler publishes. An age would be outdated when it is read, so it has a start instead.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) stats: ReconcilerStats,
    pub(super) oldest_run_began: Option<Instant>,
    pub(super) next_due: Option<Instant>,
    /// Whether a cleanup has asked for another run. `stats.reconciled` does not wait for that run.
    pub(super) is_cleaning: bool,
}

impl Report {
    pub(super) fn new() -> Self {
        let mut report = Self::default();
        report.stats.durations = histogram::empty();
        report
    }
}

/// A handle to observe a reconciler. Clones are cheap.
#[derive(Clone, Debug)]
pub struct ReconcilerStatus {
    pub(super) table: &'static str,
    pub(super) report: watch::Receiver<Report>,
    pub(super) inbox: Arc<Inbox>,
}

/// The reconciler was stopped or dropped, or its store was closed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the reconciler has stopped")]
#[non_exhaustive]
pub struct ReconcilerStopped;

impl ReconcilerStatus {
    /// Returns statistics.
    #[must_use]
    pub fn stats(&self) -> ReconcilerStats {
        let report = self.report.borrow();
        ReconcilerStats {
            oldest_run: report.oldest_run_began.map(|began| began.elapsed()),
            overdue: report
                .next_due
                .and_then(|due| Instant::now().checked_duration_since(due)),
            table: self.table,
            ..report.stats.clone()
        }
    }

    /// For `store-inspect`: gives the reconciler its name for the log. The first name counts.
    #[doc(hidden)]
    pub fn set_name(&self, name: &'static str) {
        _ = self.inbox.name.set(name);
    }

    /// Waits until the reconciler has read the clock again, has reconciled a version, and runs nothing.
    pub(crate) async fn rest_at(&self, version: Version) -> Result<(), ReconcilerStopped> {
        let mut report = self.report.clone();
        // The first step may have begun before this call.
        for _ in 0..2 {
            report.mark_unchanged();
            self.inbox.post(|_| {});
            report.changed().await.map_err(|_| ReconcilerStopped)?;
        }
        self.wait_for(version).await?;
        let idle = report.wait_for(|report| report.stats.running == 0).await;
        idle.map(drop).map_err(|_| ReconcilerStopped)
    }

    /// Waits until every change up to `version` has had a successful run on this member. That includes the changes of
    /// [watched tables](crate::Reconciler::watches), but not the updates that [deserve no run](crate::Reconciler::only_if).
    ///
    /// The writes of those runs have later versions, so this does not wait for the runs that they cause. Runs in an earlier leadership of
    /// this member count. A write up to `version` that has changed only `meta` no longer waits for its backoff.
    ///
    /// Use a timeout: this waits as long as any key fails, or the reconciler is not [active](ReconcilerStats::is_active) here.
    ///
    /// # Errors
    /// If the reconciler stops first.
    pub async fn wait_for(&self, version: Version) -> Result<(), ReconcilerStopped> {
        let mut report = self.report.clone();
        loop {
            self.inbox
                .post(|requests| _ = requests.awaited.insert(version));
            tokio::select! {
                biased;
                reached = report.wait_for(|report| report.stats.reconciled >= Some(version)) => {
                    return reached.map(drop).map_err(|_| ReconcilerStopped);
                }
                () = sleep(ASK_EVERY) => {}
            }
        }
    }

    /// Like [`ReconcilerStatus::wait_for`], but only for the changes that concern one key. So other keys that fail do not block it. If the
    /// key waits for its turn in a pass, it gets the priority of a changed key.
    ///
    /// Unlike `wait_for`, it waits until a cleanup has returned [`Next::Done`](crate::Next::Done).
    /// A key without a matching object or a pending cleanup counts as reconciled.
    ///
    /// # Errors
    /// If the reconciler stops first.
    ///
    /// # Panics
    /// If the reconciler is for another table.
    pub async fn wait_for_key<O: Object>(
        &self,
        key: &O::Key,
        version: Version,
    ) -> Result<(), ReconcilerStopped> {
        assert_eq!(
            O::TABLE,
            self.table,
            "the key must be of the reconciler's table"
        );
        let key = encoded::<O>(key);
        loop {
            let (sender, answer) = oneshot::channel();
            let waiter = (Arc::clone(&key), version, sender);
            self.inbox.post(|requests| requests.waiters.push(waiter));
            let covers = |it: &Report| !it.is_cleaning && it.stats.reconciled >= Some(version);
            if covers(&self.report.borrow()) || answer.await.is_ok() {
                return Ok(());
            }
            self.report.has_changed().map_err(|_| ReconcilerStopped)?;
            sleep(ASK_EVERY).await;
        }
    }
}
