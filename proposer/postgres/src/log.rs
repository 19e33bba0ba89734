//! An instance as a [`Proposer`]. It only hides and restores the type of the payloads, so a program compiles nothing else again.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use proposer::internal::erased::{self, PayloadType};
use proposer::process::Process;
use proposer::{
    Change, Cluster, HistoryError, Key, LogStats, Payload, Proposal, ProposalId, Proposer, Quorum,
    Rejected, Replica, RequestError, StartError, Version,
};

use crate::connection::Target;
use crate::driver::Plan;
use crate::instance::Instance;

/// The log of one instance. Get it from a [`Database`](crate::Database), and give it to `Store::new`.
///
/// It belongs to the process that has made it. Dropping it stops it, and lets another instance lead.
pub struct Postgres<T> {
    instance: Instance,
    payload: PhantomData<fn(T) -> T>,
}

impl<T: Payload> Postgres<T> {
    pub(crate) fn new(target: Target, plan: Plan) -> Self {
        Self {
            instance: Instance::new(target, plan, PayloadType::of::<T>()),
            payload: PhantomData,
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

impl<T: Payload> Proposer<T> for Postgres<T> {
    fn start(&self, replica: Arc<dyn Replica<T>>) -> Result<(), StartError> {
        self.instance.start(erased::replica(replica))
    }

    fn propose(&self, proposal: Proposal<T>) -> Result<(), Rejected<T>> {
        erased::propose(proposal, |proposal| self.instance.propose(proposal))
    }

    fn commit_on_this_thread(&self, submit: &mut dyn FnMut()) {
        self.instance.commit_on_this_thread(submit);
    }

    fn joins_previous(&self, id: ProposalId) -> bool {
        self.instance.joins_previous(id)
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        self.first_changes_between(after, through, usize::MAX)
    }

    fn first_changes_between(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change<T>>, HistoryError> {
        let changes = self.instance.changes_between(after, through, bytes)?;
        Ok(erased::typed_changes(&changes))
    }

    fn quorum(&self) -> Option<&dyn Quorum> {
        Some(&self.instance)
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(&self.instance)
    }

    fn log_stats(&self) -> Option<LogStats> {
        self.instance.log_stats()
    }

    fn payload_bytes_max(&self) -> Option<usize> {
        Some(self.instance.shared.target.options.payload_bytes_max)
    }

    fn key(&self) -> Option<Key> {
        self.instance.key.clone()
    }

    fn process(&self) -> Option<Process> {
        Some(self.instance.process)
    }

    fn stop(&self) {
        self.instance.stop();
    }
}

impl<T> fmt::Debug for Postgres<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shared = &self.instance.shared;
        f.debug_struct("Postgres")
            .field("place", &shared.target.place())
            .field("instance", &shared.id)
            .finish_non_exhaustive()
    }
}
