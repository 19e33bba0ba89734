//! The options of an instance.

use std::time::Duration;

use proposer::CompactionLimit;
use proposer::internal::limits::PAYLOAD_BYTES_MAX;
use proposer::kit::STATE_BYTES_MAX;

use crate::error::{Error, Result};

/// How often a busy instance looks for news that no notification has announced.
pub(crate) const POLL: Duration = Duration::from_millis(100);
const TIME_MIN: Duration = Duration::from_millis(100);
const TIME_MAX: Duration = Duration::from_hours(1);
const NAME_BYTES_MAX: usize = 255;

/// The options of an instance. Change the fields of the default. The instances of a service may have different options.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PostgresOptions {
    /// How long this instance may be silent before it counts as gone, and another one takes over. No result depends on it: a lease that is
    /// too short only causes elections. From 100 ms to an hour. Default: 5 s.
    pub lease: Duration,
    /// How long a login, a statement, a linearizable read or a forwarded command may take. A write waits this long for a server that is
    /// away. A statement carries up to 5 MiB. After a third of this time, a silent connection is replaced. From 100 ms to an
    /// hour. Default: 10 s.
    pub timeout: Duration,
    /// Maximum encoded size of a payload in bytes. Default: 1 572 864, maximum: 1023 MiB. A restore may always have that maximum.
    pub payload_bytes_max: usize,
    /// The bytes of log after which the leader saves a checkpoint. Default: [`CompactionLimit::Adaptive`], which is the rule of a journal.
    pub compaction: CompactionLimit,
    /// What `status` and errors call this instance, in at most 255 bytes. Default: the host's name, which is that of the pod in Kubernetes.
    pub name: String,
    /// Accepts a server with `fsync = off`, as `durable_without_fsync=true` in the URL does. Set it only if your provider makes commits
    /// durable in another way. Default: false.
    pub is_durable_without_fsync: bool,
    /// The window of the [repair after a failover](crate#the-repair-after-a-failover): the instance keeps the rows of this time, up to
    /// 16 MiB, and appends them again if a promoted standby lacks them. With `None`, each loss [halts the log](crate#halts). From 100 ms to
    /// an hour. Default: 60 s.
    pub repair_window: Option<Duration>,
}

/// The state with which a [halted log](crate#halts) goes on. See [`Database::resume`](crate::Database::resume).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resume {
    /// The rescued state with the greatest version. It has the writes that the database has lost.
    Rescued,
    /// The state of the log in the database. Choose it after a deliberate recovery, or for a copy to which the service moves.
    Database,
}

impl Default for PostgresOptions {
    fn default() -> Self {
        Self {
            lease: Duration::from_secs(5),
            timeout: Duration::from_secs(10),
            payload_bytes_max: PAYLOAD_BYTES_MAX,
            compaction: CompactionLimit::Adaptive,
            name: whoami::hostname().unwrap_or_else(|_| "unnamed".to_owned()),
            is_durable_without_fsync: false,
            repair_window: Some(Duration::from_mins(1)),
        }
    }
}

impl PostgresOptions {
    pub(crate) fn check(&self) -> Result {
        let times = [("lease", self.lease), ("timeout", self.timeout)];
        let window = self.repair_window.map(|time| ("repair_window", time));
        for (option, time) in times.into_iter().chain(window) {
            if !(TIME_MIN..=TIME_MAX).contains(&time) {
                return Err(Error::settings(format!(
                    "the option `{option}` is {time:?}; choose a time from 100 ms to an hour"
                )));
            }
        }
        if self.payload_bytes_max > STATE_BYTES_MAX {
            return Err(Error::settings(format!(
                "the option `payload_bytes_max` may be {STATE_BYTES_MAX} at most"
            )));
        }
        if self.name.len() > NAME_BYTES_MAX || self.name.contains('\0') {
            return Err(Error::settings(format!(
                "the option `name` may have {NAME_BYTES_MAX} bytes at most, and no zero byte"
            )));
        }
        Ok(())
    }

    /// Returns how long a stop waits for each of its two steps: giving up the term, and leaving the list. If they fail, the lease ends
    /// both.
    pub(crate) fn farewell(&self) -> Duration {
        (self.lease / 5).min(self.timeout)
    }

    /// Returns the time for a first attempt, which leaves time for another.
    pub(crate) fn attempt(&self) -> Duration {
        self.timeout / 3
    }

    /// Returns the interval of heartbeats. Four in a row may be lost.
    pub(crate) fn heartbeat(&self) -> Duration {
        (self.lease / 5).min(Duration::from_secs(1))
    }
}

/// Returns the pause after a further failed write.
pub(crate) fn longer_pause(last: Duration, options: &PostgresOptions) -> Duration {
    (last * 2).min(options.heartbeat()).max(POLL)
}

pub(crate) fn millis(time: Duration) -> i64 {
    time.as_millis().try_into().unwrap_or(i64::MAX)
}
