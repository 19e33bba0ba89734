//! The smallest proposer: it never leads, and passes the transactions of another log to its store. `proposer-raft` does this for real.

use std::sync::{Arc, Mutex};

use proposer::{
    AbortReason, Applied, Change, HistoryError, Incarnation, Payload as _, Proposal, ProposalId,
    Proposer, Rejected, Replica, StartError, Term, Version,
};
use store_core::Changes;
use store_objects::Orchestration;

/// The store actions of one transaction.
type Actions = Changes<Orchestration>;

#[derive(Default)]
pub(crate) struct Follower(Mutex<Option<Arc<dyn Replica<Actions>>>>);

impl Follower {
    /// Applies a committed transaction. It travels as bytes, as on a network.
    pub(crate) fn receive(&self, change: &Change<Actions>) -> Result<(), String> {
        let mut bytes = Vec::new();
        change.payload.encode(&mut bytes);
        let proposal = Proposal {
            // The term numbers leaders, the incarnation their fresh starts, and the epoch the history. None of them changes here.
            id: ProposalId {
                term: Term::new(1),
                incarnation: Incarnation::ZERO,
                version: change.version,
            },
            epoch: change.epoch,
            payload: Actions::decode(&bytes).map_err(|error| error.to_string())?,
        };
        let store = self.0.lock().expect("no panic under the lock");
        match store.as_ref().map(|store| store.apply(proposal)) {
            Some(Applied::Accepted) => Ok(()),
            other => Err(format!("version {}: {other:?}", change.version)),
        }
    }
}

impl Proposer<Actions> for Follower {
    fn start(&self, store: Arc<dyn Replica<Actions>>) -> Result<(), StartError> {
        store.follow(None);
        *self.0.lock().expect("no panic under the lock") = Some(store);
        Ok(())
    }

    fn propose(&self, proposal: Proposal<Actions>) -> Result<(), Rejected<Actions>> {
        let reason = AbortReason::NotLeader { leader: None };
        Err(Rejected { proposal, reason })
    }

    fn changes_between(
        &self,
        _: Version,
        _: Version,
    ) -> Result<Vec<Change<Actions>>, HistoryError> {
        Err(HistoryError::Failed("this follower keeps no log".into()))
    }

    fn stop(&self) {
        self.0.lock().expect("no panic under the lock").take();
    }
}
