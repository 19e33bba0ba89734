//! An instance as a [`Proposer`]: the public handle of the log.

use std::fmt;
use std::sync::Arc;

use proposer::{
    Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, Proposal, Proposer,
    Rejected, Replica, RequestError, StartError, Version,
};

use crate::connection::Target;
use crate::driver::Plan;
use crate::instance::Instance;

/// The log of one instance. Get it from a [`Database`](crate::Database), and give it to `Store::new`.
///
/// It belongs to the process that has made it. Dropping it stops it, and lets another instance lead.
pub struct Postgres {
    instance: Instance,
}

impl Postgres {
    pub(crate) fn new(target: Target, plan: Plan) -> Self {
        Self {
            instance: Instance::new(target, plan),
        }
    }

    /// Saves a checkpoint, so that no start reads the earlier log any more. The next checkpoint removes those rows.
    ///
    /// # Errors
    /// If this instance does not lead, or the checkpoint cannot be saved.
    ///
    /// # Blocking
    /// Blocks until the checkpoint is saved.
    pub fn compact_now(&self) -> Result<(), RequestError> {
        self.instance.compact_now()
    }
}

impl Proposer for Postgres {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.instance.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        self.instance.propose(proposal, caller)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.instance.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: Some(self.instance.shared.target.options.payload_bytes_max),
            encodes_payloads: true,
            is_read_replica: false,
            process: Some(self.instance.process),
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth {
            // The database has the disk. `Instances::problems` reports a commit that hangs.
            overdue_flush: None,
            stats: self.instance.log_stats(),
        }
    }

    fn key(&self) -> Option<Key> {
        self.instance.key.clone()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(&self.instance)
    }

    fn stop(&self) {
        self.instance.stop();
    }
}

impl fmt::Debug for Postgres {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shared = &self.instance.shared;
        f.debug_struct("Postgres")
            .field("place", &shared.target.place())
            .field("instance", &shared.id)
            .finish_non_exhaustive()
    }
}
