//! The replica that the inner proposer sees: translates IDs and forwards every call to the real replica.
//!
//! The inner proposer keeps its own term. Each attempt of the outer proposer (a pair of term and incarnation) becomes an
//! incarnation of the inner one.
//!
//! # Lock order
//! `calls`, then `state`. `calls` is held during calls of the replica, `state` never.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use crate::cluster::MemberProgram;
use crate::faulty::Plan;
use crate::kit::{CallGuard, CallingThread};
use crate::sync::lock;
use crate::{
    AbortReason, Applied, Change, DecodeError, FirstState, Incarnation, LogPosition, Outcome,
    Payload, Peer, Proposal, ProposalId, Replica, RestoreError, Term,
};

pub(super) struct Link {
    replica: Mutex<Option<Arc<dyn Replica>>>,
    calls: Mutex<()>,
    /// The thread that holds `calls`, so that it does not deadlock with itself.
    caller: CallingThread,
    state: Mutex<State>,
    /// Notified when the inner proposer ends proposals.
    idle: Condvar,
}

pub(super) struct State {
    pub(super) plan: Plan,
    pub(super) role: Role,
    /// Set when no more proposals are accepted, and the proposer stops after the current command.
    pub(super) is_stopping: bool,
    /// Delayed proposals, in order.
    pub(super) held: VecDeque<Proposal>,
    /// Dropped proposals with an unknown outcome, in order.
    pub(super) unknown: VecDeque<Proposal>,
    /// Proposals in flight in the inner proposer, in order: outer and inner ID.
    pub(super) sent: VecDeque<(ProposalId, ProposalId)>,
    /// Proposals of this attempt, or an earlier one, are rejected.
    pub(super) dropped: Option<Attempt>,
    /// Position of the replica.
    accepted: LogPosition,
    /// The newest outer attempt, and the inner one that it is translated to.
    newest: Option<Attempt>,
    inner: Attempt,
}

pub(super) type Attempt = (Term, Incarnation);

pub(super) enum Role {
    New,
    Leading(Term),
    Following(Term, Option<Peer>),
    Stopped,
    /// The inner proposer has failed.
    Ended(AbortReason),
}

impl Link {
    pub(super) fn new(plan: Plan) -> Self {
        Self {
            replica: Mutex::new(None),
            calls: Mutex::new(()),
            caller: CallingThread::default(),
            state: Mutex::new(State {
                plan,
                role: Role::New,
                is_stopping: false,
                held: VecDeque::new(),
                unknown: VecDeque::new(),
                sent: VecDeque::new(),
                dropped: None,
                accepted: LogPosition::default(),
                newest: None,
                inner: Attempt::default(),
            }),
            idle: Condvar::new(),
        }
    }

    /// Sets or removes the replica to which calls are forwarded.
    pub(super) fn connect(&self, replica: Option<Arc<dyn Replica>>) {
        if let Some(replica) = &replica {
            self.state().accepted = replica.log_position();
        }
        *lock(&self.replica) = replica;
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Waits until the inner proposer has no proposal in flight.
    pub(super) fn wait_until_idle(&self) -> MutexGuard<'_, State> {
        self.idle
            .wait_while(self.state(), |state| !state.sent.is_empty())
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether this thread is calling the replica.
    pub(super) fn is_calling_here(&self) -> bool {
        self.caller.is_this_thread()
    }

    /// Drops the replica, after all accepted proposals have ended.
    pub(super) fn stopped(&self) {
        let mut state = self.state();
        state.role = Role::Stopped;
        state.is_stopping = false;
        drop(state);
        self.connect(None);
    }

    /// Begins a call of the replica.
    fn call(&self) -> (CallGuard<'_>, MutexGuard<'_, ()>) {
        let calls = lock(&self.calls);
        (self.caller.call(), calls)
    }

    fn replica(&self) -> Arc<dyn Replica> {
        let replica = lock(&self.replica).clone();
        replica.expect(
            "a replica because the inner proposer was started with one, and has not been stopped",
        )
    }
}

impl State {
    /// Whether a proposal continues the sequence of those forwarded so far.
    pub(super) fn is_continued_by(&self, id: ProposalId) -> bool {
        let tail = self
            .sent
            .back()
            .map_or(self.accepted, |(id, _)| LogPosition {
                version: id.version,
                term: id.term,
                incarnation: id.incarnation,
                ..self.accepted
            });
        tail.is_continued_by(id)
    }

    /// Returns the ID for the inner proposer.
    pub(super) fn inner_id(&mut self, id: ProposalId) -> ProposalId {
        let attempt = Some((id.term, id.incarnation));
        if self.newest != attempt {
            self.newest = attempt;
            self.inner.1 = self.inner.1.next();
        }
        let (term, incarnation) = self.inner;
        ProposalId {
            term,
            incarnation,
            ..id
        }
    }

    /// Returns why proposals of this term are rejected, if they are.
    pub(super) fn refusal(&self, term: Term) -> Option<AbortReason> {
        match &self.role {
            Role::Stopped => Some(AbortReason::Stopped),
            Role::Ended(reason) => Some(reason.clone()),
            _ if self.is_stopping => Some(AbortReason::Stopped),
            Role::Leading(leading) if *leading == term => None,
            Role::New | Role::Leading(_) => Some(AbortReason::NotLeader { leader: None }),
            Role::Following(_, leader) => Some(AbortReason::NotLeader {
                leader: leader.clone(),
            }),
        }
    }

    /// Returns the greatest term in which the replica has led.
    pub(super) const fn term(&self) -> Term {
        match self.role {
            Role::Leading(term) | Role::Following(term, _) => term,
            Role::New | Role::Stopped | Role::Ended(_) => Term::ZERO,
        }
    }
}

impl Replica for Link {
    fn apply(&self, mut proposal: Proposal) -> Applied {
        let _call = self.call();
        {
            let mut state = self.state();
            if state
                .sent
                .front()
                .is_some_and(|(_, inner)| *inner == proposal.id)
                && let Some((id, _)) = state.sent.pop_front()
            {
                proposal.id = id;
            }
            state.accepted = if state.accepted.is_continued_by(proposal.id) {
                LogPosition::of(&proposal)
            } else {
                state.accepted.having_skipped(proposal.id)
            };
        }
        let applied = self.replica().apply(proposal);
        self.idle.notify_all();
        applied
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        let replica = lock(&self.replica).clone();
        match replica {
            Some(replica) => replica.decode(bytes),
            // The history can be read after a stop. Its reader decodes it then.
            None => Ok(Arc::new(bytes.to_vec())),
        }
    }

    fn formats(&self) -> Vec<u8> {
        self.replica().formats()
    }

    fn build(&self) -> u64 {
        self.replica().build()
    }

    fn has_unwritten_formats_for(&self, formats: &[u8]) -> bool {
        self.replica().has_unwritten_formats_for(formats)
    }

    fn refuses_more_than(&self, other: &MemberProgram) -> bool {
        self.replica().refuses_more_than(other)
    }

    fn check_formats(&self, formats: &[u8]) -> Result<(), DecodeError> {
        self.replica().check_formats(formats)
    }

    fn begin_catch_up(&self) {
        let _call = self.call();
        self.replica().begin_catch_up();
    }

    fn end_catch_up(&self) -> Result<(), String> {
        let _call = self.call();
        self.replica().end_catch_up()
    }

    fn settle(&self, outcome: Outcome) {
        let _call = self.call();
        let from = outcome.from();
        let first = {
            let mut state = self.state();
            let first = state.sent.iter().find(|(_, inner)| *inner == from).copied();
            state.sent.retain(|(_, inner)| {
                (inner.term, inner.incarnation) != (from.term, from.incarnation)
                    || inner.version < from.version
            });
            first
        };
        if let Some((from, _)) = first {
            self.replica().settle(match outcome {
                Outcome::Aborted { reason, .. } => Outcome::Aborted { from, reason },
                Outcome::Unknown { reason, .. } => Outcome::Unknown { from, reason },
            });
        }
        self.idle.notify_all();
    }

    fn lead(&self, term: Term) {
        let _call = self.call();
        let outer_term = {
            let mut state = self.state();
            state.inner = (term, Incarnation::ZERO);
            let term = term.max(state.term().next());
            state.role = Role::Leading(term);
            term
        };
        self.replica().lead(outer_term);
    }

    fn follow(&self, leader: Option<Peer>) {
        let _call = self.call();
        {
            let mut state = self.state();
            if matches!(state.role, Role::Ended(_)) {
                return;
            }
            state.role = Role::Following(state.term(), leader.clone());
        }
        self.replica().follow(leader);
    }

    fn end(&self, reason: AbortReason) {
        let _call = self.call();
        {
            let mut state = self.state();
            state.role = Role::Ended(reason.clone());
            // `Replica::end` ends them for the replica, too.
            state.held.clear();
            state.unknown.clear();
            state.sent.clear();
        }
        self.replica().end(reason);
        self.idle.notify_all();
    }

    fn log_position(&self) -> LogPosition {
        self.replica().log_position()
    }

    fn save(&self, out: &mut dyn Write) -> io::Result<LogPosition> {
        self.replica().save(out)
    }

    fn state_bytes(&self) -> Option<u64> {
        self.replica().state_bytes()
    }

    fn restore(&self, from: &mut dyn Read) -> Result<LogPosition, RestoreError> {
        let _call = self.call();
        let position = self.replica().restore(from)?;
        self.state().accepted = position;
        Ok(position)
    }

    fn new_epoch_after(&self, last: LogPosition) -> Option<Change> {
        self.replica().new_epoch_after(last)
    }

    fn read_backup(&self, from: &mut dyn Read) -> Result<FirstState, RestoreError> {
        self.replica().read_backup(from)
    }
}

/// The commands of a [`Faulty`](crate::Faulty) that call the replica.
impl Link {
    /// Reports dropped proposals to the replica, once per attempt, in order.
    pub(super) fn drop_all(
        &self,
        dropped: &VecDeque<Proposal>,
        outcome: impl Fn(ProposalId) -> Outcome,
    ) {
        let _call = self.call();
        if matches!(self.state().role, Role::Ended(_)) {
            return;
        }
        let mut reported = None;
        for Proposal { id, .. } in dropped {
            let attempt = Some((id.term, id.incarnation));
            if reported != attempt {
                reported = attempt;
                self.replica().settle(outcome(*id));
            }
        }
    }

    pub(super) fn lead_again(&self) {
        let _call = self.call();
        let term = {
            let mut state = self.state();
            if matches!(state.role, Role::Ended(_)) {
                return;
            }
            let term = state.term().next();
            state.role = Role::Leading(term);
            term
        };
        self.replica().lead(term);
    }
}
