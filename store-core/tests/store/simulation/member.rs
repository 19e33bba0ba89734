//! The log, as the store of one member sees it.

use std::sync::{Arc, Weak};

use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, ClusterFuture, ClusterStats, Confirmation,
    Epoch, ForwardError, Handler, HistoryError, Key, Limits, LogHealth, Proposal, Proposer, Quorum,
    Rejected, Replica, StartError, Term, Version,
};

use crate::simulation::log::{Log, Role};

/// Connects one member's store to the log.
pub(crate) struct Membership {
    pub(crate) log: Arc<Log>,
    pub(crate) at: usize,
}

impl Proposer for Membership {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.log.start(self.at, &replica)
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        let refused = |proposal, reason| Err(Rejected { proposal, reason });
        let at_once = {
            let mut state = self.log.state();
            let overloaded = state.random.one_in(40);
            let member = &mut state.members[self.at];
            if member.role != Role::Leading(proposal.id.term) {
                return refused(proposal, AbortReason::NotLeader { leader: None });
            }
            if overloaded {
                let queued = member.pending.len();
                return refused(proposal, AbortReason::Overloaded { queued });
            }
            member.own.push_back(proposal.id);
            let id = proposal.id;
            member.pending.push_back(proposal);
            state.taken.push(id);
            state.at_once == Some(self.at)
        };
        if at_once {
            let mut state = self.log.state();
            let pending = std::mem::take(&mut state.members[self.at].pending);
            let entries = pending.len();
            for entry in pending {
                state.push(entry);
            }
            drop(state);
            self.log.apply(self.at, entries);
        }
        Ok(Accepted::default())
    }

    /// Returns at most three transactions, whatever their size, unless the caller asks for all.
    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        let through = match bytes_max {
            usize::MAX => through,
            _ => through.min(Version::new(after.get() + 3)),
        };
        let state = self.log.state();
        let applied = state.members[self.at].applied;
        let known = state.accepted.partition_point(|entry| *entry < applied);
        let current = Version::new(known as u64);
        if after > through || through > current {
            return Err(HistoryError::OutOfOrder {
                after,
                through,
                current,
            });
        }
        let gone = state.accepted.partition_point(|entry| *entry < state.floor);
        let (from, to) = (index_of(after), index_of(through));
        if from < gone && from < to {
            return Err(HistoryError::Compacted {
                asked: after,
                asked_epoch: Epoch::ZERO,
                oldest: Version::new(gone as u64),
                current,
                epoch: state.entries[state.accepted[known - 1]].proposal.epoch,
            });
        }
        let changes = state.accepted[from..to].iter().map(|entry| {
            let proposal = &state.entries[*entry].proposal;
            // Some entries were written on a full disk.
            let short = proposal.payload.shortened().filter(|_| entry % 2 == 0);
            Change {
                version: proposal.id.version,
                epoch: proposal.epoch,
                payload: short.unwrap_or_else(|| proposal.payload.clone()),
            }
        });
        Ok(changes.collect())
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: None,
            encodes_payloads: true,
            is_read_replica: false,
            process: None,
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth::default()
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn stop(&self) {
        self.log.stop(self.at);
    }
}

impl Quorum for Membership {
    fn confirm(&self, term: Term, confirmation: Confirmation) {
        let leads = {
            let member = &self.log.state().members[self.at];
            member.role == Role::Leading(term) && !member.deposed
        };
        confirmation.answer(
            leads
                .then_some(())
                .ok_or(AbortReason::NotLeader { leader: None }),
        );
    }

    fn raise_term(&self, _: Term, confirmation: Confirmation) {
        confirmation.answer(Ok(()));
    }
}

impl Cluster for Membership {
    fn leading_term(&self) -> Option<Term> {
        match self.log.state().members[self.at].role {
            Role::Leading(term) => Some(term),
            _ => None,
        }
    }

    fn has_state(&self) -> bool {
        true
    }

    fn changed(&self) -> ClusterFuture<()> {
        Box::pin(std::future::pending())
    }

    fn forward(&self, _: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        unreachable!("the test sends no commands")
    }

    fn serve(&self, _: Weak<dyn Handler>) -> bool {
        false
    }

    fn stats(&self) -> ClusterStats {
        ClusterStats::default()
    }
}

fn index_of(version: Version) -> usize {
    usize::try_from(version.get()).expect("a version of a test is small")
}
