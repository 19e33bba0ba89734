//! Injects the faults of a replicated log into another proposer.
//!
//! It always keeps the proposer's contract, so a failure of the replica shows a bug in the replica. It uses no clock and no
//! threads of its own: faults come from a [`Plan`], one proposal at a time, or from its methods, which call the replica on the
//! caller's thread.

mod link;
mod plan;

use std::fmt;
use std::sync::{Arc, Mutex};

use crate::faulty::link::{Link, Role};
use crate::sync::lock;
use crate::{
    AbortReason, Accepted, Caller, Change, Cluster, HistoryError, Key, Limits, LogHealth, Outcome,
    Peer, Proposal, Proposer, Rejected, Replica, StartError, Version,
};

pub use plan::{Fault, Plan};

/// The outcome of dropped proposals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropOutcome {
    /// They are not in the log.
    Aborted,
    /// They may be in the log; [`Faulty::deliver`] puts them there.
    Unknown,
}

/// A proposer that rejects, delays and drops proposals, and loses and regains its leadership, on command.
///
/// Before it drops proposals, it waits until the inner proposer has ended all earlier ones.
///
/// The replica may stop it from inside a call. It then accepts nothing more, and stops when the current proposal or command
/// returns. If the call came from a thread of the inner proposer, it stops with the next proposal or command.
pub struct Faulty<P> {
    inner: P,
    link: Arc<Link>,
    /// Serializes proposals and commands.
    turn: Mutex<()>,
}

impl<P: Proposer> Faulty<P> {
    /// Wraps a proposer, and injects the faults of `plan`.
    #[must_use]
    pub fn new(inner: P, plan: Plan) -> Self {
        Self {
            inner,
            link: Arc::new(Link::new(plan)),
            turn: Mutex::new(()),
        }
    }

    /// Returns the number of delayed proposals.
    #[must_use]
    pub fn held(&self) -> usize {
        self.link.state().held.len()
    }

    /// Forwards the first delayed proposal. Returns false if there is none.
    pub fn step(&self) -> bool {
        self.in_turn(|| self.step_in_turn())
    }

    /// Forwards all delayed proposals.
    pub fn release(&self) {
        self.in_turn(|| while self.step_in_turn() {});
    }

    /// Drops all delayed proposals.
    pub fn drop_held(&self, fate: DropOutcome) {
        self.in_turn(|| self.drop_in_turn(fate, &AbortReason::Superseded));
    }

    /// Drops all delayed proposals, then gives up the leadership. Does nothing if this proposer does not lead.
    pub fn lose(&self, fate: DropOutcome, leader: Option<Peer>) {
        self.in_turn(|| {
            if !matches!(self.link.state().role, Role::Leading(_)) {
                return;
            }
            let reason = AbortReason::NotLeader {
                leader: leader.clone(),
            };
            self.drop_in_turn(fate, &reason);
            drop(self.link.wait_until_idle());
            self.link.follow(leader);
        });
    }

    /// Regains the leadership, under the next term. Does nothing if this proposer leads. Proposals with an unknown outcome that
    /// were not delivered before are not in the log.
    pub fn regain(&self) {
        self.in_turn(|| {
            if !matches!(self.link.state().role, Role::Following(..)) {
                return;
            }
            self.link.wait_until_idle().unknown.clear();
            self.link.lead_again();
        });
    }

    /// Commits the first proposal whose outcome is unknown. Returns false if there is none.
    ///
    /// Skips it, and all later ones, if it no longer continues the accepted sequence, as a replica would.
    pub fn deliver(&self) -> bool {
        self.in_turn(|| {
            let Some(proposal) = self.link.state().unknown.pop_front() else {
                return false;
            };
            if self.forward(proposal).is_err() {
                self.link.state().unknown.clear();
            }
            true
        })
    }

    /// Returns the wrapped proposer.
    #[must_use]
    pub const fn inner(&self) -> &P {
        &self.inner
    }

    /// Runs one proposal or command at a time. Stops afterwards if `stop` was called meanwhile.
    fn in_turn<R>(&self, act: impl FnOnce() -> R) -> R {
        let _turn = lock(&self.turn);
        let result = act();
        if self.link.state().is_stopping {
            while self.step_in_turn() {}
            self.inner.stop();
            self.link.stopped();
        }
        result
    }

    fn step_in_turn(&self) -> bool {
        let Some(proposal) = self.link.state().held.pop_front() else {
            return false;
        };
        if let Err(Rejected { proposal, reason }) = self.forward(proposal) {
            // The proposal was already accepted, so it has to be dropped, with all those built on it.
            self.link.state().held.push_front(proposal);
            self.drop_in_turn(DropOutcome::Aborted, &reason);
        }
        true
    }

    /// Forwards a proposal to the inner proposer, if it continues the accepted sequence.
    fn forward(&self, proposal: Proposal) -> Result<(), Rejected> {
        let Proposal { id, epoch, payload } = proposal;
        let mut state = self.link.state();
        if !state.is_continued_by(id) {
            let reason = AbortReason::Superseded;
            let proposal = Proposal { id, epoch, payload };
            return Err(Rejected { proposal, reason });
        }
        let inner = state.inner_id(id);
        state.sent.push_back((id, inner));
        drop(state);
        let proposal = Proposal {
            id: inner,
            epoch,
            payload,
        };
        // A turn would call the replica while this proposer holds its own lock, and a fault may split a group. So it passes on neither.
        let accepted = self.inner.propose(proposal, Caller::Other);
        accepted.map(drop).map_err(|mut refused| {
            self.link.state().sent.retain(|(_, sent)| *sent != inner);
            refused.proposal.id = id;
            refused
        })
    }

    fn drop_in_turn(&self, fate: DropOutcome, reason: &AbortReason) {
        let dropped = {
            let mut state = self.link.wait_until_idle();
            let dropped = std::mem::take(&mut state.held);
            let Some(last) = dropped.back() else { return };
            let attempt = Some((last.id.term, last.id.incarnation));
            state.dropped = state.dropped.max(attempt);
            dropped
        };
        self.link.drop_all(&dropped, |from| {
            let reason = reason.clone();
            match fate {
                DropOutcome::Aborted => Outcome::Aborted { from, reason },
                DropOutcome::Unknown => Outcome::Unknown { from, reason },
            }
        });
        if fate == DropOutcome::Unknown {
            self.link.state().unknown.extend(dropped);
        }
    }
}

impl<P: Proposer> Proposer for Faulty<P> {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.in_turn(|| {
            if !matches!(self.link.state().role, Role::New) {
                return Err(StartError::Started);
            }
            self.link.connect(Some(replica));
            self.inner
                .start(Arc::clone(&self.link) as Arc<dyn Replica>)
                .inspect_err(|_| self.link.connect(None))
        })
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        self.in_turn(|| {
            let refused = |proposal, reason| Err(Rejected { proposal, reason });
            let id = proposal.id;
            let fate = {
                let mut state = self.link.state();
                if let Some(reason) = state.refusal(id.term) {
                    return refused(proposal, reason);
                }
                if state.dropped >= Some((id.term, id.incarnation)) {
                    return refused(proposal, AbortReason::Superseded);
                }
                let fate = match state.plan.next() {
                    Fault::Refuse(reason) => return refused(proposal, reason),
                    Fault::None if state.held.is_empty() => {
                        drop(state);
                        return self.forward(proposal).map(|()| Accepted::default());
                    }
                    Fault::None | Fault::Hold => None,
                    Fault::Abort => Some(DropOutcome::Aborted),
                    Fault::Unknown => Some(DropOutcome::Unknown),
                };
                state.held.push_back(proposal);
                fate
            };
            if let Some(fate) = fate {
                self.drop_in_turn(fate, &AbortReason::Superseded);
            }
            Ok(Accepted::default())
        })
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.inner.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        self.inner.limits()
    }

    fn health(&self) -> LogHealth {
        self.inner.health()
    }

    fn key(&self) -> Option<Key> {
        self.inner.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.inner.cluster()
    }

    fn stop(&self) {
        let stop = || self.link.state().is_stopping = true;
        if self.link.is_calling_here() {
            stop();
        } else {
            self.in_turn(stop);
        }
    }
}

impl<P: fmt::Debug> fmt::Debug for Faulty<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.link.state();
        f.debug_struct("Faulty")
            .field("inner", &self.inner)
            .field("held", &state.held.len())
            .field("limbo", &state.unknown.len())
            .finish_non_exhaustive()
    }
}
