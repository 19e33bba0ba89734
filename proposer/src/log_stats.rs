//! The health of a log on disk, in one form for a journal and for a member.

use std::io;
use std::time::{Duration, SystemTime};

use crate::version::Version;

/// The upper bounds of the buckets of flush times, in microseconds.
const BOUNDS: [u64; 9] = [
    250, 1_000, 2_500, 10_000, 25_000, 100_000, 500_000, 1_000_000, 5_000_000,
];

/// Statistics of a log on disk, since its start. See [`Proposer::health`](crate::Proposer::health).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogStats {
    /// Size of the records in the log files, in bytes. Only a checkpoint lets it fall.
    pub bytes: u64,
    /// A histogram of the times that writes have taken to become durable: upper bounds in ascending order, each with the number of writes
    /// above the previous bound. The last bound is `Duration::MAX`.
    pub flushes: Vec<(Duration, u64)>,
    /// The sum of these times.
    pub flush_time: Duration,
    /// When the last checkpoint was saved. `None` if there was none since the start.
    pub last_checkpoint: Option<SystemTime>,
    /// Number of attempts to save a checkpoint that have failed.
    pub failed_checkpoints: u64,
    /// Why the last attempt has failed, if it has. The log retries, and grows until it succeeds.
    pub checkpoint_error: Option<String>,
    /// Number of transactions that the log has written again, because a failover of its database had lost them.
    pub repaired_versions: u64,
    /// Why the log cannot do that, if its database refuses to tell whether it was a standby. Each loss then halts the log.
    pub why_no_repair: Option<String>,
    /// Whether the log allows no election and no linearizable read until an operator resumes it. Only a log in a database halts.
    pub is_halted: bool,
    /// The version of each state that an instance has saved in the database, because the log there had lost writes.
    pub rescued_versions: Vec<Version>,
    /// When an epoch has last begun after a restart or a failover of the database that the previous leader has not survived, or after
    /// a halt whose writes an operator has given up. Nobody can tell whether writes were lost then.
    pub last_unwitnessed_epoch: Option<SystemTime>,
    /// How long the log's thread has stood still, once that is a minute or more. A wait for the disk or the database does not count.
    pub standstill: Option<Duration>,
    /// The directory of the log, while its disk has too little room for the state to grow.
    pub full_disk: Option<String>,
}

impl Default for LogStats {
    fn default() -> Self {
        let bounds = BOUNDS.map(Duration::from_micros).into_iter();
        Self {
            bytes: 0,
            flushes: bounds
                .chain([Duration::MAX])
                .map(|bound| (bound, 0))
                .collect(),
            flush_time: Duration::ZERO,
            last_checkpoint: None,
            failed_checkpoints: 0,
            checkpoint_error: None,
            repaired_versions: 0,
            why_no_repair: None,
            is_halted: false,
            rescued_versions: Vec::new(),
            last_unwitnessed_epoch: None,
            standstill: None,
            full_disk: None,
        }
    }
}

impl LogStats {
    /// Counts a write that has taken this long to become durable.
    pub fn record_flush(&mut self, took: Duration) {
        self.flush_time += took;
        if let Some((_, count)) = self.flushes.iter_mut().find(|(bound, _)| took <= *bound) {
            *count += 1;
        }
    }

    /// Records that an attempt to save a checkpoint has just ended, with its error if it has failed.
    pub fn record_checkpoint(&mut self, error: Option<&io::Error>) {
        self.checkpoint_error = error.map(ToString::to_string);
        match error {
            Some(_) => self.failed_checkpoints += 1,
            None => self.last_checkpoint = Some(SystemTime::now()),
        }
    }
}
