//! The server's log: on this machine alone, or replicated by several managers.

use std::sync::Arc;

use proposer::{
    Change, HistoryError, Journal, Proposal, Proposer, Quorum, Rejected, Replica, StartError,
    Version,
};
use proposer_raft::Raft;
use store_core::Changes;
use store_objects::Orchestration;

type Payload = Changes<Orchestration>;

/// The log of a server. Clones are the same log.
#[derive(Clone, Debug)]
pub(super) enum Log {
    /// For a server without a remote port. Three times as fast as a cluster of one, if one client writes.
    Journal(Arc<Journal<Payload>>),
    /// For a manager that others can join.
    Raft(Arc<Raft<Payload>>),
}

/// Calls a method of the log, whichever it is.
macro_rules! forward {
    ($self:expr, $method:ident($($argument:expr),*)) => {
        match $self {
            Self::Journal(log) => log.$method($($argument),*),
            Self::Raft(log) => log.$method($($argument),*),
        }
    };
}

impl Proposer<Payload> for Log {
    fn start(&self, replica: Arc<dyn Replica<Payload>>) -> Result<(), StartError> {
        forward!(self, start(replica))
    }

    fn propose(&self, proposal: Proposal<Payload>) -> Result<(), Rejected<Payload>> {
        forward!(self, propose(proposal))
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<Payload>>, HistoryError> {
        forward!(self, changes_between(after, through))
    }

    fn first_changes_between(
        &self,
        after: Version,
        through: Version,
        bytes: usize,
    ) -> Result<Vec<Change<Payload>>, HistoryError> {
        forward!(self, first_changes_between(after, through, bytes))
    }

    fn quorum(&self) -> Option<&dyn Quorum> {
        forward!(self, quorum())
    }

    fn stop(&self) {
        forward!(self, stop());
    }
}
