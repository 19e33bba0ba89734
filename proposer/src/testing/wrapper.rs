//! The check of a proposer that wraps another one.

use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::testing::{Blob, conformance};
use crate::{
    AnyProposer, Change, Cluster, ClusterFuture, ClusterStats, Confirmation, ForwardError, Handler,
    HistoryError, Key, Loopback, Proposal, Proposer, Quorum, Rejected, Replica, StartError, Term,
    Version,
};

const KEY: [u8; 32] = [7; 32];
const PAYLOAD_BYTES_MAX: usize = 1 << 30;

/// Checks a proposer that wraps another one: it must pass on what a store asks about the log, and keep the contract of
/// [`conformance`]. `wrap` wraps the proposer that it is given.
///
/// # Panics
/// If the wrapper hides something, or violates its contract. The message says what.
pub fn wrapper_conformance<W: Proposer<Blob>>(wrap: impl Fn(AnyProposer<Blob>) -> W) {
    let wrapper = wrap(AnyProposer::new(Complete(Loopback::new())));
    let limit = wrapper.payload_bytes_max();
    for (method, is_passed_on) in [
        ("quorum", wrapper.quorum().is_some()),
        ("cluster", wrapper.cluster().is_some()),
        ("overdue_flush", wrapper.overdue_flush().is_some()),
        // A wrapper that adds bytes has a lower limit.
        (
            "payload_bytes_max",
            limit.is_some_and(|limit| limit <= PAYLOAD_BYTES_MAX),
        ),
        ("key", wrapper.key().is_some()),
    ] {
        assert!(
            is_passed_on,
            "the wrapper hides `{method}` of its inner proposer; implement `Proposer::wrapped`"
        );
    }
    conformance(|| wrap(AnyProposer::new(Loopback::new())));
}

/// A proposer that has an answer to every question: a cluster of one member, with a key, a limit and a disk that hangs.
struct Complete(Loopback<Blob>);

impl Proposer<Blob> for Complete {
    fn start(&self, replica: Arc<dyn Replica<Blob>>) -> Result<(), StartError> {
        self.0.start(replica)
    }

    fn propose(&self, proposal: Proposal<Blob>) -> Result<(), Rejected<Blob>> {
        self.0.propose(proposal)
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<Blob>>, HistoryError> {
        self.0.changes_between(after, through)
    }

    fn quorum(&self) -> Option<&dyn Quorum> {
        Some(self)
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn overdue_flush(&self) -> Option<Duration> {
        Some(crate::FLUSH_OVERDUE_AFTER)
    }

    fn payload_bytes_max(&self) -> Option<usize> {
        Some(PAYLOAD_BYTES_MAX)
    }

    fn key(&self) -> Option<Key> {
        Some(KEY.into())
    }

    fn stop(&self) {
        self.0.stop();
    }
}

impl Quorum for Complete {
    fn confirm(&self, _: Term, confirmation: Confirmation) {
        confirmation.answer(Ok(()));
    }
}

impl Cluster for Complete {
    fn leading_term(&self) -> Option<Term> {
        Some(Term::new(1))
    }

    fn changed(&self) -> ClusterFuture<()> {
        Box::pin(std::future::pending())
    }

    fn forward(&self, _: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        let error = ForwardError::Undelivered("there is no other member".to_owned());
        Box::pin(async { Err(error) })
    }

    fn serve(&self, _: Weak<dyn Handler>) -> bool {
        true
    }

    fn stats(&self) -> ClusterStats {
        ClusterStats::default()
    }
}
