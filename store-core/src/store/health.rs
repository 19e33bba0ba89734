//! Reports the statistics and the problems of a store. It only gathers the facts; `diagnosis.rs` decides what is a problem.

use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use proposer::{AbortReason, Cluster, Instances, LogStats, Version};

use crate::schema::Schema;
use crate::store::diagnosis::{Facts, diagnose};
use crate::store::problem::{Problem, ProblemKind};
use crate::store::reports::ProblemReporter;
use crate::store::{Core, Store};

/// # Monitoring
impl<S: Schema> Store<S> {
    /// Returns the problems of the store, its log and its cluster, the most severe first. A healthy store has none.
    ///
    /// The answer comes from memory, so it waits for no transaction, no disk and no other member. It therefore does not prove that a
    /// leader answers; [`Store::view_latest`] does.
    ///
    /// ```
    /// # use store_core::{Meta, Object, ProblemKind, Severity, Store, schema};
    /// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta }
    /// # schema! { struct Tables { Job } }
    /// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
    /// store.update(|tx| tx.create(Job::default()))?;
    /// assert!(store.health().is_empty());
    ///
    /// store.set_quota(Some(1));
    /// let kind = store.health()[0].kind;
    /// assert_eq!((kind, kind.severity()), (ProblemKind::OverQuota, Severity::Warning));
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn health(&self) -> Vec<Problem> {
        self.core.health()
    }

    /// Returns a handle with which your program reports a problem of its own, of the kind [`ProblemKind::Program`]. It then shows in
    /// [`Store::health`], and so in `status` and in the metrics.
    ///
    /// ```
    /// # use store_core::{Meta, Object, Store, schema};
    /// # #[derive(Debug, serde::Serialize, serde::Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta }
    /// # schema! { struct Tables { Job } }
    /// # let store = Store::<Tables>::in_memory()?;
    /// let billing = store.problem_reporter();
    /// billing.report("the billing system refuses our key; renew it");
    /// assert_eq!(store.health().len(), 1);
    /// billing.clear();
    /// assert_eq!(store.health(), []);
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// ```
    pub fn problem_reporter(&self) -> ProblemReporter {
        self.reporter_of(ProblemKind::Program)
    }

    /// For `store-service` and `store-inspect`: like [`Store::problem_reporter`], for a kind of theirs.
    #[doc(hidden)]
    pub fn reporter_of(&self, kind: ProblemKind) -> ProblemReporter {
        self.core.reports.reporter(kind)
    }

    /// Returns the number of connections that the listeners had no place for. Each may have had a heartbeat or a renewal.
    #[doc(hidden)]
    #[must_use]
    pub fn turned_away(&self) -> u64 {
        self.core.reports.turned_away.load(Ordering::Relaxed)
    }

    /// Returns statistics of the store.
    #[must_use]
    pub fn stats(&self) -> Stats {
        self.core.stats()
    }

    /// Returns the size of the log, its flush times and its checkpoints. `None` if the log has no disk, or does not tell.
    #[must_use]
    pub fn log_stats(&self) -> Option<LogStats> {
        self.core.proposer.health().stats
    }

    /// Returns why the log has failed, if it has. Nothing commits until the store is reopened.
    ///
    /// The committed state stays readable.
    #[must_use]
    pub fn failure(&self) -> Option<AbortReason> {
        self.core.failure()
    }

    /// Returns how long the closure of the current transaction has been running; zero if there is none.
    #[must_use]
    pub fn writer_held_for(&self) -> Duration {
        self.core.shared.writer_lock.held_for()
    }

    /// Whether the closure of a transaction has been running for longer than [`wedge_timeout`](crate::StoreOptions::wedge_timeout).
    #[must_use]
    pub fn is_wedged(&self) -> bool {
        self.core.shared.writer_lock.is_wedged()
    }

    /// Checks the store's invariants. Reads the whole state.
    ///
    /// # Panics
    /// If an invariant is violated. The message names it.
    pub fn check_invariants(&self) {
        self.core.shared.check_invariants();
        self.view().check_invariants();
    }
}

impl Core {
    fn health(&self) -> Vec<Problem> {
        if let Err(forked) = self.check_process() {
            // A forked child may never get the locks that guard the other facts.
            return vec![Problem::of_failure(&forked)];
        }
        let (stats, cluster) = (self.stats(), self.proposer.cluster());
        diagnose(&Facts {
            now: SystemTime::now(),
            failure: self.failure(),
            is_wedged: self.shared.writer_lock.is_wedged(),
            overdue_flush: stats.overdue_flush,
            has_state: self.has_state(),
            state_bytes: stats.state_bytes,
            quota: stats.quota,
            unexpected_fields: self
                .shared
                .program
                .unexpected_fields(self.shared.snapshot().tables()),
            refused_tables: self
                .leading_term()
                .map_or_default(|_| self.shared.tables_refused_as_canary()),
            log: self.proposer.health().stats,
            cluster: cluster.map(Cluster::stats),
            instance_problems: cluster
                .and_then(Cluster::as_instances)
                .map(Instances::problems),
            reported: self.reports.all(),
        })
    }

    fn stats(&self) -> Stats {
        let shared = &self.shared;
        if self.check_process().is_err() {
            return Stats::idle(shared.committed_version());
        }
        let watches = shared.watchers.subscribers();
        let waiting_for_lock = shared.writer_lock.waiting();
        let overdue_flush = self.proposer.health().overdue_flush;
        let pipeline = shared.pipeline();
        Stats {
            version: shared.committed_version(),
            transactions: pipeline.transactions(),
            in_flight: pipeline.depth(),
            in_flight_bytes: pipeline.bytes(),
            waiting_writers: pipeline.room.waiting(),
            waiting_for_lock,
            history_changes: pipeline.history.changes(),
            history_bytes: pipeline.history.bytes(),
            watches,
            watch_misses: shared.watchers.misses(),
            refused_for_space: pipeline.refused_for_space,
            overdue_flush,
            state_bytes: shared.size.bytes_in_quota(),
            quota: pipeline.quota.map(|quota| quota.bytes),
        }
    }

    fn failure(&self) -> Option<AbortReason> {
        let forked = self.check_process().err();
        forked.or_else(|| self.shared.versions.failure())
    }
}

/// Statistics of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stats {
    /// The committed version.
    pub version: Version,
    /// Number of transactions committed here since the store was opened.
    pub transactions: u64,
    /// Number of transactions in flight.
    pub in_flight: usize,
    /// Their approximate size in bytes.
    pub in_flight_bytes: usize,
    /// Number of writers that wait until fewer transactions are in flight.
    pub waiting_writers: usize,
    /// Number of writers that wait until the closure of another transaction has ended.
    pub waiting_for_lock: usize,
    /// Number of committed changes kept in memory for watches that resume.
    pub history_changes: usize,
    /// Their size in bytes, as [`history_bytes_max`](crate::StoreOptions::history_bytes_max) counts it.
    pub history_bytes: usize,
    /// Number of watches that receive new commits.
    pub watches: usize,
    /// How often a commit has visited a watch and delivered nothing. If this grows much faster than `transactions`, many watches filter
    /// a whole table: let them watch a key, a prefix or a range.
    pub watch_misses: u64,
    /// Number of transactions that the log has refused here because its disk was full.
    pub refused_for_space: u64,
    /// How long the log has been waiting for its disk, if the flush is [overdue](proposer::LogHealth::overdue_flush).
    pub overdue_flush: Option<Duration>,
    /// Encoded size of the committed state in bytes, without the receipts of commands. `None` if neither a quota nor the log needs it;
    /// `Journal`, PostgreSQL and `Raft` do.
    pub state_bytes: Option<u64>,
    /// The [quota](Store::set_quota) for that size.
    pub quota: Option<u64>,
}

impl Stats {
    /// Returns the statistics for a forked child, which may never get the locks of the counters.
    const fn idle(version: Version) -> Self {
        Self {
            version,
            transactions: 0,
            in_flight: 0,
            in_flight_bytes: 0,
            waiting_writers: 0,
            waiting_for_lock: 0,
            history_changes: 0,
            history_bytes: 0,
            watches: 0,
            watch_misses: 0,
            refused_for_space: 0,
            overdue_flush: None,
            state_bytes: None,
            quota: None,
        }
    }
}
